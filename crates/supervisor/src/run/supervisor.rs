//! The main loop of `tenure run` while it holds its leases. It sends deadlines and signals to the
//! guardian, schedules health checks, and determines the exit code.

use std::time::Duration;

use api::wire::What;
use command::exit::{Exit, Failure, escaped, quoted};
use command::output::{format_millis, say};
use command::parse::millis;
use tenure_client::{Grant, Guard, Instant, LossReason, Session};
use tokio::task::JoinSet;
use tokio::time::{Interval, MissedTickBehavior};

use super::acquisition::Held;
use super::args::Run;
use super::drain::{DrainKind, DrainTimer};
use super::guardian_handle::GuardianHandle;
use super::health::{HealthAction, HealthSchedule};
use super::kill_times::Belief;
use super::release::{end_job, release_all};
use super::report::{Outcome, Report};
use super::signals::{ReceivedSignal, Signals};
use super::stop::{StopReason, stuck};
use super::wire::{Event, Order, Program, RemainingTime};

/// The bounds of the interval at which `safe_until` is polled. The interval is a fraction of the
/// hold time.
const POLL_MIN: Duration = Duration::from_millis(10);
const POLL_MAX: Duration = Duration::from_millis(250);

/// How long killed processes may take to exit before they are reported as stuck.
const KILL_TIMEOUT: Duration = Duration::from_secs(1);

/// A placeholder for a run that only reuses leases. The enclosing run's guardian enforces the real
/// deadline.
const NO_DEADLINE: Duration = Duration::from_secs(100 * 365 * 24 * 60 * 60);

/// How long the holder may act after it has sent a successful extend.
pub(super) fn hold_time(ttl: Duration) -> Duration {
    Duration::from_millis(api::rules::surely_within(api::rules::Ttl::from_millis(millis(ttl))).as_millis())
}

/// The times at which `safe_until` is polled.
pub(super) fn poll_interval(hold: Duration) -> Interval {
    let mut poll = tokio::time::interval((hold / 40).clamp(POLL_MIN, POLL_MAX));
    poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
    poll
}

pub(crate) struct Supervisor<'a> {
    args: &'a Run,
    session: Session,
    /// The leases that this run extends.
    held: Held,
    guardian: GuardianHandle,
    signals: &'a mut Signals,
    report: &'a mut Report,
    /// The shortest hold time of the leases.
    hold: Duration,
    /// When the guardian was told to start the command.
    started_at: Instant,
    /// The last belief sent to the guardian, and the last one that it acknowledged.
    sent: Option<Belief>,
    acknowledged: Option<Belief>,
    health: HealthSchedule,
    pauses: Pauses,
    /// Why `tenure` stops the command. `None` if the command has exited by itself.
    why: Option<StopReason>,
    /// `None` unless the command drains.
    drain: Option<DrainTimer>,
    /// Why the drain has ended early.
    drain_failure: Option<String>,
    /// The signal that `--finish-within` delays, and when it is due.
    delayed: Option<(ReceivedSignal, Instant)>,
}

