//! The table `about`: which cluster uses a schema, for what, and in which version.

use replica::postgres::{About, SCHEMA_VERSION};
use tokio_postgres::Row;

use crate::connection::Connection;
use crate::error::{Error, ErrorKind};
use crate::keys::{self, Keys};
use crate::schema::qualify;

/// What a cluster uses a schema for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The schema contains the cluster's log.
    Store,
    /// A Raft cluster writes only `leaseholders`.
    Mirror,
    /// The schema becomes a store once a restore has finished.
    Restore,
}

impl Purpose {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Purpose::Store => "store",
            Purpose::Mirror => "mirror",
            Purpose::Restore => "restore",
        }
    }

    /// The primary keys without which the schema must not be used.
    pub(crate) fn keys(self) -> Keys {
        if self == Purpose::Mirror { Keys::PROJECTION } else { Keys::STORE }
    }
}

/// The cluster that a schema is expected to belong to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Owner {
    pub(crate) cluster: u128,
    pub(crate) purpose: Purpose,
}

/// The only row of `about`.
pub(crate) struct AboutRow {
    pub(crate) about: About,
    /// Kept as text, because a newer version may have more purposes.
    purpose: String,
    schema: String,
}

impl AboutRow {
    /// Fails as [`ErrorKind::NoSchema`] if the table or its row is missing, and as
    /// [`ErrorKind::IncompleteSchema`] if a key that `purpose` needs is missing.
    pub(crate) async fn read(
        connection: &Connection,
        schema: &str,
        purpose: Purpose,
    ) -> Result<AboutRow, Error> {
        let query = qualify(
            "SELECT uuid_send(cluster), version, schema_version_min, purpose FROM tenure.about ORDER BY ctid",
            schema,
        );
        let rows = connection.query_typed(&query, &[]).await?;
        let mut rows = rows.iter().map(|row| AboutRow::parse(row, schema)).collect::<Result<Vec<_>, _>>()?;
        if rows.len() > 1 {
            return Err(several_rows(&rows, schema));
        }
        // A newer schema may have other keys, and its version is the better reason for a refusal.
        if rows.iter().all(|row| row.check_version().is_ok()) {
            keys::check(connection, schema, purpose.keys()).await?;
        }
        rows.pop().ok_or_else(|| Error::new(ErrorKind::NoSchema, format!("schema {schema} has no cluster")))
    }

    fn parse(row: &Row, schema: &str) -> Result<AboutRow, Error> {
        let version = |column| row.try_get::<usize, i32>(column).map(i32::cast_unsigned);
        let about = About { cluster: uuid(row, 0)?, version: version(1)?, schema_version_min: version(2)? };
        Ok(AboutRow { about, purpose: row.try_get(3)?, schema: schema.to_owned() })
    }

    pub(crate) fn check_version(&self) -> Result<(), Error> {
        let (schema, needed) = (&self.schema, self.about.schema_version_min);
        if needed > SCHEMA_VERSION {
            let cause = format!(
                "schema {schema} needs schema version {needed}, and this program has version {SCHEMA_VERSION}"
            );
            return Err(Error::new(ErrorKind::NewerSchema, cause));
        }
        Ok(())
    }

    /// Checks that this program may use the schema as `owner`.
    pub(crate) fn check(&self, owner: Owner) -> Result<(), Error> {
        self.check_version()?;
        let AboutRow { about: About { cluster, .. }, purpose, schema } = self;
        let refusal = |cause| Error::new(ErrorKind::OtherCluster, cause);
        if purpose == Purpose::Restore.as_str() && owner.purpose != Purpose::Restore {
            return Err(refusal(format!("a restore into schema {schema} has not finished"))
                .with_remedy("wait for it, or run `tenure restore` again if it was interrupted"));
        }
        if purpose != owner.purpose.as_str() {
            let wanted = owner.purpose.as_str();
            return Err(refusal(format!(
                "schema {schema} is the {purpose} of cluster {cluster:032x}, and cannot be used for a {wanted}"
            )));
        }
        if *cluster == owner.cluster {
            return Ok(());
        }
        let error = refusal(format!(
            "schema {schema} belongs to cluster {cluster:032x}, and this is cluster {:032x}",
            owner.cluster
        ));
        Err(match owner.purpose {
            Purpose::Mirror => error.with_remedy(format!(
                "choose another ?schema= in the URL. If this cluster replaces the other, run: DELETE FROM {schema}.about"
            )),
            Purpose::Store | Purpose::Restore => error,
        })
    }
}

/// An earlier version inserts a row if it starts while `pg_restore` has not yet filled the table. The
/// dump's row is therefore the last one.
fn several_rows(rows: &[AboutRow], schema: &str) -> Error {
    let clusters = Vec::from_iter(rows.iter().map(|row| format!("{:032x}", row.about.cluster))).join(", ");
    let repair = "DELETE FROM tenure.about WHERE ctid <> (SELECT ctid FROM tenure.about ORDER BY ctid DESC LIMIT 1); \
        ALTER TABLE tenure.about ADD PRIMARY KEY (one)";
    let cause = format!(
        "the table {schema}.about has {} rows instead of one (clusters {clusters}), probably because a server \
         started during pg_restore",
        rows.len()
    );
    Error::new(ErrorKind::OtherCluster, cause).with_remedy(format!(
        "stop all servers, and restore the dump again. Or, to keep only the last row, run: {}",
        qualify(repair, schema)
    ))
}

/// Reads a column that was selected with `uuid_send`.
pub(crate) fn uuid(row: &Row, column: usize) -> Result<u128, Error> {
    let bytes: &[u8] = row.try_get(column)?;
    bytes.try_into().map(u128::from_be_bytes).map_err(|error| Error::new(ErrorKind::Statement, error))
}
