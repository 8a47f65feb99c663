//! One process leads, and the others wait. Start several with different names, and kill the leader.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example election -- alice
//! ```

use std::time::Duration;

use tenure_client::{Acquire, Namespace, Options, Session};
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let holder = std::env::args().nth(1).ok_or("usage: election HOLDER")?;
    let session = Session::connect(Options::from_env()?).await?;
    let namespace = Namespace::from_env()?;
    let acquire = Acquire { ttl: Duration::from_secs(5), ..namespace.acquire("leader", &holder) };
    loop {
        let guard = session.hold(acquire.clone()).await?;
        // `biased` checks for a loss first, so the work does not continue after a long pause.
        tokio::select! {
            biased;
            loss = guard.lost() => println!("{holder} steps down: {loss}"),
            () = lead(&holder, guard.token()) => {}
        }
    }
}

async fn lead(holder: &str, token: u64) {
    loop {
        println!("{holder} works on leader with token {token}");
        sleep(Duration::from_millis(500)).await;
    }
}
