//! A temporary Redis or Valkey server without replicas, on a free port. It syncs its append-only
//! file before it responds to a write.

use loadtest::RunError;
use loadtest::installed::{self, ServerProcess};
use tempfile::TempDir;

use super::client::Client;

/// The default server programs, in order of preference.
const PROGRAMS: [&str; 2] = ["redis-server", "valkey-server"];

/// The server program to run if the user names none.
pub(crate) fn default_program() -> &'static str {
    PROGRAMS.into_iter().find(|program| version(program).is_ok()).unwrap_or(PROGRAMS[0])
}

/// Returns the name and version that the software reports. Valkey may be installed as
/// `redis-server`.
///
/// # Errors
/// It is not installed.
pub(crate) fn version(program: &str) -> Result<String, RunError> {
    let (name, version) = installed::version(program, "redis-server", " v=")?;
    Ok(format!("{name} {version}"))
}

/// The Redis process. Dropping this kills it.
pub(crate) struct RedisServer {
    process: ServerProcess,
    port: u16,
    _folder: TempDir,
}

impl RedisServer {
    /// Starts the server, and waits until it responds.
    pub(crate) fn start(program: &str) -> Result<RedisServer, RunError> {
        let folder = TempDir::with_prefix("tenure-bench-redis-")?;
        let (_reservation, port) = installed::reserve_port()?;
        let mut command = installed::command(program);
        command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--dir"]).arg(folder.path());
        // Periodic snapshots would add cost and no durability.
        command.args(["--appendonly", "yes", "--appendfsync", "always", "--save", ""]);
        // The default of 10,000 is below the limit of `--holders`.
        command.args(["--maxclients", "16000"]);
        let mut process = ServerProcess::spawn(command, folder.path().join("log"))?;
        process.wait_until("Redis", async || Client::connect(port).await.ok().map(drop))?;
        Ok(RedisServer { process, port, _folder: folder })
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Opens a connection.
    pub(crate) async fn client(&self) -> Result<Client, RunError> {
        Client::connect(self.port).await
    }
}

#[cfg(test)]
mod slow {
    use std::time::Duration;

    use futures_util::future::try_join_all;

    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn only_the_owner_extends_and_pipelined_replies_keep_their_order() {
        if support::skip_without("redis-server") {
            return;
        }
        version(default_program()).unwrap();
        let server = RedisServer::start(default_program()).unwrap();
        loadtest::on_one_thread(async {
            let client = server.client().await?;
            assert!(client.claim("a", 300, HOUR).await?);
            assert!(!client.claim("a", 1, HOUR).await?);
            let extends = try_join_all((0..500).map(|owner| client.extend("a", owner, HOUR))).await?;
            assert_eq!(extends, (0..500).map(|owner| owner == 300).collect::<Vec<_>>());
            assert_eq!(client.list("a").await?, [("a".to_owned(), 300)].into());

            assert!(client.extend("a", 300, Duration::ZERO).await?);
            assert!(!client.extend("a", 300, HOUR).await?, "the key has expired");
            assert!(client.list("a").await?.is_empty());
            assert!(client.claim("a", 1, Duration::ZERO).await.is_err(), "Redis rejects this ttl");
            Ok(())
        })
        .unwrap();
    }
}
