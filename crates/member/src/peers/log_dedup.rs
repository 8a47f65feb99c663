//! Suppresses repeated log lines. Connection errors between members recur many times a second.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long repetitions of a line are suppressed.
const SILENT_FOR: Duration = Duration::from_secs(600);
/// The maximum number of remembered lines. At this limit all lines are suppressed, so that varying
/// errors cannot fill the disk.
const REMEMBERED_MAX: usize = 32;

/// The recently logged lines.
#[derive(Debug, Default)]
pub(super) struct LogDedup(Mutex<VecDeque<(Instant, String)>>);

impl LogDedup {
    /// Whether `line` should be logged now. If so, it is recorded as logged.
    pub(super) fn should_log(&self, line: &str, now: Instant) -> bool {
        let mut dedup = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        while dedup.front().is_some_and(|(at, _)| now >= *at + SILENT_FOR) {
            dedup.pop_front();
        }
        if dedup.len() == REMEMBERED_MAX || dedup.iter().any(|(_, earlier)| earlier == line) {
            return false;
        }
        dedup.push_back((now, line.to_owned()));
        true
    }

    /// Forgets all lines, so that their next occurrence is logged.
    pub(super) fn forget(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_line_is_suppressed_until_expiry_or_reset() {
        let (dedup, start) = (LogDedup::default(), Instant::now());
        assert!(
            dedup.should_log("a", start) && !dedup.should_log("a", start) && dedup.should_log("b", start)
        );
        assert!(!dedup.should_log("a", start + SILENT_FOR - Duration::from_millis(1)));
        assert!(dedup.should_log("a", start + SILENT_FOR));
        dedup.forget();
        assert!(dedup.should_log("a", start + SILENT_FOR));
    }

    #[test]
    fn distinct_lines_are_limited() {
        let (dedup, start) = (LogDedup::default(), Instant::now());
        let heard = (0..1_000).filter(|line| dedup.should_log(&line.to_string(), start)).count();
        assert_eq!(heard, REMEMBERED_MAX);
        assert!(dedup.should_log("later", start + SILENT_FOR));
    }
}
