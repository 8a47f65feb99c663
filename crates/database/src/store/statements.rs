//! The SQL of the engine's calls. `replica::postgres::Database` documents what each must do.
//!
//! Each statement is one transaction, so it changes its settings with `set_config` in a condition.
//! Both kinds of commit also require the primary keys, so no write can omit that check.

use crate::durability::SYSTEM_IDENTIFIER;
use crate::keys::require_keys;

/// The commit waits for the disk and the synchronous standby, whatever the role's settings are. A
/// cancelled wait shows only as a warning, which `client_min_messages` could hide.
macro_rules! durable {
    () => {
        concat!(
            require_keys!(),
            "AND set_config('synchronous_commit', CASE current_setting('synchronous_commit')
              WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END, true) IS NOT NULL
          AND set_config('client_min_messages', 'warning', true) IS NOT NULL
          AND set_config('lock_timeout', '500ms', true) IS NOT NULL "
        )
    };
}

/// The commit does not wait, so a missing standby cannot block it. A crash loses only a suffix of
/// the WAL, so if it loses a snapshot, it also loses the clean-up that followed.
macro_rules! relaxed {
    () => {
        concat!(
            require_keys!(),
            "AND set_config('synchronous_commit', 'off', true) IS NOT NULL
          AND set_config('lock_timeout', '500ms', true) IS NOT NULL "
        )
    };
}

/// The current timeline in hexadecimal. `pg_control_checkpoint` lags for minutes after a promotion.
macro_rules! timeline {
    () => {
        "left(pg_walfile_name(pg_current_wal_lsn()), 8)"
    };
}

/// Without the row lock, a deposed leader could see its last entry during an uncommitted clean-up,
/// wait for the clean-up to commit, and then reuse the index of a deleted entry.
///
/// `$8` and `$9` identify the log that this server looked at last. A restored dump has the same
/// timeline and the same entries, but may lack a newer term.
macro_rules! append {
    ($($condition:expr),*) => {
        concat!(
            "INSERT INTO tenure.log (index, term, leader, body) SELECT p.index + 1, $4, $5, $6 FROM tenure.log p
             WHERE p.index = $1 AND p.term = $2 AND p.leader = $3
               AND coalesce($8 = 'tenure.log'::regclass::oid AND $9 = pg_postmaster_start_time(), true) AND",
            durable!(),
            $($condition,)*
            " FOR KEY SHARE OF p RETURNING index"
        )
    };
}

pub(super) const APPEND: &str = append!("AND $7 = ", timeline!());

/// For a database that does not reveal its timeline.
pub(super) const APPEND_ON_ANY_TIMELINE: &str = append!();

pub(super) const FOLLOW: &str = concat!(
    "SELECT index, term, leader, body FROM tenure.log WHERE index >= $1 AND",
    require_keys!(),
    "ORDER BY index LIMIT $2"
);

/// These are worth preparing: parsing and planning cost more than running them.
pub(super) const FREQUENT: [&str; 3] = [APPEND, APPEND_ON_ANY_TIMELINE, FOLLOW];

/// PostgreSQL rejects a statement that names a forbidden function, even in a branch that is not taken.
pub(super) fn look(reads_system: bool, reads_timeline: bool) -> String {
    let system = if reads_system { SYSTEM_IDENTIFIER } else { "0" };
    let timeline = if reads_timeline { timeline!() } else { "'0'" };
    format!(
        "SELECT pg_is_in_recovery(), greatest(floor(extract(epoch FROM clock_timestamp()))::bigint - 1577836800, 0),
            ({system})::bigint, CASE WHEN pg_is_in_recovery() THEN 0 ELSE ('x' || {timeline})::bit(32)::int END,
            'tenure.log'::regclass::oid, pg_postmaster_start_time()"
    )
}

/// Copies of a database have the same object ids, so the lock's database must match too.
pub(super) const UNBLOCK: &str =
    "SELECT pg_terminate_backend(l.pid) FROM pg_locks l JOIN pg_stat_activity a USING (pid)
    WHERE l.relation = 'tenure.log'::regclass AND a.datname = current_database()
      AND l.mode = 'RowExclusiveLock' AND l.granted AND l.pid <> pg_backend_pid()
      AND a.wait_event = 'ClientRead' AND a.xact_start < clock_timestamp() - interval '500 ms'";

