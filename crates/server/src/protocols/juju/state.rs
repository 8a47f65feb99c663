//! The state that all Juju connections share.

use std::sync::Arc;
use std::time::Duration;

use juju::apiserver::Settings;
use replica::{Status, Unavailable};
use tokio::time::Instant;

use super::directory::{Directory, Listeners};
use super::outage::Outage;
use super::throttle::LoginLimiter;
use crate::config::{Juju, Throttle};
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
