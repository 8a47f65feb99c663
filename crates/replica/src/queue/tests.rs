// promise:waiting-in-order

mod done;
mod places;
mod pool_model;
mod pools;

use std::sync::{Arc, Mutex};

use lease::batches::{Batch, Command, Request};
use lease::{GrantNext, Name, Namespace, Outcome, SWEEP_MAX, Seq, Successor, Table, Time, Token};
use lease::{Holder, Instance};

use super::*;
use crate::response::send_all;

/// A leader's table and queue.
#[derive(Default)]
struct Rig {
    table: Table,
    queue: Queue,
    told: Arc<Mutex<Vec<(u64, Answer)>>>,
}

fn key(name: &str) -> Key {
    Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() }
}

fn claim(holder: &str, instance: u64, seq: u64) -> Claim {
    Claim {
        key: key("a"),
        holder: Holder::parse(holder).unwrap(),
        instance: Instance(instance),
        seq: Seq(seq),
        ttl: Ttl::from_millis(10_000),
        value: None,
        options: lease::GrantOptions::default(),
    }
}

impl Rig {
    fn held() -> (Rig, Token) {
        let mut rig = Rig { table: Table::new(0), ..Rig::default() };
        rig.apply(vec![Command::initialize(lease::CLUSTER_VERSION_KNOWN, None)]);
        let token = match &rig.apply(vec![Command::Claim(claim("h0", 9, 1))])[0] {
            Outcome::Granted(granted) => granted.token,
            other => panic!("{other:?}"),
        };
        (rig, token)
    }

    fn apply(&mut self, commands: Vec<Command>) -> Vec<Outcome> {
        let requests = commands.into_iter().map(|command| Request::new(None, command)).collect();
        let batch = Batch::new(1, Time::from_nanos(1), SWEEP_MAX, requests);
        let applied = self.table.apply_batch(1, &batch);
        let due = self.queue.on_applied(&applied, &self.table, Reading::default());
        send_all(due);
        applied.outcomes
    }

    fn acquire(&mut self, id: u64, claim: Claim) {
        self.add(id, claim, None);
    }

    /// A leader's rig at the newest cluster version.
    fn upgraded() -> Rig {
        let mut rig = Rig { table: Table::new(0), ..Rig::default() };
        rig.queue.lead();
        rig.apply(vec![Command::initialize(lease::CLUSTER_VERSION_KNOWN, None)]);
        rig
    }

    fn join_pool(&mut self, id: u64, claim: Claim, pool: PoolRequest) {
        self.add(id, claim, Some(pool));
        send_all(self.queue.admit_to_pool(id, 1, &self.table, Reading::default()).unwrap());
    }

    /// Releases a lease with a cooldown of `millis`.
    fn finish(&mut self, name: &str, millis: u64) {
        let token = self.table.get(&key(name)).unwrap().grant.unwrap().token;
        self.apply(vec![Command::ReleaseWithCooldown { token, cooldown: Ttl::from_millis(millis) }]);
    }

    fn add(&mut self, id: u64, claim: Claim, pool: Option<PoolRequest>) {
        let told = Arc::clone(&self.told);
        let reply = Box::new(move |answer| told.lock().unwrap().push((id, answer)));
        self.queue.add(id, claim, pool, None, None, reply);
    }

    fn give_up(&mut self, id: u64) {
        let due = self.queue.give_up(id, Reading::default());
        send_all(due);
    }

    fn join(&mut self, id: u64, claim: Claim) {
        self.acquire(id, claim);
        let due = self.queue.join(id, 1, Reading::default());
        send_all(due);
    }

    fn answers(&self) -> Vec<(u64, Answer)> {
        std::mem::take(&mut *self.told.lock().unwrap())
    }

    /// The answered acquires, and whether each was granted.
    fn told(&self) -> Vec<(u64, bool)> {
        let told = self.answers();
        let granted =
            |answer: &Answer| matches!(answer, Answer::Decided { outcome: Outcome::Granted(_), .. });
        told.iter().map(|(id, answer)| (*id, granted(answer))).collect()
    }

