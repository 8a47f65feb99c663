//! Responses that arrive after their call has ended.

use api::calls::{Call, Reply, ServerFrame};
use api::wire::{self, Code};

use super::rig::*;
use crate::machine::steps::{Effect, Input};
use crate::machine::{End, LinkId};

/// Sends a call that stalls on link 1, and lets it fail over at 2 s. Returns the stalled frame.
fn stall(rig: &mut Rig, call: Call) -> u64 {
    rig.ask(call, 5_000);
    let (_, frame, _) = rig.sent_one();
    rig.at(2_000).reopen();
    frame
}

/// A session whose claim has stalled, and has then won token 5 at another member.
fn won_elsewhere() -> (Rig, u64) {
    let mut rig = Rig::connected(2);
    let frame = stall(&mut rig, claim(12_000));
    rig.respond(granted(5, 12_000));
    (rig, frame)
}

/// The same session after the release of token 5.
fn released_elsewhere() -> (Rig, u64) {
    let (mut rig, frame) = won_elsewhere();
    rig.ask(release(5), 5_000);
    rig.respond(released(5));
    (rig, frame)
}

/// Takes the frames sent so far, and returns the tokens that they release.
fn releases(rig: &mut Rig) -> Vec<u64> {
    let token = |(_, _, call)| if let Call::Release(release) = call { Some(release.token) } else { None };
    rig.sent().into_iter().filter_map(token).collect()
}

#[test]
fn late_grant_is_released() {
    let (mut rig, frame) = released_elsewhere();
    rig.at(7_000).respond(lease(None));
    let close = Effect::Close { link: LinkId(1) };
    assert!(!rig.at(19_000).saw(&close), "the response needs its link");
    rig.answer(1, frame, granted(9, 12_000));
    assert!(matches!(rig.respond(released(9)), Call::Release(it) if it.token == 9));
    assert!(rig.saw(&close) && rig.machine.leases.is_empty());
}

#[test]
fn silent_link_is_closed_after_ten_minutes_and_the_lease_is_checked() {
    let (mut rig, _) = released_elsewhere();
    rig.at(7_000).respond(lease(None));
    let close = Effect::Close { link: LinkId(1) };
    for ms in (10_000..=600_000).step_by(10_000) {
        rig.at(ms).input(Input::Heard { link: LinkId(2) });
    }
    assert!(!rig.saw(&close));
    assert!(rig.at(602_000).saw(&close));
    assert!(matches!(rig.at(608_500).respond(lease(None)), Call::Get(_)), "the response may have been lost");
    assert!(rig.machine.leases.is_empty());
}

#[test]
fn check_waits_for_a_claim_that_may_just_have_arrived() {
    for reply in [None, Some(no(Code::Unknown))] {
        let (mut rig, frame) = released_elsewhere();
        rig.at(7_000).respond(lease(None));
        rig.at(8_000);
        match reply {
            Some(reply) => rig.answer(1, frame, reply),
            None => rig.lose(1),
        }
        assert_eq!(rig.at(14_499).sent(), [], "the deadline of 5 s and the margin count from now");
        rig.at(14_500).respond(lease(Some((9, "h"))));
        assert_eq!(releases(&mut rig), [9]);
    }
}

#[test]
fn cancelled_acquire_frees_its_link_and_its_lease() {
    let mut rig = Rig::connected(2);
    let op = rig.ask(acquire(None), 60_000);
    rig.sent_one();
    rig.input(Input::Abandon { op });
    assert!(matches!(rig.at(1_000).respond(Reply::Cancelled), Call::Cancel(_)));
    let going = wire::Going { why: "draining".to_owned(), reconnect_after_ms: 0 };
    rig.input(Input::Answer { link: LinkId(1), frame: ServerFrame::push(wire::Push::Going(going)) });
    rig.reopen();
    assert!(rig.saw(&Effect::Close { link: LinkId(1) }));
    assert_eq!(rig.at(7_499).sent(), [], "the member may have claimed until the cancel arrived");
    assert!(matches!(rig.at(7_500).respond(lease(None)), Call::Get(_)));
    assert!(rig.machine.late.is_empty() && rig.machine.leases.is_empty());
}

#[test]
fn link_that_fails_a_probe_still_reports_its_grant() {
    let mut rig = Rig::connected(1);
    rig.ask(claim(12_000), 5_000);
    let (_, frame, _) = rig.sent_one();
    rig.at(4_250).reopen();
    rig.respond(granted(5, 12_000));
    rig.ask(release(5), 5_000);
    rig.respond(released(5));
    rig.at(7_000).respond(lease(None));
    let close = Effect::Close { link: LinkId(1) };
    assert!(!rig.at(19_000).saw(&close), "the response needs its link");
    rig.answer(1, frame, granted(9, 12_000));
    assert!(releases(&mut rig) == [9] && rig.saw(&close));
}

#[test]
fn link_that_fails_an_idle_ping_still_reports_its_grant() {
    let mut rig = Rig::connected(1);
    rig.ask(claim(12_000), 1_000);
    let (_, frame, _) = rig.sent_one();
    // The member answers the check, and then falls silent.
    rig.at(2_500).respond(lease(None));
    let watching = rig.ask(watch(None), 600_000);
    rig.respond(Reply::Watching(wire::Watching { revision: 3 }));
    rig.at(32_750).reopen();
    assert!(matches!(rig.sent()[..], [(2, _, Call::Watch(_))]) && rig.watch_over(watching).is_none());
    assert!(!rig.saw(&Effect::Close { link: LinkId(1) }), "the response needs its link");
    rig.answer(1, frame, granted(9, 12_000));
    assert_eq!(releases(&mut rig), [9]);
}

