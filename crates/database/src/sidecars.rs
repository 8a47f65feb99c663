//! What sidecars need from their database: a cluster in it, and enough connections.

use crate::about::Purpose;
use crate::connect::{connect, within};
use crate::error::{Error, ErrorKind};
use crate::logins;
use crate::setup::{IfEmpty, SETUP_TIME_MAX, prepare};
use crate::url::Url;

/// A follower keeps one connection. As the next leader it needs three more, and one for a login.
const SPARE_CONNECTIONS: i64 = 4;

/// The database's owner, if it could not read a schema of this role.
const FOREIGN_OWNER: &str = "SELECT datdba::regrole::text, quote_ident(current_user) FROM pg_database
    WHERE datname = current_database() AND NOT pg_has_role(datdba, current_user, 'USAGE')";

/// How many more connections the server, the role and the database allow. -1 means no limit.
const FREE_CONNECTIONS: &str = "SELECT least(
      current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
        - coalesce(current_setting('reserved_connections', true)::int, 0) - count(*),
      (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user)
        - count(*) FILTER (WHERE usename = session_user),
      (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())
        - count(*) FILTER (WHERE datname = current_database()))
    FROM pg_stat_activity WHERE datname IS NOT NULL AND usename IS NOT NULL";

/// Creates a cluster in the URL's schema, and returns its id.
///
/// # Errors
/// Connecting failed, the schema has a cluster, or the database belongs to another role.
pub async fn create_cluster(url: &Url) -> Result<u128, Error> {
    let connection = connect(url).await?;
    within(SETUP_TIME_MAX, async {
        if let Some(row) = connection.query_typed_opt(FOREIGN_OWNER, &[]).await? {
            let (owner, role): (&str, &str) = (row.try_get(0)?, row.try_get(1)?);
            let cause =
                format!("the database belongs to role {owner}, whose pg_dump would fail on Tenure's schema");
            return Err(Error::new(ErrorKind::Permission, cause).with_remedy(format!(
                "nothing was created. Give Tenure a database of its own: CREATE DATABASE tenure OWNER {role}"
            )));
        }
        let cluster = rand::random();
        prepare(url, Purpose::Store, Some(cluster), IfEmpty::Create).await.map_err(|error| {
            match error.kind() {
                ErrorKind::OtherCluster => Error::new(
                    ErrorKind::OtherCluster,
                    format!("schema {} has a cluster already", url.schema()),
                )
                .with_remedy("nothing was changed. Start its sidecars, or choose another database"),
                _ => error,
            }
        })?;
        // A later table would keep `pg_restore --clean` from dropping the schema.
        logins::create_table(&connection, url.schema()).await?;
        Ok(cluster)
    })
    .await
}

/// Checks that one more server leaves enough connections for a failover. A pooler has limits of its
/// own, which this cannot see.
///
/// # Errors
/// Connecting failed, or too few connections are free.
pub async fn check_free_connections(url: &Url) -> Result<(), Error> {
    let connection = connect(url).await?;
    within(SETUP_TIME_MAX, async {
        if !connection.is_direct().await? {
            return Ok(());
        }
        let free: i64 = connection.query_typed_one(FREE_CONNECTIONS, &[]).await?.try_get(0)?;
        if free >= SPARE_CONNECTIONS {
            return Ok(());
        }
        let cause = format!(
            "not started, because this sidecar would leave {} free connections to PostgreSQL, and a change of \
             the leader needs {SPARE_CONNECTIONS}",
            free.max(0)
        );
        Err(Error::new(ErrorKind::Unreachable, cause).with_remedy(
            "raise max_connections, or the CONNECTION LIMIT of the role or the database, or run fewer sidecars",
        ))
    })
    .await
}
