//! Waits for conditions.

use std::time::{Duration, Instant};

/// The timeout for any expected event.
pub const PATIENCE: Duration = Duration::from_secs(20);

/// Polls until the condition holds. Panics after [`PATIENCE`].
#[track_caller]
pub fn until(what: &str, is_so: impl FnMut() -> bool) {
    until_within(PATIENCE, what, is_so);
}

/// Like [`until`], with another timeout. A longer wait polls less often.
#[track_caller]
pub fn until_within(timeout: Duration, what: &str, mut is_so: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_so() {
        assert!(start.elapsed() < timeout, "not within {timeout:?}: {what}");
        std::thread::sleep(timeout / 4_000);
    }
}
