//! Acquires: waiting across reconnects, confirmation and cancellation.

use api::calls::{Call, ServerFrame};
use api::wire::{self, Code};

use super::rig::*;
use crate::machine::steps::Input;
use crate::machine::{End, OpId};
use crate::{Error, Unavailable};

fn number(call: &Call) -> (Option<u64>, Option<u64>) {
    match call {
        Call::Acquire(acquire) => (acquire.instance, acquire.seq),
        Call::Claim(claim) => (claim.instance, claim.seq),
        call => panic!("{call:?} has no number"),
    }
}

// An acquire that got the unconfirmed token 5 at 30 s. Also returns the confirmation's frame.
fn confirming(value: Option<&str>) -> (Rig, OpId, (u64, u64, Call)) {
    let mut rig = Rig::connected(1);
    let op = rig.ask(acquire(value), 62_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(20_000);
    rig.input(Input::Heard { link: crate::machine::LinkId(link) });
    rig.at(30_000).answer(link, frame, unconfirmed(5));
    assert!(!rig.is_held() && rig.result(op).is_none(), "an unconfirmed grant is not held");
    let sent = rig.sent_one();
    (rig, op, sent)
}

#[test]
fn free_lease_is_granted_immediately() {
    let mut rig = Rig::connected(1);
    let op = rig.at(100).ask(acquire(None), 62_000);
    let (link, frame, call) = rig.sent_one();
    assert_eq!(number(&call), (Some(INSTANCE), Some(1)));
    rig.at(150).answer(link, frame, granted(5, 12_000));
    assert_eq!(rig.granted_until(op), Some(100 + 11_762));
    assert!(rig.is_held() && rig.sent().is_empty());
}

#[test]
fn belief_counts_from_the_confirming_extend() {
    let (mut rig, op, (link, frame, call)) = confirming(None);
    assert!(matches!(call, Call::Extend(extend)
        if extend.token == 5 && extend.instance == Some(INSTANCE) && extend.ttl_ms == Some(12_000)));
    rig.at(30_100).answer(link, frame, granted(5, 12_000));
    assert_eq!(rig.granted_until(op), Some(30_000 + 11_762));
    assert!(rig.is_held());
}

#[test]
fn acquire_with_value_is_confirmed_by_a_claim() {
    let (mut rig, op, (link, frame, call)) = confirming(Some("10.0.0.1"));
    assert_eq!(number(&call), (Some(INSTANCE), Some(2)));
    assert!(matches!(call, Call::Claim(claim) if claim.value.as_deref() == Some("10.0.0.1")));
    rig.at(30_100).answer(link, frame, granted(5, 12_000));
    assert_eq!(rig.granted_until(op), Some(30_000 + 11_762));
}

#[test]
fn late_confirmation_requeues_with_a_new_seq() {
    for code in [Code::Lost, Code::StaleToken, Code::Held] {
        let (mut rig, op, (link, frame, _)) = confirming(None);
        rig.at(31_000).answer(link, frame, no(code));
        assert!(!rig.is_held() && rig.result(op).is_none());
        let (link, frame, call) = rig.sent_one();
        assert_eq!(number(&call), (Some(INSTANCE), Some(2)), "{code}");
        let Call::Acquire(acquire) = call else { panic!() };
        assert_eq!(acquire.timeout_ms, Some(29_000), "the original timeout still applies");
        rig.at(34_000).answer(link, frame, unconfirmed(7));
        let (link, frame, _) = rig.sent_one();
        rig.answer(link, frame, granted(7, 12_000));
        assert_eq!(rig.granted_until(op), Some(34_000 + 11_762));
    }
}

#[test]
fn refused_confirmation_fails_and_releases() {
    let (mut rig, op, (link, frame, _)) = confirming(None);
    rig.answer(link, frame, no(Code::Full));
    assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.code == Code::Full));
    assert!(matches!(rig.sent_one().2, Call::Release(release) if release.token == 5));
}

#[test]
fn confirmation_fails_over_within_its_window() {
    let mut rig = Rig::connected(2);
    let op = rig.ask(acquire(None), 62_000);
    let (link, frame, _) = rig.sent_one();
    rig.opens();
    rig.at(1_000).answer(link, frame, unconfirmed(5));
    rig.sent_one();
    assert!(rig.at(1_666).opens().is_empty(), "the attempt timeout is a third of the 2 s window");
    let (link, _) = rig.at(1_667).opens()[0];
    rig.input(Input::Opened { link });
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Extend(_)));
    rig.at(1_700).answer(link, frame, granted(5, 12_000));
    assert_eq!(rig.granted_until(op), Some(1_667 + 11_762));
}

