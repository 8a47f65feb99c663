//! Claims: sequence numbers, retries and unknown outcomes.

use api::calls::{Call, Reply};
use api::wire::{self, Code};

use super::rig::*;
use crate::machine::OpId;
use crate::machine::steps::{Input, Response};
use crate::{Error, Unavailable};

fn number(call: &Call) -> (Option<u64>, Option<u64>) {
    let Call::Claim(claim) = call else { panic!("{call:?} is not a claim") };
    (claim.instance, claim.seq)
}

#[test]
fn retry_keeps_the_claims_seq() {
    let mut rig = Rig::connected(2);
    rig.won(5);
    rig.ask(release(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, released(5));
    rig.ask(claim(12_000), 8_000);
    let (_, _, first) = rig.sent_one();
    assert_eq!(number(&first), (Some(INSTANCE), Some(2)));
    let (link, _) = rig.at(2_000).opens()[0];
    rig.input(Input::Opened { link });
    let (_, _, repeat) = rig.sent_one();
    assert_eq!(number(&repeat), (Some(INSTANCE), Some(2)));
}

#[test]
fn refusal_of_the_only_attempt_is_definite() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, no(Code::Held));
    assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.code == Code::Held));
}

// The claim that was sent on two connections: the first attempt unanswered, the second answered
// with `reply`.
fn repeated(reply: Reply) -> (Rig, OpId, u64, u64) {
    let mut rig = Rig::connected(2);
    let op = rig.ask(claim(12_000), 8_000);
    let (first_link, first_frame, _) = rig.sent_one();
    let (link, _) = rig.at(2_000).opens()[0];
    rig.input(Input::Opened { link });
    let (link, frame, _) = rig.sent_one();
    rig.at(2_010).answer(link, frame, reply);
    (rig, op, first_link, first_frame)
}

#[test]
fn refused_retry_is_unknown() {
    for code in [Code::Held, Code::Cooldown, Code::Queued, Code::Full, Code::BadTtl, Code::NotYours] {
        let (rig, op, _, _) = repeated(no(code));
        let Error::Unknown(doubt) = rig.failure(op) else { panic!("{code}: {}", rig.failure(op)) };
        assert_eq!(doubt.unanswered, 1);
        assert_eq!(doubt.last.map(|problem| problem.code), Some(code));
    }
}

#[test]
fn malformed_retry_is_refused() {
    let (rig, op, _, _) = repeated(no(Code::BadName));
    assert!(matches!(rig.failure(op), Error::Refused(_)));
}

#[test]
fn late_claim_fails_over_with_a_new_seq() {
    let mut rig = Rig::connected(2);
    rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(10).answer(link, frame, no(Code::Late));
    let (link, endpoint) = rig.at(10).opens()[0];
    assert_eq!(endpoint, 1);
    rig.input(Input::Opened { link });
    let (on, _, call) = rig.sent_one();
    assert_eq!((on, number(&call).1), (link.0, Some(2)));
}

#[test]
fn overloaded_claim_honours_retry_after() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(10).answer(link, frame, no_after(Code::Overloaded, 700));
    assert!(rig.at(709).sent().is_empty());
    let (link, frame, _) = rig.at(710).sent_one();
    rig.answer(link, frame, granted(5, 12_000));
    assert!(matches!(rig.result(op), Some(Ok(Response::Granted { .. }))));
}

#[test]
fn persistent_no_leader_is_reported_as_such() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 2_000);
    let mut answered = 0;
    for ms in 0..=2_000 {
        for (link, frame, _) in rig.at(ms).sent() {
            rig.answer(link, frame, no(Code::NoLeader));
            answered += 1;
        }
    }
    assert!(answered > 2, "only {answered} tries in two seconds");
    assert!(matches!(rig.unavailable(op), Unavailable::Answered(problem) if problem.code == Code::NoLeader));
}

#[test]
fn unanswered_claim_is_unknown_at_its_deadline() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 5_000);
    rig.sent_one();
    rig.lose(1);
    assert!(rig.at(4_999).result(op).is_none());
    assert!(rig.at(5_000).is_unknown(op));
}

#[test]
fn unavailable_after_an_unanswered_attempt_is_still_unknown() {
    let (mut rig, op, _, _) = repeated(no_after(Code::Overloaded, 60_000));
    assert!(rig.at(8_000).is_unknown(op));
}

#[test]
fn unknown_response_is_retried_with_the_same_seq() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 1_000);
    let (link, frame, first) = rig.sent_one();
    rig.answer(link, frame, no(Code::Unknown));
    let (link, frame, repeat) = rig.at(500).sent_one();
    assert_eq!(number(&first), number(&repeat));
    rig.answer(link, frame, no(Code::Held));
    assert!(rig.is_unknown(op));
}

#[test]
fn second_claim_of_a_lease_is_refused_locally() {
    let mut rig = Rig::connected(1);
    rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    let while_claiming = rig.ask(claim(12_000), 5_000);
    rig.answer(link, frame, granted(5, 12_000));
    let while_held = rig.ask(claim(12_000), 5_000);
    assert!(rig.sent().is_empty());
    for op in [while_claiming, while_held] {
        let Error::Refused(problem) = rig.failure(op) else { panic!("{}", rig.failure(op)) };
        assert_eq!((problem.code, problem.by_you), (Code::Held, Some(true)));
    }
    // Once belief has ended, the lease may be claimed again.
    rig.at(11_762).ask(claim(12_000), 5_000);
    assert_eq!(rig.sent().len(), 1);
}

