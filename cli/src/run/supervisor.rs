//! The main loop of `tenure run` while it holds the lease. It sends deadlines and signals to the
//! guardian, schedules health checks, and determines the exit code.

use std::time::Duration;

use tenure_client::{Guard, Instant, Loss, LossReason, Session};
use tokio::time::MissedTickBehavior;

use super::guardian_handle::GuardianHandle;
use super::schedule::Belief;
use super::signals::Signals;
use super::wire::{Event, Order, Program, RemainingTime};
use super::{HeldLease, Run, revocation};
use crate::credentials;
use crate::exit::{Exit, Failure, quoted};
use crate::output::say;

/// The bounds of the interval at which `safe_until` is polled. The interval is a fraction of the
/// hold time.
const POLL_MIN: Duration = Duration::from_millis(10);
const POLL_MAX: Duration = Duration::from_millis(250);

/// How long killed processes may take to exit before they are reported as stuck.
const KILL_TIMEOUT: Duration = Duration::from_secs(1);

/// The timeout of a release.
const RELEASE_MAX: Duration = Duration::from_secs(5);

/// Why `tenure` stops the command.
#[derive(Clone, Debug)]
enum StopReason {
    /// No extend succeeded in time.
    NotExtended,
    /// The lease is lost.
    Lost(LossReason),
    /// The health check failed.
    Unhealthy(String),
    /// The guardian has died or does not respond.
    GuardianFailed,
}

pub(crate) struct Supervisor<'a> {
    args: &'a Run,
    holder: String,
    session: Session,
    guard: Guard,
    guardian: GuardianHandle,
    signals: Signals,
    hold: Duration,
    /// The last belief sent to the guardian, and the last one that it acknowledged.
    sent: Option<Belief>,
    acknowledged: Option<Belief>,
    health: HealthSchedule,
    why: Option<StopReason>,
    /// The command's exit code, if it exited by itself.
    exit_code: Option<u8>,
}

