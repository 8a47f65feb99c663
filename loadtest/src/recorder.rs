//! Receives the workers' events, prints and counts them, and passes them to the checker.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::RunError;
use crate::checker::Checker;
use crate::clock;
use crate::history::{Event, EventKind, Nanos};
use crate::lines::Writer;
use crate::printer::{Printer, SECOND};
use crate::report::{Counters, Report};
use crate::workers::Workers;

/// Interval at which the stop flag is polled.
const STOP_SEEN_WITHIN: Duration = Duration::from_millis(100);

/// Maximum events processed between two flushes.
const BURST_MAX: usize = 4_096;

pub(crate) struct Recorder {
    pub(crate) writer: Writer,
    pub(crate) printer: Printer,
    pub(crate) checker: Checker,
    pub(crate) counters: Counters,
    pub(crate) held_over_time: Vec<(f64, usize)>,
    /// The latest connection error for each endpoint. A successful connection clears it.
    pub(crate) causes: BTreeMap<String, String>,
}

impl Recorder {
    /// Records events until the run's time is over or `stop` is set.
    ///
    /// # Errors
    /// A worker stopped early, a call was invalid, or the output was closed.
    pub(crate) fn record(
        &mut self,
        workers: &mut Workers,
        until: Option<Nanos>,
        stop: &AtomicBool,
    ) -> Result<Nanos, RunError> {
        let mut next_second = self.writer.start.plus(SECOND);
        loop {
            let now = clock::now();
            if now >= next_second {
                self.second(next_second);
                next_second = next_second.plus(SECOND);
                continue;
            }
            if self.printer.closed {
                return Err(RunError::OutputClosed);
            }
            if stop.load(Ordering::Relaxed) || until.is_some_and(|until| now >= until) {
                self.printer.flush();
                return Ok(now);
            }
            let until = until.map_or(next_second, |until| until.min(next_second));
            self.receive(workers, until.since(now).min(STOP_SEEN_WITHIN))?;
            self.printer.flush();
        }
    }

    /// Processes the last events of the stopped workers, and builds the report.
    ///
    /// # Errors
    /// No holder ever connected.
    pub(crate) fn finish(
        mut self,
        workers: &Workers,
        end: Nanos,
        servers: Vec<crate::process::Usage>,
    ) -> Result<Report, RunError> {
        for event in workers.remaining_events(end) {
            self.observe(&event);
        }
        self.printer.finish();
        if !self.counters.reached {
            return Err(RunError::Broken(self.unreached()));
        }
        let holders = self.writer.holders.len();
        let lasted = end.since(self.writer.start);
        let verdict = self.checker.finish(end);
        Ok(Report::new(holders, lasted, &self.counters, verdict, self.held_over_time, servers))
    }

    fn unreached(&self) -> String {
        match self.causes.values().last() {
            Some(why) => format!("no holder ever connected: {why}"),
            None => "no holder connected before the run ended: use a longer --duration".to_owned(),
        }
    }

    fn receive(&mut self, workers: &Workers, time_limit: Duration) -> Result<(), RunError> {
        let Some(first) = workers.next_event(time_limit)? else { return Ok(()) };
        self.observe(&first);
        for message in workers.inbox.try_iter().take(BURST_MAX) {
            self.observe(&message.into_event()?);
        }
        Ok(())
    }

    fn observe(&mut self, event: &Event) {
        if self.should_print(&event.kind)
            && let Some(line) = self.writer.line(event)
        {
            self.printer.take(line);
        }
        self.counters.observe(event);
        self.checker.observe(event);
    }

    /// Suppresses repeated connection errors, because every holder keeps retrying.
    fn should_print(&mut self, kind: &EventKind) -> bool {
        match kind {
            EventKind::ConnectFailed { to, why } => {
                self.causes.insert(to.clone(), why.clone()).is_none_or(|before| before != *why)
            }
            EventKind::Connected { .. } => {
                self.causes.clear();
                true
            }
            _ => true,
        }
    }

    fn second(&mut self, at: Nanos) {
        let held = self.checker.held(at);
        let nominal = self.writer.pace.nominal(at.since(self.writer.start));
        self.held_over_time.push(((nominal.as_secs_f64() * 1_000.0).round() / 1_000.0, held));
        self.printer.second(held, self.counters.lost, self.counters.failed());
    }
}
