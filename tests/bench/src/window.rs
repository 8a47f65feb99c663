//! The measurements of one period of a round: responses, latencies and CPU time.

use std::time::{Duration, Instant};

use loadtest::latency::Latencies;
use loadtest::{RunError, broken};
use nix::time::ClockId;

use super::Figure;
use super::cost::Cost;
use super::rounds::{Round, percentile_names};

/// A measured period: the warm-up, or the window after it.
pub(super) struct Window {
    /// The servers' resource usage at the start.
    server_cost: Option<Cost>,
    /// The CPU time of this process at the start.
    client_cpu: Duration,
    start: Instant,
    latencies: Latencies,
    /// Successful requests.
    requests: u64,
    /// Leases that were claimed or extended. One request can extend many.
    operations: u64,
    /// With a pace: how long after their due times requests were sent.
    send_delays: Latencies,
    /// With a pace: requests that were due, but never sent.
    unsent: u64,
}

impl Window {
    /// Starts a period. `pids` are the server processes.
    pub(super) fn open(pids: &[u32]) -> Window {
        Window {
            server_cost: Cost::baseline(pids),
            client_cpu: client_cpu(),
            latencies: Latencies::default(),
            requests: 0,
            operations: 0,
            send_delays: Latencies::default(),
            unsent: 0,
            // Last, because reading the servers' usage takes milliseconds.
            start: Instant::now(),
        }
    }

    /// Records a response that has just arrived.
    pub(super) fn record(&mut self, due: Option<Instant>, sent: Instant, operations: usize) {
        self.requests += 1;
        self.operations += operations as u64;
        match due {
            None => self.latencies.record(sent.elapsed()),
            // Its latency belongs to the warm-up.
            Some(due) if due < self.start => {}
            Some(due) => {
                self.latencies.record(due.elapsed());
                self.send_delays.record(sent - due);
            }
        }
    }

    /// Records a request that will never be sent. Its wait so far is a lower bound of its latency.
    pub(super) fn record_unsent(&mut self, waited: Duration) {
        self.unsent += 1;
        self.latencies.record(waited);
        self.send_delays.record(waited);
    }

    /// Adds the figures of the period until now to `round`.
    ///
    /// # Errors
    /// No request succeeded.
    pub(super) fn report(&self, pids: &[u32], round: &mut Round) -> Result<(), RunError> {
        if self.operations == 0 || self.latencies.count() == 0 {
            let why = round.why.as_deref().unwrap_or("no request was answered: increase --seconds");
            return Err(broken(format!("no operation succeeded: {why}")));
        }
        let seconds = self.start.elapsed().as_secs_f64();
        let per_operation = |cpu: Duration| Figure::Number(cpu.as_secs_f64() * 1e6 / self.operations as f64);
        round.add("client_cpu_us_per_op", per_operation(client_cpu().saturating_sub(self.client_cpu)));
        if let (Some(before), Some(after)) = (&self.server_cost, Cost::of(pids)) {
            round.add("server_cpu_us_per_op", per_operation(after.cpu_since(before)));
            round.add_memory(&after);
        }
        round.add("ops_per_s", Figure::Number(self.operations as f64 / seconds));
        round.add("requests_per_s", Figure::Number(self.requests as f64 / seconds));
        round.add_percentiles(percentile_names!(""), &self.latencies);
        if self.send_delays.count() > 0 {
            round.add_percentiles(percentile_names!("send_delay_"), &self.send_delays);
            round.add("unsent", Figure::Count(self.unsent));
        }
        if self.unsent > 0 {
            round.why.get_or_insert(format!(
                "it fell behind --rate and {} requests of a round were never sent, so its latencies are \
                 lower bounds",
                self.unsent
            ));
        }
        Ok(())
    }
}

fn client_cpu() -> Duration {
    ClockId::CLOCK_PROCESS_CPUTIME_ID.now().map_or(Duration::ZERO, Duration::from)
}
