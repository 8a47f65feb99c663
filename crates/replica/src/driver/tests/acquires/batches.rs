//! Tests how commands share batches and wake-ups, and how many batches are in flight.

use std::task::Waker;

use super::*;
use crate::timing::Quorum;

#[test]
fn commands_that_arrive_during_an_entry_share_the_next() {
    let mut rig = Rig::leading();
    let shared = Arc::clone(&rig.shared);
    let wakes = || {
        submit(&shared, Command::Claim(claim()));
        shared.poll_poked(&Context::from_waker(Waker::noop()))
    };
    assert!(wakes());
    rig.step();
    rig.driver.set_wake_thresholds(Mono(u64::MAX));
    assert!(!wakes());
    rig.step();
    assert!(!wakes());
    assert_eq!(rig.take_claims().len(), 1);
    rig.commit();
    assert_eq!(rig.proposals.lock().unwrap().len(), 1);
    assert_eq!(rig.take_claims().len(), 2);

    rig.commit();
    assert!(!wakes(), "this claim arrives before the thresholds are lowered");
    rig.driver.set_wake_thresholds(Mono(u64::MAX));
    assert!(rig.shared.poll_poked(&Context::from_waker(Waker::noop())));
}

#[test]
fn acquires_share_a_wake_up_and_answered_ones_cause_none() {
    let mut rig = Rig::leading();
    let handle = Handle { shared: Arc::clone(&rig.shared) };
    let mut cx = Context::from_waker(Waker::noop());
    let mut relay = Box::pin(handle.clone().relay());
    assert!(relay.as_mut().poll(&mut cx).is_pending());
    rig.shared.poll_poked(&cx);

    let acquire = handle.acquire(claim(), Box::new(drop));
    assert!(!rig.shared.poll_poked(&cx), "the relay task wakes the driver");
    drop(relay);
    assert!(rig.shared.poll_poked(&cx));

    rig.step();
    rig.commit();
    rig.commit();
    assert_eq!(rig.shared.state().queue.len(), 0);
    rig.shared.poll_poked(&cx);
    handle.leave(acquire);
    assert!(!rig.shared.poll_poked(&cx));
}

/// The batches in flight if `commands` arrive every 10 ms, and none commits.
fn in_flight(round_trips_ms: [u64; 2], commands: usize) -> usize {
    let (mut rig, clock) = Rig::new(true);
    rig.apply(None);
    rig.step();
    rig.shared.timing.set_election_timeout_floor(Duration::from_millis(750));
    let answers = (2..).zip(round_trips_ms.map(Duration::from_millis)).collect();
    let quorum = Quorum::without_leader(1, Some(1), &[1, 2, 3].into());
    for round in 0..20 {
        rig.shared.timing.end_round(&answers, &quorum);
        *clock.0.lock().unwrap() = Mono(0).after(Ttl::from_millis(1_000 + round * 10));
        for _ in 0..commands {
            submit(&rig.shared, Command::Claim(claim()));
        }
        rig.step();
    }
    rig.proposals.lock().unwrap().len()
}

#[test]
fn far_quorum_allows_more_small_batches_in_flight() {
    assert_eq!(in_flight([1, 1], 1), 2);
    assert_eq!(in_flight([1, 60], 1), 2, "a commit does not need the far member");
    assert_eq!(in_flight([60, 90], 1), 8);
    assert_eq!(in_flight([400, 400], 1), 16);
    assert_eq!(in_flight([400, 400], 300), 4, "the fourth exceeds the commands of one full batch");
}
