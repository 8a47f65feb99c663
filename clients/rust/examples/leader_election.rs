//! One process of a fleet leads, and the others wait in the queue.
//!
//! ```sh
//! tenure serve --dev &
//! cargo run -p tenure-client --example leader_election -- alice &
//! cargo run -p tenure-client --example leader_election -- bob
//! ```
//!
//! Kill the leader, with -9 or with Ctrl-C: the other process leads within the lease's ttl. A
//! leader that loses its lease steps down before another can lead, because `lost()` returns at the
//! instant at which belief ends.

use std::time::Duration;

use tenure_client::{Acquire, Options, Session};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let name = std::env::args().nth(1).ok_or("give a name that no other process has")?;
    let session = Session::connect(Options::from_env()?).await?;
    loop {
        println!("{name}: waiting");
        // Readers of the lease see the value: where to find the leader.
        let acquire = Acquire {
            ttl: Duration::from_secs(5),
            value: Some(format!("{name}.example:80")),
            ..Acquire::new("example/leader", &name)
        };
        let leadership = session.hold(acquire).await?;
        println!("{name}: leading under token {}", leadership.token());
        tokio::select! {
            biased;
            lost = leadership.lost() => println!("{name}: stepping down: {lost}"),
            () = lead(leadership.token()) => println!("{name}: done"),
        }
    }
}

/// The work of a leader. It shows its token to every resource before the first read there, so that
/// a paused leader cannot overwrite what the next one has written: see the example
/// `fence_postgres`.
async fn lead(token: u64) {
    for step in 1..=10 {
        println!("  step {step} under token {token}");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
