//! A guard holds a lease, extends it automatically, and reports its loss.
//!
//! ```text
//!     acquire or claim ──▶ Guard ─┬─ released or dropped ──────────────▶ Released
//!                                 ├─ the cluster reports the end ──────▶ Ended
//!                                 ├─ revoked, and `safe_until` passes ─▶ Revoked
//!                                 └─ no extend succeeds in time ───────▶ Expired
//! ```
//!
//! The program must stop its work when [`Guard::lost`] resolves. That happens at `safe_until` at
//! the latest, even if the cluster is unreachable.

use std::sync::Arc;
use std::time::Duration;

use crate::mailbox::Command;
use crate::session::{SessionState, WAIT_SLACK};
use crate::{Acquire, Error, Grant, Instant, Loss, LossReason, Session};

/// A grant that the session extends automatically. A guard keeps its session open.
///
/// Dropping the guard releases the lease in the background. The session retries the release for as
/// long as it and its runtime exist. If the program exits right away, the grant may last until its
/// ttl ends; use [`Guard::release`] to wait for the response.
#[must_use = "a guard that is dropped releases its lease"]
pub struct Guard {
    session: Session,
    grant: Grant,
    /// Set by `into_grant`: dropping the guard must not release the lease.
    detached: bool,
}

impl Session {
    /// Claims a lease, or waits for it in a first-in, first-out queue. The position in the queue
    /// survives a reconnect.
    ///
    /// The returned grant is already confirmed. If the caller drops the future, the session
    /// releases any grant that arrives later.
    pub async fn acquire(&self, acquire: Acquire) -> Result<Grant, Error> {
        let within = acquire.timeout.map(|timeout| timeout.saturating_add(WAIT_SLACK));
        self.grant(api::Call::Acquire(acquire.into_call()), within, None).await
    }

    /// Acquires a lease, and extends it automatically until the guard is dropped.
    pub async fn hold(&self, acquire: Acquire) -> Result<Guard, Error> {
        self.acquire(acquire).await.map(|grant| self.guard(grant))
    }

    /// Creates a guard for a grant of this session. Use only one guard per grant: with several,
    /// releasing or dropping one ends the grant for all.
    pub fn guard(&self, grant: Grant) -> Guard {
        self.keep(&grant);
        Guard { session: self.clone(), grant, detached: false }
    }
}

impl Guard {
    /// The fencing token. Show it to every resource that the lease protects before the first read,
    /// and with each write.
    pub fn token(&self) -> u64 {
        self.grant.token()
    }

    /// The guarded grant.
    pub fn grant(&self) -> &Grant {
        &self.grant
    }

    /// Whether the program may act as the holder now. See [`Grant::is_held`].
    pub fn is_held(&self) -> bool {
        self.grant.is_held()
    }

    /// Until when the program may act as the holder if no further extend succeeds. See
    /// [`Grant::safe_until`].
    pub fn safe_until(&self) -> Option<Instant> {
        self.grant.safe_until()
    }

    /// The time until `safe_until`. Zero if the grant is not held.
    pub fn remaining(&self) -> Duration {
        self.grant.remaining()
    }

    /// Why the cluster refuses to extend the grant, for example after a revoke. The grant is still
    /// held until `safe_until`. `None` if no extend was refused.
    pub fn ending(&self) -> Option<LossReason> {
        self.grant.validity.extend_refusal()
    }

    /// Resolves with the reason once the lease is lost, or immediately if it is already lost. The
    /// future is cancel safe and does not borrow the guard. Any number of these futures may wait at
    /// once.
    pub fn lost(&self) -> impl Future<Output = Loss> + Send + use<> {
        lost(self.session.shared.clone(), self.grant.clone())
    }

    /// Returns the grant without releasing it. The session keeps extending it until the session
    /// closes; the grant then expires.
    pub fn into_grant(mut self) -> Grant {
        self.detached = true;
        self.grant.clone()
    }

