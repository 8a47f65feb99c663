BEGIN ISOLATION LEVEL READ COMMITTED;
DO $$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('tenure'));  -- Programs may start together.
  -- CREATE SCHEMA IF NOT EXISTS needs the CREATE privilege even if the schema exists.
  IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'tenure') THEN
    CREATE SCHEMA tenure;
  END IF;
END $$;