#[test]
fn slow_confirmation_is_repeated() {
    let (mut rig, op, (link, frame, _)) = confirming(None);
    for ms in [31_000, 32_000, 40_000] {
        rig.at(ms);
        rig.input(Input::Heard { link: crate::machine::LinkId(link) });
    }
    rig.at(41_762).answer(link, frame, granted(5, 12_000));
    assert!(rig.result(op).is_none() && !rig.is_held());
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Extend(extend) if extend.token == 5));
    rig.at(41_800).answer(link, frame, granted(5, 12_000));
    assert_eq!(rig.granted_until(op), Some(41_762 + 11_762));
}

#[test]
fn acquire_keeps_its_seq_across_reconnects() {
    let mut rig = Rig::connected(2);
    let op = rig.ask(acquire(None), 3_600_000);
    let (first, _, call) = rig.sent_one();
    rig.opens();
    assert!(rig.at(15_000).opens().is_empty() && rig.sent().is_empty(), "an acquire has no attempt timeout");
    rig.lose(first);
    rig.at(16_000).reopen();
    let (link, frame, again) = rig.sent_one();
    assert_eq!(number(&call), number(&again));
    rig.answer(link, frame, unconfirmed(5));
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(5, 12_000));
    assert!(rig.granted_until(op).is_some());
}

#[test]
fn grant_on_the_draining_connection_counts() {
    let mut rig = Rig::connected(2);
    let op = rig.ask(acquire(None), 3_600_000);
    let (old, old_frame, _) = rig.sent_one();
    let going = wire::Going { why: "draining".to_owned(), reconnect_after_ms: 100 };
    let frame = ServerFrame::push(wire::Push::Going(going));
    rig.input(Input::Answer { link: crate::machine::LinkId(old), frame });
    rig.at(100).reopen();
    let (new, new_frame, call) = rig.sent_one();
    assert!(new != old && matches!(call, Call::Acquire(_)));
    rig.answer(old, old_frame, granted(5, 12_000));
    assert!(rig.granted_until(op).is_some());
    let (on, _, call) = rig.sent_one();
    assert!(on == new && matches!(call, Call::Cancel(cancel) if cancel.id == new_frame));
}

#[test]
fn refusal_ends_acquire_and_unavailable_retries() {
    for code in [Code::StillHeld, Code::Full, Code::BadTtl, Code::BadName, Code::Unauthenticated] {
        let mut rig = Rig::connected(1);
        let op = rig.ask(acquire(None), 62_000);
        let (link, frame, _) = rig.sent_one();
        rig.answer(link, frame, no(code));
        assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.code == code));
        assert!(rig.at(60_000).sent().is_empty(), "nothing is in doubt");
    }
    for code in [Code::Overloaded, Code::NoLeader, Code::Stopping, Code::Behind] {
        let mut rig = Rig::connected(1);
        rig.ask(acquire(None), 62_000);
        let (link, frame, call) = rig.sent_one();
        rig.answer(link, frame, no(code));
        let (_, _, again) = rig.at(500).sent_one();
        assert_eq!(number(&call), number(&again), "{code}");
    }
}

#[test]
fn timed_out_acquire_is_not_resent() {
    let Call::Acquire(acquire) = acquire(None) else { panic!("expected an acquire") };
    let short = || Call::Acquire(wire::Acquire { timeout_ms: Some(10), ..acquire.clone() });
    let mut rig = Rig::connected(1);
    let op = rig.ask(short(), 2_010);
    let (link, frame, _) = rig.sent_one();
    rig.at(9).answer(link, frame, no(Code::NoLeader));
    assert!(matches!(rig.unavailable(op), Unavailable::Answered(problem) if problem.code == Code::NoLeader));

    let mut rig = Rig::new(1);
    let op = rig.ask(short(), 2_010);
    assert!(rig.at(9).result(op).is_none());
    assert!(matches!(rig.at(10).unavailable(op), Unavailable::Unreachable(_)));

    let mut rig = Rig::connected(1);
    let op = rig.ask(short(), 2_010);
    let (link, frame, _) = rig.sent_one();
    rig.at(9).answer(link, frame, no(Code::Unknown));
    assert!(rig.at(10).is_unknown(op) && rig.sent().is_empty());

    let mut rig = Rig::connected(1);
    let op = rig.ask(short(), 2_010);
    let (link, _, _) = rig.sent_one();
    rig.at(20).lose(link);
    rig.at(300).reopen();
    assert!(rig.is_unknown(op) && rig.sent().is_empty());
}

