//! One cycle in each system.

use std::time::Duration;

use redis::aio::MultiplexedConnection;
use rslock::LockManager;
use tenure_client::{Acquire, Options, Session};

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const VALKEY_TTL: Duration = Duration::from_secs(15);
const UNLOCK_SCRIPT: &str = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])";

/// Clones share their connections.
#[derive(Clone)]
pub enum Client {
    Tenure(Session),
    Redlock(LockManager),
    WaitAof { primary: MultiplexedConnection, unlock: String },
}

impl Client {
    pub async fn connect(system: &str, addresses: &str) -> Result<Client> {
        let urls: Vec<_> = addresses.split(',').map(|address| format!("redis://{address}")).collect();
        Ok(match system {
            "tenure" => Client::Tenure(Session::connect(Options::from_env()?).await?),
            "waitaof" => {
                let config = redis::AsyncConnectionConfig::new().set_response_timeout(None);
                let client = redis::Client::open(urls[0].as_str())?;
                let mut primary = client.get_multiplexed_async_connection_with_config(&config).await?;
                let unlock = redis::Script::new(UNLOCK_SCRIPT).load_async(&mut primary).await?;
                Client::WaitAof { primary, unlock }
            }
            _ => Client::Redlock(LockManager::new(urls)),
        })
    }

    /// Locks and unlocks. Returns the fencing token, or 0.
    pub async fn cycle(&mut self, name: &str, holder: &str, slots: u32) -> Result<u64> {
        match self {
            Client::Tenure(session) => {
                let acquire = Acquire::new(name, holder);
                let guard = match slots {
                    0 => session.hold(acquire).await?,
                    _ => session.hold_slot(acquire, slots).await?,
                };
                let token = guard.token();
                guard.release().await?;
                Ok(token)
            }
            Client::Redlock(manager) => {
                let lock = manager.acquire_no_guard(name, VALKEY_TTL).await?;
                manager.unlock(&lock).await;
                Ok(0)
            }
            Client::WaitAof { primary, unlock } => {
                write(primary, "SET", (name, holder, "NX", "EX", VALKEY_TTL.as_secs())).await?;
                write(primary, "EVALSHA", (unlock.as_str(), 1, name, holder)).await?;
                Ok(0)
            }
        }
    }
}

async fn write(
    primary: &mut MultiplexedConnection,
    command: &str,
    arguments: impl redis::ToRedisArgs,
) -> Result<()> {
    let mut pipeline = redis::pipe();
    pipeline.cmd(command).arg(arguments);
    // `../../workers.py` explains why WAIT comes first.
    pipeline.cmd("WAIT").arg((1, 0)).ignore();
    pipeline.cmd("WAITAOF").arg((1, 1, 0)).ignore();
    let (is_done,): (bool,) = pipeline.query_async(primary).await?;
    assert!(is_done, "{command} was refused");
    Ok(())
}