#[test]
fn four_links_with_a_claim_survive_further_failovers() {
    let mut rig = Rig::connected(2);
    rig.ask(claim(12_000), 60_000);
    let (_, first, _) = rig.sent_one();
    let closed = |rig: &Rig| {
        (1..=6).filter(|link| rig.saw(&Effect::Close { link: LinkId(*link) })).collect::<Vec<_>>()
    };
    for timeout_at in [2_000, 4_000, 8_000, 12_000] {
        rig.at(timeout_at).reopen();
    }
    assert!(closed(&rig).is_empty());
    rig.at(17_000).reopen();
    assert_eq!(closed(&rig), [1]);
    assert!(rig.machine.frames.get(&first).is_none(), "a closed link delivers nothing");
    let sent = rig.sent();
    rig.answer(6, sent[4].1, granted(5, 12_000));
    assert_eq!(closed(rig.at(23_000)), [1]);
    rig.answer(2, sent[0].1, granted(9, 12_000));
    assert_eq!((releases(&mut rig), closed(&rig)), (vec![9], vec![1, 2]));
}

#[test]
fn link_stays_open_while_its_claim_is_pending() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 60_000);
    let (_, frame, _) = rig.sent_one();
    // The second connection never opens.
    assert!(!rig.at(15_000).saw(&Effect::Close { link: LinkId(1) }));
    rig.answer(1, frame, granted(5, 60_000));
    assert!(rig.granted_until(op).is_some() && rig.saw(&Effect::Close { link: LinkId(1) }));
}

#[test]
fn late_response_with_a_known_token_releases_nothing() {
    for (mut rig, frame) in [won_elsewhere(), released_elsewhere()] {
        let was_held = rig.is_held();
        rig.answer(1, frame, granted(5, 12_000));
        assert!(rig.sent().is_empty() && rig.is_held() == was_held);
    }
}

#[test]
fn late_newer_grant_ends_the_belief_in_the_older_one() {
    let (mut rig, frame) = won_elsewhere();
    rig.answer(1, frame, granted(9, 12_000));
    assert_eq!((releases(&mut rig), rig.over(5), rig.is_held()), (vec![9], Some(End::Replaced(9)), false));
}

#[test]
fn late_grant_is_released_only_if_a_pending_claim_does_not_return_it() {
    for (reply, expected) in [(granted(9, 12_000), vec![]), (no(Code::Forbidden), vec![9])] {
        let (mut rig, frame) = released_elsewhere();
        rig.ask(claim(12_000), 5_000);
        let (link, second, _) = rig.sent_one();
        rig.answer(1, frame, granted(9, 12_000));
        assert!(rig.sent().is_empty());
        rig.answer(link, second, reply);
        assert_eq!((rig.is_held(), releases(&mut rig)), (expected.is_empty(), expected));
    }
}

#[test]
fn late_grant_does_not_block_an_acquire_under_another_holder_name() {
    let (mut rig, frame) = released_elsewhere();
    let Call::Acquire(acquire) = acquire(None) else { panic!() };
    rig.ask(Call::Acquire(wire::Acquire { holder: "other".to_owned(), ..acquire }), 60_000);
    rig.answer(1, frame, granted(9, 12_000));
    assert_eq!(releases(&mut rig), [9]);
}

#[test]
fn late_grants_of_several_leases_are_released() {
    let Call::Claim(one) = claim(12_000) else { panic!() };
    let steps =
        ["a", "b"].map(|name| wire::Step::Claim(wire::Claim { name: name.to_owned(), ..one.clone() }));
    let grants = vec![grant_of("a", 8), grant_of("b", 9)];
    for (call, reply) in [
        (Call::ClaimAll(claim_of(&["a", "b"])), Reply::Grants(grants.clone())),
        (Call::Bulk(steps.to_vec()), Reply::Bulk(grants.into_iter().map(Reply::Granted).collect())),
    ] {
        let mut rig = Rig::connected(2);
        let frame = stall(&mut rig, call);
        rig.respond(no(Code::Forbidden));
        rig.answer(1, frame, reply);
        assert_eq!(releases(&mut rig), [8, 9]);
    }
}

#[test]
fn grant_that_crosses_the_cancel_of_an_acquire_is_released() {
    let slot = wire::Grant { slot: Some(1), confirmed: false, ..grant_of("a/1", 9) };
    for (slots, grant) in [(None, grant_of("a", 9)), (Some(3), slot)] {
        let mut rig = Rig::connected(1);
        let Call::Acquire(acquire) = acquire(None) else { panic!() };
        let op = rig.ask(Call::Acquire(wire::Acquire { slots, ..acquire }), 60_000);
        let (link, frame, Call::Acquire(sent)) = rig.sent_one() else { panic!() };
        rig.input(Input::Abandon { op });
        // The acquire has completed, and its response is still in the member's outbox.
        rig.respond(no(Code::NotFound));
        rig.answer(link, frame, Reply::Granted(grant.clone()));
        let Call::Release(release) = rig.respond(released(9)) else { panic!() };
        assert_eq!((release.name, release.token, release.instance), (grant.name, 9, sent.instance));
    }
}

/// The caller has chosen the instance, and may repeat the claim to get this grant.
#[test]
fn late_grant_of_another_instance_is_left_alone() {
    let mut rig = Rig::connected(1);
    let Call::Claim(claim) = claim(12_000) else { panic!() };
    rig.ask(Call::Claim(wire::Claim { instance: Some(3), seq: Some(1), ..claim }), 1_000);
    rig.at(1_000).respond(granted(9, 12_000));
    assert!(rig.sent().is_empty());
}
