//! An HTTP service that accepts requests only from the holder of a lease. Every request shows its
//! token, reads included: from the new holder's first read on, the old holder cannot write any
//! more.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example fence_http &
//! tenure claim example/writer --holder me        # prints the token
//! curl -i -X POST -H 'Fencing-Token: 1' 127.0.0.1:8080/     # 200 with that token, 409 with an older one
//! ```
//!
//! A token below the highest one seen is rejected at once. Any other is checked with the cluster:
//! it must belong to the lease's current grant. Between the check and the act, the grant can still
//! end. If that matters, compare tokens in the same atomic step as the act, as the example
//! `fence_postgres` does.

use std::sync::atomic::{AtomicU64, Ordering};

use tenure_client::{Error, Namespace, Options, Session};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

const LEASE: &str = "example/writer";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let session = Session::connect(Options::from_env()?).await?;
    let namespace = Namespace::from_env()?;
    let listener = TcpListener::bind("127.0.0.1:8080").await?;
    println!("listening on {}", listener.local_addr()?);
    let highest = AtomicU64::new(0);
    loop {
        let (mut stream, _) = listener.accept().await?;
        // One request a connection, one connection at a time: no request comes between check and
        // act.
        let (status, body) = match token(&mut stream).await {
            Some(token) => admit(&session, &namespace, &highest, token).await,
            None => ("400 Bad Request", "show your token: Fencing-Token: N\n".to_owned()),
        };
        let head =
            format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
        // A client that has disconnected does not need the response.
        let _ = stream.write_all(format!("{head}{body}").as_bytes()).await;
    }
}

async fn admit(
    session: &Session,
    namespace: &Namespace,
    highest: &AtomicU64,
    token: u64,
) -> (&'static str, String) {
    let seen = highest.load(Ordering::Acquire);
    if token < seen {
        return ("409 Conflict", format!("token {token} is outdated: {seen} was seen\n"));
    }
    match session.check(namespace.as_str(), LEASE, token).await {
        Ok(checked) => {
            highest.fetch_max(token, Ordering::AcqRel);
            ("200 OK", format!("done for {} under token {token}\n", checked.holder))
        }
        Err(Error::Refused(problem)) => ("409 Conflict", format!("{problem}\n")),
        // Without an answer from the cluster, no request is accepted.
        Err(error) => ("503 Service Unavailable", format!("{error}\n")),
    }
}

/// The token in a request's head.
async fn token(stream: &mut TcpStream) -> Option<u64> {
    let mut lines = BufReader::new(stream).lines();
    let mut token = None;
    while let Some(line) = lines.next_line().await.ok()?.filter(|line| !line.is_empty()) {
        if let Some(value) = line.to_ascii_lowercase().strip_prefix("fencing-token:") {
            token = value.trim().parse().ok();
        }
    }
    token
}
