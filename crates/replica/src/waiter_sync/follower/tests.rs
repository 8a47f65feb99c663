//! Tests both sides of waiter sync over a network that loses, duplicates and delays messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use lease::{Claim, Holder, Instance, Key, Name, Namespace, Seq, Ttl};
use proptest::prelude::*;

use super::*;
use crate::clock::Mono;
use crate::queue::RemoteAcquire;
use crate::response::{Reading, Unavailable, send_all};
use crate::waiter_sync::leader::{QueueCommand, Registration, WaiterSessions};

const TERM: u64 = 7;
const MEMBER: u64 = 2;

fn claim(id: u64) -> Claim {
    Claim {
        key: Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse("a").unwrap() },
        holder: Holder::parse(&format!("h{id}")).unwrap(),
        instance: Instance(id),
        seq: Seq(1),
        ttl: Ttl::from_millis(1_000),
        value: None,
        options: lease::GrantOptions::default(),
    }
}

type Replies = Arc<Mutex<Vec<(u32, SyncResponse)>>>;

/// The leader's sessions, and its acquires by its own ids.
#[derive(Default)]
struct Leader {
    sessions: WaiterSessions,
    acquires: BTreeMap<u64, (RemoteAcquire, Registration, Option<Ticket>)>,
    next: u64,
}

struct Rig {
    queue: Queue,
    sync: WaiterSync,
    leader: Leader,
    now: Mono,
    /// Requests and responses in flight.
    syncs: Vec<SyncRequest>,
    replies: Replies,
    asked: u64,
    answered: Arc<Mutex<Vec<u64>>>,
    left: BTreeSet<u64>,
    given_up: BTreeSet<u64>,
}

impl Rig {
    fn new() -> Rig {
        let mut queue = Queue::default();
        let mut sync = WaiterSync::new(MEMBER, 99);
        sync.register(TERM, &mut queue);
        Rig {
            queue,
            sync,
            leader: Leader::default(),
            now: Mono(0),
            syncs: Vec::new(),
            replies: Replies::default(),
            asked: 0,
            answered: Arc::default(),
            left: BTreeSet::new(),
            given_up: BTreeSet::new(),
        }
    }

    fn ask(&mut self) {
        self.asked += 1;
        let id = self.asked;
        let answered = Arc::clone(&self.answered);
        self.queue.add(id, claim(id), None, None, None, Box::new(move |_| answered.lock().unwrap().push(id)));
    }

    fn send(&mut self) {
        while let Some(request) = self.sync.next_request(&mut self.queue) {
            for change in &request.changes {
                if let WaiterChange::Joins { id, .. } = change {
                    self.queue.begin(*id);
                }
            }
            self.syncs.push(request);
        }
    }

    /// Delivers a request to the leader. With `again`, a duplicate stays in flight.
    fn deliver(&mut self, at: usize, again: bool) {
        if self.syncs.is_empty() {
            return;
        }
        let at = at % self.syncs.len();
        let request = if again { self.syncs[at].clone() } else { self.syncs.remove(at) };
        let (registration, replies) = (request.registration, Arc::clone(&self.replies));
        let reply = move |response| replies.lock().unwrap().push((registration, response));
        let Leader { sessions, acquires, next } = &mut self.leader;
        let new_id = || {
            *next += 1;
            *next
        };
        for command in sessions.take(request, self.now, new_id, Box::new(reply)) {
            match command {
                QueueCommand::Acquire { id, via, registration, ticket, .. } => {
                    acquires.insert(id, (via, registration, ticket));
                    if via.id.is_multiple_of(3) {
                        sessions.placed(via, Ticket { term: TERM, number: via.id });
                    }
                }
                QueueCommand::GiveUp(id) => {
                    if let Some((via, registration, _)) = acquires.remove(&id) {
                        sessions.answered(via, registration, Answer::NotGranted { at: Reading::default() });
                    }
                }
                QueueCommand::Leave(id) => drop(acquires.remove(&id)),
                QueueCommand::Silent(..) | QueueCommand::KeepPlace(..) => {}
            }
        }
    }

