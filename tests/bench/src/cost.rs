//! CPU time and memory of a service's server processes.

use std::time::Duration;

use loadtest::process::{Usage, cpu_usage, usage};

/// A sample of the resource usage of all server processes.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Cost {
    /// Total user and kernel time since the processes started.
    cpu_seconds: f64,
    /// Resident memory of each process, in bytes.
    pub(crate) rss_bytes: Vec<u64>,
}

impl Cost {
    /// Samples the processes. Returns `None` if one has exited, or if there are none, as with
    /// external servers.
    pub(crate) fn of(pids: &[u32]) -> Option<Cost> {
        Cost::sum(pids, &usage(pids))
    }

    /// A sample for [`Cost::cpu_since`] only. It is fast enough to take while clients run.
    pub(crate) fn baseline(pids: &[u32]) -> Option<Cost> {
        Cost::sum(pids, &cpu_usage(pids))
    }

    fn sum(pids: &[u32], used: &[Usage]) -> Option<Cost> {
        // A partial sum would understate the cost.
        (!used.is_empty() && used.len() == pids.len()).then(|| Cost {
            cpu_seconds: used.iter().map(|used| used.cpu_seconds).sum(),
            rss_bytes: used.iter().map(|used| used.rss_bytes).collect(),
        })
    }

    /// Total resident memory, in bytes.
    pub(crate) fn rss_bytes_all(&self) -> u64 {
        self.rss_bytes.iter().sum()
    }

    /// Processor time since `before`.
    pub(crate) fn cpu_since(&self, before: &Cost) -> Duration {
        Duration::from_secs_f64((self.cpu_seconds - before.cpu_seconds).max(0.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_is_a_difference_and_memory_a_sum() {
        let cost = |cpu_seconds| Cost { cpu_seconds, rss_bytes: vec![10, 20] };
        assert_eq!(cost(2.5).cpu_since(&cost(1.0)), Duration::from_millis(1_500));
        assert_eq!(cost(1.0).rss_bytes_all(), 30);
    }

    #[test]
    fn no_sample_if_a_process_has_exited() {
        let own = std::process::id();
        assert!(Cost::of(&[own]).is_some_and(|cost| cost.rss_bytes_all() > 0));
        assert_eq!(Cost::of(&[own, u32::MAX]), None);
        assert_eq!(Cost::of(&[]), None);
    }
}