pub(super) const REGISTER: &str = concat!(
    "INSERT INTO tenure.servers (id, address, certificate, version, drains) SELECT $1, $2, $3, $4, $5 WHERE",
    relaxed!(),
    "ON CONFLICT (id) DO UPDATE SET address = $2, certificate = $3, version = $4, drains = $5, seen = now()"
);

pub(super) const UNREGISTER: &str = concat!("DELETE FROM tenure.servers WHERE id = $1 AND", relaxed!());

pub(super) const SERVERS: &str = "SELECT id, address, certificate, version, drains,
    greatest((extract(epoch FROM now() - seen) * 1000)::bigint, 0) FROM tenure.servers ORDER BY id";

pub(super) const WRITE_PART: &str = concat!(
    "INSERT INTO tenure.snapshot_parts (id, part, bytes) SELECT $1::uuid, $2, $3 WHERE",
    relaxed!(),
    "ON CONFLICT DO NOTHING"
);

pub(super) const READ_PART: &str =
    concat!("SELECT bytes FROM tenure.snapshot_parts WHERE id = $1::uuid AND part = $2 AND", require_keys!());

pub(super) const PUBLISH_SNAPSHOT: &str = concat!(
    "INSERT INTO tenure.snapshots (index, term, leader, id, parts) SELECT $1, $2, $3, $4::uuid, $5 FROM tenure.log
     WHERE index = $1 AND term = $2 AND leader = $3
       AND (SELECT count(*) FROM tenure.snapshot_parts WHERE id = $4::uuid) = $5 AND",
    relaxed!(),
    "ON CONFLICT DO NOTHING RETURNING index"
);

pub(super) const NEWEST_SNAPSHOT: &str = concat!(
    "SELECT index, term, leader, uuid_send(id), parts FROM tenure.snapshots WHERE",
    require_keys!(),
    "ORDER BY index DESC LIMIT 1"
);

pub(super) const DELETE_OLD_SNAPSHOTS: &str = concat!(
    "WITH kept AS (SELECT index, id FROM tenure.snapshots WHERE",
    relaxed!(),
    "ORDER BY index DESC LIMIT 2),
     old AS (DELETE FROM tenure.snapshots WHERE index < (SELECT min(index) FROM kept))
     DELETE FROM tenure.snapshot_parts WHERE id < (SELECT id FROM kept ORDER BY id LIMIT 1)"
);

pub(super) const DELETE_ENTRIES: &str = concat!(
    "DELETE FROM tenure.log WHERE index = ANY (ARRAY(SELECT index FROM tenure.log
        WHERE index < $1 AND index < (SELECT min(index) FROM tenure.snapshots) ORDER BY index LIMIT $2))
     AND (SELECT",
    relaxed!(),
    ") RETURNING index"
);

pub(super) const VACUUM: &str = "VACUUM (TRUNCATE false) tenure.log, tenure.snapshot_parts";

/// `$6` is the cluster: a second restore may have taken the schema meanwhile.
pub(super) const RESTORE: &str = concat!(
    "WITH origin AS (DELETE FROM tenure.log WHERE index = 0 AND NOT EXISTS (SELECT FROM tenure.log WHERE index > 0)
        AND (SELECT count(*) FROM tenure.snapshot_parts WHERE id = $4::uuid) = $5
        AND (SELECT cluster FROM tenure.about) = $6::uuid AND",
    durable!(),
    "RETURNING index),
     entry AS (INSERT INTO tenure.log (index, term, leader, body) SELECT $1, $2, $3, '' FROM origin),
     finished AS (UPDATE tenure.about SET purpose = 'store' FROM origin)
     INSERT INTO tenure.snapshots (index, term, leader, id, parts) SELECT $1, $2, $3, $4::uuid, $5 FROM origin
     RETURNING index"
);
