//! The state that all Juju connections share.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use juju::apiserver::Settings;
use member::config::{Juju, Throttle};
use replica::{Status, Unavailable};
use tokio::time::Instant;

use super::directory::{Directory, Listeners};
use super::throttle::LoginLimiter;
use crate::protocols::Registry;
use crate::service::Service;

/// How long calls and connections wait for the end of a failover.
const FAILOVER_WITHIN: Duration = Duration::from_secs(10);

/// The state that all Juju connections share.
#[derive(Debug)]
pub(crate) struct JujuState {
    pub(super) settings: Settings,
    pub(super) limiter: Arc<LoginLimiter>,
    pub(super) outage: Outage,
    pub(super) directory: Directory,
}

impl JujuState {
    /// Returns `None` if Juju's API is disabled.
    pub(crate) fn open(juju: &Juju, listeners: Listeners) -> Option<Arc<JujuState>> {
        juju.enabled.then(|| Arc::new(JujuState::new(juju, listeners, FAILOVER_WITHIN)))
    }

    pub(super) fn new(juju: &Juju, listeners: Listeners, patience: Duration) -> JujuState {
        JujuState {
            settings: Settings { any_holder: juju.load_test_any_holder, ping_timeout: juju.ping_timeout },
            limiter: LoginLimiter::new(juju.throttle.clone()),
            outage: Outage::new(patience),
            directory: Directory::new(listeners),
        }
    }

    /// Records the member's health. If it stays isolated, closes the connections that have waited
    /// long enough.
    pub(crate) fn run_upkeep(&self, status: &Status, sessions: &Registry) {
        let now = Instant::now();
        self.outage.observe(status.trouble.is_some(), now);
        let is_isolated = matches!(status.trouble, Some(Unavailable::Behind | Unavailable::Unanswered));
        if is_isolated && self.outage.is_too_long(now) {
            sessions.close_opened_before((now - self.outage.patience).into_std());
        }
    }

    /// Where this member serves Juju's API.
    pub(crate) fn listeners(&self) -> Listeners {
        self.directory.own
    }

    /// Keeps the other members' addresses current. Never returns.
    pub(crate) async fn follow_members(self: Arc<Self>, service: Arc<Service>) {
        self.directory.keep_current(&service).await;
    }

    /// The `api-server` section of the engine report.
    pub(in crate::protocols) fn report(&self) -> Vec<(&'static str, String)> {
        let Throttle { ratelimit_max, ratelimit_rate, .. } = self.limiter.settings();
        let rate = api::wire::Span(u64::try_from(ratelimit_rate.as_millis()).unwrap_or(u64::MAX));
        vec![("agent-ratelimit-max", ratelimit_max.to_string()), ("agent-ratelimit-rate", rate.to_string())]
    }

    /// The number of logins in progress.
    pub(in crate::protocols) fn logins(&self) -> u32 {
        self.limiter.in_progress()
    }

    /// Changes the login limits.
    pub(crate) fn throttle(&self, throttle: &Throttle) {
        self.limiter.set(throttle.clone());
    }
}

// Tracks how long this member has been unable to serve.
//
// An *outage* lasts from the member's first trouble until it has none, whatever its kinds.

/// The current or last outage of a member.
#[derive(Debug)]
pub(super) struct Outage {
    /// How long an outage is hidden from clients.
    pub(super) patience: Duration,
    state: Mutex<State>,
}

#[derive(Clone, Copy, Debug)]
enum State {
    Never,
    Since(Instant),
    Ended(Instant),
}

impl Outage {
    pub(super) fn new(patience: Duration) -> Outage {
        Outage { patience, state: Mutex::new(State::Never) }
    }

    fn state(&self) -> State {
        *self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the member's health.
    pub(super) fn observe(&self, has_trouble: bool, now: Instant) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        match (*state, has_trouble) {
            (State::Never | State::Ended(_), true) => *state = State::Since(now),
            (State::Since(_), false) => *state = State::Ended(now),
            _ => {}
        }
    }

    /// Whether the member had trouble at any time from `start` on.
    pub(super) fn overlaps(&self, start: Instant) -> bool {
        match self.state() {
            State::Never => false,
            State::Since(_) => true,
            State::Ended(end) => end >= start,
        }
    }

    /// Whether the current outage has outlasted the patience.
    pub(super) fn is_too_long(&self, now: Instant) -> bool {
        matches!(self.state(), State::Since(start) if now >= start + self.patience)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outage_gets_the_whole_patience() {
        let outage = Outage::new(Duration::from_secs(10));
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (seconds, has_trouble) in [(0, true), (8, false), (9, true), (15, true)] {
            outage.observe(has_trouble, at(seconds));
        }
        assert!(!outage.is_too_long(at(18)));
        assert!(outage.is_too_long(at(19)));
        outage.observe(false, at(20));
        assert!(!outage.is_too_long(at(30)));
        assert!(outage.overlaps(at(20)) && !outage.overlaps(at(21)));
    }
}