    /// Applies all due grants, and returns their holders.
    fn turns(&mut self) -> Vec<String> {
        let turns: Vec<GrantNext> = std::iter::from_fn(|| self.queue.next_ready_grant(&self.table)).collect();
        let names = turns.iter().map(|turn| turn.to.holder.as_str().to_owned()).collect();
        turns.into_iter().for_each(|turn| self.commit(turn));
        names
    }

    /// Applies and settles a grant.
    fn commit(&mut self, turn: GrantNext) {
        let key = turn.key.clone();
        let refusal = match self.apply(vec![Command::GrantNext(turn)]).remove(0) {
            Outcome::Refused(refusal) => Some(refusal),
            _ => None,
        };
        self.settle(&key, refusal);
    }

    fn settle(&mut self, key: &Key, refusal: Option<Refusal>) {
        let due = self.queue.settle(key, refusal, &self.table, Reading::default());
        send_all(due);
    }

    fn release(&mut self) {
        let grant = self.table.get(&key("a")).and_then(|lease| lease.grant).unwrap();
        self.apply(vec![Command::Release { token: grant.token }]);
    }
}

#[test]
fn waiters_are_granted_in_order() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.join(2, claim("h2", 1, 1));
    assert!(rig.turns().is_empty(), "it is held");
    rig.release();
    assert_eq!(rig.turns(), ["h1"]);
    assert_eq!(rig.told(), [(1, true)]);
    rig.release();
    assert_eq!(rig.turns(), ["h2"]);
    assert_eq!(rig.told(), [(2, true)]);
    rig.release();
    assert!(rig.turns().is_empty() && !rig.queue.has_queues());
    assert_eq!(rig.queue.len(), 0);
}

#[test]
fn refused_grant_keeps_the_position() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    // For example, the `GrantNext` followed a release that failed.
    let sent = rig.queue.grant_next(&key("a")).unwrap();
    assert!(rig.queue.grant_next(&key("a")).is_none(), "a grant is in flight");
    let Outcome::Refused(refusal) = rig.apply(vec![Command::GrantNext(sent)]).remove(0) else {
        panic!("granted")
    };
    rig.settle(&key("a"), Some(refusal));
    assert!(rig.told().is_empty());
    rig.release();
    assert_eq!(rig.turns(), ["h1"]);
}

#[test]
fn permanent_refusal_is_reported_to_the_waiter() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.join(2, claim("h2", 1, 1));
    rig.release();
    assert!(
        rig.queue.next_ready_grant(&rig.table).is_some() && rig.queue.next_ready_grant(&rig.table).is_none()
    );
    let (min, max) = (Ttl::from_millis(1_000), Ttl::from_millis(5_000));
    rig.settle(&key("a"), Some(Refusal::Ttl { ttl: Ttl::from_millis(10_000), min, max }));
    assert_eq!(rig.told(), [(1, false)]);
    assert_eq!(rig.turns(), ["h2"], "the next waiter is served");
}

#[test]
fn newest_acquire_takes_over_the_position() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.join(2, claim("h2", 1, 1));
    rig.join(3, claim("h1", 1, 1));
    assert_eq!(rig.told(), [(1, false)], "replaced");
    rig.join(4, claim("h1", 1, 0));
    assert_eq!(rig.told(), [(4, false)], "overtaken");
    rig.release();
    assert_eq!(rig.turns(), ["h1"]);
    assert_eq!(rig.told(), [(3, true)]);
}

#[test]
fn absent_waiter_is_skipped_until_it_returns_or_expires() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.join(2, claim("h2", 1, 1));
    rig.queue.leave(1, Mono(0));
    rig.release();
    assert_eq!(rig.turns(), ["h2"], "h1 is absent");
    rig.join(3, claim("h1", 1, 1));
    rig.join(4, claim("h3", 1, 1));
    rig.queue.leave(3, Mono(5));
    let kept = TICKET_RETENTION.as_nanos();
    rig.queue.forget_absent(Mono(kept));
    rig.join(5, claim("h1", 1, 1));
    rig.release();
    assert_eq!(rig.turns(), ["h1"], "h1 kept its position");
    rig.queue.leave(4, Mono(10));
    rig.queue.forget_absent(Mono(kept + 10));
    assert!(!rig.queue.has_queues(), "forgotten");
}

