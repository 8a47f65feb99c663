//! A service with one leader among its replicas, configured by the environment alone. Start several,
//! and stop or kill the leader.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example service
//! ```

use std::process::ExitCode;
use std::time::Duration;

use tenure_client::{Error, Options, Session, Term};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    if let Err(error) = serve().await {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

async fn serve() -> Result<(), Box<dyn std::error::Error>> {
    let mut sigterm = signal(SignalKind::terminate())?;
    let session = Session::open(Options::from_env()?)?;
    let election = session.election("billing/leader").ttl(Duration::from_secs(5));
    election.lead(sigterm.recv(), work).await?;
    // Tells the cluster that a follower has left the queue.
    session.close().await;
    Ok(())
}

async fn work(term: Term) -> Result<(), Error> {
    println!("leads with token {}", term.token());
    term.cancelled().await;
    println!("stopped with token {}", term.token());
    Ok(())
}
