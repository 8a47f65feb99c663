//! Retried releases and extends, and what the history in a response proves about them.

use api::calls::{Call, Reply};
use api::wire::{self, Code};

use super::rig::*;
use crate::Error;
use crate::machine::OpId;
use crate::machine::steps::{Input, Response};

// Holds token 5 and sends `call` at 1 s. The retry at 3 s on another endpoint gets `reply` at 3.01
// s.
fn repeated(call: Call, reply: Reply) -> (Rig, OpId) {
    let mut rig = Rig::connected(2);
    rig.won(5);
    let op = rig.at(1_000).ask(call, 8_000);
    rig.sent_one();
    let (link, _) = rig.at(3_000).opens()[0];
    rig.input(Input::Opened { link });
    let (link, frame, _) = rig.sent_one();
    rig.at(3_010).answer(link, frame, reply);
    (rig, op)
}

#[test]
fn history_proves_a_retried_release() {
    let (rig, op) = repeated(release(5), lost_since(5, "released", 2_000));
    assert!(matches!(rig.result(op), Some(Ok(Response::Reply(reply))) if reply == released(5)));
}

#[test]
fn different_end_proves_the_release_had_no_effect() {
    let (rig, op) = repeated(release(5), lost_since(5, "expired", 1_000));
    assert!(matches!(rig.failure(op), Error::Refused(_)));
}

#[test]
fn without_the_history_a_repeated_release_is_unknown() {
    for reply in [no(Code::Lost), lost_since(4, "released", 2_000), no(Code::StaleToken), no(Code::Ending)] {
        let (rig, op) = repeated(release(5), reply.clone());
        assert!(rig.is_unknown(op), "{reply:?}");
    }
}

#[test]
fn retried_extend_is_refused_only_if_the_grant_ended_first() {
    // The first attempt was sent 2,010 ms before the response. Only an end that is certainly older
    // proves the refusal.
    for (ago_ms, unknown) in [(5_000, false), (2_100, false), (2_020, true), (1_000, true)] {
        let (rig, op) = repeated(extend(5), lost_since(5, "expired", ago_ms));
        assert_eq!(rig.is_unknown(op), unknown, "ended {ago_ms} ms ago");
        assert!(!rig.is_held(), "the grant has ended in either case");
    }
}

#[test]
fn refusal_of_a_single_extend_is_definite() {
    let mut rig = Rig::connected(2);
    rig.won(5);
    let op = rig.ask(extend(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, no(Code::Lost));
    assert!(matches!(rig.failure(op), Error::Refused(_)));
}

#[test]
fn unanswered_claim_is_checked_after_an_early_release() {
    let mut rig = Rig::connected(2);
    rig.ask(claim(12_000), 8_000);
    rig.sent_one();
    let (link, _) = rig.at(2_000).opens()[0];
    rig.input(Input::Opened { link });
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(5, 12_000));
    rig.at(3_000).ask(release(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, released(5));
    assert!(rig.at(9_499).sent().is_empty(), "the first attempt may still win until 9.5 s");
    let (link, frame, call) = rig.at(9_500).sent_one();
    assert!(matches!(call, Call::Get(_)));
    rig.answer(link, frame, lease(Some((6, "h"))));
    let (_, _, call) = rig.sent_one();
    assert!(matches!(call, Call::Release(release) if release.token == 6));
}

#[test]
fn grant_held_past_not_after_needs_no_check() {
    let mut rig = Rig::connected(2);
    rig.ask(claim(12_000), 5_000);
    rig.sent_one();
    let (link, _) = rig.at(2_000).opens()[0];
    rig.input(Input::Opened { link });
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(5, 12_000));
    rig.at(7_000).ask(release(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, released(5));
    assert!(rig.at(60_000).sent().is_empty());
}

#[test]
fn unknown_release_is_checked_and_repeated() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    let op = rig.ask(release(5), 1_000);
    rig.sent_one();
    assert!(rig.at(1_000).is_unknown(op));
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Get(_)));
    rig.answer(link, frame, lease(Some((5, "h"))));
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Release(release) if release.token == 5));
    rig.answer(link, frame, released(5));
    assert!(rig.at(60_000).sent().is_empty());
}

#[test]
fn bulk_returns_one_outcome_per_step() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    let Call::Release(mut other) = release(9) else { panic!() };
    other.name = "b".to_owned();
    let Call::Extend(first) = extend(5) else { panic!() };
    let steps = vec![wire::Step::Extend(first), wire::Step::Release(other)];
    let op = rig.ask(Call::Bulk(steps), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(1_000).answer(link, frame, Reply::Bulk(vec![granted(5, 12_000), no(Code::Lost)]));
    let Some(Ok(Response::Bulk(parts))) = rig.result(op) else { panic!("{:?}", rig.result(op)) };
    assert!(matches!(parts[0], Ok(Response::Granted { .. })) && matches!(parts[1], Err(Error::Refused(_))));
    assert!(rig.is_held());
}

#[test]
fn refused_step_of_a_retried_bulk_is_unknown() {
    let Call::Release(step) = release(5) else { panic!() };
    let call = Call::Bulk(vec![wire::Step::Release(step)]);
    let (rig, op) = repeated(call, Reply::Bulk(vec![no(Code::Lost)]));
    let Some(Ok(Response::Bulk(parts))) = rig.result(op) else { panic!("{:?}", rig.result(op)) };
    assert!(matches!(parts[0], Err(Error::Unknown(_))));
}

#[test]
fn retried_bulk_claim_of_a_released_token_is_unknown() {
    let Call::Claim(step) = claim(12_000) else { panic!() };
    for others in [false, true] {
        let mut rig = Rig::connected(2);
        rig.won(5);
        rig.ask(release(5), 20_000);
        rig.sent_one();
        let op = rig.ask(Call::Bulk(vec![wire::Step::Claim(step.clone())]), 8_000);
        let (mut link, mut frame, _) = rig.sent_one();
        if others {
            let opened = rig.at(2_000).opens().last().map(|(link, _)| *link);
            rig.input(Input::Opened { link: opened.unwrap_or_else(|| panic!("no other link")) });
            let sent = rig.sent().into_iter().find(|(_, _, call)| matches!(call, Call::Bulk(_)));
            (link, frame, _) = sent.unwrap_or_else(|| panic!("no repeat"));
        }
        rig.answer(link, frame, Reply::Bulk(vec![granted(5, 12_000)]));
        let Some(Ok(Response::Bulk(parts))) = rig.result(op) else { panic!("{:?}", rig.result(op)) };
        assert_eq!(matches!(parts[0], Err(Error::Unknown(_))), others);
        assert!(!rig.is_held());
    }
}
