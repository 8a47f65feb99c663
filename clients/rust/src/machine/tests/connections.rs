//! Endpoint selection, failover and connection errors.

use api::calls::{Call, Reply, ServerFrame};
use api::wire::{self, Code, Going, Push};

use super::rig::*;
use crate::machine::LinkId;
use crate::machine::steps::{Effect, Input};
use crate::{Error, Unavailable};

#[test]
fn endpoints_are_tried_in_order_and_all_failures_reported() {
    let mut rig = Rig::new(3);
    let op = rig.ask_ready();
    for n in 0..3 {
        let opens = rig.opens();
        assert_eq!(opens.len(), 1);
        assert_eq!(opens[0].1, n);
        assert!(rig.result(op).is_none());
        rig.input(Input::Lost { link: opens[0].0, cause: format!("cause {n}") });
    }
    let message = rig.failure(op).to_string();
    for n in 0..3 {
        assert!(message.contains(&format!("m{n}:7400 (cause {n})")), "{message}");
    }
}

#[test]
fn refused_connection_fails_over() {
    let mut rig = Rig::new(2);
    let op = rig.ask_ready();
    let link = rig.opening();
    rig.input(Input::Lost { link, cause: "connection refused".to_owned() });
    let link = rig.opening();
    rig.input(Input::Opened { link });
    assert!(rig.result(op).is_some_and(|result| result.is_ok()));
}

#[test]
fn unsent_call_is_unavailable_with_all_causes() {
    let mut rig = Rig::new(1);
    let op = rig.ask(claim(12_000), 1_000);
    while rig.result(op).is_none() {
        for (link, _) in rig.opens() {
            rig.lose(link.0);
        }
        let wake = rig.machine.next_wake().map_or(1_000, |at| at.as_nanos() / 1_000_000 + 1);
        rig.at(wake);
    }
    let Unavailable::Unreachable(tries) = rig.unavailable(op) else { panic!("{}", rig.failure(op)) };
    assert_eq!(tries.len(), 1);
    assert_eq!(tries[0].cause, "cut");
}

#[test]
fn rejected_extend_does_not_wait_for_the_go_away_delay() {
    let mut rig = Rig::connected(2);
    rig.won(5);
    rig.ask(extend(5), 5_000);
    let (link, frame, _) = rig.sent_one();
    let going = Going { why: "no quorum".to_owned(), reconnect_after_ms: 1_400 };
    rig.input(Input::Answer { link: LinkId(link), frame: ServerFrame::push(Push::Going(going)) });
    rig.answer(link, frame, no_after(Code::Behind, 200));
    assert!(rig.at(199).opens().is_empty());
    assert_eq!(rig.at(200).opens().len(), 1);
}

#[test]
fn going_moves_the_session_after_the_given_delay() {
    let mut rig = Rig::connected(2);
    rig.opens();
    let going = Going { why: "draining".to_owned(), reconnect_after_ms: 400 };
    rig.input(Input::Answer { link: LinkId(1), frame: ServerFrame::push(Push::Going(going)) });
    assert!(rig.at(399).opens().is_empty());
    rig.ask(claim(12_000), 5_000);
    let (on, frame, _) = rig.sent_one();
    assert_eq!(on, 1);
    let (link, endpoint) = rig.at(400).opens()[0];
    assert_eq!(endpoint, 1);
    rig.answer(1, frame, granted(5, 12_000));
    rig.input(Input::Opened { link });
    assert!(rig.saw(&Effect::Close { link: LinkId(1) }));
    rig.ask(extend(5), 5_000);
    assert_eq!(rig.sent_one().0, link.0);
}

#[test]
fn going_is_ignored_with_one_endpoint() {
    let mut rig = Rig::connected(1);
    rig.opens();
    let going = Going { why: "draining".to_owned(), reconnect_after_ms: 400 };
    rig.input(Input::Answer { link: LinkId(1), frame: ServerFrame::push(Push::Going(going)) });
    assert!(rig.at(400).opens().is_empty());
    rig.ask(claim(12_000), 5_000);
    assert_eq!(rig.sent_one().0, 1);
}