#[test]
fn absent_waiter_loses_its_position_on_confirmation() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.join(2, claim("h2", 1, 1));
    rig.release();
    let turn = rig.queue.next_ready_grant(&rig.table).unwrap();
    rig.queue.leave(1, Mono(0));
    rig.apply(vec![Command::GrantNext(turn)]);
    rig.settle(&key("a"), None);
    // It comes back, and is answered with its grant.
    rig.apply(vec![Command::Claim(claim("h1", 1, 1))]);
    rig.join(3, claim("h1", 1, 2));
    rig.release();
    assert_eq!(rig.turns(), ["h2"], "it had its turn");
}

#[test]
fn only_live_waiters_block_a_claim() {
    let (mut rig, _) = Rig::held();
    assert!(!rig.queue.would_overtake(&claim("h2", 1, 1)));
    rig.join(1, claim("h1", 1, 1));
    assert!(rig.queue.would_overtake(&claim("h2", 1, 1)) && rig.queue.would_overtake(&claim("h1", 2, 1)));
    assert!(!rig.queue.would_overtake(&claim("h1", 1, 2)), "it is its own turn");
    rig.queue.leave(1, Mono(0));
    assert!(!rig.queue.would_overtake(&claim("h2", 1, 1)));
}

#[test]
fn transfer_answers_the_waiter() {
    let (mut rig, token) = Rig::held();
    rig.join(1, claim("h1", 7, 1));
    let holder = Holder::parse("h1").unwrap();
    let to = Successor {
        holder,
        instance: Instance(0),
        ttl: Ttl::ZERO,
        confirm: Ttl::ZERO,
        options: lease::GrantOptions::default(),
    };
    let mut transfer = Command::Transfer { token, to: to.clone() };
    assert!(rig.queue.resolve_successor(&rig.table, &mut transfer).is_some());
    let ttl = Ttl::from_millis(10_000);
    let to = Successor { instance: Instance(7), ttl, confirm: confirm(ttl), ..to };
    assert_eq!(transfer, Command::Transfer { token, to });
    rig.apply(vec![transfer]);
    assert_eq!(rig.told(), [(1, true)]);
    assert!(!rig.queue.has_queues());
}

// The claim may have been stamped long before the acquire was sent. Given a confirmed grant, the
// holder would count its ttl from the acquire.
#[test]
fn grant_from_an_older_claim_is_unconfirmed() {
    let (mut rig, token) = Rig::held();
    rig.join(1, claim("h1", 1, 2));
    rig.apply(vec![Command::Release { token }, Command::Claim(claim("h1", 1, 1))]);
    let told = std::mem::take(&mut *rig.told.lock().unwrap());
    let [(1, Answer::Decided { outcome: Outcome::Granted(granted), .. })] = &told[..] else {
        panic!("{told:?}")
    };
    assert!(!granted.confirmed);
}

#[test]
fn cancelled_acquire_is_answered_once() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.give_up(1);
    assert_eq!(rig.answers(), [(1, Answer::NotGranted { at: Reading::default() })]);
    rig.give_up(1);
    rig.release();
    assert!(rig.turns().is_empty() && rig.told().is_empty());
}

#[test]
fn cancelled_acquire_receives_the_grant_in_flight() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.release();
    let turn = rig.queue.next_ready_grant(&rig.table).unwrap();
    rig.give_up(1);
    assert!(rig.told().is_empty(), "a grant is in flight");
    rig.apply(vec![Command::GrantNext(turn)]);
    assert_eq!(rig.told(), [(1, true)]);
}

#[test]
fn failed_grant_is_not_retried_after_cancellation() {
    for (refusal, answer) in
        [(Some(Refusal::Retry), Answer::NotGranted { at: Reading::default() }), (None, Answer::Unknown)]
    {
        let (mut rig, _) = Rig::held();
        rig.join(1, claim("h1", 1, 1));
        rig.release();
        rig.queue.next_ready_grant(&rig.table).unwrap();
        rig.give_up(1);
        let due = rig.queue.settle(&key("a"), refusal, &rig.table, Reading::default());
        assert_eq!(due.into_iter().next().map(|(_, answer)| answer), Some(answer));
        assert!(rig.turns().is_empty() && !rig.queue.has_queues());
    }
}

