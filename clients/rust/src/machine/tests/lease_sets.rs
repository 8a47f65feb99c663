//! Claims of several leases, and waiting for them in name order.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{self, Code, Problem};

use super::rig::*;
use crate::Error;
use crate::machine::OpId;
use crate::machine::steps::{Input, Request, Response};

fn hold_all(rig: &mut Rig, names: &[&str], timeout_ms: u64) -> OpId {
    let timeout = Some(Duration::from_millis(timeout_ms));
    rig.request(Request::HoldAll { claim: claim_of(names), timeout }, timeout_ms + 2_000)
}

fn blocked(name: &str, code: Code) -> Reply {
    Reply::Blocked(wire::Blocked { name: name.to_owned(), problem: Problem::new(code, "simulated error") })
}

fn both(a: u64, b: u64) -> Reply {
    Reply::Grants(vec![grant_of("a", a), grant_of("b", b)])
}

fn tokens(rig: &Rig, op: OpId) -> Vec<u64> {
    let Some(Ok(Response::Bulk(grants))) = rig.result(op) else { panic!("{:?}", rig.result(op)) };
    let token = |result| match result {
        Ok(Response::Granted { grant, safe_until: Some(_), .. }) => grant.token,
        other => panic!("{other:?}"),
    };
    grants.into_iter().map(token).collect()
}

/// Takes the frames sent so far, in a short notation.
fn calls(rig: &mut Rig) -> Vec<String> {
    let describe = |(_, _, call)| match call {
        Call::Acquire(it) => format!("acquire {}", it.name),
        Call::Release(it) => format!("release {}", it.name),
        Call::Get(it) => format!("get {}", it.name),
        Call::Cancel(_) => "cancel".to_owned(),
        other => format!("{other:?}"),
    };
    rig.sent().into_iter().map(describe).collect()
}

/// A request that holds `a` and `b`, and waits for `c`. Also returns the frame of that acquire.
/// The extends are due at 4 s and 5 s.
fn waiting_for_c() -> (Rig, OpId, u64) {
    let mut rig = Rig::connected(1);
    let op = hold_all(&mut rig, &["c", "a", "b"], 60_000);
    rig.respond(blocked("c", Code::Held));
    rig.at(1_000).respond(Reply::Granted(grant_of("a", 5)));
    rig.respond(Reply::Granted(grant_of("b", 6)));
    let (_, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Acquire(it) if it.name == "c" && it.timeout_ms == Some(59_000)));
    (rig, op, frame)
}

#[test]
fn free_leases_take_one_call() {
    let mut rig = Rig::connected(1);
    let op = hold_all(&mut rig, &["a", "b"], 60_000);
    assert!(matches!(rig.respond(both(5, 6)), Call::ClaimAll(it) if it.instance == Some(INSTANCE)));
    assert_eq!((tokens(&rig, op), rig.held()), (vec![5, 6], vec!["a", "b"]));
}

#[test]
fn leases_are_extended_while_waiting_and_reported_in_the_callers_order() {
    let (mut rig, op, frame) = waiting_for_c();
    assert!(matches!(rig.at(4_000).respond(granted(5, 12_000)), Call::Extend(_)));
    rig.answer(1, frame, Reply::Granted(grant_of("c", 7)));
    assert_eq!(tokens(&rig, op), [7, 5, 6]);
}

#[test]
fn names_are_sorted_after_normalization() {
    let mut rig = Rig::connected(1);
    hold_all(&mut rig, &["a\u{308}", "z"], 60_000);
    rig.respond(no(Code::Held));
    assert_eq!(calls(&mut rig), ["acquire z"]);
}

#[test]
fn loss_releases_all_and_starts_again() {
    let (mut rig, op, _) = waiting_for_c();
    rig.at(4_000).respond(no(Code::Lost));
    assert_eq!(calls(&mut rig), ["cancel", "release a", "release b", "acquire a"]);
    assert!(rig.held().is_empty() && rig.result(op).is_none());
}

#[test]
fn revoked_lease_does_not_complete_the_request() {
    let (mut rig, op, frame) = waiting_for_c();
    rig.at(4_000).respond(no(Code::Ending));
    rig.answer(1, frame, Reply::Granted(grant_of("c", 7)));
    assert!(rig.held().is_empty() && rig.result(op).is_none());
}

