//! Workers share 20 shards evenly. Start and stop workers, and watch the shards move.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example shards -- alice
//! ```

use std::time::Duration;

use tenure_client::{Error, Options, Session, Shard};
use tokio::time::timeout;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let holder = std::env::args().nth(1).ok_or("usage: shards HOLDER")?;
    let session = Session::open(Options::from_env()?)?;
    let shards = session.shards("shards", 20).holder(&holder).ttl(Duration::from_secs(5));
    shards.run(tokio::signal::ctrl_c(), |shard| work(&holder, shard)).await?;
    Ok(())
}

async fn work(holder: &str, shard: Shard) -> Result<(), Error> {
    // The shard moves to another worker only after this function has returned.
    while !shard.is_cancelled() {
        println!("{holder} works on shards/{} with token {}", shard.slot(), shard.token());
        let _ = timeout(Duration::from_millis(500), shard.cancelled()).await;
    }
    Ok(())
}
