//! How long belief lasts, and what ends it.
// promise:one-believer

use api::calls::{Call, Reply};
use api::wire::Code;

use super::rig::*;
use crate::Instant;
use crate::machine::steps::{Effect, Input, Response};
use crate::machine::{End, LinkId};

fn keep(token: u64) -> Input {
    Input::Keep { namespace: "default".to_owned(), name: "a".to_owned(), token, instance: None }
}

#[test]
fn belief_counts_from_the_attempts_send_time() {
    let mut rig = Rig::connected(1);
    let op = rig.at(1_000).ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(3_000).answer(link, frame, granted(5, 12_000));
    let until = Some(Instant::from_millis(1_000 + 11_762));
    let Some(Ok(Response::Granted { safe_until, .. })) = rig.result(op) else { panic!("not granted") };
    assert_eq!(safe_until, until);
    assert!(rig.saw(&Effect::Held { token: 5, until }));
    assert!(rig.at(12_761).is_held());
    assert!(!rig.at(12_762).is_held(), "belief ends exactly at safe_until");
}

#[test]
fn each_attempt_has_its_own_send_time() {
    for (answered, until_ms) in [(0, 11_762), (1, 2_000 + 11_762)] {
        let mut rig = Rig::connected(2);
        let op = rig.ask(claim(12_000), 5_000);
        let first = rig.sent_one();
        let (second_link, _) = rig.at(2_000).opens()[0];
        rig.input(Input::Opened { link: second_link });
        let second = rig.sent_one();
        let (link, frame, _) = if answered == 0 { first } else { second };
        rig.at(2_500).answer(link, frame, granted(5, 12_000));
        let Some(Ok(Response::Granted { safe_until, .. })) = rig.result(op) else { panic!("not granted") };
        assert_eq!(safe_until, Some(Instant::from_millis(until_ms)), "attempt {answered}");
    }
}

#[test]
fn release_ends_belief_whatever_the_response() {
    for reply in
        [released(5), no(Code::NotYours), no(Code::Overloaded), no(Code::Unknown), granted(5, 12_000)]
    {
        let mut rig = Rig::connected(1);
        rig.won(5);
        rig.at(100).ask(release(5), 5_000);
        assert!(!rig.is_held(), "belief outlived its release");
        assert_eq!(rig.over(5), Some(End::LetGo));
        let (link, frame, _) = rig.sent_one();
        rig.answer(link, frame, reply.clone());
        assert!(!rig.is_held(), "{reply:?} brought belief back");
    }
}

// After a forced transfer to this holder, the grant becomes this instance's only with its next
// claim. The token stays the same.
#[test]
fn pending_release_blocks_its_token_despite_a_refused_retry() {
    for (now, believed) in [(2_020, false), (6_499, false), (6_501, true)] {
        let mut rig = Rig::connected(2);
        rig.ask(release(5), 5_000);
        rig.sent_one();
        let (link, _) = rig.at(2_000).opens()[0];
        rig.input(Input::Opened { link });
        let (link, frame, _) = rig.sent_one();
        rig.at(2_010).answer(link, frame, no(Code::NotYours));
        rig.at(now).ask(claim(12_000), 5_000);
        let (link, frame, _) = rig.sent_one();
        rig.answer(link, frame, granted(5, 12_000));
        assert_eq!(rig.is_held(), believed, "claimed at {now} ms");
    }
}

#[test]
fn late_extend_does_not_undo_a_release() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.at(100).ask(extend(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(101).ask(release(5), 5_000);
    rig.at(102).answer(link, frame, granted(5, 12_000));
    assert!(!rig.is_held());
}

#[test]
fn reported_end_of_the_grant_ends_belief() {
    for code in [Code::Lost, Code::StaleToken, Code::NotYours] {
        let mut rig = Rig::connected(1);
        rig.won(5);
        rig.at(100).ask(extend(5), 5_000);
        let (link, frame, _) = rig.sent_one();
        rig.answer(link, frame, no(code));
        assert!(!rig.is_held(), "{code}");
        assert!(matches!(rig.over(5), Some(End::Lost(problem)) if problem.code == code));
    }
}

#[test]
fn ending_grant_is_held_until_safe_until() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.at(100).ask(extend(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, no(Code::Ending));
    assert!(rig.at(11_761).is_held());
    assert!(!rig.at(11_762).is_held());
}

#[test]
fn auto_extend_runs_every_third_of_the_ttl() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.input(keep(5));
    for round in 1..=20 {
        assert!(rig.at(round * 4_000 - 1).sent().is_empty(), "too early");
        let (link, frame, call) = rig.at(round * 4_000).sent_one();
        assert!(
            matches!(call, Call::Extend(extend) if extend.token == 5 && extend.instance == Some(INSTANCE))
        );
        rig.answer(link, frame, granted(5, 12_000));
        assert!(rig.is_held());
    }
}

