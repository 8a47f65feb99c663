// promise:overload

use lease::{Claim, Holder, Instance, Name, Namespace, SWEEP_MAX, Seq, Successor, Token, Ttl};

use super::SCANS_MAX;
use super::*;

fn pending(command: Command, due: u64) -> PendingCommand {
    PendingCommand {
        request: Request::new(None, command),
        expected_grant: None,
        transfer_policy: TransferPolicy::Wait,
        credential: None,
        received: Mono(0),
        due: Mono(due),
        is_repeat: false,
        origin: Origin::Client(Box::new(|_| {})),
    }
}

fn extend(token: u64) -> Command {
    Command::Extend { token: Token::from_u64(token), ttl: Ttl::from_millis(1_000) }
}

fn release(token: u64) -> Command {
    Command::Release { token: Token::from_u64(token) }
}

fn claim(name: &str) -> Command {
    let namespace = Namespace::parse("n").unwrap_or_else(|error| panic!("{error}"));
    let name = Name::parse(name).unwrap_or_else(|error| panic!("{error}"));
    let holder = Holder::parse("h").unwrap_or_else(|error| panic!("{error}"));
    let ttl = Ttl::from_millis(1_000);
    Command::Claim(Claim {
        key: Key { namespace, name },
        holder,
        instance: Instance(1),
        seq: Seq(1),
        ttl,
        value: None,
        options: lease::GrantOptions::default(),
    })
}

fn push(batcher: &mut Batcher, command: Command) {
    assert!(batcher.push(pending(command, 100), Mono(0)).is_none());
}

fn seal(batcher: &mut Batcher, term: u64, stamp: u64) -> SealedBatch {
    batcher.seal(term, Time::from_nanos(stamp), SWEEP_MAX, Mono(0), Vec::new(), |_| GrantPlacement::None)
}

fn commands(sealed: &SealedBatch) -> Vec<Command> {
    sealed.batch.requests.iter().map(|request| request.command.clone()).collect()
}

#[test]
fn commands_are_ordered_by_class_then_arrival() {
    let mut batcher = Batcher::default();
    for command in [claim("a"), release(1), extend(2), claim("b"), extend(3)] {
        push(&mut batcher, command);
    }
    let sealed = seal(&mut batcher, 7, 9);
    assert_eq!(commands(&sealed), [extend(2), extend(3), release(1), claim("a"), claim("b")]);
    assert_eq!((sealed.batch.term, sealed.batch.stamp), (7, Time::from_nanos(9)));
    assert_eq!(sealed.pending.len(), 5);
    assert_eq!(batcher.len(), 0);
}

#[test]
fn forwarded_claims_get_two_thirds_of_a_batch() {
    let mut batcher = Batcher::default();
    (0..5_000).for_each(|_| push(&mut batcher, claim("local")));
    for slot in crate::batching::frame_answers::answer_slots(1_000).0 {
        let forwarded = PendingCommand { origin: Origin::Follower(slot), ..pending(claim("other"), 100) };
        assert!(batcher.push(forwarded, Mono(0)).is_none());
    }
    let mut shares = || {
        let pending = seal(&mut batcher, 1, 0).pending;
        (pending.iter().filter(|it| it.is_forwarded()).count(), pending.len())
    };
    assert_eq!([shares(), shares()], [(682, 1_023), (318, 1_023)]);
}

#[test]
fn rate_of_an_old_backlog_rejects_no_bulk_frame() {
    let at = |seconds: u64| Mono(seconds * 1_000_000_000);
    let admitted_at = |seconds| {
        let mut batcher = Batcher::default();
        // 1,000 claims a second.
        batcher.admission.record_batch(at(0), 1_000, 1);
        batcher.admission.record_batch(at(1), 1_000, 0);
        let frame = (0..10_000).map(|_| pending(claim("a"), at(seconds + 5).0));
        frame.filter_map(|claim| batcher.push(claim, at(seconds)).is_none().then_some(())).count()
    };
    assert_eq!([admitted_at(2), admitted_at(12)], [5_000, 10_000]);
}

#[test]
fn batch_respects_the_command_limit() {
    let mut batcher = Batcher::default();
    for token in 0..2_000 {
        push(&mut batcher, extend(token));
    }
    assert_eq!(seal(&mut batcher, 1, 0).batch.requests.len(), BATCH_COMMANDS_MAX);
    assert_eq!(batcher.len(), 2_000 - BATCH_COMMANDS_MAX);
}

#[test]
fn batch_respects_the_byte_limit() {
    let mut batcher = Batcher::default();
    for _ in 0..1_000 {
        push(&mut batcher, claim(&"x".repeat(200)));
    }
    let sealed = seal(&mut batcher, 1, 0);
    let size: usize = sealed.batch.requests.iter().map(|request| size_of_command(&request.command)).sum();
    assert!((BATCH_BYTES_SEAL..BATCH_BYTES_SEAL + 300).contains(&size), "{size} bytes");
}

