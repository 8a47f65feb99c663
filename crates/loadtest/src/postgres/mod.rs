//! The PostgreSQL database of a run, for Tenure's store or for the comparator in [`rows`].

pub mod rows;
pub mod temporary;

use std::str::FromStr;

use database::{InvalidUrl, Url};
use temporary::Server;

use crate::{RunError, broken, clock, on_one_thread};

/// The value of `--store`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Store {
    /// `postgres`: a temporary server with PostgreSQL's default settings.
    #[default]
    Temporary,
    /// A URL: a server that already runs.
    External(Box<Url>),
}

impl FromStr for Store {
    type Err = InvalidUrl;

    fn from_str(text: &str) -> Result<Store, InvalidUrl> {
        if text == "postgres" { Ok(Store::Temporary) } else { Ok(Store::External(Box::new(text.parse()?))) }
    }
}

/// A running database. Dropping this removes a temporary server or schema.
pub struct Database {
    /// Where clients connect.
    pub url: Url,
    /// The temporary server, if any.
    server: Option<Server>,
    /// Whether the URL's schema exists only for this run.
    is_scratch: bool,
}

impl Database {
    /// Uses the schema that the store names, and leaves it in place.
    pub(crate) fn open(store: &Store) -> Result<Database, RunError> {
        let (url, server) = match store {
            Store::External(url) => (Url::clone(url), None),
            Store::Temporary => {
                let server = Server::start()?;
                (server.url().parse().map_err(broken)?, Some(server))
            }
        };
        Ok(Database { url, server, is_scratch: false })
    }

    /// Creates an empty schema, so that a run neither sees nor disturbs other leases.
    pub(crate) fn scratch(store: &Store) -> Result<Database, RunError> {
        let mut database = Database::open(store)?;
        let schema = format!("tenure_bench_{:x}", clock::now().0);
        database.url = database.url.clone().with_schema(&schema).map_err(broken)?;
        database.execute(&format!("CREATE SCHEMA {schema}"))?;
        database.is_scratch = true;
        Ok(database)
    }

    /// The postmaster of a temporary server.
    pub fn pid(&self) -> Option<u32> {
        self.server.as_ref().map(Server::pid)
    }

    /// The server's name and version, such as `PostgreSQL 15.8`.
    pub(crate) fn version(&self) -> Result<String, RunError> {
        on_one_thread(async {
            let connection = database::connect(&self.url).await.map_err(broken)?;
            let sql = "SELECT 'PostgreSQL ' || split_part(current_setting('server_version'), ' ', 1)";
            Ok(connection.query_typed(sql, &[]).await?.iter().map(|row| row.get::<_, &str>(0)).collect())
        })
    }

    fn execute(&self, sql: &str) -> Result<(), RunError> {
        on_one_thread(async {
            Ok(database::connect(&self.url).await.map_err(broken)?.batch_execute(sql).await?)
        })
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        let sql = format!("DROP SCHEMA {} CASCADE", self.url.schema());
        if self.is_scratch
            && self.server.is_none()
            && let Err(error) = self.execute(&sql)
        {
            eprintln!("cannot clean up: {error}. Run `{sql}` yourself");
        }
    }
}

impl From<database::tokio_postgres::Error> for RunError {
    fn from(error: database::tokio_postgres::Error) -> RunError {
        broken(database::Error::from(error))
    }
}
