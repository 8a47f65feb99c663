DO $$
DECLARE
  owner regrole := (SELECT relowner FROM pg_class WHERE oid = 'tenure.servers'::regclass);
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('tenure'));  -- Operators may log in together.
  IF to_regclass('tenure.logins') IS NOT NULL THEN
    RETURN;
  END IF;

  -- The hashes of the tokens from `tenure login`. They are no secrets.
  CREATE TABLE tenure.logins (hash bytea PRIMARY KEY, name text NOT NULL, expires timestamptz NOT NULL);
  GRANT SELECT ON tenure.logins TO PUBLIC;
  IF pg_has_role(owner, 'MEMBER') THEN
    EXECUTE format('ALTER TABLE tenure.logins OWNER TO %s', owner);
  END IF;
END $$;