#[test]
fn session_that_every_member_sends_away_connects_only_for_calls() {
    let mut rig = Rig::connected(2);
    for link in 1..=3 {
        let going = Going { why: "full".to_owned(), reconnect_after_ms: 400 };
        rig.input(Input::Answer { link: LinkId(link), frame: ServerFrame::push(Push::Going(going)) });
        rig.lose(link);
        assert_eq!(rig.at(link * 400).opens().len(), usize::from(link < 3));
        rig.input(Input::Opened { link: LinkId(link + 1) });
    }
    assert_eq!(rig.at(9_000).opens(), []);
    rig.ask(wait(), 60_000);
    rig.at(9_000).reopen();
    rig.respond(no_after(Code::Overloaded, 500));
    assert!(rig.at(10_999).sent().is_empty());
    rig.at(13_000).respond(no(Code::BadRequest));
    // A call that would time out in that pause is retried sooner.
    rig.ask(wait(), 1_500);
    rig.respond(no_after(Code::Overloaded, 500));
    rig.at(13_500).respond(no(Code::BadRequest));
    // That connection has lasted, so its loss is an ordinary one.
    rig.lose(4);
    assert_eq!(rig.at(13_750).opens().len(), 1);
}

#[test]
fn stopping_is_tried_again_through_another_endpoint() {
    let mut rig = Rig::connected(2);
    rig.opens();
    rig.ask(claim(12_000), 5_000);
    let (on, frame, _) = rig.sent_one();
    rig.answer(on, frame, no(Code::Stopping));
    let (link, endpoint) = rig.at(250).opens()[0];
    assert_eq!(endpoint, 1);
    rig.input(Input::Opened { link });
    assert_eq!(rig.sent_one().0, link.0);
}

#[test]
fn call_stays_if_no_other_endpoint_is_reachable() {
    let mut rig = Rig::connected(2);
    rig.opens();
    rig.ask(claim(12_000), 5_000);
    let (on, frame, _) = rig.sent_one();
    rig.answer(on, frame, no(Code::Late));
    let (other, _) = rig.at(0).opens()[0];
    rig.lose(other.0);
    assert_eq!(rig.sent_one().0, on);
}

/// A session with five endpoints, whose extend has had no response at the first for 2 s.
fn unanswered() -> Rig {
    let mut rig = Rig::connected(5);
    rig.won(5);
    rig.ask(extend(5), 10_000);
    rig.sent_one();
    assert_eq!(rig.at(2_000).opens(), [(LinkId(2), 1)]);
    rig
}

#[test]
fn silent_endpoints_are_raced_and_the_losers_closed() {
    let mut rig = unanswered();
    assert_eq!(rig.at(2_499).opens(), []);
    assert_eq!(rig.at(3_000).opens(), [(LinkId(3), 2), (LinkId(4), 3)]);
    rig.input(Input::Opened { link: LinkId(3) });
    assert_eq!(rig.sent_one().0, 3);
    assert!([2, 4].iter().all(|link| rig.saw(&Effect::Close { link: LinkId(*link) })));
    assert_eq!(rig.at(4_900).opens(), []);
}

#[test]
fn call_returns_to_a_silent_link_only_after_all_other_endpoints() {
    let mut rig = unanswered();
    for link in 2..=5 {
        assert!(rig.sent().is_empty());
        rig.lose(link);
    }
    assert_eq!(rig.sent_one().0, 1);
}

#[test]
fn extend_dials_its_only_endpoint_four_times_at_once() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.lose(1);
    rig.at(250).lose(2);
    rig.ask(extend(5), 10_000);
    rig.opens();
    assert_eq!(rig.at(5_000).opens().len(), 4);
    rig.lose(3);
    assert_eq!(rig.at(5_500).opens(), [(LinkId(7), 0)]);
    rig.input(Input::Opened { link: LinkId(7) });
    assert_eq!(rig.sent_one().0, 7);
    assert!([4, 5, 6].iter().all(|link| rig.saw(&Effect::Close { link: LinkId(*link) })));
}