#[test]
fn full_class_rejects_only_its_own_commands() {
    let mut batcher = Batcher::new(10);
    for _ in 0..10 {
        push(&mut batcher, claim("a"));
    }
    assert!(batcher.push(pending(claim("b"), 100), Mono(0)).is_some());
    for _ in 0..10 {
        push(&mut batcher, extend(1));
    }
    assert!(batcher.push(pending(extend(2), 100), Mono(0)).is_some());
    push(&mut batcher, release(1));
    let origin = Origin::Acquire(7);
    assert!(batcher.push(PendingCommand { origin, ..pending(claim("c"), 100) }, Mono(0)).is_none());
    assert_eq!((batcher.load(), batcher.len_of(Lane::Priority)), (Load::Full, 11));
    let sealed = seal(&mut batcher, 1, 0);
    assert!(matches!(sealed.pending[11].origin, Origin::Acquire(7)), "after releases, before claims");
}

#[test]
fn returned_commands_go_first_in_order() {
    let mut batcher = Batcher::default();
    push(&mut batcher, extend(1));
    push(&mut batcher, extend(2));
    let sealed = seal(&mut batcher, 1, 0);
    push(&mut batcher, extend(3));
    batcher.put_back(sealed.pending);
    assert_eq!(commands(&seal(&mut batcher, 2, 0)), [extend(1), extend(2), extend(3)]);
}

#[test]
fn frame_contains_one_lane() {
    let mut batcher = Batcher::default();
    for command in [claim("a"), release(1), extend(2), claim("b")] {
        push(&mut batcher, command);
    }
    let mut frame = |lane| -> Vec<Command> {
        batcher.take_frame(lane, Mono(0)).into_iter().map(|pending| pending.request.command).collect()
    };
    assert_eq!(frame(Lane::Others), [claim("a"), claim("b")]);
    assert_eq!(frame(Lane::Priority), [extend(2), release(1)]);
    assert_eq!((frame(Lane::Priority), frame(Lane::Others)), (vec![], vec![]));
}

#[test]
fn grant_next_is_adjacent_to_its_command() {
    let mut batcher = Batcher::default();
    for command in [claim("b"), claim("c"), claim("d"), release(1), release(2), extend(7)] {
        push(&mut batcher, command);
    }
    let to = || Successor {
        holder: Holder::parse("w").unwrap_or_else(|error| panic!("{error}")),
        instance: Instance(1),
        ttl: Ttl::from_millis(1_000),
        confirm: Ttl::from_millis(500),
        options: lease::GrantOptions::default(),
    };
    let Command::Claim(Claim { key, .. }) = claim("a") else { panic!("expected a claim") };
    let grant = GrantNext { key, to: to(), seq: Seq(0) };
    let placement = |pending: &mut PendingCommand| match &pending.request.command {
        it if *it == release(1) => GrantPlacement::After(Command::GrantNext(grant.clone())),
        it if *it == claim("b") => GrantPlacement::Before(vec![grant.clone()]),
        it if *it == claim("c") => GrantPlacement::Defer,
        _ => GrantPlacement::None,
    };
    let sealed =
        batcher.seal(1, Time::ZERO, SWEEP_MAX, Mono(0), vec![Command::GrantNext(grant.clone())], placement);
    let next = || Command::GrantNext(grant.clone());
    assert_eq!(
        commands(&sealed),
        [extend(7), next(), release(1), next(), release(2), next(), claim("b"), claim("d")]
    );
    let later = sealed.later.into_iter().map(|pending| pending.request.command);
    assert_eq!(later.collect::<Vec<_>>(), [claim("c")]);
}

#[test]
fn removing_overdue_commands_keeps_the_order() {
    let mut batcher = Batcher::default();
    for (token, due) in [(1, 10), (2, 30), (3, 20), (4, 40)] {
        assert!(batcher.push(pending(extend(token), due), Mono(0)).is_none());
    }
    assert_eq!(batcher.take_late(Mono(20), None).len(), 2);
    assert_eq!(commands(&seal(&mut batcher, 1, 0)), [extend(2), extend(4)]);
}

#[test]
fn batch_with_an_extend_takes_few_claims_under_pressure() {
    let sealed = |limit, first: Command| {
        let mut batcher = Batcher::new(limit);
        (0..1_000).for_each(|_| push(&mut batcher, claim("a")));
        push(&mut batcher, first);
        seal(&mut batcher, 1, 0).pending.len()
    };
    assert_eq!(sealed(2_000, extend(1)), 257);
    assert_eq!(sealed(2_000, release(1)), 1_001, "no extend");
    assert_eq!(sealed(4_000, extend(1)), 1_001, "no pressure");
}

const MS: u64 = 1_000_000;

