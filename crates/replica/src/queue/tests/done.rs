//! Waiters of a lease that is released with a cooldown.

use super::*;

fn with_two_waiters() -> Rig {
    let mut rig = Rig::upgraded();
    rig.apply(vec![Command::Claim(claim("h0", 1, 1))]);
    rig.join(1, claim("h1", 1, 1));
    rig.join(2, claim("h2", 1, 1));
    rig
}

/// The answered acquires. Each answer must be `Done`.
fn dismissed(rig: &Rig) -> Vec<u64> {
    let id = |(id, answer)| match answer {
        Answer::Decided { outcome: Outcome::Refused(Refusal::Done { .. }), .. } => id,
        other => panic!("{other:?}"),
    };
    rig.answers().into_iter().map(id).collect()
}

#[test]
fn release_with_a_cooldown_answers_all_waiters() {
    let mut rig = with_two_waiters();
    rig.finish("a", 1_000);
    assert_eq!(dismissed(&rig), [1, 2]);
    assert!(!rig.queue.has_queues());
}

#[test]
fn waiter_with_a_grant_in_flight_is_answered_when_it_settles() {
    let mut rig = with_two_waiters();
    rig.queue.grant_next(&key("a")).unwrap();
    rig.finish("a", 1_000);
    assert_eq!(dismissed(&rig), [2]);
    rig.settle(&key("a"), Some(Refusal::Retry));
    assert_eq!(dismissed(&rig), [1]);
}
