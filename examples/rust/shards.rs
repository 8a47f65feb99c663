//! Workers share 20 shards. Each worker takes up to seven, so any three workers cover all shards.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example shards -- alice
//! ```

use std::time::Duration;

use tenure_client::{Acquire, Error, Namespace, Options, Session};
use tokio::task::JoinSet;
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let holder = std::env::args().nth(1).ok_or("usage: shards HOLDER")?;
    let session = Session::connect(Options::from_env()?).await?;
    let namespace = Namespace::from_env()?;
    let acquire = Acquire { ttl: Duration::from_secs(5), ..namespace.acquire("shards", &holder) };
    let mut tasks = JoinSet::new();
    for _ in 0..7 {
        tasks.spawn(serve_shard(session.clone(), acquire.clone()));
        // With this delay, workers that start together get equal shares.
        sleep(Duration::from_millis(500)).await;
    }
    while let Some(result) = tasks.join_next().await {
        result??;
    }
    Ok(())
}

async fn serve_shard(session: Session, acquire: Acquire) -> Result<(), Error> {
    let holder = &acquire.holder;
    loop {
        let guard = session.hold_slot(acquire.clone(), 20).await?;
        while guard.is_held() {
            println!("{holder} works on {} with token {}", guard.grant().name(), guard.token());
            sleep(Duration::from_millis(500)).await;
        }
    }
}
