//! Finds the separate runs in one log.
//!
//! Each process counts time from its own start, so the time *restarts* where two logs were
//! concatenated. The parts may be processes of one run, which have different holders. They are
//! separate runs only if a holder from before the restart appears again, at an earlier time.

use std::collections::BTreeMap;
use std::time::Duration;

/// The events of a run's workers arrive slightly out of order. That is no restart.
const STEP_MIN: Duration = Duration::from_secs(1);

/// The restarts of the time in a log, by line number.
#[derive(Debug, Default)]
pub(super) struct Restarts {
    /// The first line of each run after the first, in ascending order.
    pub(super) runs: Vec<usize>,
    /// The other restarts, in ascending order, with how far the time went back.
    pub(super) within_runs: Vec<(usize, Duration)>,
    /// The time of the previous event.
    previous: Duration,
    /// The line and the time of each holder's latest event.
    holders: BTreeMap<String, (usize, Duration)>,
}

impl Restarts {
    /// Takes the next event of the log.
    pub(super) fn observe(&mut self, line: usize, at: Duration, holder: Option<&str>) {
        let step = std::mem::replace(&mut self.previous, at).saturating_sub(at);
        if step >= STEP_MIN && step > at {
            self.within_runs.push((line, step));
        }
        let earlier = holder.and_then(|holder| self.holders.insert(holder.to_owned(), (line, at)));
        let Some((earlier_line, earlier_at)) = earlier else { return };
        if at > earlier_at || self.runs.last().is_some_and(|start| earlier_line < *start) {
            return;
        }
        let first = self.within_runs.partition_point(|(line, _)| *line <= earlier_line);
        let largest = (first..self.within_runs.len()).max_by_key(|index| self.within_runs[*index].1);
        if let Some(index) = largest {
            self.runs.push(self.within_runs.remove(index).0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first lines of the later runs, and the lines of the other restarts.
    fn restarts(events: &[(u64, &str)]) -> [Vec<usize>; 2] {
        let mut found = Restarts::default();
        for (line, (millis, holder)) in (1..).zip(events) {
            found.observe(line, Duration::from_millis(*millis), Some(holder));
        }
        [found.runs, found.within_runs.iter().map(|(line, _)| *line).collect()]
    }

    #[test]
    fn run_begins_at_the_restart_before_a_repeated_holder() {
        let log = [(10, "a"), (9_000, "b"), (20, "c"), (30, "b"), (8_000, "a"), (10, "a")];
        assert_eq!(restarts(&log), [vec![3, 6], vec![]]);
    }

    #[test]
    fn processes_with_different_holders_are_one_run() {
        let interleaved = [(9_000, "a"), (10, "b"), (9_500, "a"), (510, "b")];
        assert_eq!(restarts(&interleaved), [vec![], vec![2, 4]]);
    }

    #[test]
    fn late_events_are_no_restart() {
        let log = [(10, "a"), (900, "b"), (10, "a"), (60_000, "b"), (55_000, "a")];
        assert!(restarts(&log).iter().all(Vec::is_empty));
    }
}