impl<'a> Supervisor<'a> {
    pub(crate) fn new(
        args: &'a Run,
        session: Session,
        held: Held,
        guardian: GuardianHandle,
        signals: &'a mut Signals,
        report: &'a mut Report,
    ) -> Supervisor<'a> {
        let ttl = held.guards().map(|guard| guard.grant().ttl()).min().unwrap_or(args.ttl);
        let hold = hold_time(ttl);
        let started_at = session.now();
        let health_every = args.health_every.unwrap_or(args.ttl / 3);
        Supervisor {
            args,
            session,
            held,
            guardian,
            signals,
            report,
            hold,
            started_at,
            sent: None,
            acknowledged: None,
            health: HealthSchedule::new(args.health.clone(), health_every, started_at),
            pauses: Pauses::new(hold, started_at),
            why: None,
            drain: None,
            drain_failure: None,
            delayed: None,
        }
    }

    /// Runs the command until it exits or a lease ends, and then releases the leases.
    pub(crate) async fn run(mut self, program: Program) -> Result<Exit, Failure> {
        self.send_belief();
        if let Some(line) = self.args.shell_line(&program.argv) {
            self.guardian.send(&Order::Line(line));
        }
        self.guardian.send(&Order::Start(program));
        let is_empty = self.supervise().await;
        self.pauses.tick(self.session.now());
        let emptied = if is_empty { Ok(()) } else { self.take_over().await };
        self.abandon_drain("a process of tenure was killed or suspended");
        if self.report.outcome != Outcome::NotStarted {
            self.report.ran_ms = Some(millis(self.started_at.until(self.session.now())));
        }
        if let Err(failure) = emptied {
            // Processes may still be running, so the leases must expire instead of being released.
            self.session.clone().close().await;
            return Err(failure);
        }
        self.judge_descendants();
        self.end().await
    }

    /// Returns true when the process tree is empty, or false if the guardian has failed.
    async fn supervise(&mut self) -> bool {
        let mut poll = poll_interval(self.hold);
        let mut losses: JoinSet<_> =
            self.held.guards().map(|guard| loss_by_revoke(&self.session, guard)).collect();
        loop {
            self.pauses.tick(self.session.now());
            tokio::select! {
                biased;
                event = self.guardian.next() => {
                    let Some(event) = event else { return false };
                    let is_gone = matches!(event, Event::Gone(_));
                    self.on_event(event).await;
                    if is_gone {
                        return true;
                    }
                }
                Some(Ok((name, why))) = losses.join_next() => {
                    // The first loss ends the run.
                    losses = JoinSet::new();
                    self.lost(name, why);
                }
                received = self.signals.next() => self.on_signal(received),
                _ = poll.tick() => {
                    self.send_belief();
                    self.poll_health().await;
                    self.poll_max_time();
                    self.poll_drain();
                    self.poll_delayed_signal();
                    if self.acknowledged.is_some_and(|belief| self.session.now() >= belief.takeover_at()) {
                        return false;
                    }
                }
            }
        }
    }

    /// Sends the earliest `safe_until` to the guardian if it has changed, unless the command is
    /// being stopped.
    fn send_belief(&mut self) {
        let safe_until = match self.held.guards().map(Guard::safe_until).min() {
            Some(Some(earliest)) => earliest,
            // A lease is lost.
            Some(None) => return,
            None => self.started_at.after(NO_DEADLINE),
        };
        let belief = Belief { safe_until, hold: self.hold };
        if (self.is_ending() && self.drain.is_none()) || self.sent == Some(belief) {
            return;
        }
        // A clock error can be ignored here: the session's clock then fails too, and the session
        // reports the lease as lost.
        if let Ok(remaining) = RemainingTime::of(belief, || self.session.now()) {
            self.guardian.send(&Order::Deadline(remaining));
            self.sent = Some(belief);
            self.acknowledged.get_or_insert(belief);
        }
    }

    fn is_ending(&self) -> bool {
        self.why.is_some() || self.report.command_exit_code.is_some()
    }

    async fn on_event(&mut self, event: Event) {
        match event {
            Event::Ready(_) => {}
            Event::Starting => self.report.outcome = Outcome::Terminated,
            Event::Gone(killed) => self.report.killed = killed,
            Event::Interrupted => self.on_interruption(),
            Event::Ack => self.acknowledged = self.sent,
            Event::Ending => {
                let is_revoked =
                    self.held.guards().any(|it| matches!(it.ending(), Some(LossReason::Revoked { .. })));
                self.abandon_drain(if is_revoked {
                    "the lease was revoked"
                } else {
                    "no extend succeeded in time"
                });
                self.set_reason(StopReason::NotExtended);
            }
            Event::Exited(code) => self.on_exit(code),
            Event::Draining(code) => self.on_drain(DrainKind::Work, code),
            Event::CleaningUp(code) => self.on_drain(DrainKind::Cleanup, code),
            Event::Awaits(process) => {
                if let Some(timeout) = self.drain.as_ref().map(|it| format_millis(millis(it.timeout))) {
                    say(format!("the command has exited; waiting up to {timeout} for its process {process}"));
                }
            }
            Event::Drained => self.drain = None,
            Event::DescendantKilled => {
                self.abandon_drain("one has failed, or a signal from elsewhere has killed it")
            }
            Event::Probed(true) => self.health.on_success(),
            Event::Probed(false) => self.on_unhealthy("failed").await,
        }
    }

    fn on_drain(&mut self, kind: DrainKind, code: u8) {
        let timeout = match kind {
            DrainKind::Work if self.report.interrupted => Duration::ZERO,
            DrainKind::Work => self.args.children_timeout(code),
            DrainKind::Cleanup => self.args.cleanup_timeout(),
        };
        if self.why.is_none() && !timeout.is_zero() {
            self.drain = Some(DrainTimer { kind, timeout, started_at: self.session.now() });
        } else {
            self.guardian.send(&Order::End);
        }
        self.on_exit(code);
    }

    fn on_exit(&mut self, code: u8) {
        if self.why.is_none() {
            self.report.command_exit_code = Some(code);
            self.report.outcome = if code == 0 { Outcome::Succeeded } else { Outcome::Failed };
        }
    }

    fn on_signal(&mut self, received: ReceivedSignal) {
        let is_first = received.ends() && self.delayed.take().is_none() && !self.report.interrupted;
        let time = self.args.finish_within();
        if !is_first || time.is_zero() {
            return self.forward(received);
        }
        say(format!("{}: the command has {} to finish", received.signal, format_millis(millis(time))));
        self.delayed = Some((received, self.session.now().after(time)));
    }

    fn poll_delayed_signal(&mut self) {
        // After a signal to the whole group, the run is interrupted anyway.
        if let Some((received, _)) =
            self.delayed.take_if(|(_, due)| self.report.interrupted || self.session.now() >= *due)
        {
            self.forward(received);
        }
    }

    fn forward(&mut self, received: ReceivedSignal) {
        if received.ends() {
            self.on_interruption();
        }
        self.guardian.send(&Order::Signal(received.signal as i32, received.recipients));
    }

    fn on_interruption(&mut self) {
        // This may be the signal that began the cleanup: both `tenure` and the guardian report it.
        if self.drain.as_ref().is_some_and(|drain| drain.kind == DrainKind::Cleanup) {
            self.report.interrupted = true;
            return;
        }
        self.report.interrupted |= !self.is_ending();
        self.abandon_drain("a signal ended the wait");
    }

    fn poll_max_time(&mut self) {
        let Some(limit) =
            self.args.max_time.filter(|limit| self.started_at.until(self.session.now()) >= *limit)
        else {
            return;
        };
        if self.drain.is_some() {
            self.why.get_or_insert(StopReason::MaxTime(limit.into()));
            self.abandon_drain("they outlasted --max-time");
        }
        if !self.is_ending() {
            self.set_reason(StopReason::MaxTime(limit.into()));
            self.guardian.send(&Order::End);
        }
    }

    fn poll_drain(&mut self) {
        if let Some(drain) =
            self.drain.as_ref().filter(|it| it.started_at.until(self.session.now()) >= it.timeout)
        {
            self.abandon_drain(&format!(
                "they outlasted --wait-for-children {}",
                format_millis(millis(drain.timeout))
            ));
        }
    }

    /// Stops the descendants of a command that drains. The run is then no success.
    fn abandon_drain(&mut self, cause: &str) {
        if self.drain.take().is_none() {
            return;
        }
        self.guardian.send(&Order::End);
        self.drain_failure = Some(cause.to_owned());
    }

    /// Turns an exit with 0 into a failure, if the command's other processes have not finished.
    fn judge_descendants(&mut self) {
        let killed = &self.report.killed;
        let do_not_matter = self.args.wait_for_children == Some(Duration::ZERO);
        if !self.report.is_success() || do_not_matter || (killed.is_empty() && self.drain_failure.is_none()) {
            if let Some(cause) = &self.drain_failure {
                say(format!("warning: the command has exited, but its descendants did not finish: {cause}"));
            }
            return;
        }
        let cause = match &self.drain_failure {
            Some(cause) => cause,
            None if self.args.children_timeout(0).is_zero() => "a leader does not wait for them",
            None => "they had detached",
        };
        let fate = if killed.is_empty() {
            "did not finish".to_owned()
        } else {
            format!("were killed ({})", killed.names())
        };
        let reason = format!(
            "background processes {fate}: {cause}. Only if they do not matter, add --wait-for-children 0"
        );
        let has_timed_out = matches!(self.why, Some(StopReason::MaxTime(_)));
        self.why = Some(StopReason::Unfinished { reason, has_timed_out });
        self.report.outcome = Outcome::Failed;
    }

    fn set_reason(&mut self, why: StopReason) {
        if !self.is_ending() {
            self.why = Some(why);
        }
    }

    /// Kills the command without SIGTERM, because another holder may already have the lease.
    fn lost(&mut self, name: String, why: LossReason) {
        // We closed the session ourselves after a failed health check.
        if matches!((&self.why, &self.held), (Some(StopReason::Unhealthy(_)), Held::Leases(_))) {
            return;
        }
        self.guardian.send(&Order::Kill);
        self.abandon_drain(&format!("lease {} was lost", quoted(&name)));
        if self.report.command_exit_code.is_none() {
            self.why = Some(StopReason::Lost(name, why));
        }
    }

    async fn poll_health(&mut self) {
        if self.is_ending() {
            return;
        }
        let now = self.session.now();
        match self.health.due(now) {
            HealthAction::Nothing => {}
            HealthAction::Run(script) => self.guardian.send(&Order::Probe(script)),
            HealthAction::TimedOut => self.on_unhealthy("took longer than --health-every").await,
        }
    }

    /// Handles a failed health check. Extends stop at once, but the release waits until the command
    /// has exited. A job keeps its session until then, to report its end and start its cooldown.
    async fn on_unhealthy(&mut self, how: &str) {
        if self.is_ending() {
            return;
        }
        let script = self.args.health.as_deref().unwrap_or_default();
        self.set_reason(StopReason::Unhealthy(format!("the health check {} {how}", quoted(script))));
        self.guardian.send(&Order::End);
        if matches!(self.held, Held::Leases(_)) {
            self.session.clone().close().await;
        }
    }

    /// Kills the process tree in place of a failed guardian.
    async fn take_over(&mut self) -> Result<(), Failure> {
        let now = || self.session.now();
        let safe_until = self.acknowledged.map_or(Instant::ZERO, |acknowledged| acknowledged.safe_until);
        // If the deadline has already passed, this process was stopped too, so the guardian is not
        // at fault.
        let why = if now() >= safe_until { StopReason::NotExtended } else { StopReason::GuardianFailed };
        let soon = now().after(KILL_TIMEOUT);
        let until = if self.held.named().is_empty() { soon } else { safe_until.max(soon) };
        let emptied = match self.guardian.kill_all(now, until) {
            Ok(left) if left.is_empty() => Ok(()),
            Ok(left) => Err(stuck(&format!("cannot kill processes {left:?}"))),
            Err(error) => Err(stuck(&format!("cannot read /proc: {error}"))),
        };
        self.set_reason(why);
        // The guardian is gone, but its unread events still belong in the report.
        while emptied.is_ok()
            && let Some(event) = self.guardian.next().await
        {
            self.on_event(event).await;
        }
        self.report.killed.merge(self.guardian.killed());
        emptied
    }

    /// What is known about why no extend has succeeded.
    fn causes(&self) -> Vec<String> {
        let pause = self.pauses.recent().map(|length| format_millis(millis(length)));
        let pause = pause.map(|length| format!("this process was suspended or starved for {length}"));
        let failure = self.held.guards().find_map(|guard| guard.grant().extend_failure());
        let failure = failure.map(|failure| format!("last failure: {}", escaped(&failure)));
        pause.into_iter().chain(failure).collect()
    }

    /// Releases the leases, and returns the result. The process tree must be empty.
    async fn end(self) -> Result<Exit, Failure> {
        let causes = self.causes();
        let refusal = self.held.guards().find_map(|guard| Some((guard.grant().name(), guard.ending()?)));
        let why = match (self.why, refusal) {
            // Prefer the cluster's reason if it has arrived by now.
            (Some(StopReason::NotExtended), Some((name, why))) => {
                Some(StopReason::Lost(name.to_owned(), why))
            }
            (why, _) => why,
        };
        let grants: Vec<_> = self.held.named().iter().map(|guard| guard.grant().clone()).collect();
        let names: Vec<&str> = grants.iter().map(|grant| grant.name()).collect();
        let mut tail = self.guardian.output;
        let output = match &mut tail {
            Some(tail) if !self.report.is_success() => Some(tail.output().await),
            _ => None,
        };
        match self.held {
            Held::Leases(guards) => {
                release_all(self.args, &self.session, &guards, why.as_ref(), self.report).await
            }
            Held::Job(job) => end_job(self.args, *job, why.as_ref(), output, self.signals, self.report).await,
        }
        if let Some(tail) = tail {
            tail.finish(why.is_some(), self.signals).await;
        }
        match (why, self.report.command_exit_code) {
            (Some(why), _) => Err(why.failure(&names, &causes)),
            (None, Some(code)) => Ok(Exit::Command(code)),
            (None, None) => Err(StopReason::GuardianFailed.failure(&names, &causes)),
        }
    }
}