    fn come_back(&mut self, at: usize, lost: bool) {
        let (registration, response) = {
            let mut replies = self.replies.lock().unwrap();
            if replies.is_empty() {
                return;
            }
            let at = at % replies.len();
            replies.remove(at)
        };
        let response = (!lost).then_some(response);
        let (answers, due) = self.sync.handle_response(registration, response, &mut self.queue);
        let is_open =
            |answer: &Answer| matches!(answer, Answer::Unknown | Answer::NotBegun(Unavailable::NoLeader));
        assert!(due.iter().all(|(_, answer)| is_open(answer)), "no leader has reported an outcome");
        send_all(due);
        for (id, answer) in answers {
            if let Some(reply) = self.queue.take(id) {
                reply(answer.clone());
            }
        }
    }

    /// Makes the leader answer one of its acquires.
    fn answer(&mut self, at: usize) {
        let ids: Vec<u64> = self.leader.acquires.keys().copied().collect();
        if ids.is_empty() {
            return;
        }
        let id = ids[at % ids.len()];
        if let Some((via, registration, _)) = self.leader.acquires.remove(&id) {
            self.leader.sessions.answered(via, registration, Answer::Queued { at: Reading::default() });
        }
    }

    fn give_up(&mut self, at: usize, leaves: bool) {
        let open: Vec<u64> = (1..=self.asked).filter(|id| self.queue.claim(*id).is_some()).collect();
        if open.is_empty() {
            return;
        }
        let id = open[at % open.len()];
        if leaves {
            self.left.insert(id);
            return self.queue.leave(id, self.now);
        }
        self.given_up.insert(id);
        let due = self.queue.give_up(id, Reading::default());
        send_all(due);
    }

    fn pass(&mut self, millis: u64) {
        self.now = self.now.after(Ttl::from_millis(millis));
        for command in self.leader.sessions.handle_timeouts(self.now) {
            if let QueueCommand::GiveUp(id) | QueueCommand::Leave(id) = command {
                self.leader.acquires.remove(&id);
            }
        }
    }

    /// Delivers all messages without further loss.
    fn settle(&mut self) {
        for _ in 0..8 {
            self.send();
            while !self.syncs.is_empty() {
                self.deliver(0, false);
            }
            self.pass(150);
            while !self.replies.lock().unwrap().is_empty() {
                self.come_back(0, false);
            }
        }
        // A follower without waiters sends nothing, so leftovers of a late request expire with the
        // session.
        if self.queue.len() == 0 {
            self.pass(6_000);
        }
    }

    fn check(&self) {
        let answered = self.answered.lock().unwrap().clone();
        let mut once = answered.clone();
        once.sort_unstable();
        once.dedup();
        assert_eq!(once.len(), answered.len(), "each acquire is answered once");
        assert!(once.iter().all(|id| !self.left.contains(id)), "no disconnected acquire is answered");
        let stopped = |id: &&u64| !self.left.contains(id) && !once.contains(id);
        assert_eq!(self.given_up.iter().find(stopped), None, "each cancelled acquire is answered");
        let open: BTreeSet<u64> = (1..=self.asked).filter(|id| self.queue.claim(*id).is_some()).collect();
        let booked: Vec<u64> = self.leader.acquires.values().map(|(via, ..)| via.id).collect();
        let booked_once: BTreeSet<u64> = booked.iter().copied().collect();
        assert_eq!(booked.len(), booked_once.len(), "the leader has no duplicates");
        assert_eq!(booked_once, open, "the leader has exactly the waiting acquires");
    }
}

