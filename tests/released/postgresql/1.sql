-- Schema version 1, dumped with: pg_dump --schema tenure --no-owner --inserts. Never change this file.
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA tenure;
CREATE FUNCTION tenure.fence(resource text, token bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO ''
    AS $_$
  BEGIN
    -- An equal token writes too: under REPEATABLE READ, only a written row keeps two transactions apart.
    INSERT INTO tenure.fences AS f VALUES ($1, $2)
      ON CONFLICT ON CONSTRAINT fences_pkey DO UPDATE SET token = excluded.token WHERE f.token <= excluded.token;
    IF NOT FOUND THEN
      RAISE EXCEPTION 'token % of "%" is not the newest', $2, $1 USING ERRCODE = 'TN001';
    END IF;
  END $_$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE tenure.about (
    one boolean DEFAULT true NOT NULL,
    cluster uuid NOT NULL,
    version integer NOT NULL,
    schema_version_min integer NOT NULL,
    purpose text NOT NULL,
    CONSTRAINT about_one_check CHECK (one)
);
CREATE TABLE tenure.fences (
    resource text NOT NULL,
    token bigint NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE tenure.leaseholders (
    namespace text NOT NULL,
    name text NOT NULL,
    holder text NOT NULL,
    token bigint NOT NULL,
    value text,
    granted_at timestamp with time zone NOT NULL,
    ttl interval NOT NULL
)
WITH (fillfactor='80');
CREATE TABLE tenure.leaseholders_at (
    one boolean DEFAULT true NOT NULL,
    revision bigint NOT NULL,
    term bigint NOT NULL,
    CONSTRAINT leaseholders_at_one_check CHECK (one)
);
CREATE TABLE tenure.log (
    index bigint NOT NULL,
    term bigint NOT NULL,
    leader bigint NOT NULL,
    body bytea NOT NULL
)
WITH (vacuum_truncate=off, toast.vacuum_truncate=off);
ALTER TABLE ONLY tenure.log ALTER COLUMN body SET STORAGE EXTERNAL;
CREATE TABLE tenure.servers (
    id bigint NOT NULL,
    address text NOT NULL,
    certificate bytea,
    version text NOT NULL,
    drains boolean DEFAULT false NOT NULL,
    seen timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE tenure.snapshot_parts (
    id uuid NOT NULL,
    part integer NOT NULL,
    bytes bytea NOT NULL
);
ALTER TABLE ONLY tenure.snapshot_parts ALTER COLUMN bytes SET STORAGE EXTERNAL;
CREATE TABLE tenure.snapshots (
    index bigint NOT NULL,
    term bigint NOT NULL,
    leader bigint NOT NULL,
    id uuid NOT NULL,
    parts integer NOT NULL
);
INSERT INTO tenure.about VALUES (true, '608f3ab3-20b5-9b95-62bf-57c0972c74c9', 1, 1, 'store');
INSERT INTO tenure.leaseholders VALUES ('default', 'in-log', 'alice', 946328346399080449, '10.0.0.1', '2026-12-25 03:57:18.111367+00', '01:00:00');
INSERT INTO tenure.leaseholders_at VALUES (true, 3, 220334238);
INSERT INTO tenure.log VALUES (1, 0, 0, '\x');
INSERT INTO tenure.log VALUES (2, 220334238, 1500521473664113, '\xc9e18aeb01e8b8a4de99e92d6b01000000474000000200');
INSERT INTO tenure.log VALUES (3, 220334238, 1500521473664113, '\xdc0dac2201e8b8a4de99e92d6b010000004740000000');
INSERT INTO tenure.log VALUES (4, 220334238, 1500521473664113, '\xdc0dac2201e8b8a4de99e92d6b010000004740000000');
INSERT INTO tenure.log VALUES (5, 220334238, 1500521473664113, '\xa68dfce101e8b8a4de99e92d6b010000004740000001019e08220d00000000000000000000000000040000010000000101b7efad4701000000070064656661756c740600696e2d6c6f670500616c6963652c181ccfa53a1a4b010000000000000000a0b8304603000001080031302e302e302e31');
INSERT INTO tenure.log VALUES (6, 220334238, 1500521473664113, '\xdc0dac2201e8b8a4de99e92d6b010000004740000000');
INSERT INTO tenure.log VALUES (7, 220334238, 1500521473664113, '\xd020573e01e8b8a4de99e92d6b010000004740000001019e08220d0000000000000000000000000004000000000000');
INSERT INTO tenure.log VALUES (8, 220334238, 1500521473664113, '\x430c4e2f01e8b8a4de99e92d6b010000004740000001019e08220d0000000003e7da04000000000004000000000000');
INSERT INTO tenure.log VALUES (9, 220334238, 1500521473664113, '\xdc0dac2201e8b8a4de99e92d6b010000004740000000');
INSERT INTO tenure.log VALUES (10, 220334238, 1500521473664113, '\xbb4d9d5401e8b8a4de99e92d6b010000004740000001019e08220d000000000cd82d14000000000004000000000000');
INSERT INTO tenure.log VALUES (11, 220334238, 1500521473664113, '\x13fc003201e8b8a4de99e92d6b010000004740000001019e08220d000000001a9d2523000000000004000000000000');
INSERT INTO tenure.log VALUES (12, 220334238, 1500521473664113, '\xbe7928f801e8b8a4de99e92d6b01000000474000000300');
INSERT INTO tenure.snapshot_parts VALUES ('00000000-0000-0001-0d22-089c00000000', 0, '\x54454e55534e41500100000042000000c9742c97c057bf62959bb520b33a8f600000000000000000010000000000000000010000000000000000000000000000000000000000000000000400000000000000032881d1');
INSERT INTO tenure.snapshot_parts VALUES ('00000000-0000-0001-0d22-089c00000000', 1, '\x431e000000111ae69101011800000000000000000000000200000000000000010000009d08220d431600000063365afd0201100000000000000000000000000000000000000043130000009197f1f303010d00000001000000070064656661756c744360000000bf8a87cf04015a0000000100000000000000000000000b00696e2d736e617073686f7448010000009c08220d0300626f62268742366c3549be010000000000000005000000000000000000a0b8304603000000a0b830460300000005010000009c08220d4313000000419028ff05010d0000000100000000000000000000000143160000009b8ad1330601100000000100000000000000010000000000000045060000002e69e51b');
INSERT INTO tenure.snapshots VALUES (1, 0, 0, '00000000-0000-0001-0d22-089c00000000', 2);
ALTER TABLE ONLY tenure.about
    ADD CONSTRAINT about_pkey PRIMARY KEY (one);
ALTER TABLE ONLY tenure.fences
    ADD CONSTRAINT fences_pkey PRIMARY KEY (resource);
ALTER TABLE ONLY tenure.leaseholders_at
    ADD CONSTRAINT leaseholders_at_pkey PRIMARY KEY (one);
ALTER TABLE ONLY tenure.leaseholders
    ADD CONSTRAINT leaseholders_pkey PRIMARY KEY (namespace, name);
ALTER TABLE ONLY tenure.log
    ADD CONSTRAINT log_pkey PRIMARY KEY (index);
ALTER TABLE ONLY tenure.servers
    ADD CONSTRAINT servers_pkey PRIMARY KEY (id);
ALTER TABLE ONLY tenure.snapshot_parts
    ADD CONSTRAINT snapshot_parts_pkey PRIMARY KEY (id, part);
ALTER TABLE ONLY tenure.snapshots
    ADD CONSTRAINT snapshots_pkey PRIMARY KEY (index);
REVOKE ALL ON FUNCTION tenure.fence(resource text, token bigint) FROM PUBLIC;