#[test]
fn session_without_a_grant_dials_an_endpoint_once_at_a_time() {
    let mut rig = Rig::new(1);
    rig.machine.avoid_silent_members();
    rig.ask(claim(12_000), 10_000);
    assert_eq!(rig.at(9_000).opens().len(), 1);
}

#[test]
fn acquire_that_times_out_on_a_free_lease_stays_at_its_member() {
    let mut rig = Rig::connected(2);
    rig.ask(acquire(None), 62_000);
    let undecided = wire::Problem { revision: Some(9), ..wire::Problem::new(Code::NoLeader, "it is free") };
    rig.respond(Reply::Error(undecided));
    assert_eq!(rig.at(1_000).opens(), []);
    assert_eq!(rig.sent_one().0, 1);
}

#[test]
fn mismatched_reply_closes_the_connection() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 5_000);
    let (on, frame, _) = rig.sent_one();
    rig.answer(on, frame, released(5));
    assert!(rig.saw(&Effect::Close { link: LinkId(on) }));
    assert!(rig.at(5_000).is_unknown(op));
}

#[test]
fn an_idle_link_is_pinged_and_a_silent_one_replaced() {
    let mut rig = Rig::connected(1);
    rig.opens();
    let link = LinkId(1);
    assert!(!rig.at(19_999).saw(&Effect::Ping { link }));
    assert!(rig.at(20_000).saw(&Effect::Ping { link }));
    assert!(!rig.at(29_999).saw(&Effect::Close { link }));
    assert!(rig.at(30_000).saw(&Effect::Close { link }));
    assert_eq!(rig.at(30_250).opens().len(), 1);
}

#[test]
fn unreadable_push_fails_the_only_call_in_flight() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(claim(12_000), 5_000);
    let problem = wire::Problem::new(Code::BadRequest, "no JSON");
    rig.input(Input::Answer { link: LinkId(1), frame: ServerFrame::push(Push::Unreadable(problem.clone())) });
    assert_eq!(rig.failure(op), Error::Refused(problem));
}

#[test]
fn close_makes_only_sent_writes_unknown() {
    let mut rig = Rig::connected(1);
    let left = rig.ask(claim(12_000), 5_000);
    let read = rig.ask(wait(), 5_000);
    rig.lose(1);
    let Call::Claim(mut other) = claim(12_000) else { panic!() };
    other.name = "b".to_owned();
    let never_left = rig.ask(Call::Claim(other), 5_000);
    rig.input(Input::Close);
    assert!(rig.is_unknown(left));
    assert_eq!(rig.unavailable(read), Unavailable::Closed);
    assert_eq!(rig.unavailable(never_left), Unavailable::Closed);
}

/// Refuses every connection until `until_ms`, and gives the longest pause between two tries after
/// `from_ms`.
fn longest_pause(rig: &mut Rig, mut now_ms: u64, from_ms: u64, until_ms: u64) -> u64 {
    let (mut last, mut longest) = (None, 0);
    while now_ms < until_ms {
        for (link, _) in rig.opens() {
            if let Some(last) = last.filter(|last| *last >= from_ms) {
                longest = longest.max(now_ms - last);
            }
            last = Some(now_ms);
            rig.lose(link.0);
        }
        let wake = rig.machine.next_wake().map_or(until_ms, |at| at.as_nanos() / 1_000_000 + 1);
        now_ms = wake.max(now_ms);
        rig.at(now_ms);
    }
    longest
}

#[test]
fn reconnects_stay_fast_while_a_grant_may_exist() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.opens();
    rig.at(1_000).lose(1);
    // Belief ended at 11,762 ms. But if the member is down, the lease clock has stopped too.
    let longest = longest_pause(&mut rig, 1_000, 12_000, 23_000);
    assert!(longest > 0 && longest <= 1_502, "{longest} ms until the next try");
    // At 23,762 ms the session forgets the grant, unless the caller extends it.
    assert!(longest_pause(&mut rig, 23_000, 40_000, 200_000) > 4_000);
    rig.ask(extend(5), 600_000);
    let longest = longest_pause(&mut rig, 200_000, 211_000, 400_000);
    assert!(longest > 0 && longest <= 1_502, "{longest} ms until the next try");
}

