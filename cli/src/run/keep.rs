//! The main loop of `tenure run` while it holds the lease. It sends deadlines and signals to the
//! guardian, schedules health checks, and determines the exit code.

use std::time::Duration;

use client::{Guard, Instant, Lost, LostWhy, Session};
use tokio::time::MissedTickBehavior;

use super::guardian_handle::GuardianHandle;
use super::schedule::Belief;
use super::signals::Signals;
use super::wire::{News, Order, Program, Remaining};
use super::{Held, Run, revocation};
use crate::credentials;
use crate::exit::{Exit, Failure, quoted};
use crate::output::say;

/// The bounds of the poll interval for `safe_until`, which is a fraction of the hold time.
const LOOK_MIN: Duration = Duration::from_millis(10);
const LOOK_MAX: Duration = Duration::from_millis(250);

/// How long killed processes may take to exit before they are reported as stuck.
const KILL_TAKES: Duration = Duration::from_secs(1);

/// The timeout of a release.
const RELEASE_MAX: Duration = Duration::from_secs(5);

/// Why `tenure` stops the command.
#[derive(Clone, Debug)]
enum Why {
    /// No extend succeeded in time.
    NotExtended,
    /// The lease is lost.
    Lost(LostWhy),
    /// The health check failed.
    Unwell(String),
    /// The guardian has died or does not respond.
    Unguarded,
}

pub(crate) struct Keep<'a> {
    args: &'a Run,
    holder: String,
    session: Session,
    guard: Guard,
    guardian: GuardianHandle,
    signals: Signals,
    hold: Duration,
    /// The last belief sent to the guardian, and the last one that it acknowledged.
    told: Option<Belief>,
    noted: Option<Belief>,
    health: Health,
    why: Option<Why>,
    /// The command's exit code, if it exited by itself.
    own: Option<u8>,
}