#[test]
fn grant_of_an_unanswered_claim_is_released() {
    let (mut rig, op, _, _) = repeated(no(Code::Held));
    assert!(rig.is_unknown(op));
    // The attempt was sent at 0 with a deadline of 8 s. The margin is 1.5 s.
    assert!(rig.at(9_499).sent().is_empty());
    let (link, frame, call) = rig.at(9_500).sent_one();
    assert!(matches!(call, Call::Get(get) if get.name == "a"));
    rig.answer(link, frame, lease(Some((8, "h"))));
    let (link, frame, call) = rig.sent_one();
    assert!(
        matches!(call, Call::Release(release) if release.token == 8 && release.instance == Some(INSTANCE))
    );
    rig.answer(link, frame, released(8));
    assert!(rig.at(60_000).sent().is_empty(), "the lease is checked only once");
}

#[test]
fn check_leaves_other_holders_alone() {
    for held in [None, Some((8, "other"))] {
        let (mut rig, _, _, _) = repeated(no(Code::Held));
        let (link, frame, _) = rig.at(9_500).sent_one();
        rig.answer(link, frame, lease(held));
        assert!(rig.at(60_000).sent().is_empty());
    }
}

#[test]
fn new_claim_before_the_check_keeps_its_grant() {
    let (mut rig, _, _, _) = repeated(no(Code::Held));
    rig.at(9_000).ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    assert!(rig.at(9_600).sent().is_empty(), "no check while a claim is pending");
    rig.answer(link, frame, granted(8, 12_000));
    assert!(rig.at(20_000).sent().is_empty() && rig.is_held());
}

#[test]
fn grant_of_an_abandoned_claim_is_released() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.input(Input::Abandon { op });
    rig.at(50).answer(link, frame, granted(5, 12_000));
    assert!(!rig.is_held());
    let (_, _, call) = rig.sent_one();
    assert!(matches!(call, Call::Release(release) if release.token == 5));
    assert!(rig.result(op).is_none());
}

#[test]
fn abandoned_unsent_claim_sends_nothing() {
    let mut rig = Rig::new(1);
    let op = rig.ask(claim(12_000), 5_000);
    rig.input(Input::Abandon { op });
    let link = rig.at(10).opening();
    rig.input(Input::Opened { link });
    assert!(rig.at(60_000).sent().is_empty());
}

#[test]
fn claim_returning_a_released_token_is_retried() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    let gone = rig.ask(release(5), 1_000);
    rig.sent_one();
    assert!(rig.at(1_000).is_unknown(gone));
    let (_, _, look) = rig.sent_one();
    assert!(matches!(look, Call::Get(_)));
    let op = rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(5, 12_000));
    assert!(!rig.is_held() && rig.result(op).is_none());
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Release(release) if release.token == 5));
    rig.answer(link, frame, released(5));
    let (link, frame, call) = rig.sent_one();
    assert_eq!(number(&call).1, Some(3), "the end of token 5 may have used up the previous seq");
    rig.answer(link, frame, granted(6, 12_000));
    assert!(rig.is_held());
}

#[test]
fn check_older_than_a_release_is_ignored() {
    let (mut rig, _, _, _) = repeated(no(Code::Held));
    let (look_link, look_frame, _) = rig.at(9_500).sent_one();
    rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(8, 12_000));
    let gone = rig.at(9_700).ask(release(8), 1_000);
    rig.sent_one();
    rig.at(9_800).answer(look_link, look_frame, lease(None));
    assert!(rig.at(10_700).is_unknown(gone));
    rig.sent();
    rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(8, 12_000));
    assert!(!rig.is_held(), "token 8 was released");
}

#[test]
fn unwanted_grants_are_released_one_at_a_time() {
    let mut rig = Rig::connected(1);
    for (token, name) in [(5, "first"), (6, "second")] {
        let op = rig.ask(claim(12_000), 5_000);
        let (link, frame, _) = rig.sent_one();
        rig.input(Input::Abandon { op });
        rig.answer(link, frame, granted(token, 12_000));
        assert!(!rig.is_held(), "the {name} was abandoned");
        if token == 5 {
            rig.sent_one();
        }
    }
    // The release of the first is frame 2 on the first link.
    rig.answer(1, 2, released(5));
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Get(_)));
    rig.answer(link, frame, lease(Some((6, "h"))));
    assert!(matches!(rig.sent_one().2, Call::Release(release) if release.token == 6));
}

#[test]
fn two_spellings_of_a_name_are_one_lease() {
    let Call::Claim(claim) = claim(12_000) else { panic!("expected a claim") };
    let spelt = |name: &str| Call::Claim(wire::Claim { name: name.to_owned(), ..claim.clone() });
    let mut rig = Rig::connected(1);
    rig.ask(spelt("bu\u{308}ro"), 5_000);
    assert!(matches!(rig.sent_one().2, Call::Claim(claim) if claim.name == "b\u{fc}ro"));
    let second = rig.ask(spelt("b\u{fc}ro"), 5_000);
    assert!(matches!(rig.failure(second), Error::Refused(problem) if problem.by_you == Some(true)));
}