/// Enqueues `count` commands that arrive at `at_ms`.
fn arrive(batcher: &mut Batcher, count: usize, command: &Command, at_ms: u64, timeout_ms: u64) {
    let (received, due) = (Mono(at_ms * MS), (at_ms + timeout_ms) * MS);
    for _ in 0..count {
        assert!(
            batcher.push(PendingCommand { received, ..pending(command.clone(), due) }, received).is_none()
        );
    }
}

/// The commands that are late at `at_ms`, if there has always been a leader.
fn late(batcher: &mut Batcher, at_ms: u64) -> Vec<Command> {
    let late = batcher.take_late(Mono(at_ms * MS), Some(Mono(0)));
    late.into_iter().map(|pending| pending.request.command).collect()
}

#[test]
fn claims_are_shed_in_time_when_a_fast_leader_stalls() {
    let mut batcher = Batcher::default();
    arrive(&mut batcher, 10_000, &claim("a"), 0, 5_000);
    // By the measured rate, the rest needs about 10 ms.
    batcher.take_frame(Lane::Others, Mono(0));
    batcher.take_frame(Lane::Others, Mono(MS));
    let waiting = batcher.len();
    assert_eq!(late(&mut batcher, 3_000).len(), 0, "the leader may still recover");
    assert_eq!(late(&mut batcher, 3_010).len(), waiting);
    // No frame leaves before the queue is long again.
    arrive(&mut batcher, 2_000, &claim("a"), 3_010, 5_000);
    assert_eq!(late(&mut batcher, 6_020).len(), 2_000);
}

#[test]
fn only_claims_are_shed_and_each_by_its_own_deadline() {
    let mut batcher = Batcher::default();
    arrive(&mut batcher, 2_000, &claim("a"), 0, 5_000);
    for command in [claim("b"), extend(1), release(2)] {
        arrive(&mut batcher, 1, &command, 1_000, 1_000);
    }
    assert_eq!(late(&mut batcher, 1_500), []);
    assert_eq!(late(&mut batcher, 1_510), [claim("b")]);
    assert_eq!(batcher.len(), 2_002);
}

#[test]
fn claims_in_a_short_queue_wait_until_their_deadline() {
    let mut batcher = Batcher::default();
    arrive(&mut batcher, BATCH_COMMANDS_MAX, &claim("a"), 0, 5_000);
    assert_eq!([4_999, 5_000].map(|at| late(&mut batcher, at).len()), [0, BATCH_COMMANDS_MAX]);
}

#[test]
fn time_without_a_leader_sheds_no_claim() {
    let mut batcher = Batcher::default();
    arrive(&mut batcher, 2_000, &claim("a"), 0, 5_000);
    assert_eq!(batcher.take_late(Mono(4_000 * MS), None).len(), 0);
    let shed = [4_500, 4_510].map(|at| batcher.take_late(Mono(at * MS), Some(Mono(4_000 * MS))).len());
    assert_eq!(shed, [0, 2_000]);
}

#[test]
fn old_claims_in_a_long_queue_share_no_frame_with_much_newer_ones() {
    let first_frame = |newer| {
        let mut batcher = Batcher::default();
        for (count, at_ms) in [(1, 0), (1, 250), (newer, 251)] {
            arrive(&mut batcher, count, &claim("a"), at_ms, 5_000);
        }
        batcher.take_frame(Lane::Others, Mono(3_000 * MS)).len()
    };
    assert_eq!([2_000, 10].map(first_frame), [2, 12]);
}

#[test]
fn batch_has_few_scans_but_many_deletes_of_one_key() {
    use lease::keys::{Branch, KeyRange, Operation, Txn};
    for (keys, expected) in [(KeyRange::prefix(*b"a"), SCANS_MAX), (KeyRange::one(*b"a"), 100)] {
        let branch = Branch { success: vec![Operation::Delete(keys)], ..Branch::default() };
        let txn = Txn::new(Namespace::parse("n").unwrap(), branch).unwrap();
        let mut batcher = Batcher::default();
        (0..100).for_each(|_| push(&mut batcher, Command::Txn(txn.clone())));
        assert_eq!(seal(&mut batcher, 7, 9).pending.len(), expected);
    }
}

#[test]
fn later_scans_do_not_overtake_a_claim() {
    use lease::keys::{Branch, KeyRange, Operation, Txn};
    let branch = Branch { success: vec![Operation::Delete(KeyRange::prefix(*b"a"))], ..Branch::default() };
    let scan = Command::Txn(Txn::new(Namespace::parse("n").unwrap(), branch).unwrap());
    let mut batcher = Batcher::default();
    push(&mut batcher, claim("x"));
    (0..100).for_each(|_| push(&mut batcher, scan.clone()));
    assert_eq!(seal(&mut batcher, 7, 9).pending[0].request.command, claim("x"));
}
