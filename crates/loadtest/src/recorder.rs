//! Receives the workers' events, prints and counts them, and passes them to the checker.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::RunError;
use crate::checker::Checker;
use crate::clock;
use crate::history::{Event, EventKind, Nanos};
use crate::lines::{Style, Writer};
use crate::printer::{OutputStream, Printer, SECOND};
use crate::process::usage;
use crate::report::{Counters, Report};
use crate::timeline::{Outcome, TimelineBuilder, rounded};
use crate::workers::Workers;
use crate::workload::Workload;

/// Interval at which the stop flag is polled.
const STOP_SEEN_WITHIN: Duration = Duration::from_millis(100);

/// Maximum events processed between two flushes.
const BURST_MAX: usize = 4_096;

/// The state of a running load test.
pub(crate) struct Recorder {
    writer: Writer,
    printer: Printer,
    checker: Checker,
    pub(crate) counters: Counters,
    /// Nominal seconds since the start, and the leases held then.
    pub(crate) held_over_time: Vec<(f64, usize)>,
    timeline: TimelineBuilder,
    /// The server processes to sample.
    pids: Vec<u32>,
    /// The latest connection error for each endpoint. A successful connection clears it.
    causes: BTreeMap<String, String>,
    /// The cause of the first failed call or connection attempt.
    pub(crate) first_error: Option<String>,
}

impl Recorder {
    /// Starts the workers of a run.
    pub(crate) fn start(
        workload: Workload,
        processes: usize,
        pids: Vec<u32>,
        style: Style,
        lines_to: OutputStream,
    ) -> Result<(Recorder, Workers), RunError> {
        let pace = workload.pace;
        let start = clock::now().plus(pace.real(pace.sleep));
        let workers = Workers::start(workload.split(processes, start)?)?;
        let recorder = Recorder {
            checker: Checker::new(&workload.holders, workload.tokens()),
            printer: Printer::new(lines_to, workload.leases()),
            writer: Writer { style, holders: workload.holders, pace, start },
            counters: Counters { pool: workload.access.pool, ..Counters::default() },
            held_over_time: Vec::new(),
            timeline: TimelineBuilder::default(),
            pids,
            causes: BTreeMap::new(),
            first_error: None,
        };
        Ok((recorder, workers))
    }

    /// Records events until the run's time is over or `stop` returns true. Returns that time.
    ///
    /// # Errors
    /// A worker stopped early, a call was invalid, or the output was closed.
    pub(crate) fn record(
        &mut self,
        workers: &Workers,
        mut stop: impl FnMut(&Recorder) -> bool,
    ) -> Result<Nanos, RunError> {
        let pace = self.writer.pace;
        let until = pace.duration.map(|duration| self.writer.start.plus(pace.real(duration)));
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
            if stop(self) || until.is_some_and(|until| now >= until) {
                self.printer.flush();
                return Ok(now);
            }
            let until = until.map_or(next_second, |until| until.min(next_second));
            self.receive(workers, until.since(now).min(STOP_SEEN_WITHIN))?;
            self.printer.flush();
        }
    }

    /// Stops the workers, processes their last events, and builds the report.
    ///
    /// # Errors
    /// No holder ever connected.
    pub(crate) fn finish(
        mut self,
        mut workers: Workers,
        end: Nanos,
        system: &str,
    ) -> Result<Report, RunError> {
        let servers = usage(&self.pids);
        workers.stop();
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
        let timeline = self.timeline.finish(system, self.writer.pace.scale);
        Ok(Report::new(holders, lasted, &self.counters, verdict, self.held_over_time, servers, timeline))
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
        let outcome = match &event.kind {
            EventKind::Claimed { took, .. } => Outcome::Claimed(*took),
            EventKind::Extended { took, .. } => Outcome::Extended(*took),
            EventKind::Lost { .. } => Outcome::Lost,
            EventKind::ConnectFailed { why, .. }
            | EventKind::Failed { why, .. }
            | EventKind::TimedOut { why, .. } => {
                self.first_error.get_or_insert_with(|| why.clone());
                Outcome::Failed
            }
            _ => return,
        };
        self.timeline.record(event.at.since(self.writer.start), outcome);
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
        let real = at.since(self.writer.start);
        self.held_over_time.push((rounded(self.writer.pace.nominal(real).as_secs_f64()), held));
        let sample = self.timeline.sample(real);
        sample.connections = Some(self.counters.connections);
        sample.rss_bytes = usage(&self.pids).iter().map(|server| server.rss_bytes).reduce(|a, b| a + b);
        self.printer.second(held, self.counters.lost, self.counters.failed());
    }
}
