//! The timer of periodic upkeep. All such tasks wake together, so an idle process sleeps longer.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// The interval of upkeep. It bounds how long a revoked token still works for reads.
const INTERVAL: Duration = Duration::from_millis(250);

/// Sleeps until the next upkeep is due.
pub async fn due() {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let past = ORIGIN.elapsed().as_nanos() % INTERVAL.as_nanos();
    tokio::time::sleep(INTERVAL - Duration::from_nanos(past as u64)).await;
}