impl<'a> Supervisor<'a> {
    pub(crate) fn new(
        args: &'a Run,
        HeldLease { holder, session, guard }: HeldLease,
        guardian: GuardianHandle,
        signals: Signals,
    ) -> Supervisor<'a> {
        let hold = Duration::from_millis(api::rules::surely_within(ttl(guard.grant().ttl())).as_millis());
        let health = HealthSchedule::new(args, session.now());
        let (sent, acknowledged, why, exit_code) = (None, None, None, None);
        Supervisor {
            args,
            holder,
            session,
            guard,
            guardian,
            signals,
            hold,
            sent,
            acknowledged,
            health,
            why,
            exit_code,
        }
    }

    /// Runs the command until it exits or the lease ends.
    pub(crate) async fn run(mut self) -> Result<Exit, Failure> {
        self.send_belief();
        let program = Program { argv: self.args.command.clone(), environment: self.environment() };
        self.guardian.send(&Order::Start(program));
        let mut poll = tokio::time::interval((self.hold / 40).clamp(POLL_MIN, POLL_MAX));
        poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let lost = self.guard.lost();
        let ended = revocation::ended(self.session.clone(), self.guard.grant().clone());
        tokio::pin!(lost, ended);
        let mut is_lost = false;
        loop {
            tokio::select! {
                biased;
                event = self.guardian.next() => match event {
                    Some(Event::Gone) => return self.end().await,
                    Some(event) => self.on_event(event).await,
                    None => return self.take_over().await,
                },
                Loss { why, .. } = &mut lost, if !is_lost => {
                    is_lost = true;
                    self.lost(why);
                }
                why = &mut ended, if !is_lost => {
                    is_lost = true;
                    self.lost(why);
                }
                received = self.signals.next() => {
                    self.guardian.send(&Order::Signal(received.signal as i32, received.recipients));
                }
                _ = poll.tick() => {
                    self.send_belief();
                    self.poll_health().await;
                    if self.acknowledged.is_some_and(|acknowledged| self.session.now() >= acknowledged.takeover_at()) {
                        return self.take_over().await;
                    }
                }
            }
        }
    }

    fn environment(&self) -> Vec<(String, Option<String>)> {
        let grant = self.guard.grant();
        let variables = [
            ("TENURE_TOKEN", grant.token().to_string()),
            ("TENURE_LEASE", grant.name().to_owned()),
            ("TENURE_NAMESPACE", grant.namespace().to_owned()),
            ("TENURE_HOLDER", self.holder.clone()),
            // A `tenure` started by the command cannot see our flags.
            ("TENURE_ENDPOINTS", self.args.cluster.endpoints()),
        ];
        // Paths that are not UTF-8 are skipped; the command inherits those variables unchanged.
        let paths = self.args.cluster.credentials.environment();
        let paths = paths.filter_map(|(name, path)| Some((name, path.to_str()?.to_owned())));
        let set = variables.into_iter().chain(paths).map(|(name, value)| (name.to_owned(), Some(value)));
        // TENURE_TOKEN now holds the fencing token, which scripts print. The secret therefore goes
        // in a separate variable.
        set.chain([(credentials::CREDENTIAL.to_owned(), self.args.cluster.credentials.credential())])
            .collect()
    }

    /// Sends a changed `safe_until` to the guardian, unless the command is being stopped.
    fn send_belief(&mut self) {
        let Some(safe_until) = self.guard.safe_until() else { return };
        let belief = Belief { safe_until, hold: self.hold };
        if self.is_ending() || self.sent == Some(belief) {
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
        self.why.is_some() || self.exit_code.is_some()
    }

    async fn on_event(&mut self, event: Event) {
        match event {
            Event::Ready | Event::Gone => {}
            Event::Ack => self.acknowledged = self.sent,
            Event::Ending => self.set_reason(StopReason::NotExtended),
            Event::Exited(code) => {
                if self.why.is_none() {
                    self.exit_code = Some(code);
                }
            }
            Event::Probed(true) => self.health.started_at = None,
            Event::Probed(false) => self.on_unhealthy("failed").await,
        }
    }

    fn set_reason(&mut self, why: StopReason) {
        if !self.is_ending() {
            self.why = Some(why);
        }
    }

    /// Kills the command without SIGTERM, because another holder may already have the lease.
    fn lost(&mut self, why: LossReason) {
        // We closed the session ourselves after a failed health check.
        if matches!(self.why, Some(StopReason::Unhealthy(_))) {
            return;
        }
        self.guardian.send(&Order::Kill);
        if self.exit_code.is_none() {
            self.why = Some(StopReason::Lost(why));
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
    /// has exited.
    async fn on_unhealthy(&mut self, how: &str) {
        if self.is_ending() {
            return;
        }
        let script = self.args.health.as_deref().unwrap_or_default();
        self.set_reason(StopReason::Unhealthy(format!("the health check {} {how}", quoted(script))));
        self.guardian.send(&Order::End);
        self.session.clone().close().await;
    }

    /// Kills the process tree in place of a failed guardian.
    async fn take_over(mut self) -> Result<Exit, Failure> {
        let now = || self.session.now();
        let safe_until = self.acknowledged.map_or(Instant::ZERO, |acknowledged| acknowledged.safe_until);
        // If the deadline has already passed, this process was stopped too, so the guardian is not
        // at fault.
        let why = if now() >= safe_until { StopReason::NotExtended } else { StopReason::GuardianFailed };
        let until = safe_until.max(now().after(KILL_TIMEOUT));
        let left = self.guardian.kill_all(now, until);
        match left {
            Ok(left) if left.is_empty() => {
                self.set_reason(why);
                self.end().await
            }
            Ok(left) => self.abandon(&format!("cannot kill processes {left:?}")).await,
            Err(error) => self.abandon(&format!("cannot read /proc: {error}")).await,
        }
    }

    /// Exits without a release, because processes may still be running. The lease expires after its
    /// ttl.
    async fn abandon(self, what: &str) -> Result<Exit, Failure> {
        self.session.clone().close().await;
        Err(stuck(what))
    }

    /// Releases the lease if it is still ours, and returns the result. The process tree must be
    /// empty.
    async fn end(self) -> Result<Exit, Failure> {
        let name = quoted(&self.args.name);
        let why = match (self.why, self.guard.ending()) {
            // Prefer the cluster's reason if it has arrived by now.
            (Some(StopReason::NotExtended), Some(ending)) => Some(StopReason::Lost(ending)),
            (why, _) => why,
        };
        let grant = self.guard.grant();
        let released = match &why {
            Some(StopReason::Unhealthy(_)) => {
                release_in_new_session(self.args, &self.session, &self.guard).await
            }
            Some(StopReason::Lost(LossReason::Ended(_))) => Ok(()),
            _ if grant.is_over() => Ok(()),
            // A release is pointless once the grant has expired.
            _ => {
                let session = self.session.with_deadline(grant.remaining().min(RELEASE_MAX));
                session.release(grant).await.map_err(Failure::from)
            }
        };
        if let Err(failure) = released {
            say(format!("could not release {name}, so it will expire after its ttl: {}", failure.message));
        }
        match (why, self.exit_code) {
            (Some(why), _) => Err(stop_failure(&name, &why)),
            (None, Some(code)) => Ok(Exit::Command(code)),
            (None, None) => Err(stop_failure(&name, &StopReason::GuardianFailed)),
        }
    }
}

/// Releases through a new session, because the original one was closed to stop its extends.
async fn release_in_new_session(args: &Run, session: &Session, guard: &Guard) -> Result<(), Failure> {
    let release = api::Release {
        namespace: guard.grant().namespace().to_owned(),
        name: guard.grant().name().to_owned(),
        token: guard.token(),
        instance: Some(session.instance()),
        deadline_ms: None,
    };
    let another = args.cluster.connect().await?;
    another.call(api::Call::Release(release), RELEASE_MAX).await?;
    Ok(())
}

fn stop_failure(name: &str, why: &StopReason) -> Failure {
    let (exit, code, why) = match why {
        StopReason::Lost(why) => {
            (exit_of(why), "lost", format!("lease {name} was lost: {}", describe_loss(why)))
        }
        StopReason::NotExtended => {
            let why = "no extend succeeded in time, or this process was suspended";
            (Exit::Unavailable, "lost", format!("lease {name} ran out: {why}"))
        }
        StopReason::Unhealthy(why) => (Exit::Unavailable, "unwell", format!("gave up lease {name}: {why}")),
        StopReason::GuardianFailed => (
            Exit::Unavailable,
            "unguarded",
            format!("gave up lease {name}: the guardian process died or was suspended"),
        ),
    };
    Failure::new(exit, code, format!("{why}; the command was terminated"))
}

/// Describes a loss. We did not release the lease, so a release came from an operator or app-admin.
fn describe_loss(why: &LossReason) -> String {
    match why.end().map(|end| end.why.as_str()) {
        Some("released") => "released by another client".to_owned(),
        _ => why.to_string(),
    }
}

fn stuck(what: &str) -> Failure {
    let message = format!(
        "{what}. The lease will expire after its ttl; after that, only the fencing token protects the \
         resource from surviving processes"
    );
    Failure::new(Exit::Unavailable, "stuck", message)
}

/// Expiry counts as unavailable, and any other loss as refused.
fn exit_of(why: &LossReason) -> Exit {
    match why {
        LossReason::Expired => Exit::Unavailable,
        LossReason::Ended(_) if why.end().is_some_and(|end| end.why == "expired") => Exit::Unavailable,
        _ => Exit::Refused,
    }
}

fn ttl(length: Duration) -> api::rules::Ttl {
    api::rules::Ttl::from_millis(u64::try_from(length.as_millis()).unwrap_or(u64::MAX))
}

/// The schedule of health checks.
struct HealthSchedule {
    script: Option<String>,
    every: Duration,
    next: Instant,
    started_at: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum HealthAction {
    Nothing,
    Run(String),
    TimedOut,
}

impl HealthSchedule {
    fn new(args: &Run, now: Instant) -> HealthSchedule {
        let every = args.health_every.unwrap_or(args.ttl / 3);
        HealthSchedule { script: args.health.clone(), every, next: now.after(every), started_at: None }
    }

    fn due(&mut self, now: Instant) -> HealthAction {
        match (&self.script, self.started_at) {
            (Some(script), None) if now >= self.next => {
                (self.started_at, self.next) = (Some(now), now.after(self.every));
                HealthAction::Run(script.clone())
            }
            (_, Some(started_at)) if now >= started_at.after(self.every) => HealthAction::TimedOut,
            _ => HealthAction::Nothing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_check_runs_and_times_out_once_per_period() {
        let at = Instant::from_millis;
        let every = Duration::from_millis(100);
        let mut health =
            HealthSchedule { script: Some("true".into()), every, next: at(100), started_at: None };
        assert_eq!(health.due(at(99)), HealthAction::Nothing);
        assert_eq!(health.due(at(100)), HealthAction::Run("true".into()));
        assert_eq!(health.due(at(150)), HealthAction::Nothing);
        health.started_at = None;
        assert_eq!(health.due(at(199)), HealthAction::Nothing);
        assert_eq!(health.due(at(201)), HealthAction::Run("true".into()));
        assert_eq!(health.due(at(301)), HealthAction::TimedOut);
    }

    #[test]
    fn revocation_is_refused_and_expiry_is_unavailable() {
        let end = |why: &str| {
            let end = api::End {
                token: 1,
                holder: "h".into(),
                why: why.into(),
                reason: None,
                ago_ms: 1,
                remained_ms: 1,
            };
            let problem = api::Problem::new(api::Code::Lost, "gone");
            LossReason::Ended(api::Problem { end: Some(Box::new(end)), ..problem })
        };
        assert_eq!(exit_of(&LossReason::Expired), Exit::Unavailable);
        assert_eq!(exit_of(&end("expired")), Exit::Unavailable);
        assert_eq!(exit_of(&end("revoked")), Exit::Refused);
        assert_eq!(exit_of(&LossReason::Revoked { reason: None }), Exit::Refused);
        assert_eq!(exit_of(&LossReason::Replaced { by: 7 }), Exit::Refused);
    }
}
