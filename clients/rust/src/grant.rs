//! A *grant*: one holder's possession of a lease, identified by its fencing token.

use std::sync::Arc;
use std::time::Duration;

use api::wire;

use crate::machine::Instance;
use crate::validity::{Label, Validity};
use crate::{Clock, Instant, LossReason};

/// A grant that this session has won. Clones share their state, so they all end together.
///
/// Dropping a grant does not release it; it expires after its ttl. The session refuses another
/// claim of the lease while the grant is held.
#[derive(Clone)]
pub struct Grant {
    /// The namespace and the name.
    lease: Arc<(String, String)>,
    token: u64,
    session_instance: u64,
    /// The instance of the call that won the grant. `None` for a fake lease.
    pub(crate) own_instance: Option<Instance>,
    slot: Option<u32>,
    since: Instant,
    ttl: Duration,
    extend_after: Duration,
    pub(crate) validity: Arc<Validity>,
    clock: Arc<dyn Clock>,
}

impl Grant {
    pub(crate) fn new(
        grant: wire::Grant,
        session_instance: u64,
        own_instance: Option<Instance>,
        validity: Arc<Validity>,
        clock: Arc<dyn Clock>,
    ) -> Grant {
        Grant {
            lease: Arc::new((grant.namespace, grant.name)),
            token: grant.token,
            session_instance,
            own_instance,
            slot: validity.slot(grant.slot),
            since: validity.since(&*clock),
            ttl: Duration::from_millis(grant.ttl_ms),
            extend_after: Duration::from_millis(grant.extend_after_ms),
            validity,
            clock,
        }
    }

    /// The lease's namespace.
    pub fn namespace(&self) -> &str {
        &self.lease.0
    }

    /// The lease's name.
    pub fn name(&self) -> &str {
        &self.lease.1
    }

    /// The fencing token. Show it to every resource that the lease protects before the first read,
    /// and with each write.
    pub fn token(&self) -> u64 {
        self.token
    }

    /// The slot's number, if the grant comes from [`Session::hold_slot`](crate::Session::hold_slot).
    pub fn slot(&self) -> Option<u32> {
        self.slot
    }

    /// The instance that holds the grant. Keep it secret: it proves that a call comes from the holder.
    pub fn instance(&self) -> u64 {
        self.instance_or(self.session_instance)
    }

    /// The instance for a call of this session. Another session must not end a plain grant, because
    /// the session that won it would still believe in it.
    pub(crate) fn instance_or(&self, session_instance: u64) -> u64 {
        if session_instance != self.session_instance && self.validity.plain_instance.get().is_some() {
            return session_instance;
        }
        self.own_instance.map_or(session_instance, |instance| instance.0)
    }

    /// The time since the program received the grant, on the session's clock. An extend does not
    /// reset it. Zero in a forked child.
    pub fn held_for(&self) -> Duration {
        if self.validity.origin.is_inherited() {
            return Duration::ZERO;
        }
        self.since.until(self.clock.now())
    }

    /// How long the grant lasts from its last claim or extend.
    pub fn ttl(&self) -> Duration {
        self.ttl
    }

    /// When to extend, counted from the response that returned this grant.
    pub fn extend_after(&self) -> Duration {
        self.extend_after
    }

    /// Whether the program may act as the holder now. The process can be paused right after this
    /// check, so also use the fencing token for anything that two holders must never both do.
    pub fn is_held(&self) -> bool {
        self.safe_until().is_some_and(|end| self.clock.now() < end)
    }

    /// Until when the program may act as the holder, on the session's clock. `None` if the grant is
    /// unconfirmed or [over](Grant::is_over).
    pub fn safe_until(&self) -> Option<Instant> {
        self.validity.safe_until()
    }

    /// How much longer the program may act as the holder. Zero if the grant is not held.
    pub fn remaining(&self) -> Duration {
        self.safe_until().map_or(Duration::ZERO, |end| self.clock.now().until(end))
    }

    /// Whether the grant has ended permanently: a release was sent, the cluster reported its end,
    /// or the session has a later grant of the lease.
    ///
    /// A grant that only ran out on the local clock is not over, because the cluster does not count
    /// its own downtime. If an extend or claim returns the same grant, it is held again. A claim can
    /// do so only while the program keeps this `Grant` or a clone.
    pub fn is_over(&self) -> bool {
        self.validity.is_over()
    }

    /// Why the automatic extends since the last successful one have failed, for people: a member's
    /// error, or a failure to connect. `None` if they only had no response.
    pub fn extend_failure(&self) -> Option<String> {
        self.validity.extend_failure()
    }

    pub(crate) fn enable_log(&self) {
        self.validity.enable_log(Label { lease: self.lease.clone(), token: self.token });
    }

    /// Ends the belief before a release. Work that has blocked the runtime may get here before the
    /// session has noticed an expiry.
    pub(crate) fn end_for_release(&self) {
        if self.safe_until().is_some_and(|end| end <= self.clock.now()) {
            self.validity.log_loss();
        }
        self.validity.end(LossReason::Released);
    }
}

impl std::fmt::Debug for Grant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Grant({}:{} token {})", self.namespace(), self.name(), self.token)
    }
}
