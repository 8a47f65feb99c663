//! The places of absent waiters, and their handover.

use super::*;

const START: Mono = Mono(0);
const TWO: PoolRequest = PoolRequest { slots: 2, waits: true };

/// A leader whose lease is held, with the waiters h1 and h2.
fn two_waiters() -> Rig {
    let (mut rig, _) = Rig::held();
    rig.queue.lead();
    rig.join(1, claim("h1", 1, 1));
    rig.join(2, claim("h2", 2, 1));
    rig
}

/// The leader of term 2, whose lease is held.
fn next_leader() -> Rig {
    let (mut rig, _) = Rig::held();
    rig.queue.lead();
    rig.queue.expect_handover(START);
    rig
}

impl Rig {
    fn join_in_next_term(&mut self, id: u64, claim: Claim) {
        self.acquire(id, claim);
        send_all(self.queue.join(id, 2, Reading::default()));
    }

    fn send_away(&mut self, id: u64) {
        self.queue.keep_place(id, Absence::Awaited, START);
        self.queue.leave(id, START);
    }

    fn order(&self) -> Vec<String> {
        self.queue.waiters(&key("a"), 9).iter().map(|waiter| waiter.holder.as_str().to_owned()).collect()
    }
}

#[test]
fn free_lease_waits_for_an_awaited_waiter() {
    let mut rig = two_waiters();
    rig.send_away(1);
    rig.release();
    assert!(rig.turns().is_empty() && rig.queue.would_overtake(&claim("h2", 2, 2)));
    rig.join(3, claim("h1", 1, 1));
    assert_eq!(rig.turns(), ["h1"]);
}

#[test]
fn awaited_waiter_delays_others_only_for_its_retention() {
    let mut rig = two_waiters();
    rig.send_away(1);
    rig.release();
    rig.queue.forget_absent(Mono(TICKET_RETENTION.as_nanos() - 1));
    assert!(rig.turns().is_empty());
    rig.queue.forget_absent(START.after(TICKET_RETENTION));
    assert_eq!(rig.turns(), ["h2"]);
}

#[test]
fn pool_serves_its_delayed_slots_after_the_return() {
    let mut rig = Rig::upgraded();
    rig.join_pool(1, claim("h1", 1, 1), TWO);
    rig.join_pool(2, claim("h2", 2, 1), TWO);
    rig.send_away(1);
    assert!(rig.turns().is_empty());
    rig.join_pool(3, claim("h1", 1, 1), TWO);
    assert_eq!(rig.turns(), ["h1", "h2"]);
}

#[test]
fn waiter_that_was_granted_in_its_absence_is_no_longer_awaited() {
    let mut rig = two_waiters();
    rig.release();
    let grant = rig.queue.next_ready_grant(&rig.table).unwrap();
    rig.send_away(1);
    rig.commit(grant);
    rig.release();
    assert_eq!(rig.turns(), ["h2"]);
}

#[test]
fn grant_that_is_confirmed_and_released_in_one_batch_uses_up_the_place() {
    let mut rig = two_waiters();
    rig.release();
    let grant = rig.queue.next_ready_grant(&rig.table).unwrap();
    rig.send_away(1);
    rig.commit(grant);
    let token = rig.table.get(&key("a")).unwrap().grant.unwrap().token;
    rig.apply(vec![Command::Extend { token, ttl: Ttl::from_millis(10_000) }, Command::Release { token }]);
    rig.join(3, claim("h1", 1, 2));
    assert_eq!(rig.order(), ["h2", "h1"]);
}

#[test]
fn handover_restores_the_order_before_or_after_a_return() {
    let places = two_waiters().queue.places(START);
    let mut rig = next_leader();
    rig.join_in_next_term(1, claim("h3", 3, 1));
    rig.join_in_next_term(2, claim("h2", 2, 1));
    assert_eq!(rig.queue.restore_places(places.clone(), START), [2], "h2 moves up");
    rig.join_in_next_term(3, claim("h1", 1, 1));
    assert!(rig.queue.restore_places(places, START).is_empty(), "a second copy changes nothing");
    assert_eq!(rig.order(), ["h1", "h2", "h3"]);
}

#[test]
fn late_handover_does_not_restore_a_place_that_was_given_up() {
    let places = two_waiters().queue.places(START);
    let mut rig = next_leader();
    rig.join_in_next_term(1, claim("h1", 1, 1));
    rig.give_up(1);
    rig.join_in_next_term(2, claim("h1", 1, 2));
    rig.queue.restore_places(places, START);
    assert_eq!(rig.order(), ["h2", "h1"]);
}

#[test]
fn outdated_places_are_neither_sent_nor_accepted() {
    let (mut old, late) = (two_waiters(), START.after(TICKET_RETENTION));
    old.queue.follow(START);
    assert!(old.queue.places(late).is_empty());
    let mut rig = next_leader();
    rig.queue.restore_places(old.queue.places(START), late);
    assert!(rig.order().is_empty());
}

#[test]
fn delayed_attempt_of_an_earlier_call_does_not_take_an_absent_waiters_place() {
    let mut rig = two_waiters();
    rig.join(3, claim("h1", 1, 5));
    rig.queue.leave(3, START);
    rig.join(4, claim("h1", 1, 4));
    assert_eq!(rig.queue.claim(4), None, "it is answered");
    assert_eq!(rig.order(), ["h1", "h2"]);
}
