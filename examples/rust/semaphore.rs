//! At most three processes work at a time. Each holds one slot of a pool.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example semaphore -- alice
//! ```

use std::time::Duration;

use tenure_client::{Acquire, Options, Session};
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let holder = std::env::args().nth(1).ok_or("usage: semaphore HOLDER")?;
    let session = Session::connect(Options::from_env()?).await?;
    let acquire = Acquire { ttl: Duration::from_secs(5), ..Acquire::new("gpu", &holder) };
    loop {
        let guard = session.hold_slot(acquire.clone(), 3).await?;
        tokio::select! {
            biased;
            loss = guard.lost() => println!("{holder} stops: {loss}"),
            () = train(&holder, guard.grant().name(), guard.token()) => {}
        }
        // Dropping the guard releases the slot.
    }
}

async fn train(holder: &str, gpu: &str, token: u64) {
    for _ in 0..4 {
        println!("{holder} works on {gpu} with token {token}");
        sleep(Duration::from_millis(500)).await;
    }
}
