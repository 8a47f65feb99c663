//! The worker for Rust. `../../workers.py` describes the arguments, the input and the output.

use std::time::{Duration, Instant};

use rslock::LockManager;
use tenure_client::{Acquire, Options, Session};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const REDIS_TTL: Duration = Duration::from_secs(15);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, system, address, name, slots] = arguments.as_slice() else {
        return Err("usage: lock-worker SYSTEM ADDRESS NAME SLOTS".into());
    };
    if system == "tenure" {
        with_tenure(address, name, slots.parse()?).await
    } else {
        with_redis(address, name).await
    }
}

async fn with_tenure(address: &str, name: &str, slots: u32) -> Result<()> {
    let session = Session::connect(Options::new(vec![address.parse()?])).await?;
    let holder = format!("worker-{}", std::process::id());
    run_rounds(async || {
        let acquire = Acquire::new(name, &holder);
        let guard = match slots {
            0 => session.hold(acquire).await?,
            _ => session.hold_slot(acquire, slots).await?,
        };
        let token = guard.token();
        guard.release().await?;
        Ok(token)
    })
    .await
}

async fn with_redis(address: &str, name: &str) -> Result<()> {
    let manager = LockManager::new(vec![format!("redis://{address}")]);
    run_rounds(async || {
        let lock = manager.acquire_no_guard(name, REDIS_TTL).await?;
        manager.unlock(&lock).await;
        Ok(0)
    })
    .await
}

async fn run_rounds(cycle: impl AsyncFn() -> Result<u64>) -> Result<()> {
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let seconds: f64 = line.parse()?;
        let mut samples = Vec::new();
        let start = Instant::now();
        let mut end = 0.0;
        while end < seconds {
            let token = cycle().await?;
            end = start.elapsed().as_secs_f64();
            samples.push((end, token));
        }
        println!("{}", serde_json::to_string(&samples)?);
    }
    Ok(())
}
