//! Connects to the first server of a URL that accepts writes.
//!
//! ```text
//!   URL, environment, files ──▶ each host ──▶ each address ──▶ TLS or not ──▶ writable?
//! ```
//!
//! Files are read for each connection, so a new password or certificate needs no restart.

mod files;
mod settings;
mod tls;
mod unsupported;
mod verifier;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use tokio::time::timeout;
use tokio_postgres::{Config, NoTls};

use crate::connection::Connection;
use crate::error::{Error, ErrorKind};
use crate::parameters::{Environment, process_environment};
use crate::url::Url;
use settings::{Settings, Target};
use tls::Tls;

/// How long an attempt runs alone before the next host or address is tried as well. Without this, a
/// dead first host would add the whole `connect_timeout` to every connection after a failover.
const HEAD_START: Duration = Duration::from_millis(250);

/// Connects, with the `PG*` variables of this process as defaults.
///
/// # Errors
/// No host accepts writes. The message has the reason for each.
pub async fn connect(url: &Url) -> Result<Connection, Error> {
    connect_with(url, Box::new(process_environment)).await
}

/// Connects, with other environment variables than those of this process.
///
/// # Errors
/// As for [`connect`].
pub async fn connect_with(url: &Url, environment: Box<Environment>) -> Result<Connection, Error> {
    let parameters = url.parameters.clone();
    let loading = tokio::task::spawn_blocking(move || Settings::load(parameters, &*environment));
    let settings = loading.await.map_err(unreachable)??;
    let attempt = |index: usize| connect_host(&settings, &settings.hosts[index]);
    first_success(settings.hosts.len(), attempt).await.map_err(|error| {
        match settings.passfile_error.clone() {
            Some(passfile) if error.kind() == ErrorKind::Authentication => passfile.merge(error),
            _ => error,
        }
    })
}

/// Fails as [`ErrorKind::Unreachable`] if `work` takes longer than `limit`.
pub(crate) async fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    timeout(limit, work).await.map_err(|_| unreachable(format!("no response within {limit:?}")))?
}

fn unreachable(cause: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::Unreachable, cause)
}

/// Starts attempts `0..count` in order, until one succeeds or all have failed. While one attempt is
/// unanswered, the attempts that found a standby or no server are repeated, because a failover may
/// be under way.
async fn first_success<F>(count: usize, attempt: impl Fn(usize) -> F) -> Result<Connection, Error>
where
    F: Future<Output = Result<Connection, Error>>,
{
    let start = |index| attempt(index).map(move |result| (index, result));
    let (mut untried, mut running) = (0..count, FuturesUnordered::new());
    let (mut errors, mut repeats) = (BTreeMap::new(), Vec::new());
    while errors.len() < count {
        running.extend(untried.next().map(&start));
        match timeout(HEAD_START, running.next()).await.ok().flatten() {
            Some((_, Ok(connection))) => return Ok(connection),
            Some((index, Err(error))) => {
                if matches!(error.kind(), ErrorKind::ReadOnly | ErrorKind::Unreachable) {
                    repeats.push(index);
                }
                errors.insert(index, error);
            }
            None => running.extend(repeats.drain(..).map(&start)),
        }
    }
    Err(errors.into_values().reduce(Error::merge).unwrap_or_else(|| unreachable("the host has no address")))
}

async fn connect_host(settings: &Settings, target: &Target) -> Result<Connection, Error> {
    let Target { host, config, tls } = target;
    let attempt = async {
        if host.socket_folder().is_some() {
            return require_writable(Connection::open(config, NoTls).await?).await;
        }
        let addresses = tokio::net::lookup_host(host.tcp_target()).await.map_err(unreachable)?;
        let addresses = Vec::from_iter(addresses);
        let attempt = |index: usize| connect_tcp(config.clone(), addresses[index].ip(), tls.as_ref());
        first_success(addresses.len(), attempt).await
    };
    within(settings.timeout, attempt).await.map_err(|error| error.context(format!("PostgreSQL at {host}")))
}

async fn connect_tcp(mut config: Config, address: IpAddr, tls: Option<&Tls>) -> Result<Connection, Error> {
    config.hostaddr(address);
    let Some(tls) = tls else { return require_writable(Connection::open(&config, NoTls).await?).await };
    let first = Connection::open(config.ssl_mode(tls.mode), tls.connector.clone()).await;
    let connection = match (first, tls.fallback) {
        (Err(first), Some(mode)) if matches!(first.kind(), ErrorKind::Tls | ErrorKind::Authentication) => {
            let second = Connection::open(config.ssl_mode(mode), tls.connector.clone()).await;
            second.map_err(|second| first.merge(second))?
        }
        (Err(error), _) if tls.is_default && error.kind() == ErrorKind::Tls => {
            return Err(tls::explain_default(error));
        }
        (first, _) => first?,
    };
    require_writable(connection).await
}

async fn require_writable(connection: Connection) -> Result<Connection, Error> {
    let query = "SELECT pg_is_in_recovery(), current_setting('transaction_read_only')::boolean";
    let row = connection.query_typed_one(query, &[]).await?;
    if row.try_get(0)? {
        return Err(Error::new(ErrorKind::ReadOnly, "the server is a read-only standby"));
    }
    if row.try_get(1)? {
        return Err(Error::new(ErrorKind::ReadOnly, "transactions are read-only")
            .with_remedy("set default_transaction_read_only = off for the role, or connect to the primary"));
    }
    Ok(connection)
}
