DO $$ BEGIN
  -- DDL on the tables of a running cluster would block its log.
  IF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'tenure' AND tablename = 'leaseholders_at') THEN
    RETURN;
  END IF;

  -- The cluster that uses this schema. Its first server inserts the row.
  CREATE TABLE tenure.about (
    one boolean PRIMARY KEY DEFAULT true CHECK (one),
    cluster uuid NOT NULL,
    version int NOT NULL,
    schema_version_min int NOT NULL,  -- Programs with an older schema version must not serve.
    purpose text NOT NULL             -- 'store', 'mirror', or 'restore' until a restore has finished
  );

  -- The replicated log. Truncating its file would take a lock that blocks appends.
  -- An entry that fits into a page stays in its row, which saves the inserts into the TOAST table.
  CREATE TABLE tenure.log (
    index bigint PRIMARY KEY,
    term bigint NOT NULL,
    leader bigint NOT NULL,
    body bytea NOT NULL
  ) WITH (vacuum_truncate = off, toast.vacuum_truncate = off, toast_tuple_target = 8160);
  ALTER TABLE tenure.log ALTER body SET STORAGE EXTERNAL;
  INSERT INTO tenure.log VALUES (0, 0, 0, '');

  -- Each snapshot is the state after one log entry.
  CREATE TABLE tenure.snapshots (
    index bigint PRIMARY KEY,
    term bigint NOT NULL,
    leader bigint NOT NULL,
    id uuid NOT NULL,
    parts int NOT NULL
  );
  CREATE TABLE tenure.snapshot_parts (id uuid, part int, bytes bytea NOT NULL, PRIMARY KEY (id, part));
  ALTER TABLE tenure.snapshot_parts ALTER bytes SET STORAGE EXTERNAL;

  -- The running servers.
  CREATE TABLE tenure.servers (
    id bigint PRIMARY KEY,
    address text NOT NULL,
    certificate bytea,  -- The hash of the server's certificate, which its peers pin.
    version text NOT NULL,
    drains boolean NOT NULL DEFAULT false,
    seen timestamptz NOT NULL DEFAULT now()
  );

  -- One row for each held lease. The table follows the log, and decides nothing.
  CREATE TABLE tenure.leaseholders (
    namespace text,
    name text,
    holder text NOT NULL,
    token bigint NOT NULL,
    value text,
    granted_at timestamptz NOT NULL,
    ttl interval NOT NULL,
    PRIMARY KEY (namespace, name)
  ) WITH (fillfactor = 80);

  -- The revision that leaseholders has reached. It is negative while the leader compares all rows.
  CREATE TABLE tenure.leaseholders_at (
    one boolean PRIMARY KEY DEFAULT true CHECK (one),
    revision bigint NOT NULL,
    term bigint NOT NULL
  );
  INSERT INTO tenure.leaseholders_at VALUES (true, 0, 0);
END $$;