    /// Releases the lease and waits for the response. The program stops being the holder
    /// immediately, whatever the result.
    pub async fn release(self) -> Result<(), Error> {
        self.session.release(&self.grant).await
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if self.detached {
            return;
        }
        let gone = matches!(self.grant.validity.over(), Some(LossReason::Released | LossReason::Ended(_)));
        self.grant.validity.end(LossReason::Released);
        if !gone {
            release_in_background(&self.session.shared, &self.grant);
        }
    }
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Guard({}:{} token {})", self.grant.namespace(), self.grant.name(), self.token())
    }
}

// Cancel safe: the future holds nothing that other futures wait for.
async fn lost(session: Arc<SessionState>, grant: Grant) -> Loss {
    let token = grant.token();
    loop {
        // Register before checking, so that a change in between is not missed.
        let changed = grant.validity.changed().notified();
        if let Some(why) = grant.validity.over() {
            return Loss { token, why };
        }
        let Some(until) = grant.safe_until() else {
            changed.await;
            continue;
        };
        let now = session.clock.now();
        if until <= now {
            grant.validity.expire(now);
            if grant.validity.is_over() {
                // An extend may have succeeded at this very moment. Release the grant, because the
                // caller no longer uses it.
                release_in_background(&session, &grant);
            }
            continue;
        }
        // The runtime's clock may run slower, or stop during a suspend, so the loop checks holder
        // time again after each wake-up.
        tokio::select! {
            biased;
            () = changed => {}
            () = tokio::time::sleep(now.until(until)) => {}
        }
    }
}

