//! Exactly-once responses, session quotas and cleanup.

use std::time::Duration;

use api::calls::Reply;
use auth::identity::Caller;

use super::*;
use crate::service::Service;
use crate::service::fake::Fake;

fn done() -> CallResult {
    CallResult::Reply(Reply::Cancelled)
}

#[test]
fn a_call_is_answered_once() {
    let outbox = Outbox::new();
    let serial = outbox.begin(7, Kind::Read, None).unwrap();
    outbox.finish(7, serial, done());
    outbox.finish(7, serial, done());
    assert!(outbox.pop().is_some());
    assert!(outbox.pop().is_none());
}

#[test]
fn late_result_does_not_complete_a_reused_id() {
    let outbox = Outbox::new();
    let now = Instant::now();
    let early = outbox.begin(7, Kind::Command { steps: 1 }, Some(now)).unwrap();
    let (over, next) = outbox.overdue(now);
    assert!(matches!(
        over.as_slice(),
        [OverdueCall { id: 7, what: OverdueState::Call { is_command: true } }]
    ));
    assert_eq!(next, None);
    let again = outbox.begin(7, Kind::Command { steps: 1 }, None).unwrap();
    outbox.finish(7, early, done());
    assert!(outbox.pop().is_none(), "the result of the first call is dropped");
    outbox.finish(7, again, done());
    assert!(outbox.pop().is_some());
}

#[test]
fn duplicate_id_is_rejected_and_results_arrive_in_any_order() {
    let outbox = Outbox::new();
    let serials: Vec<u64> = [5, 1, 3].map(|id| outbox.begin(id, Kind::Read, None).unwrap()).to_vec();
    let problem = outbox.begin(3, Kind::Read, None).unwrap_err();
    assert_eq!((problem.code, problem.field.as_deref()), (Code::BadRequest, Some("id")));
    outbox.finish(3, serials[2], done());
    outbox.finish(5, serials[0], done());
    assert!(!outbox.is_idle());
    outbox.finish(1, serials[1], done());
    let order: Vec<u64> = std::iter::from_fn(|| outbox.pop()).map(|(id, _)| id).collect();
    assert_eq!(order, [3, 5, 1]);
    assert!(outbox.is_idle());
}

#[test]
fn quotas_are_named_and_freed() {
    let outbox = Outbox::new();
    for id in 0..SESSION_WAITS_MAX as u64 {
        outbox.begin(id, Kind::Wait, None).unwrap();
    }
    let problem = outbox.begin(90_000, Kind::Wait, None).unwrap_err();
    assert_eq!(problem.code, Code::Overloaded);
    assert!(problem.message.contains("10000 waits"), "{}", problem.message);
    assert!(problem.retry_after_ms.is_some());
    // Waits do not count as calls, and cancelling one frees its quota.
    let call = outbox.begin(90_001, Kind::Command { steps: SESSION_STEPS_MAX }, None).unwrap();
    assert!(
        outbox.begin(90_002, Kind::Command { steps: 1 }, None).unwrap_err().message.contains("40000 steps")
    );
    outbox.finish(90_001, call, done());
    outbox.begin(90_002, Kind::Command { steps: 1 }, None).unwrap();
    assert!(outbox.cancel(17).is_some());
    assert!(outbox.cancel(17).is_none());
    assert!(outbox.cancel(90_002).is_none(), "only waits can be cancelled");
    outbox.begin(90_000, Kind::Wait, None).unwrap();
    assert!(!outbox.is_idle(), "a command is in flight");
}

#[test]
fn the_next_due_time_is_the_earliest() {
    let outbox = Outbox::new();
    let now = Instant::now();
    let at = |millis| Some(now + Duration::from_millis(millis));
    outbox.begin(1, Kind::Read, at(30)).unwrap();
    outbox.begin(2, Kind::Wait, None).unwrap();
    outbox.begin(3, Kind::Read, at(10)).unwrap();
    let (over, next) = outbox.overdue(now + Duration::from_millis(9));
    assert!(over.is_empty());
    assert_eq!(next, at(10));
    let (over, next) = outbox.overdue(now + Duration::from_millis(10));
    assert_eq!(over.iter().map(|over| over.id).collect::<Vec<_>>(), [3]);
    assert_eq!(next, at(30));
}

#[test]
fn reads_are_limited_and_stray_wakeups_are_ignored() {
    let outbox = Outbox::new();
    let serials: Vec<u64> =
        (0..SESSION_READS_MAX as u64).map(|id| outbox.begin(id, Kind::Read, None).unwrap()).collect();
    assert_eq!(outbox.begin(1_000, Kind::Read, None).unwrap_err().code, Code::Overloaded);
    outbox.finish(0, serials[0], done());
    outbox.begin(1_000, Kind::Read, None).unwrap();
    outbox.begin(1_001, Kind::Watch, None).unwrap();
    outbox.ready(1_001);
    outbox.ready(1_001);
    assert!(outbox.pop_ready().is_none(), "the wakeup of an ended watch is ignored");
}

