//! A job that cron starts on every machine, and that runs on one of them each night.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example nightly -- alice
//! ```

use std::time::Duration;

use tenure_client::{Acquire, Namespace, Once, OnceOptions, Options, Session, TimeUnit};
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let holder = std::env::args().nth(1).ok_or("usage: nightly HOLDER")?;
    let session = Session::connect(Options::from_env()?).await?;
    let namespace = Namespace::from_env()?;
    let acquire = Acquire { ttl: Duration::from_secs(5), ..namespace.acquire("nightly", &holder) };
    let Once::Due(job) = session.once_each(acquire, TimeUnit::DAY, OnceOptions::default()).await? else {
        println!("{holder} has nothing to do: the job is done");
        return Ok(());
    };
    let token = job.token();
    tokio::select! {
        biased;
        why = job.cancelled() => return Err(why.to_string().into()),
        () = back_up(&holder, token) => job.finish().await?,
    }
    println!("{holder} finished with token {token}");
    Ok(())
}

async fn back_up(holder: &str, token: u64) {
    for _ in 0..6 {
        println!("{holder} works on nightly with token {token}");
        sleep(Duration::from_millis(500)).await;
    }
}