/// A session that has failed over to the second of three endpoints.
fn away() -> Rig {
    let mut rig = Rig::new(3);
    rig.ask_ready();
    let link = rig.opening();
    rig.lose(link.0);
    let link = rig.opening();
    rig.input(Input::Opened { link });
    rig.opens();
    rig
}

/// Advances to `to` while keeping the connection alive. Returns the connection attempts.
fn go_on(rig: &mut Rig, from: u64, to: u64, link: LinkId) -> Vec<(LinkId, usize)> {
    for ms in (from..=to).step_by(5_000) {
        rig.at(ms).input(Input::Heard { link });
    }
    rig.opens()
}

#[test]
fn session_returns_to_its_first_endpoint() {
    let mut rig = away();
    assert_eq!(go_on(&mut rig, 0, 25_000, LinkId(2)), []);
    let (link, endpoint) = go_on(&mut rig, 30_000, 60_000, LinkId(2))[0];
    assert_eq!(endpoint, 0);
    rig.input(Input::Opened { link });
    assert!(rig.saw(&Effect::Close { link: LinkId(2) }));
    rig.ask(extend(5), 5_000);
    let (on, frame, _) = rig.sent_one();
    assert_eq!(on, link.0);
    rig.answer(on, frame, no(Code::Lost));
    assert_eq!(go_on(&mut rig, 60_000, 300_000, link), [], "it is at home");
}

#[test]
fn return_to_a_draining_home_backs_off() {
    let mut rig = Rig::connected(2);
    rig.opens();
    let (mut now, mut home, mut away) = (0, LinkId(1), Vec::new());
    for _ in 0..4 {
        let going = Going { why: "draining".to_owned(), reconnect_after_ms: 100 };
        rig.input(Input::Answer { link: home, frame: ServerFrame::push(Push::Going(going)) });
        let (other, endpoint) = rig.at(now + 100).opens()[0];
        assert_eq!(endpoint, 1);
        rig.input(Input::Opened { link: other });
        let left_at = now;
        home = loop {
            now += 5_000;
            rig.at(now).input(Input::Heard { link: other });
            if let Some((link, endpoint)) = rig.opens().first() {
                assert_eq!(*endpoint, 0);
                break *link;
            }
        };
        rig.input(Input::Opened { link: home });
        away.push(now - left_at);
    }
    // The first delay is 30 to 60 s, and it doubles each time.
    for (round, away) in away.iter().enumerate() {
        let least = 30_000 << round;
        assert!((least..=2 * least + 10_000).contains(away), "round {round}: {away} ms");
    }
    // A long stay at home resets the backoff.
    for _ in 0..12 {
        now += 5_000;
        rig.at(now).input(Input::Heard { link: home });
    }
    rig.input(Input::Lost { link: home, cause: "reset".to_owned() });
    now += 1_000;
    let (other, _) = rig.at(now).opens()[0];
    rig.input(Input::Opened { link: other });
    let left_at = now;
    while rig.at(now).opens().is_empty() {
        now += 5_000;
        rig.at(now).input(Input::Heard { link: other });
        assert!(now - left_at <= 70_000, "it is not home after {} ms", now - left_at);
    }
}

#[test]
fn unreachable_home_does_not_disturb_calls() {
    let mut rig = away();
    for round in 0..3 {
        let (link, endpoint) = go_on(&mut rig, round * 60_000, (round + 1) * 60_000, LinkId(2))[0];
        assert_eq!(endpoint, 0);
        let op = rig.ask(extend(5), 1_000);
        let (on, frame, _) = rig.sent_one();
        assert_eq!(on, 2, "the current connection stays in use");
        rig.answer(on, frame, no(Code::Lost));
        rig.failure(op);
        rig.lose(link.0);
    }
    // The failed returns home must not delay an ordinary reconnect.
    rig.lose(2);
    assert_eq!(rig.at(180_250).opens().len(), 1);
}