#[test]
fn waiter_receives_its_ticket_and_answer() {
    let mut rig = Rig::new();
    rig.ask();
    rig.settle();
    rig.check();
    let (via, ..) = *rig.leader.acquires.values().next().unwrap();
    rig.leader.sessions.placed(via, Ticket { term: TERM, number: 5 });
    rig.settle();
    assert_eq!(rig.queue.ticket(1), Some(Ticket { term: TERM, number: 5 }));
    rig.answer(0);
    rig.settle();
    assert_eq!(*rig.answered.lock().unwrap(), [1]);
    rig.check();
}

#[test]
fn new_leader_receives_all_waiters_and_tickets() {
    let mut rig = Rig::new();
    rig.ask();
    rig.ask();
    rig.settle();
    let ticket = Ticket { term: TERM, number: 5 };
    rig.queue.placed(1, ticket);
    rig.leader = Leader::default();
    rig.sync.register(TERM + 1, &mut rig.queue);
    rig.settle();
    rig.check();
    let tickets: BTreeMap<u64, _> =
        rig.leader.acquires.values().map(|(via, _, ticket)| (via.id, *ticket)).collect();
    assert_eq!(tickets, BTreeMap::from([(1, Some(ticket)), (2, None)]));
}

#[test]
fn follower_registers_again_after_its_session_expires() {
    let mut rig = Rig::new();
    rig.ask();
    rig.settle();
    rig.pass(10_000);
    assert!(rig.leader.acquires.is_empty(), "it was silent for too long");
    rig.settle();
    rig.check();
    assert_eq!(rig.leader.acquires.len(), 1);
}

#[test]
fn rejected_acquire_is_not_resent() {
    let mut rig = Rig::new();
    rig.ask();
    rig.send();
    assert_eq!(
        rig.syncs.drain(..).map(|request| request.changes.len()).sum::<usize>(),
        1,
        "the request carried the join"
    );
    rig.sync.handle_response(rig.sync.registration(), None, &mut rig.queue);
    let sent_away = rig.queue.drain(Unavailable::Behind);
    assert_eq!(sent_away.len(), 1);
    rig.settle();
    rig.check();
    assert_eq!(rig.leader.next, 0, "the leader never received the acquire");
}

#[derive(Clone, Debug)]
enum Step {
    Acquire,
    GiveUp(usize, bool),
    Send,
    Deliver(usize, bool),
    LoseRequest,
    ComeBack(usize, bool),
    Answer(usize),
    Pass(u64),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => Just(Step::Acquire),
        1 => (any::<usize>(), any::<bool>()).prop_map(|(at, leaves)| Step::GiveUp(at, leaves)),
        4 => Just(Step::Send),
        4 => (any::<usize>(), prop::bool::weighted(0.2)).prop_map(|(at, again)| Step::Deliver(at, again)),
        1 => Just(Step::LoseRequest),
        4 => (any::<usize>(), prop::bool::weighted(0.2)).prop_map(|(at, lost)| Step::ComeBack(at, lost)),
        2 => any::<usize>().prop_map(Step::Answer),
        1 => prop_oneof![Just(10_u64), Just(150), Just(600), Just(6_000)].prop_map(Step::Pass),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn sync_converges_on_a_faulty_network(
        steps in proptest::collection::vec(step(), 0..120),
    ) {
        let mut rig = Rig::new();
        for step in steps {
            match step {
                Step::Acquire => rig.ask(),
                Step::GiveUp(at, leaves) => rig.give_up(at, leaves),
                Step::Send => rig.send(),
                Step::Deliver(at, again) => rig.deliver(at, again),
                Step::LoseRequest => {
                    if let Some(request) = rig.syncs.pop() {
                        rig.sync.handle_response(request.registration, None, &mut rig.queue);
                    }
                }
                Step::ComeBack(at, lost) => rig.come_back(at, lost),
                Step::Answer(at) => rig.answer(at),
                Step::Pass(millis) => rig.pass(millis),
            }
        }
        rig.settle();
        rig.settle();
        rig.check();
    }
}
