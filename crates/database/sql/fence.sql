DO $$ BEGIN
  IF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'tenure' AND tablename = 'fences') THEN
    RETURN;
  END IF;

  -- The highest token that was shown for each resource.
  CREATE TABLE tenure.fences (resource text PRIMARY KEY, token bigint NOT NULL) WITH (fillfactor = 50);

  -- Locks the resource until the transaction ends. Fails if a higher token was shown.
  CREATE OR REPLACE FUNCTION tenure.fence(resource text, token bigint) RETURNS void
  LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = '' AS $fence$
  BEGIN
    -- An equal token writes too: under REPEATABLE READ, only a written row keeps two transactions apart.
    INSERT INTO tenure.fences AS f VALUES ($1, $2)
      ON CONFLICT ON CONSTRAINT fences_pkey DO UPDATE SET token = excluded.token WHERE f.token <= excluded.token;
    IF NOT FOUND THEN
      RAISE EXCEPTION 'token % of "%" is not the newest', $2, $1 USING ERRCODE = 'TN001';
    END IF;
  END $fence$;
  REVOKE ALL ON FUNCTION tenure.fence FROM PUBLIC;
END $$;