impl<'a> Keep<'a> {
    pub(crate) fn new(
        args: &'a Run,
        Held { holder, session, guard }: Held,
        guardian: GuardianHandle,
        signals: Signals,
    ) -> Keep<'a> {
        let hold = Duration::from_millis(api::rules::surely_within(ttl(guard.grant().ttl())).as_millis());
        let health = Health::new(args, session.now());
        let (told, noted, why, own) = (None, None, None, None);
        Keep { args, holder, session, guard, guardian, signals, hold, told, noted, health, why, own }
    }

    /// Runs the command until it exits or the lease ends.
    pub(crate) async fn run(mut self) -> Result<Exit, Failure> {
        self.tell_belief();
        let program = Program { words: self.args.command.clone(), environment: self.environment() };
        self.guardian.tell(&Order::Start(program));
        let mut look = tokio::time::interval((self.hold / 40).clamp(LOOK_MIN, LOOK_MAX));
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let lost = self.guard.lost();
        let ended = revocation::ended(self.session.clone(), self.guard.grant().clone());
        tokio::pin!(lost, ended);
        let mut is_lost = false;
        loop {
            tokio::select! {
                biased;
                news = self.guardian.next() => match news {
                    Some(News::Gone) => return self.end().await,
                    Some(news) => self.take(news).await,
                    None => return self.take_over().await,
                },
                Lost { why, .. } = &mut lost, if !is_lost => {
                    is_lost = true;
                    self.lost(why);
                }
                why = &mut ended, if !is_lost => {
                    is_lost = true;
                    self.lost(why);
                }
                came = self.signals.next() => {
                    self.guardian.tell(&Order::Signal(came.signal as i32, came.recipients));
                }
                _ = look.tick() => {
                    self.tell_belief();
                    self.ask_health().await;
                    if self.noted.is_some_and(|noted| self.session.now() >= noted.backup_at()) {
                        return self.take_over().await;
                    }
                }
            }
        }
    }

    fn environment(&self) -> Vec<(String, Option<String>)> {
        let grant = self.guard.grant();
        let told = [
            ("TENURE_TOKEN", grant.token().to_string()),
            ("TENURE_LEASE", grant.name().to_owned()),
            ("TENURE_NAMESPACE", grant.namespace().to_owned()),
            ("TENURE_HOLDER", self.holder.clone()),
            // A `tenure` started by the command cannot see our flags.
            ("TENURE_ENDPOINTS", self.args.reach.endpoints()),
        ];
        // Paths that are not UTF-8 are skipped; the command inherits those variables unchanged.
        let paths = self.args.reach.credentials.environment();
        let paths = paths.filter_map(|(name, path)| Some((name, path.to_str()?.to_owned())));
        let set = told.into_iter().chain(paths).map(|(name, value)| (name.to_owned(), Some(value)));
        // TENURE_TOKEN now holds the fencing token, which scripts print. The secret therefore goes
        // in a separate variable.
        set.chain([(credentials::CREDENTIAL.to_owned(), self.args.reach.credentials.credential())]).collect()
    }

    /// Sends a changed `safe_until` to the guardian, unless the command is being stopped.
    fn tell_belief(&mut self) {
        let Some(safe_until) = self.guard.safe_until() else { return };
        let belief = Belief { safe_until, hold: self.hold };
        if self.is_ending() || self.told == Some(belief) {
            return;
        }
        // If the clock fails, the session's clock fails too and it reports the lease as lost.
        if let Ok(remaining) = Remaining::of(belief, || self.session.now()) {
            self.guardian.tell(&Order::Held(remaining));
            self.told = Some(belief);
            self.noted.get_or_insert(belief);
        }
    }

    fn is_ending(&self) -> bool {
        self.why.is_some() || self.own.is_some()
    }

    async fn take(&mut self, news: News) {
        match news {
            News::Ready | News::Gone => {}
            News::Noted => self.noted = self.told,
            News::Ending => self.because(Why::NotExtended),
            News::Exited(code) => {
                if self.why.is_none() {
                    self.own = Some(code);
                }
            }
            News::Probed(true) => self.health.asked = None,
            News::Probed(false) => self.unwell("failed").await,
        }
    }

    fn because(&mut self, why: Why) {
        if !self.is_ending() {
            self.why = Some(why);
        }
    }

    /// Kills the command without SIGTERM, because another holder may already have the lease.
    fn lost(&mut self, why: LostWhy) {
        // We closed the session ourselves after a failed health check.
        if matches!(self.why, Some(Why::Unwell(_))) {
            return;
        }
        self.guardian.tell(&Order::Kill);
        if self.own.is_none() {
            self.why = Some(Why::Lost(why));
        }
    }

    async fn ask_health(&mut self) {
        if self.is_ending() {
            return;
        }
        let now = self.session.now();
        match self.health.due(now) {
            Due::Nothing => {}
            Due::Ask(script) => self.guardian.tell(&Order::Probe(script)),
            Due::TooLong => self.unwell("took longer than --health-every").await,
        }
    }

    /// Handles a failed health check. Extends stop at once, but the release waits until the command
    /// has exited.
    async fn unwell(&mut self, how: &str) {
        if self.is_ending() {
            return;
        }
        let script = self.args.health.as_deref().unwrap_or_default();
        self.because(Why::Unwell(format!("the health check {} {how}", quoted(script))));
        self.guardian.tell(&Order::End);
        self.session.clone().close().await;
    }

    /// Kills the process tree in place of a failed guardian.
    async fn take_over(mut self) -> Result<Exit, Failure> {
        let now = || self.session.now();
        let safe_until = self.noted.map_or(Instant::ZERO, |noted| noted.safe_until);
        // If the deadline has already passed, this process was stopped too, so the guardian is not
        // at fault.
        let why = if now() >= safe_until { Why::NotExtended } else { Why::Unguarded };
        let until = safe_until.max(now().after(KILL_TAKES));
        let left = self.guardian.kill_all(now, until);
        match left {
            Ok(left) if left.is_empty() => {
                self.because(why);
                self.end().await
            }
            Ok(left) => self.leave(&format!("cannot kill processes {left:?}")).await,
            Err(error) => self.leave(&format!("cannot read /proc: {error}")).await,
        }
    }

    /// Exits without a release, because processes may still be running. The lease expires after its
    /// ttl.
    async fn leave(self, what: &str) -> Result<Exit, Failure> {
        self.session.clone().close().await;
        Err(stuck(what))
    }

    /// Releases the lease if it is still ours, and returns the result. The process tree must be
    /// empty.
    async fn end(self) -> Result<Exit, Failure> {
        let name = quoted(&self.args.name);
        let why = match (self.why, self.guard.ending()) {
            // Prefer the cluster's reason if it has arrived by now.
            (Some(Why::NotExtended), Some(ending)) => Some(Why::Lost(ending)),
            (why, _) => why,
        };
        let grant = self.guard.grant();
        let released = match &why {
            Some(Why::Unwell(_)) => release_anew(self.args, &self.session, &self.guard).await,
            Some(Why::Lost(LostWhy::Ended(_))) => Ok(()),
            _ if grant.is_over() => Ok(()),
            // A release is pointless once the grant has expired.
            _ => {
                let session = self.session.with_deadline(grant.remaining().min(RELEASE_MAX));
                session.release(grant).await.into_result().map_err(Failure::from)
            }
        };
        if let Err(failure) = released {
            say(format!("could not release {name}, so it will expire after its ttl: {}", failure.message));
        }
        match (why, self.own) {
            (Some(why), _) => Err(ended(&name, &why)),
            (None, Some(code)) => Ok(Exit::Command(code)),
            (None, None) => Err(ended(&name, &Why::Unguarded)),
        }
    }
}

