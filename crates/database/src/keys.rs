//! The primary keys that safety depends on.
//!
//! The key of `log` fences leaders, and the key of `about` lets one cluster own a schema.
//! `pg_restore` adds each key after the table's rows, so the keys also show that a restore has
//! loaded all rows. Two checks keep a program away from a schema that lacks one:
//!
//! * [`check`] reads the catalog whenever `about` is read, as for each new connection.
//! * Statements contain [`require_keys`], because a restore need not close a connection.

use tokio_postgres::types::Type;

use crate::connection::Connection;
use crate::error::{Error, ErrorKind};
use crate::schema::qualify;

/// A condition that is true, or fails its statement because a table lacks its primary key. Without
/// arguments, it covers the tables of [`Keys::STORE`].
///
/// PostgreSQL resolves the names when it parses the statement, and again after one of the indexes
/// is dropped. A prepared statement therefore pays nothing.
macro_rules! require_keys {
    () => {
        require_keys!("about", "log", "servers", "snapshots", "snapshot_parts")
    };
    ($($table:literal),+) => {
        concat!(" (", $("'tenure.", $table, "_pkey'::regclass IS NOT NULL AND ",)+ "true) ")
    };
}
pub(crate) use require_keys;

/// The tables whose keys one use of a schema needs.
#[derive(Clone, Copy)]
pub(crate) struct Keys {
    tables: &'static [&'static str],
    /// The [`require_keys`] of these tables.
    pub(crate) condition: &'static str,
}

impl Keys {
    /// For the log. It does not wait for `leaseholders`, which decides nothing.
    pub(crate) const STORE: Keys = Keys {
        tables: &["about", "log", "servers", "snapshots", "snapshot_parts"],
        condition: require_keys!(),
    };

    /// For the table `leaseholders`.
    pub(crate) const PROJECTION: Keys = Keys {
        tables: &["about", "leaseholders", "leaseholders_at"],
        condition: require_keys!("about", "leaseholders", "leaseholders_at"),
    };
}

const MISSING: &str = "SELECT string_agg(name || '_pkey', ', ') FROM unnest($1) name WHERE NOT EXISTS (
    SELECT FROM pg_constraint c JOIN pg_namespace n ON n.oid = c.connamespace
    WHERE n.nspname = 'tenure' AND c.conname = (name || '_pkey')::name AND c.contype = 'p')";

/// Fails as [`ErrorKind::IncompleteSchema`] if one of `keys` is missing.
pub(crate) async fn check(connection: &Connection, schema: &str, keys: Keys) -> Result<(), Error> {
    let query = qualify(MISSING, schema);
    let row = connection.query_typed_one(&query, &[(&keys.tables, Type::TEXT_ARRAY)]).await?;
    let Some(missing) = row.try_get::<_, Option<&str>>(0)? else { return Ok(()) };
    Err(Error::new(ErrorKind::IncompleteSchema, format!("schema {schema} lacks primary keys ({missing})")))
}