#[test]
fn cancelled_acquire_waits_for_its_claim() {
    let (mut rig, _) = Rig::held();
    rig.queue.lead();
    rig.acquire(1, claim("h1", 1, 1));
    rig.give_up(1);
    assert!(rig.told().is_empty(), "it may be granted");
    let due = rig.queue.join(1, 1, Reading::default());
    assert_eq!(due.map(|(_, answer)| answer), Some(Answer::NotGranted { at: Reading::default() }));
    assert!(!rig.queue.has_queues());
}

#[test]
fn cancelled_acquire_is_unknown_after_a_leader_change() {
    let mut rig = Rig::default();
    rig.acquire(1, claim("h1", 1, 1));
    rig.queue.placed(1, Ticket { term: 1, number: 1 });
    rig.give_up(1);
    assert_eq!(rig.queue.take_changed(), [AcquireChange::Added(1), AcquireChange::GivenUp(1)]);
    assert!(rig.told().is_empty(), "only the leader can answer");
    let unknown = rig.queue.resend_all();
    assert_eq!(unknown.into_iter().map(|(_, answer)| answer).collect::<Vec<_>>(), [Answer::Unknown]);
    assert!(rig.queue.take_changed().is_empty() && rig.queue.len() == 0);
}

#[test]
fn drain_reports_whether_an_acquire_may_take_effect() {
    let behind = Unavailable::Behind;
    let drained = |rig: &mut Rig| {
        send_all(rig.queue.drain(behind));
        rig.answers()
    };
    let mut rig = Rig::default();
    rig.acquire(1, claim("h1", 1, 1));
    rig.queue.begin(1);
    rig.acquire(2, claim("h2", 2, 1));
    rig.acquire(6, claim("h6", 6, 1));
    rig.queue.begin(6);
    rig.queue.placed(6, Ticket { term: 1, number: 1 });
    let told = [(1, Answer::Unknown), (2, Answer::NotBegun(behind)), (6, Answer::Unavailable(behind))];
    assert_eq!(drained(&mut rig), told, "on a follower, only a queued acquire has no claim in flight");
    rig.queue.lead();
    rig.acquire(3, claim("h3", 3, 1));
    rig.acquire(4, claim("h4", 4, 1));
    assert_eq!(rig.queue.begin(3), Some(&claim("h3", 3, 1)));
    rig.give_up(3);
    let told = [(3, Answer::Unknown), (4, Answer::NotBegun(behind))];
    assert_eq!(drained(&mut rig), told, "on the leader");
    // A claim made as leader may still take effect after the loss of leadership.
    rig.acquire(5, claim("h5", 5, 1));
    rig.queue.begin(5);
    rig.queue.follow(Mono(0));
    assert_eq!(drained(&mut rig), [(5, Answer::Unknown)]);
}

#[test]
fn kept_position_is_found_before_rejoining() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    rig.queue.leave(1, Mono(0));
    rig.acquire(2, claim("h1", 1, 1));
    rig.acquire(3, claim("h1", 2, 1));
    assert!(rig.queue.has_ticket(2) && rig.queue.ticket(2).is_none());
    assert!(!rig.queue.has_ticket(3), "another instance's");
}

#[test]
fn late_acquire_does_not_displace_a_newer_one() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 2));
    let place = rig.queue.ticket(1);
    let told = Arc::clone(&rig.told);
    let reply = Box::new(move |answer| told.lock().unwrap().push((2, answer)));
    rig.queue.add(2, claim("h1", 1, 1), None, None, place, reply);
    let due = rig.queue.join(2, 1, Reading::default());
    send_all(due);
    let told = rig.answers();
    let [(2, Answer::Decided { outcome: Outcome::Refused(Refusal::Late), .. })] = &told[..] else {
        panic!("{told:?}")
    };
    rig.release();
    assert_eq!(rig.turns().len(), 1, "the newer acquire is still queued");
}