#[test]
fn slow_claim_is_extended_immediately() {
    let mut rig = Rig::connected(1);
    rig.ask(claim(3_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    for ms in [400, 900, 1_400, 1_900] {
        rig.at(ms).input(Input::Heard { link: LinkId(link) });
    }
    rig.at(2_100).answer(link, frame, granted(5, 3_000));
    rig.sent();
    rig.input(keep(5));
    assert!(matches!(rig.sent_one().2, Call::Extend(_)));
}

#[test]
fn auto_extend_stops_at_safe_until() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.input(keep(5));
    rig.at(4_000).sent_one();
    assert!(rig.at(11_761).is_held());
    rig.at(11_762);
    assert!(!rig.is_held());
    assert_eq!(rig.over(5), Some(End::Expired));
    rig.sent();
    let late = rig.at(60_000).sent();
    assert!(late.iter().all(|(_, _, call)| !matches!(call, Call::Extend(_))), "{late:?}");
}

#[test]
fn auto_extend_confirms_immediately() {
    let mut rig = Rig::connected(1);
    rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    let Reply::Granted(mut grant) = granted(5, 12_000) else { panic!() };
    grant.confirmed = false;
    rig.at(10).answer(link, frame, Reply::Granted(grant));
    assert!(!rig.is_held());
    rig.input(keep(5));
    let (link, frame, _) = rig.sent_one();
    rig.at(20).answer(link, frame, granted(5, 12_000));
    assert!(rig.is_held());
}

#[test]
fn extend_restores_a_locally_expired_grant() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    assert!(!rig.at(24_000).is_held());
    assert_eq!(rig.over(5), Some(End::Expired));
    rig.ask(extend(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.at(24_010).answer(link, frame, granted(5, 12_000));
    assert!(rig.at(24_000 + 11_761).is_held());
    assert!(!rig.at(24_000 + 11_762).is_held());
}

#[test]
fn release_or_loss_ends_an_expired_grant_permanently() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.at(24_000).ask(release(5), 5_000);
    assert!(rig.saw(&Effect::Over { token: 5, why: End::LetGo }));

    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.at(24_000).ask(extend(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, lost_since(5, "expired", 9_000));
    let lost = |end: &Effect| matches!(end, Effect::Over { token: 5, why: End::Lost(_) });
    assert!(rig.saw_any(lost), "the loss was not reported");
}

#[test]
fn later_grant_ends_the_previous_belief() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    // Not held any more, but not given up either.
    rig.at(12_000).ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, granted(8, 12_000));
    assert_eq!(rig.over(5), Some(End::Replaced(8)));
}

#[test]
fn unauthenticated_extend_does_not_end_the_grant() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.input(keep(5));
    let (link, frame, _) = rig.at(4_000).sent_one();
    rig.answer(link, frame, no(Code::Unauthenticated));
    assert!(rig.at(5_499).is_held() && rig.sent().is_empty(), "the retry follows an eighth of the ttl later");
    let (link, frame, call) = rig.at(5_500).sent_one();
    assert!(matches!(call, Call::Extend(_)));
    rig.answer(link, frame, granted(5, 12_000));
    assert!(rig.at(17_000).is_held());
}

// A grant after its automatic extend at 4 s was refused with `ending`. Also returns the frame that
// reads the reason.
fn ending() -> (Rig, (u64, u64)) {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.input(keep(5));
    let (link, frame, _) = rig.at(4_000).sent_one();
    rig.answer(link, frame, no(Code::Ending));
    let (link, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Get(_)));
    assert!(rig.saw(&Effect::Doomed { token: 5, why: End::Revoked(None) }));
    (rig, (link, frame))
}

#[test]
fn revoked_grant_ends_at_safe_until_with_the_reason() {
    let (mut rig, (link, frame)) = ending();
    let Reply::Lease(mut seen) = lease(Some((5, "h"))) else { panic!() };
    if let Some(held) = &mut seen.held {
        held.ending = Some("drill".to_owned());
    }
    rig.answer(link, frame, Reply::Lease(seen));
    let why = End::Revoked(Some("drill".to_owned()));
    assert!(rig.saw(&Effect::Doomed { token: 5, why: why.clone() }));
    assert!(rig.at(11_761).is_held() && rig.sent().is_empty(), "it is not extended any more");
    assert!(!rig.at(11_762).is_held());
    assert_eq!(rig.over(5), Some(why));
}

#[test]
fn revocation_is_reported_without_a_reason() {
    let (mut rig, (link, frame)) = ending();
    rig.answer(link, frame, lease(None));
    rig.at(11_762);
    assert_eq!(rig.over(5), Some(End::Revoked(None)));
}

#[test]
fn refused_extend_becomes_the_reason_at_expiry() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.input(keep(5));
    let (link, frame, _) = rig.at(4_000).sent_one();
    rig.answer(link, frame, no(Code::BadTtl));
    assert!(rig.at(11_761).is_held() && rig.sent().is_empty());
    rig.at(11_762);
    assert!(matches!(rig.over(5), Some(End::Lost(problem)) if problem.code == Code::BadTtl));
}

#[test]
fn lost_grant_reports_its_history() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.input(keep(5));
    let (link, frame, _) = rig.at(4_000).sent_one();
    rig.answer(link, frame, lost_since(5, "revoked", 100));
    let Some(End::Lost(problem)) = rig.over(5) else { panic!("{:?}", rig.over(5)) };
    assert_eq!(problem.end.map(|end| end.why), Some("revoked".to_owned()));
}
