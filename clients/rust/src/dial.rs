//! Connects to a host that may have several addresses.
//!
//! An address can be silent: it drops packets, or accepts the connection and never responds. The
//! next address is then tried in parallel, as in [RFC 8305](https://www.rfc-editor.org/rfc/rfc8305),
//! and the first complete handshake wins.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use crate::resolver::Resolver;
use crate::{Endpoint, tls};

/// Connects and runs `handshake`, for at most `within`. If all addresses fail, the error of a
/// handshake takes precedence over that of a connection, because it says more.
pub(crate) async fn dial<T, E: From<String>, F: Future<Output = Result<T, E>>>(
    endpoint: &Endpoint,
    resolver: &Resolver,
    within: Duration,
    handshake: impl Fn(TcpStream) -> F,
) -> Result<T, E> {
    // An `Instant` cannot hold every `Duration`.
    let deadline = Instant::now() + within.min(Duration::from_secs(u32::MAX.into()));
    let resolved = timeout_at(deadline, resolver.resolve(endpoint.host(), endpoint.port())).await;
    let addresses = resolved.unwrap_or_else(|_| Err(timed_out(within)))?;
    let (connection, used) = race(addresses.clone(), within, deadline, handshake).await?;
    resolver.record_use(endpoint.host(), used.ip(), &addresses);
    Ok(connection)
}

async fn race<T, E: From<String>, F: Future<Output = Result<T, E>>>(
    addresses: Vec<SocketAddr>,
    within: Duration,
    deadline: Instant,
    handshake: impl Fn(TcpStream) -> F,
) -> Result<(T, SocketAddr), E> {
    let attempt = async |address: SocketAddr| match TcpStream::connect(address).await {
        Ok(tcp) => handshake(tcp).await.map_or_else(Attempt::Rejected, |it| Attempt::Connected(it, address)),
        Err(error) => Attempt::Unreachable(error),
    };
    // Every address starts in the first half of the time.
    let head_start = within.min(Duration::from_secs(2)) / (2 * addresses.len().max(1) as u32);
    let (mut untried, mut attempts) = (addresses.into_iter(), FuturesUnordered::new());
    let (mut rejection, mut cause) = (None, "the host has no address".to_owned());
    loop {
        attempts.extend(untried.next().map(&attempt));
        let until =
            if untried.as_slice().is_empty() { deadline } else { deadline.min(Instant::now() + head_start) };
        match timeout_at(until, attempts.next()).await {
            Ok(Some(Attempt::Connected(connection, address))) => return Ok((connection, address)),
            Ok(Some(Attempt::Rejected(error))) => rejection = rejection.or(Some(error)),
            Ok(Some(Attempt::Unreachable(error))) => cause = tls::cause(&error, None),
            Ok(None) => return Err(rejection.unwrap_or_else(|| cause.into())),
            Err(_) if until == deadline => return Err(rejection.unwrap_or_else(|| timed_out(within).into())),
            Err(_) => {}
        }
    }
}

enum Attempt<T, E> {
    Connected(T, SocketAddr),
    Rejected(E),
    Unreachable(std::io::Error),
}

fn timed_out(within: Duration) -> String {
    format!("timed out after {}", api::wire::Span(within.as_millis() as u64))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// Races three addresses. `outcomes` has the result of each handshake; `None` is silence.
    async fn outcome_of(outcomes: [Option<Result<u8, &str>>; 3]) -> Result<u8, String> {
        let listeners = outcomes.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
        let addresses = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
        let within = Duration::from_secs(60);
        race(addresses.to_vec(), within, Instant::now() + within, |tcp| async move {
            let index = addresses.iter().position(|it| *it == tcp.peer_addr().unwrap()).unwrap();
            match outcomes[index] {
                Some(outcome) => outcome.map_err(str::to_owned),
                None => std::future::pending().await,
            }
        })
        .await
        .map(|(outcome, _)| outcome)
    }

    #[tokio::test]
    async fn silent_and_failing_addresses_are_passed() {
        assert_eq!(outcome_of([None, None, Some(Ok(3))]).await, Ok(3));
        assert_eq!(outcome_of([Some(Err("no")), Some(Ok(2)), None]).await, Ok(2));
    }

    #[tokio::test]
    async fn failure_of_all_addresses_is_reported() {
        assert_eq!(outcome_of([Some(Err("no")); 3]).await, Err("no".to_owned()));
    }
}
