-- Makes the statements of examples/web.sql slow, and records them. The records go to the server's
-- log, because a rollback would remove them from a table. A replica is its application_name.

CREATE SEQUENCE runs;

-- The arguments are the lease or its prefix, and the statement's usual length in seconds.
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  replica text := current_setting('application_name');
BEGIN
  RAISE LOG 'begins %', json_build_object(
    'lease', concat(TG_ARGV[0], to_json(NEW) ->> 'account', to_json(NEW) ->> 'shard'),
    'replica', replica,
    'token', NEW.token,
    'occurrence', concat(to_json(NEW) ->> 'occurrence'));
  IF TG_TABLE_NAME = 'reports' AND nextval('runs') = 1 THEN
    RAISE 'the figures are not ready';
  END IF;
  PERFORM pg_sleep(TG_ARGV[1]::float);
  -- The test takes this lock to block the statement, as a migration would.
  PERFORM pg_advisory_xact_lock_shared(hashtext(replica), hashtext(TG_ARGV[0]));
  RAISE LOG 'ends';
  RETURN NEW;
END $$;

CREATE TRIGGER audit BEFORE INSERT ON sweeps FOR EACH ROW EXECUTE FUNCTION audit('billing/leader', 1);
CREATE TRIGGER audit BEFORE INSERT ON relays FOR EACH ROW EXECUTE FUNCTION audit('billing/outbox/', 0.5);
CREATE TRIGGER audit BEFORE INSERT ON reports FOR EACH ROW EXECUTE FUNCTION audit('billing/report', 2);
CREATE TRIGGER audit BEFORE INSERT ON charges FOR EACH ROW EXECUTE FUNCTION audit('billing/account/', 0.1);
