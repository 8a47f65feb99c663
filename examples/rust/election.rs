//! One process leads, and the others wait. Start several with different names, and kill the leader.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example election -- alice
//! ```

use std::time::Duration;

use tenure_client::{Error, Options, Session, Term};
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let holder = std::env::args().nth(1).ok_or("usage: election HOLDER")?;
    let session = Session::open(Options::from_env()?)?.with_holder(&holder);
    let election = session.election("leader").ttl(Duration::from_secs(5));
    election.lead(tokio::signal::ctrl_c(), |term| work(&holder, term)).await?;
    session.close().await;
    Ok(())
}

async fn work(holder: &str, term: Term) -> Result<(), Error> {
    while !term.is_cancelled() {
        println!("{holder} works on leader with token {}", term.token());
        sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}