/// Notices that this process did not run for a while, so that a loss is blamed on a pause only if
/// one happened.
pub(crate) struct Pauses {
    /// The hold time of the leases.
    hold: Duration,
    /// When the process last ran.
    ran_at: Instant,
    /// The end and the length of the latest pause that could cost a lease.
    latest: Option<(Instant, Duration)>,
}

impl Pauses {
    pub(crate) fn new(hold: Duration, now: Instant) -> Pauses {
        Pauses { hold, ran_at: now, latest: None }
    }

    /// Records that the process runs. Call this many times in each hold time.
    pub(crate) fn tick(&mut self, now: Instant) {
        let gap = self.ran_at.until(now);
        if gap >= self.hold / 3 {
            self.latest = Some((now, gap));
        }
        self.ran_at = now;
    }

    /// The length of a pause that ended within one hold time before the last tick.
    pub(crate) fn recent(&self) -> Option<Duration> {
        self.latest.filter(|(end, _)| end.until(self.ran_at) <= self.hold).map(|(_, length)| length)
    }
}

// Watches the grant, to learn of a revocation at once.
//
// Without the watch, `revoke --now` would be noticed at the next extend, up to a third of the ttl
// later. A normal revoke would be reported only when the command is stopped.

/// Resolves with the lease's name and the reason, when the guard or the watch reports a loss.
pub(crate) fn loss_by_revoke(
    session: &Session,
    guard: &Guard,
) -> impl Future<Output = (String, LossReason)> + use<> {
    let name = guard.grant().name().to_owned();
    let (lost, ended) = (guard.lost(), ended(session.clone(), guard.grant().clone()));
    async move {
        tokio::select! {
            biased;
            loss = lost => (name, loss.why),
            why = ended => (name, why),
        }
    }
}

