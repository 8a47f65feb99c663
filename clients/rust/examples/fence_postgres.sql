-- Each resource has the highest token that was shown for it. A lower one is rejected.
BEGIN;
SELECT pg_advisory_xact_lock(hashtext('tenure'));   -- programs may start together
CREATE SCHEMA IF NOT EXISTS tenure;
CREATE TABLE IF NOT EXISTS tenure.fences (resource text PRIMARY KEY, token bigint NOT NULL) WITH (fillfactor = 50);
CREATE OR REPLACE FUNCTION tenure.fence(resource text, token bigint) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = '' AS $$
BEGIN
  -- It writes for an equal token too: under REPEATABLE READ, only a written row keeps two transactions apart.
  INSERT INTO tenure.fences AS f VALUES ($1, $2)
    ON CONFLICT ON CONSTRAINT fences_pkey DO UPDATE SET token = excluded.token WHERE f.token <= excluded.token;
  IF NOT FOUND THEN
    RAISE EXCEPTION 'token % of "%" is not the newest', $2, $1 USING ERRCODE = 'TN001';
  END IF;
END $$;
REVOKE ALL ON FUNCTION tenure.fence FROM PUBLIC;    -- then: GRANT EXECUTE ON FUNCTION tenure.fence TO role
COMMIT;
