//! The table `logins`, with which an operator proves that it may write the cluster's schema.
//!
//! The operator stores the hash of a new token, and each server looks it up. This grants nothing
//! new: a role that can write the table `servers` can already act as a server. The table exists
//! only in schemas that use it.

use std::fmt;
use std::time::Duration;

use tokio_postgres::types::Type;

use crate::about::{AboutRow, Owner, Purpose};
use crate::connect::{connect, within};
use crate::connection::Connection;
use crate::error::Error;
use crate::schema::qualify;
use crate::session::Session;
use crate::setup::SETUP_TIME_MAX;
use crate::url::Url;

/// A client waits for the result.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(5);

const CREATE: &str = include_str!("../sql/logins.sql");

const ADD: &str = "WITH expired AS (DELETE FROM tenure.logins WHERE expires < now())
    INSERT INTO tenure.logins VALUES ($1, session_user, now() + $2 * interval '1 second')";

/// In a shared schema, a role without any privilege on the cluster's tables could create the table.
const IS_TRUSTED: &str = "SELECT FROM pg_class
    WHERE oid = to_regclass('tenure.logins') AND has_table_privilege(relowner, 'tenure.servers', 'INSERT')";

const FIND: &str = "SELECT name, extract(epoch FROM expires - now())::bigint FROM tenure.logins
    WHERE hash = $1 AND expires > now()";

/// A valid login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    /// The operator's role in the database.
    pub name: String,
    /// How long it remains valid.
    pub remaining: Duration,
}

/// Looks up the logins of one cluster. It has a connection only while it is in use.
pub struct Logins {
    schema: String,
    session: Session,
}

impl Logins {
    /// The logins of `cluster`, whose log is in the URL's schema.
    pub fn new(url: &Url, cluster: u128) -> Logins {
        let owner = Owner { cluster, purpose: Purpose::Store };
        Logins { schema: url.schema().to_owned(), session: Session::new(url, owner) }
    }

    /// The login with this hash, unless it has expired.
    ///
    /// # Errors
    /// The database cannot be read.
    pub async fn find(&self, hash: &[u8]) -> Result<Option<Login>, Error> {
        let lookup = self.session.run(|connection| async move {
            if connection.query_typed(&qualify(IS_TRUSTED, &self.schema), &[]).await?.is_empty() {
                return Ok(None);
            }
            let query = qualify(FIND, &self.schema);
            let Some(row) = connection.query_typed_opt(&query, &[(&hash, Type::BYTEA)]).await? else {
                return Ok(None);
            };
            let seconds: i64 = row.try_get(1)?;
            Ok(Some(Login { name: row.try_get(0)?, remaining: Duration::from_secs(seconds.unsigned_abs()) }))
        });
        within(LOOKUP_TIME_MAX, lookup).await
    }
}

impl fmt::Debug for Logins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Logins").field("schema", &self.schema).finish_non_exhaustive()
    }
}

/// Stores the hash of an operator's token for `lifetime`.
///
/// # Errors
/// Connecting failed, the schema is no cluster's store, or the role may not write it.
pub async fn add_login(url: &Url, hash: &[u8], lifetime: Duration) -> Result<(), Error> {
    let connection = connect(url).await?;
    let schema = url.schema();
    within(SETUP_TIME_MAX, async {
        let row = AboutRow::read(&connection, schema, Purpose::Store).await?;
        row.check(Owner { cluster: row.about.cluster, purpose: Purpose::Store })?;
        create_table(&connection, schema).await?;
        let seconds = lifetime.as_secs_f64();
        connection
            .query_typed(&qualify(ADD, schema), &[(&hash, Type::BYTEA), (&seconds, Type::FLOAT8)])
            .await?;
        Ok(())
    })
    .await
}

/// Creates the table if it is missing.
pub(crate) async fn create_table(connection: &Connection, schema: &str) -> Result<(), Error> {
    Ok(connection.batch_execute(&qualify(CREATE, schema)).await?)
}
