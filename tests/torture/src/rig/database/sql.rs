//! A blocking superuser connection to PostgreSQL. It uses the Unix socket, which no network fault
//! affects.

use std::path::Path;
use std::time::Duration;

use tokio::runtime::Runtime;
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage};

use crate::rig::RunError;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A connection. Dropping it rolls back its transaction.
pub(crate) struct Sql {
    client: Client,
    runtime: Runtime,
}

impl Sql {
    /// Connects to the socket in `folder`.
    pub(super) fn connect(folder: &Path) -> Result<Sql, RunError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut config = Config::new();
        config.host_path(folder).user("postgres").options("-c synchronous_commit=local");
        let (client, connection) = complete(&runtime, "connect", config.connect(NoTls))?;
        runtime.spawn(connection);
        Ok(Sql { client, runtime })
    }

    /// Runs statements, and returns the first column of their rows. Leaves out null values.
    pub(crate) fn run(&self, sql: &str) -> Result<Vec<String>, RunError> {
        let messages = complete(&self.runtime, sql, self.client.simple_query(sql))?;
        let values = messages.iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
            _ => None,
        });
        Ok(values.collect())
    }

    /// Runs a query that returns one number.
    pub(crate) fn number(&self, sql: &str) -> Result<u64, RunError> {
        let values = self.run(sql)?;
        let number = values.first().and_then(|value| value.parse().ok());
        number.ok_or_else(|| RunError::Rig(format!("`{sql}` returned {values:?} instead of a number")))
    }

    /// Begins a transaction that blocks writes to Tenure's log, but not reads.
    pub(crate) fn block_appends(&self) -> Result<(), RunError> {
        self.run("BEGIN; LOCK tenure.log IN SHARE MODE").map(drop)
    }

    /// The index of the last entry in Tenure's log.
    pub(crate) fn last_index(&self) -> Result<u64, RunError> {
        self.number("SELECT max(index) FROM tenure.log")
    }
}

fn complete<T>(
    runtime: &Runtime,
    what: &str,
    request: impl Future<Output = Result<T, tokio_postgres::Error>>,
) -> Result<T, RunError> {
    match runtime.block_on(async { tokio::time::timeout(TIMEOUT, request).await }) {
        Ok(result) => {
            result.map_err(|error| RunError::Rig(format!("PostgreSQL: `{what}` failed: {error:?}")))
        }
        Err(_) => Err(RunError::Rig(format!("PostgreSQL: `{what}` took longer than {TIMEOUT:?}"))),
    }
}
