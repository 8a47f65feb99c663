//! A guard without a session task, on a paused clock.

use futures_util::FutureExt as _;

use super::*;
use crate::machine::steps::Response;
use crate::mailbox::Mailbox;
use crate::validity::Validity;
use crate::{Clock, Step};

/// Holder time that follows the runtime's paused clock.
struct PausedClock(tokio::time::Instant);

impl Clock for PausedClock {
    fn now(&self) -> Instant {
        Instant::ZERO.after(self.0.elapsed())
    }
}

const TOKEN: u64 = 7;

fn wire_grant(token: u64) -> wire::Grant {
    wire::Grant {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        token,
        ttl_ms: 10_000,
        hold_ms: 9_000,
        extend_after_ms: 3_000,
        confirmed: true,
        slot: None,
    }
}

// A guard without a session task. The test plays the task.
fn guarded() -> (Arc<Mailbox>, Arc<Validity>, Guard) {
    let mailbox = Arc::new(Mailbox::default());
    let clock: Arc<dyn Clock> = Arc::new(PausedClock(tokio::time::Instant::now()));
    let session = Session::new(mailbox.clone(), clock.clone(), 1, Duration::from_secs(5), Box::default());
    let validity = Validity::new();
    let guard = session.guard(Grant::new(wire_grant(TOKEN), 1, None, validity.clone(), clock));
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
    for command in mailbox.take().commands {
        match command {
            Command::Keep { token, .. } => kept.push(token),
            Command::Disown { token, .. } => disowned.push(token),
            _ => panic!("unexpected command"),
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
    let why = LossReason::Ended(wire::Problem::new(wire::Code::Lost, "gone"));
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

/// Starts `call`, responds to it, and drops it before it has read the response.
fn cancel_after_response(mailbox: &Mailbox, call: impl Future, response: Response) {
    let mut call = Box::pin(call);
    assert!(call.as_mut().now_or_never().is_none());
    let Some(Command::Ask { answer, .. }) = mailbox.take().commands.pop() else { panic!("no call was made") };
    assert!(answer.send(Ok(response)).is_ok());
}

#[tokio::test(start_paused = true)]
async fn cancelled_call_releases_only_new_grants() {
    let (mailbox, _validity, guard) = held(9_000);
    let granted = |token| Response::Granted { grant: wire_grant(token), safe_until: None, instance: None };
    cancel_after_response(&mailbox, guard.set_value("phase 2"), granted(TOKEN));
    assert_eq!(commands(&mailbox), (vec![], vec![]));

    cancel_after_response(&mailbox, guard.session.claim(Claim::new("b", "h")), granted(8));
    assert_eq!(commands(&mailbox), (vec![], vec![8]));

    let extend = Step::Extend(guard.grant().clone(), Duration::from_secs(10));
    let bulk = guard.session.bulk(vec![extend, Step::Claim(Claim::new("b", "h"))]);
    cancel_after_response(&mailbox, bulk, Response::Bulk(vec![Ok(granted(TOKEN)), Ok(granted(9))]));
    assert_eq!(commands(&mailbox), (vec![], vec![9]));
}