#[test]
fn late_acquire_is_retried_with_a_new_seq() {
    let mut rig = Rig::connected(1);
    rig.ask(acquire(None), 62_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, no(Code::Late));
    assert_eq!(number(&rig.sent_one().2).1, Some(2));
}

#[test]
fn still_held_is_definite_after_old_attempts_expire() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(acquire(None), 62_000);
    let (first, _, _) = rig.sent_one();
    rig.at(10_000).lose(first);
    rig.at(11_000).reopen();
    let (link, frame, _) = rig.sent_one();
    rig.at(20_000);
    rig.input(Input::Heard { link: crate::machine::LinkId(link) });
    rig.at(30_000).answer(link, frame, no(Code::StillHeld));
    // The first attempt could win until 16.5 s. One more attempt would return its grant.
    assert!(rig.result(op).is_none());
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, no(Code::StillHeld));
    assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.code == Code::StillHeld));
}

// promise:linearizability
#[test]
fn still_held_is_unknown_while_an_old_attempt_can_win() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(acquire(None), 62_000);
    let (first, _, _) = rig.sent_one();
    rig.at(10_000).lose(first);
    rig.at(11_000).reopen();
    let (link, frame, _) = rig.sent_one();
    rig.at(16_000).answer(link, frame, no(Code::StillHeld));
    assert!(rig.is_unknown(op));
    assert!(rig.at(16_499).sent().is_empty(), "5 s, 500 ms and a second after its link was lost");
    let (link, frame, call) = rig.at(16_500).sent_one();
    assert!(matches!(call, Call::Get(_)));
    rig.answer(link, frame, lease(Some((8, "h"))));
    assert!(matches!(rig.sent_one().2, Call::Release(release) if release.token == 8));
}

#[test]
fn abandoned_acquire_is_cancelled_and_cleaned_up() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(acquire(None), 62_000);
    let (_, frame, _) = rig.sent_one();
    rig.at(5_000).input(Input::Abandon { op });
    let (_, _, call) = rig.sent_one();
    assert!(matches!(call, Call::Cancel(cancel) if cancel.id == frame));
    assert!(rig.result(op).is_none());
    assert!(rig.at(11_499).sent().is_empty());
    let (link, frame, call) = rig.at(11_500).sent_one();
    assert!(matches!(call, Call::Get(_)));
    rig.answer(link, frame, lease(Some((8, "h"))));
    assert!(matches!(rig.sent_one().2, Call::Release(release) if release.token == 8));
}

#[test]
fn abandoned_unsent_acquire_sends_nothing() {
    let mut rig = Rig::new(1);
    let op = rig.ask(acquire(None), 62_000);
    rig.input(Input::Abandon { op });
    rig.reopen();
    assert!(rig.at(60_000).sent().is_empty());
}

#[test]
fn abandoning_during_confirmation_releases() {
    for value in [None, Some("here")] {
        let (mut rig, op, _) = confirming(value);
        rig.input(Input::Abandon { op });
        let (link, frame, call) = rig.sent_one();
        assert!(matches!(call, Call::Release(release) if release.token == 5));
        rig.answer(link, frame, released(5));
        assert!(!rig.is_held());
        // The confirming claim may win the lease again after the release.
        let looks = rig.at(100_000).sent();
        assert_eq!(looks.iter().any(|(_, _, call)| matches!(call, Call::Get(_))), value.is_some());
    }
}

#[test]
fn acquire_past_its_deadline_is_unknown_and_cancelled() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(acquire(None), 15_000);
    let (_, frame, _) = rig.sent_one();
    assert!(rig.at(14_999).result(op).is_none());
    assert!(rig.at(15_000).is_unknown(op));
    assert!(matches!(rig.sent_one().2, Call::Cancel(cancel) if cancel.id == frame));
}

#[test]
fn deadline_during_confirmation_is_unknown_and_releases() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(acquire(None), 15_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(14_000).answer(link, frame, unconfirmed(5));
    rig.sent_one();
    assert!(rig.at(15_000).is_unknown(op));
    assert!(matches!(rig.sent_one().2, Call::Release(release) if release.token == 5));
}