#[test]
fn drained_outbox_frees_its_memory() {
    let outbox = Outbox::new();
    let serials: Vec<u64> =
        (0..1_000).map(|id| outbox.begin(id, Kind::Command { steps: 1 }, None).unwrap()).collect();
    for (id, serial) in serials.into_iter().enumerate() {
        outbox.finish(id as u64, serial, done());
    }
    while outbox.pop().is_some() {}
    let inner = outbox.inner();
    assert_eq!((inner.flights.capacity(), inner.finished.capacity()), (0, 0));
}

/// A service with an unresponsive replica.
fn mute() -> Arc<Service> {
    let fake = Arc::new(Fake::new());
    fake.fall_silent();
    Arc::new(Service::new(fake, 7, 1))
}

fn acquire(service: &Arc<Service>) -> PendingWait {
    let [namespace, name, holder] = ["default", "a", "h"].map(str::to_owned);
    let acquire = api::wire::Acquire { namespace, name, holder, ..Default::default() };
    service.acquire(&Caller::anyone(), acquire, |_| {}).unwrap().0
}

/// A grant may be in flight, so the call stays registered until its result or a second deadline.
#[test]
fn overdue_acquire_is_cancelled_once_and_still_answered() {
    let (service, outbox, now) = (mute(), Outbox::new(), Instant::now());
    for id in [1, 2] {
        let serial = outbox.begin(id, Kind::Wait, None).unwrap();
        outbox.attach(id, serial, acquire(&service), Some(now));
        let (over, next) = outbox.overdue(now);
        assert!(matches!(over.as_slice(), [OverdueCall { what: OverdueState::Wait(_), .. }]));
        assert_eq!(next, Some(now + CANCEL_SLACK));
        if id == 1 {
            outbox.finish(id, serial, done());
            assert!(outbox.pop().is_some(), "the result is delivered");
        }
    }
    let (over, next) = outbox.overdue(now + CANCEL_SLACK);
    assert!(matches!(over.as_slice(), [OverdueCall { id: 2, what: OverdueState::GivenUp }]));
    assert_eq!(next, None);
}

#[test]
fn direct_acquire_is_answered_after_its_cancel() {
    let (service, outbox, now) = (mute(), Outbox::new(), Instant::now());
    let [namespace, name, holder] = ["default", "a", "h"].map(str::to_owned);
    let direct = api::wire::Acquire { namespace, name, holder, direct: Some(true), ..Default::default() };
    let direct = service.acquire(&Caller::anyone(), direct, |_| {}).unwrap().0;
    let serial = outbox.begin(1, Kind::Wait, None).unwrap();
    outbox.attach(1, serial, direct, None);
    outbox.attach(2, outbox.begin(2, Kind::Wait, None).unwrap(), acquire(&service), None);
    assert!(outbox.cancel_direct(2, now).is_none());
    assert!(matches!(outbox.cancel_direct(1, now + CANCEL_SLACK), Some(Some(_))));
    assert!(matches!(outbox.cancel_direct(1, now), Some(None)));
    assert_eq!(outbox.overdue(now).1, Some(now + CANCEL_SLACK));
    outbox.finish(1, serial, done());
    assert!(outbox.pop().is_some());
}

/// A claim that may be in flight must not be reported as failed.
#[test]
fn closing_session_awaits_its_cancelled_acquires() {
    let (service, outbox, now) = (mute(), Outbox::new(), Instant::now());
    for id in [1, 2] {
        let serial = outbox.begin(id, Kind::Wait, None).unwrap();
        outbox.attach(id, serial, acquire(&service), None);
    }
    assert!(outbox.is_idle(), "active waits do not delay closing");
    assert_eq!(outbox.give_up_acquires(now + CANCEL_SLACK).len(), 2);
    assert!(outbox.cancel_all().is_empty(), "cancelled acquires stay registered");
    assert!(!outbox.is_idle(), "cancelled acquires delay closing");
    let (over, next) = outbox.overdue(now);
    assert!(over.is_empty() && next == Some(now + CANCEL_SLACK));
    let (over, _) = outbox.overdue(now + CANCEL_SLACK);
    assert!(over.iter().all(|over| matches!(over.what, OverdueState::GivenUp)) && over.len() == 2);
    // If the client only moves to another member, its acquire is removed at once. The client
    // repeats it there.
    let serial = outbox.begin(3, Kind::Wait, None).unwrap();
    outbox.attach(3, serial, acquire(&service), None);
    assert_eq!(outbox.cancel_all().len(), 1);
    assert!(outbox.is_idle());
}

#[test]
fn advisory_go_away_does_not_replace_a_mandatory_one() {
    let outbox = Outbox::new();
    outbox.drain(&GoAway::Unauthenticated);
    outbox.drain(&GoAway::Advisory("this member drains".into()));
    assert_eq!(outbox.register(Waker::noop()), Some(GoAway::Unauthenticated));
    outbox.drain(&GoAway::Advisory("this member drains".into()));
    outbox.drain(&GoAway::Graceful("this member is stopping".into()));
    assert!(matches!(outbox.register(Waker::noop()), Some(GoAway::Graceful(_))));
    assert_eq!(outbox.register(Waker::noop()), None);
}