#[test]
fn timeout_releases_all_and_names_the_lease() {
    let (mut rig, op, frame) = waiting_for_c();
    rig.answer(1, frame, no(Code::StillHeld));
    assert_eq!(calls(&mut rig), ["release a", "release b"]);
    assert_eq!(rig.result(op), Some(Ok(Response::Reply(blocked("c", Code::StillHeld)))));
}

#[test]
fn abandoned_request_releases_all() {
    let (mut rig, op, _) = waiting_for_c();
    rig.input(Input::Abandon { op });
    assert_eq!(calls(&mut rig), ["cancel", "release a", "release b"]);

    let mut rig = Rig::connected(1);
    let op = hold_all(&mut rig, &["a", "b"], 60_000);
    rig.input(Input::Abandon { op });
    rig.respond(both(5, 6));
    assert_eq!(calls(&mut rig), ["release a", "release b"]);
    assert!(rig.result(op).is_none() && rig.machine.hold_alls.is_empty());
}

#[test]
fn close_ends_the_request() {
    let (mut rig, op, _) = waiting_for_c();
    rig.input(Input::Close);
    assert!(rig.is_unknown(op));
}

#[test]
fn zero_timeout_joins_no_queue() {
    let mut rig = Rig::connected(1);
    let op = hold_all(&mut rig, &["a", "b"], 0);
    rig.respond(blocked("b", Code::Held));
    assert_eq!(rig.result(op), Some(Ok(Response::Reply(blocked("b", Code::Held)))));
    assert!(rig.sent().is_empty() && rig.machine.leases.is_empty());
}

#[test]
fn invalid_names_are_refused_locally() {
    let many: Vec<_> = "bcdefghijklmnopqr".split_inclusive(|_| true).collect();
    let cases: [(&[&str], _); 4] = [
        (&[], Code::BadRequest),
        (&many, Code::BadRequest),
        (&["\u{e4}", "a\u{308}"], Code::BadRequest),
        (&["b", "a"], Code::Held),
    ];
    let mut rig = Rig::connected(1);
    rig.won(5);
    for (names, code) in cases {
        let op = hold_all(&mut rig, names, 60_000);
        assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.code == code), "{names:?}");
        assert!(rig.sent().is_empty() && rig.is_held());
    }
}

#[test]
fn refused_retry_is_unknown_and_each_name_is_checked() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(Call::ClaimAll(claim_of(&["a", "b"])), 5_000);
    rig.respond(no_after(Code::Unknown, 0));
    assert!(matches!(rig.respond(no_after(Code::Late, 0)), Call::ClaimAll(it) if it.seq == Some(1)));
    assert!(matches!(rig.respond(blocked("b", Code::Held)), Call::ClaimAll(it) if it.seq == Some(2)));
    assert!(rig.is_unknown(op));
    assert_eq!(calls(rig.at(6_500)), ["get a", "get b"]);
}

#[test]
fn no_grant_is_believed_if_one_is_being_released() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.ask(release(5), 5_000);
    rig.sent();
    let op = rig.ask(Call::ClaimAll(claim_of(&["a", "b"])), 5_000);
    rig.respond(both(5, 6));
    assert!(rig.held().is_empty());
    for (link, frame, call) in rig.sent() {
        let Call::Release(release) = call else { panic!("{call:?}") };
        rig.answer(link, frame, released(release.token));
    }
    rig.respond(both(7, 6));
    assert!(rig.held().is_empty(), "token 6 belongs to the earlier attempt");
    for (link, frame, call) in rig.sent() {
        let Call::Release(release) = call else { panic!("{call:?}") };
        rig.answer(link, frame, released(release.token));
    }
    rig.respond(both(8, 9));
    assert_eq!(tokens(&rig, op), [8, 9]);
}

/// The first attempt won 5 and 6. If one of them has ended since, the retry gets a new token for it.
#[test]
fn retry_is_accepted_only_with_the_tokens_of_one_step() {
    for (a, b, is_accepted) in [(5, 6, true), (5, 9, false), (7, 6, false)] {
        let mut rig = Rig::connected(1);
        let op = rig.ask(Call::ClaimAll(claim_of(&["a", "b"])), 5_000);
        rig.respond(no_after(Code::Unknown, 0));
        rig.respond(both(a, b));
        if is_accepted {
            assert_eq!(tokens(&rig, op), [a, b]);
        } else {
            assert!(rig.is_unknown(op) && rig.held().is_empty());
            assert_eq!(calls(&mut rig), ["release a", "release b"]);
        }
    }
}