fn release_in_background(session: &SessionState, grant: &Grant) {
    let (namespace, name) = (grant.namespace().to_owned(), grant.name().to_owned());
    session.mailbox.post(Command::Disown { namespace, name, token: grant.token() });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Clock;
    use crate::mailbox::Mailbox;
    use crate::validity::Validity;

    /// Holder time that follows the runtime's paused clock.
    struct PausedClock(tokio::time::Instant);

    impl Clock for PausedClock {
        fn now(&self) -> Instant {
            Instant::ZERO.after(self.0.elapsed())
        }
    }

    const TOKEN: u64 = 7;

    // A guard without a session task. The test plays the task.
    fn guarded() -> (Arc<Mailbox>, Arc<Validity>, Guard) {
        let mailbox = Arc::new(Mailbox::default());
        let clock: Arc<dyn Clock> = Arc::new(PausedClock(tokio::time::Instant::now()));
        let shared = Arc::new(SessionState { mailbox: mailbox.clone(), clock: clock.clone(), instance: 1 });
        let session = Session { shared, deadline: Duration::from_secs(5) };
        let validity = Validity::new();
        let grant = api::Grant {
            namespace: "default".to_owned(),
            name: "a".to_owned(),
            token: TOKEN,
            ttl_ms: 10_000,
            hold_ms: 9_000,
            extend_after_ms: 3_000,
            confirmed: true,
        };
        let guard = session.guard(Grant::new(grant, validity.clone(), clock));
        (mailbox, validity, guard)
    }

    fn held(until_ms: u64) -> (Arc<Mailbox>, Arc<Validity>, Guard) {
        let (mailbox, validity, guard) = guarded();
        validity.hold(Some(Instant::from_millis(until_ms)));
        (mailbox, validity, guard)
    }

    /// Drains the mailbox. Returns the tokens to extend automatically and the tokens to release.
    fn commands(mailbox: &Mailbox) -> (Vec<u64>, Vec<u64>) {
        let (mut kept, mut disowned) = (Vec::new(), Vec::new());
        for command in mailbox.take() {
            match command {
                Command::Keep { token, .. } => kept.push(token),
                Command::Disown { token, .. } => disowned.push(token),
                _ => panic!("another letter"),
            }
        }
        (kept, disowned)
    }

    #[tokio::test(start_paused = true)]
    async fn lost_resolves_at_safe_until() {
        let (mailbox, _validity, guard) = held(9_000);
        assert_eq!(commands(&mailbox), (vec![TOKEN], vec![]));
        assert!(guard.is_held() && guard.remaining() == Duration::from_secs(9));
        let lost = guard.lost().await;
        assert_eq!(lost, Loss { token: TOKEN, why: LossReason::Expired });
        assert!(guard.session.now() >= Instant::from_millis(9_000));
        assert!(guard.session.now() < Instant::from_millis(9_010));
        assert!(!guard.is_held() && guard.safe_until().is_none());
        // The session must release the grant, in case a late extend succeeds.
        assert_eq!(commands(&mailbox), (vec![], vec![TOKEN]));
    }

    #[tokio::test(start_paused = true)]
    async fn extend_postpones_the_loss() {
        let (_mailbox, validity, guard) = held(9_000);
        let lost = tokio::spawn(guard.lost());
        for second in 1..=10 {
            tokio::time::sleep(Duration::from_secs(3)).await;
            validity.hold(Some(Instant::from_millis(second * 3_000 + 9_000)));
            assert!(!lost.is_finished() && guard.is_held());
        }
        assert!(lost.await.is_ok_and(|lost| lost.why == LossReason::Expired));
        assert!(guard.session.now() >= Instant::from_millis(39_000));
    }

    #[tokio::test(start_paused = true)]
    async fn loss_reaches_current_and_later_waiters() {
        let (mailbox, validity, guard) = held(9_000);
        let waiting: Vec<_> = (0..3).map(|_| tokio::spawn(guard.lost())).collect();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let why = LossReason::Ended(api::Problem::new(api::Code::Lost, "gone"));
        validity.end(why.clone());
        for lost in waiting {
            assert!(lost.await.is_ok_and(|lost| lost.why == why));
        }
        assert_eq!(guard.lost().await.why, why);
        assert_eq!(guard.session.now(), Instant::from_millis(1_000));
        commands(&mailbox);
        drop(guard);
        assert_eq!(commands(&mailbox), (vec![], vec![]), "there is nothing to release");
    }

    #[tokio::test(start_paused = true)]
    async fn lost_is_cancel_safe() {
        let (_mailbox, validity, guard) = held(9_000);
        for _ in 0..3 {
            let early = tokio::time::timeout(Duration::from_secs(1), guard.lost()).await;
            assert!(early.is_err());
        }
        let waiting = tokio::spawn(guard.lost());
        tokio::task::yield_now().await;
        drop(guard.lost());
        validity.end(LossReason::Released);
        assert!(waiting.await.is_ok_and(|lost| lost.why == LossReason::Released));
    }

    #[tokio::test(start_paused = true)]
    async fn revoked_guard_is_held_until_safe_until() {
        let (_mailbox, validity, guard) = held(9_000);
        assert_eq!(guard.ending(), None);
        validity.set_extend_refusal(LossReason::Revoked { reason: None });
        let why = LossReason::Revoked { reason: Some("drill".to_owned()) };
        validity.set_extend_refusal(why.clone());
        assert!(guard.is_held());
        assert_eq!(guard.ending(), Some(why.clone()));
        assert_eq!(guard.lost().await.why, why);
        assert_eq!(why.reason(), Some("drill"));
        assert!(guard.session.now() >= Instant::from_millis(9_000));
    }

    #[tokio::test(start_paused = true)]
    async fn unconfirmed_guard_expires_only_after_confirmation() {
        let (_mailbox, validity, guard) = guarded();
        assert!(!guard.is_held());
        let lost = tokio::spawn(guard.lost());
        tokio::time::sleep(Duration::from_secs(100)).await;
        assert!(!lost.is_finished());
        validity.hold(Some(Instant::from_millis(101_000)));
        assert!(lost.await.is_ok_and(|lost| lost.why == LossReason::Expired));
        assert!(guard.session.now() >= Instant::from_millis(101_000));
    }

    #[tokio::test(start_paused = true)]
    async fn into_grant_does_not_release() {
        let (mailbox, _validity, guard) = held(9_000);
        commands(&mailbox);
        let grant = guard.into_grant();
        assert!(grant.is_held());
        drop(grant);
        assert_eq!(commands(&mailbox), (vec![], vec![]));
    }

    #[tokio::test(start_paused = true)]
    async fn drop_ends_belief_and_releases() {
        let (mailbox, _validity, guard) = held(9_000);
        let (grant, lost) = (guard.grant().clone(), guard.lost());
        commands(&mailbox);
        drop(guard);
        assert!(!grant.is_held() && grant.is_over());
        assert_eq!(lost.await.why, LossReason::Released);
        assert_eq!(commands(&mailbox), (vec![], vec![TOKEN]));
    }
}