/// Resolves when the watch reports the end of the grant. If the watch fails, this future never
/// resolves, and the next extend detects the end.
async fn ended(session: Session, grant: Grant) -> LossReason {
    if let Some(end) = watch_until_end(&session, &grant).await {
        let message = format!("token {} has ended", end.token);
        let problem = api::wire::Problem::new(api::wire::Code::Lost, message);
        return LossReason::Ended(api::wire::Problem { end: Some(Box::new(end)), ..problem });
    }
    std::future::pending().await
}

async fn watch_until_end(session: &Session, grant: &Grant) -> Option<api::wire::End> {
    let watch = api::wire::Watch {
        namespace: grant.namespace().to_owned(),
        name: Some(grant.name().to_owned()),
        ..api::wire::Watch::default()
    };
    let mut watcher = session.watch(watch).await.ok()?;
    let mut has_warned = false;
    // A revoke may have happened between the grant and the start of the watch.
    if let Ok(lease) = session.get(grant.namespace(), grant.name()).await
        && let Some(held) = lease.held.filter(|held| held.token == grant.token())
        && let Some(reason) = held.ending
    {
        say(warning(grant, &reason));
        has_warned = true;
    }
    while let Some(Ok(event)) = watcher.next().await {
        match event.what {
            What::Ended(end) if end.token == grant.token() => return Some(end),
            What::Ending(ending) if ending.token == grant.token() && !has_warned => {
                say(warning(grant, &ending.reason));
                has_warned = true;
            }
            _ => {}
        }
    }
    None
}

/// The warning for a revoked grant, with its remaining time.
fn warning(grant: &Grant, reason: &str) -> String {
    let why = if reason.is_empty() { String::new() } else { format!(": {}", escaped(reason)) };
    // Round down to tenths of a second, for readability.
    let left = format_millis(millis(grant.remaining()) / 100 * 100);
    format!("{} was revoked{why}; ends in {}", quoted(grant.name()), left)
}