/// Releases through a new session, because the original one was closed to stop its extends.
async fn release_anew(args: &Run, session: &Session, guard: &Guard) -> Result<(), Failure> {
    let release = api::Release {
        namespace: guard.grant().namespace().to_owned(),
        name: guard.grant().name().to_owned(),
        token: guard.token(),
        instance: Some(session.instance()),
        deadline_ms: None,
    };
    let another = args.reach.connect().await?;
    another.call(api::Call::Release(release), RELEASE_MAX).await?;
    Ok(())
}

fn ended(name: &str, why: &Why) -> Failure {
    let (exit, code, why) = match why {
        Why::Lost(why) => (exit_of(why), "lost", format!("lease {name} was lost: {}", how(why))),
        Why::NotExtended => {
            let why = "no extend succeeded in time, or this process was suspended";
            (Exit::Unavailable, "lost", format!("lease {name} ran out: {why}"))
        }
        Why::Unwell(why) => (Exit::Unavailable, "unwell", format!("gave up lease {name}: {why}")),
        Why::Unguarded => (
            Exit::Unavailable,
            "unguarded",
            format!("gave up lease {name}: the guardian process died or was suspended"),
        ),
    };
    Failure::new(exit, code, format!("{why}; the command was terminated"))
}

/// Describes a loss. We did not release the lease, so a release came from an operator or app-admin.
fn how(why: &LostWhy) -> String {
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
fn exit_of(why: &LostWhy) -> Exit {
    match why {
        LostWhy::Expired => Exit::Unavailable,
        LostWhy::Ended(_) if why.end().is_some_and(|end| end.why == "expired") => Exit::Unavailable,
        _ => Exit::Refused,
    }
}

fn ttl(length: Duration) -> api::rules::Ttl {
    api::rules::Ttl::from_millis(u64::try_from(length.as_millis()).unwrap_or(u64::MAX))
}

/// The schedule of health checks.
struct Health {
    script: Option<String>,
    every: Duration,
    next: Instant,
    asked: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Due {
    Nothing,
    Ask(String),
    TooLong,
}

impl Health {
    fn new(args: &Run, now: Instant) -> Health {
        let every = args.health_every.unwrap_or(args.ttl / 3);
        Health { script: args.health.clone(), every, next: now.after(every), asked: None }
    }

    fn due(&mut self, now: Instant) -> Due {
        match (&self.script, self.asked) {
            (Some(script), None) if now >= self.next => {
                (self.asked, self.next) = (Some(now), now.after(self.every));
                Due::Ask(script.clone())
            }
            (_, Some(asked)) if now >= asked.after(self.every) => Due::TooLong,
            _ => Due::Nothing,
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
        let mut health = Health { script: Some("true".into()), every, next: at(100), asked: None };
        assert_eq!(health.due(at(99)), Due::Nothing);
        assert_eq!(health.due(at(100)), Due::Ask("true".into()));
        assert_eq!(health.due(at(150)), Due::Nothing);
        health.asked = None;
        assert_eq!(health.due(at(199)), Due::Nothing);
        assert_eq!(health.due(at(201)), Due::Ask("true".into()));
        assert_eq!(health.due(at(301)), Due::TooLong);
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
            LostWhy::Ended(api::Problem { end: Some(Box::new(end)), ..problem })
        };
        assert_eq!(exit_of(&LostWhy::Expired), Exit::Unavailable);
        assert_eq!(exit_of(&end("expired")), Exit::Unavailable);
        assert_eq!(exit_of(&end("revoked")), Exit::Refused);
        assert_eq!(exit_of(&LostWhy::Revoked { reason: None }), Exit::Refused);
        assert_eq!(exit_of(&LostWhy::Replaced { by: 7 }), Exit::Refused);
    }
}
