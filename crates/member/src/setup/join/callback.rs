//! Checks a joiner's address before its invitation is used.
//!
//! The joiner listens at its peer port, and answers with its public key. The member connects
//! to the joiner's address, and compares the key. A name that leads to another machine thus fails too.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::JoinError;
use crate::config::Config;

/// Asks for the check.
pub const HEADER: &str = "tenure-callback";
/// What the member sends. No TLS record begins with it.
const GREETING: u8 = b'?';
/// Less than the joiner waits for the response.
const TIMEOUT: Duration = Duration::from_secs(7);

/// The joiner's side.
pub(super) struct Callback {
    pub(super) listen: String,
    pub(super) key: Vec<u8>,
}

impl Callback {
    /// Answers one callback, and then closes the port, so that the leader does not take it for a member's.
    pub(super) async fn answer(&self) -> Result<JoinSet<io::Result<()>>, JoinError> {
        let bound = TcpListener::bind(&self.listen).await;
        let listener = bound.map_err(|error| JoinError::PeerPort { address: self.listen.clone(), error })?;
        let key = self.key.clone();
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                let (mut stream, _) = listener.accept().await?;
                // The leader also calls, if the member that is being replaced had this address.
                if matches!(timeout(TIMEOUT / 3, stream.read_u8()).await, Ok(Ok(GREETING))) {
                    drop(listener);
                    return stream.write_all(&key).await;
                }
            }
        });
        Ok(task)
    }
}

/// Says why a member cannot have this peer address. `key` is that of a joiner that answers callbacks.
pub async fn check(config: &Config, address: &str, key: Option<[u8; 32]>) -> Result<(), String> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    if config.cluster_name.as_ref().is_some_and(|name| name.is(host)) {
        return Err(format!(
            "{host} is the name of the whole cluster: give only this machine's own names as --host"
        ));
    }
    let Some(key) = key.filter(|_| replica::is_address(address)) else { return Ok(()) };
    let call = async {
        // A server of the PostgreSQL store finds its own peer address, so only clients use the name.
        if config.store.is_some() {
            return lookup_host(address).await.map(drop);
        }
        let mut answer = [0; 32];
        let mut stream = TcpStream::connect(address).await?;
        stream.write_u8(GREETING).await?;
        let is_joiner = stream.read_exact(&mut answer).await.is_ok() && answer == key;
        if is_joiner { Ok(()) } else { Err(io::Error::other("another machine or program answers there")) }
    };
    let result = timeout(TIMEOUT, call).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
    let remedy = if config.store.is_some() { "add it to the DNS" } else { "open that port" };
    result.map_err(|error| {
        format!("the cluster cannot reach this machine at {address} ({error}): correct --host, or {remedy}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn address_must_lead_to_the_joiner() {
        let config = Config::of_text("").unwrap();
        let port = support::Port::reserve();
        let address = port.address.to_string();
        let callback = Callback { listen: address.clone(), key: vec![7; 32] };
        assert_eq!(check(&config, &address, None).await, Ok(()));
        assert!(check(&config, &address, Some([7; 32])).await.is_err());
        for (key, is_joiner) in [([7; 32], true), ([0; 32], false)] {
            let _task = callback.answer().await.unwrap();
            drop(TcpStream::connect(&address).await.unwrap());
            assert_eq!(check(&config, &address, Some(key)).await.is_ok(), is_joiner);
        }
    }
}
