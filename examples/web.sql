-- The database of the `web` examples. Each row stands for a piece of work under a lease.

-- One step of the leader.
CREATE TABLE sweeps (token bigint NOT NULL);

-- One request, under the lock of its account.
CREATE TABLE charges (account text NOT NULL, token bigint NOT NULL);

-- One step of a shard. Only Python's examples have shards.
CREATE TABLE relays (shard integer NOT NULL, token bigint NOT NULL);

-- One run of the job. After a crash, an occurrence runs again, so it can have several rows.
CREATE TABLE reports (occurrence text NOT NULL, token bigint NOT NULL);