#[test]
fn second_acquire_of_a_lease_is_refused_locally() {
    let mut rig = Rig::connected(1);
    rig.ask(acquire(None), 62_000);
    let (link, frame, _) = rig.sent_one();
    let mut seconds = vec![rig.ask(acquire(None), 62_000), rig.ask(claim(12_000), 5_000)];
    rig.answer(link, frame, unconfirmed(5));
    let (link, frame, _) = rig.sent_one();
    seconds.push(rig.ask(acquire(None), 62_000));
    rig.answer(link, frame, granted(5, 12_000));
    seconds.push(rig.ask(acquire(None), 62_000));
    assert!(rig.sent().is_empty());
    for op in seconds {
        assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.by_you == Some(true)));
    }
}

#[test]
fn acquire_returning_a_released_token_is_retried() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.ask(release(5), 60_000);
    rig.sent_one();
    let op = rig.ask(acquire(None), 62_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(5, 12_000));
    assert!(!rig.is_held() && rig.result(op).is_none());
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Release(release) if release.token == 5));
    rig.answer(link, frame, released(5));
    assert_eq!(number(&rig.sent_one().2).1, Some(3));
}

#[test]
fn transfer_ends_belief_whatever_the_response() {
    for reply in [released(5), no(Code::NotWaiting), no(Code::Overloaded), no(Code::Unknown)] {
        let mut rig = Rig::connected(1);
        rig.won(5);
        rig.at(100).ask(transfer(5), 5_000);
        assert!(!rig.is_held(), "belief outlived its transfer");
        assert_eq!(rig.over(5), Some(End::LetGo));
        let (link, frame, _) = rig.sent_one();
        rig.answer(link, frame, reply.clone());
        assert!(!rig.is_held(), "{reply:?} brought belief back");
    }
}

#[test]
fn refused_transfer_releases_the_lease() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    let op = rig.ask(transfer(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, no(Code::NotWaiting));
    assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.code == Code::NotWaiting));
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Get(_)));
    rig.answer(link, frame, lease(Some((5, "h"))));
    assert!(matches!(rig.sent_one().2, Call::Release(release) if release.token == 5));
}

#[test]
fn history_proves_a_retried_transfer() {
    for (why, done) in [("transferred", true), ("expired", false)] {
        let mut rig = Rig::connected(2);
        rig.won(5);
        let op = rig.at(1_000).ask(transfer(5), 8_000);
        rig.sent_one();
        rig.at(3_000).reopen();
        let (link, frame, _) = rig.sent_one();
        rig.answer(link, frame, lost_since(5, why, 1_000));
        assert_eq!(matches!(rig.result(op), Some(Ok(_))), done, "{why}");
        assert!(rig.at(60_000).sent().is_empty(), "the grant has ended, so no check is needed");
    }
}

// An acquire with an attempt on each of two connections. Another call's timeout caused the
// failover.
fn moved() -> (Rig, OpId, [(u64, u64); 2]) {
    let mut rig = Rig::connected(2);
    let op = rig.ask(acquire(None), 62_000);
    let (first, old, _) = rig.sent_one();
    let Call::Claim(other) = claim(60_000) else { panic!("expected a claim") };
    rig.ask(Call::Claim(wire::Claim { name: "b".to_owned(), ..other }), 30_000);
    rig.sent_one();
    rig.at(2_000);
    let link = rig.opening();
    rig.input(Input::Opened { link });
    let sent = rig.sent();
    let again = sent.iter().find(|(at, _, call)| *at == link.0 && matches!(call, Call::Acquire(_)));
    let new = again.map(|(_, frame, _)| *frame).unwrap_or_else(|| panic!("it was not sent again: {sent:?}"));
    (rig, op, [(first, old), (link.0, new)])
}

#[test]
fn acquire_keeps_waiting_when_an_attempt_is_displaced() {
    let (mut rig, op, [(first, old), _]) = moved();
    rig.at(2_010).answer(first, old, no(Code::Queued));
    assert!(rig.result(op).is_none());
    assert!(rig.at(10_000).sent().is_empty(), "the newer attempt is still waiting");

    let (mut rig, op, [_, (link, new)]) = moved();
    rig.at(2_010).answer(link, new, no(Code::Queued));
    assert!(rig.result(op).is_none());
    let (at, _, call) = rig.at(10_000).sent_one();
    assert!(at == link && matches!(call, Call::Acquire(_)), "the acquire must rejoin the queue");
}

#[test]
fn newer_grant_supersedes_a_pending_confirmation() {
    let (mut rig, op, [(first, old), (link, new)]) = moved();
    rig.at(2_010).answer(first, old, unconfirmed(4));
    rig.sent_one();
    rig.answer(link, new, granted(6, 60_000));
    assert!(rig.is_held() && rig.granted_until(op).is_some());
    assert!(rig.at(2_500).sent().is_empty(), "no further claim or release is needed");
}
