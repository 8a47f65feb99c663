use std::sync::{Arc, Mutex};

use lease::{Holder, Instance, Key, Name, Namespace, Seq};

use super::*;
use crate::response::Reading;

type Responses = Arc<Mutex<Vec<SyncResponse>>>;

fn claim() -> Claim {
    Claim {
        key: Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse("a").unwrap() },
        holder: Holder::parse("h").unwrap(),
        instance: Instance(1),
        seq: Seq(1),
        ttl: Ttl::from_millis(1_000),
        value: None,
        options: lease::GrantOptions::default(),
    }
}

fn joins(id: u64) -> WaiterChange {
    WaiterChange::Joins { id, claim: claim(), pool: None, ticket: None, is_direct: false, credential: None }
}

fn at(millis: u64) -> Mono {
    Mono(0).after(Ttl::from_millis(millis))
}

/// A sync request from member 2.
fn request(incarnation: u64, registration: u32, from: u64, changes: Vec<WaiterChange>) -> SyncRequest {
    SyncRequest {
        member: 2,
        incarnation,
        registration,
        term: 1,
        session_id: 0,
        next_update: 0,
        from,
        changes,
    }
}

struct Rig {
    sessions: WaiterSessions,
    responses: Responses,
    next: u64,
}

impl Rig {
    fn new() -> Rig {
        Rig { sessions: WaiterSessions::default(), responses: Responses::default(), next: 100 }
    }

    fn take(&mut self, request: SyncRequest, now: Mono) -> Vec<QueueCommand> {
        let responses = Arc::clone(&self.responses);
        let next = &mut self.next;
        let new_id = || {
            *next += 1;
            *next
        };
        self.sessions.take(
            request,
            now,
            new_id,
            Box::new(move |response| responses.lock().unwrap().push(response)),
        )
    }

    fn responses(&self) -> Vec<SyncResponse> {
        std::mem::take(&mut *self.responses.lock().unwrap())
    }
}

fn asked(commands: &[QueueCommand]) -> Vec<u64> {
    let asked = |command: &QueueCommand| match command {
        QueueCommand::Acquire { via, .. } => Some(via.id),
        _ => None,
    };
    commands.iter().filter_map(asked).collect()
}

#[test]
fn long_poll_ends_with_an_update_or_a_timeout() {
    let mut rig = Rig::new();
    assert_eq!(asked(&rig.take(request(1, 1, 0, vec![joins(5)]), at(0))), [5]);
    assert!(
        rig.responses().is_empty()
            && rig.sessions.handle_timeouts(at(99)).is_empty()
            && rig.responses().is_empty()
    );
    assert!(rig.sessions.handle_timeouts(at(100)).is_empty());
    assert_eq!(
        rig.responses(),
        [SyncResponse { known: true, session_id: 1, next_change: 1, from: 0, updates: Vec::new() }]
    );
    rig.take(request(1, 1, 1, Vec::new()), at(110));
    let answer = Answer::Queued { at: Reading::default() };
    rig.sessions.answered(
        RemoteAcquire { member: 2, id: 5 },
        Registration { incarnation: 1, number: 1 },
        answer.clone(),
    );
    assert_eq!(
        rig.responses(),
        [SyncResponse {
            known: true,
            session_id: 1,
            next_change: 1,
            from: 0,
            updates: vec![WaiterUpdate::Answer(5, answer)]
        }]
    );
}

#[test]
fn duplicate_changes_are_ignored_and_gaps_rejected() {
    let mut rig = Rig::new();
    rig.take(request(1, 1, 0, vec![joins(5)]), at(0));
    assert!(rig.take(request(1, 1, 0, vec![joins(5)]), at(1)).is_empty());
    assert_eq!(asked(&rig.take(request(1, 1, 0, vec![joins(5), joins(6)]), at(2))), [6]);
    rig.responses();
    assert!(rig.take(request(1, 1, 4, vec![joins(9)]), at(3)).is_empty());
    assert_eq!(rig.responses(), [SyncResponse::default()]);
}

#[test]
fn silent_member_is_skipped_then_dropped() {
    let mut rig = Rig::new();
    rig.take(request(1, 1, 0, vec![joins(5)]), at(0));
    assert_eq!(rig.sessions.handle_timeouts(at(500)), [QueueCommand::Silent(2, true)]);
    assert_eq!(rig.sessions.handle_timeouts(at(501)), []);
    assert_eq!(rig.take(request(1, 1, 1, Vec::new()), at(600)), [QueueCommand::Silent(2, false)]);
    assert_eq!(rig.sessions.handle_timeouts(at(1_100)), [QueueCommand::Silent(2, true)]);
    assert_eq!(rig.sessions.next_timeout(), Some(at(5_600)));
    assert_eq!(rig.sessions.handle_timeouts(at(5_600)), [QueueCommand::GiveUp(101)]);
    assert_eq!(rig.sessions.next_timeout(), None);
}

#[test]
fn only_a_newer_registration_replaces_a_session() {
    let mut rig = Rig::new();
    rig.take(request(1, 2, 0, vec![joins(5)]), at(0));
    let commands = rig.take(request(9, 1, 0, vec![joins(5)]), at(1));
    assert_eq!(commands[0], QueueCommand::Leave(101));
    assert_eq!(asked(&commands), [5]);
    rig.responses();
    // An unknown registration must start with its first change.
    assert!(rig.take(request(9, 3, 4, vec![joins(8)]), at(2)).is_empty());
    assert_eq!(rig.responses(), [SyncResponse::default()]);
    rig.take(request(9, 2, 0, vec![joins(5)]), at(3));
    rig.responses();
    assert!(
        rig.take(request(9, 1, 0, vec![joins(7)]), at(4)).is_empty(),
        "an older registration of the same incarnation"
    );
    assert_eq!(rig.responses(), [SyncResponse::default()]);
}

#[test]
fn closing_rejects_held_requests() {
    let mut rig = Rig::new();
    rig.take(request(1, 1, 0, vec![joins(5)]), at(0));
    rig.sessions.close();
    assert_eq!(rig.responses(), [SyncResponse::default()]);
    assert_eq!(rig.sessions.next_timeout(), None);
}