#[test]
fn deposed_leader_keeps_local_acquires_and_tickets() {
    let (mut rig, _) = Rig::held();
    rig.queue.lead();
    rig.join(1, claim("h1", 1, 1));
    let place = rig.queue.ticket(1).unwrap();
    rig.queue.add(2, claim("h2", 1, 1), None, None, None, Box::new(|_| {}));
    let via = RemoteAcquire { member: 2, id: 9 };
    rig.queue.add(3, claim("h3", 1, 1), None, Some(via), None, Box::new(|_| {}));
    rig.queue.follow(Mono(0));
    assert!(rig.queue.waiters(&key("a"), 9).iter().all(|waiter| !waiter.live), "a follower serves no waiter");
    assert_eq!(
        rig.queue.take_changed(),
        [AcquireChange::Added(1), AcquireChange::Added(2)],
        "only local acquires remain"
    );
    assert_eq!(rig.queue.ticket(1), Some(place));
    rig.give_up(2);
    rig.queue.leave(1, Mono(0));
    assert_eq!(rig.queue.take_changed(), [AcquireChange::GivenUp(2), AcquireChange::Left(1)]);
}

#[test]
fn ticket_of_an_earlier_term_goes_first() {
    let (mut rig, _) = Rig::held();
    rig.join(1, claim("h1", 1, 1));
    let earlier = Some(Ticket { term: 0, number: 7 });
    let told = Arc::clone(&rig.told);
    let reply = move |answer| told.lock().unwrap().push((2, answer));
    rig.queue.add(2, claim("h2", 1, 1), None, None, earlier, Box::new(reply));
    assert!(rig.queue.join(2, 1, Reading::default()).is_none());
    assert_eq!(rig.queue.ticket(2), earlier);
    let queue: Vec<_> =
        rig.queue.waiters(&key("a"), usize::MAX).into_iter().map(|waiter| waiter.ticket).collect();
    assert_eq!(queue, [(0, 7), (1, 1)]);
}

#[test]
fn waiters_of_a_silent_member_are_skipped() {
    let (mut rig, _) = Rig::held();
    let via = RemoteAcquire { member: 2, id: 9 };
    rig.queue.add(1, claim("h1", 1, 1), None, Some(via), None, Box::new(|_| {}));
    rig.queue.join(1, 1, Reading::default());
    rig.join(2, claim("h2", 1, 1));
    rig.queue.set_silent(2, true);
    assert!(rig.queue.would_overtake(&claim("h3", 1, 1)));
    assert_eq!(rig.queue.grant_next(&key("a")).unwrap().to.holder.as_str(), "h2");
    rig.queue.settle(&key("a"), None, &rig.table, Reading::default());
    rig.queue.set_silent(2, false);
    assert_eq!(rig.queue.grant_next(&key("a")).unwrap().to.holder.as_str(), "h1");
}

#[test]
fn leader_forgets_cancelled_acquires_once_answered() {
    let (mut rig, _) = Rig::held();
    rig.queue.lead();
    for id in 1..=100 {
        rig.acquire(id, claim("h1", 1, id));
        rig.give_up(id);
        assert!(rig.queue.join(id, 1, Reading::default()).is_some());
    }
    assert!(rig.queue.given_up.len() <= 2, "{:?}", rig.queue.given_up);
}

#[test]
fn full_queue_has_a_reserve_for_applications_with_few_waiters() {
    let (mut rig, _) = Rig::held();
    for id in 0..300 {
        rig.join(id, Claim { key: key(&format!("app/{}", id % 7)), ..claim("h", id + 1, 1) });
    }
    let has_room =
        |limit| ["app/new", "app2/new"].map(|name| rig.queue.has_room(&rig.table, &key(name), limit));
    assert_eq!([301, 300, 273].map(has_room), [[true, true], [false, true], [false, false]]);
    for id in 300..600 {
        rig.join(id, Claim { key: key("mysql-router"), ..claim("h", id + 1, 1) });
    }
    let has_room = |name| rig.queue.has_room(&rig.table, &key(name), 600);
    assert_eq!(["mysql-router", "mysql"].map(has_room), [false, true]);
}
