//! The worker for Rust. `../../workers.py` describes the arguments, the input and the output.

mod client;

use std::time::Instant;

use tokio::io::{AsyncBufReadExt, BufReader, stdin};
use tokio::task::JoinSet;

use client::{Client, Result};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, system, addresses, name, slots] = arguments.as_slice() else {
        return Err("usage: lock-worker SYSTEM ADDRESSES NAME SLOTS".into());
    };
    let threads: usize = std::env::var("THREADS")?.parse()?;
    // WAITAOF blocks its connection, so each task needs its own.
    let sessions = if system == "waitaof" { threads } else { std::env::var("SESSIONS")?.parse()? };
    let mut clients = Vec::new();
    for _ in 0..sessions {
        clients.push(Client::connect(system, addresses).await?);
    }

    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let start = Instant::now();
        let mut tasks = JoinSet::new();
        for thread in 0..threads {
            let client = clients[thread % sessions].clone();
            tasks.spawn(run_round(client, format!("{name}-{thread}"), slots.parse()?, start, line.parse()?));
        }
        for samples in tasks.join_all().await {
            println!("{}", serde_json::to_string(&samples?)?);
        }
    }
    Ok(())
}

async fn run_round(
    mut client: Client,
    name: String,
    slots: u32,
    start: Instant,
    seconds: f64,
) -> Result<Vec<(f64, u64)>> {
    let holder = format!("worker-{}", std::process::id());
    let mut samples = Vec::new();
    let mut end = 0.0;
    while end < seconds {
        let token = client.cycle(&name, &holder, slots).await?;
        end = start.elapsed().as_secs_f64();
        samples.push((end, token));
    }
    Ok(samples)
}
