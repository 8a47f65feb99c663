//! Attempt timeouts, backoff, and retries of reads.

use api::calls::{Call, Reply};
use api::wire::{self, Code};

use super::rig::*;
use crate::Unavailable;
use crate::machine::LinkId;
use crate::machine::steps::{Effect, Input};

#[test]
fn attempt_fails_over_after_a_sixth_of_the_ttl_or_2_s() {
    for (ttl_ms, hedge_delay_ms) in [(60_000, 2_000), (12_000, 2_000), (6_000, 1_000), (1_200, 200)] {
        let mut rig = Rig::connected(3);
        rig.ask(claim(ttl_ms), 5_000);
        let (first, _, _) = rig.sent_one();
        rig.opens();
        assert!(rig.at(hedge_delay_ms - 1).opens().is_empty(), "ttl {ttl_ms}: too early");
        let opens = rig.at(hedge_delay_ms).opens();
        assert_eq!(opens.len(), 1, "ttl {ttl_ms}");
        assert_eq!(opens[0].1, 1, "the next endpoint");
        rig.input(Input::Opened { link: opens[0].0 });
        let (second, _, _) = rig.sent_one();
        assert_ne!(first, second);
    }
}

#[test]
fn late_response_on_the_previous_connection_counts() {
    let mut rig = Rig::connected(2);
    let op = rig.ask(claim(12_000), 8_000);
    let (first_link, first_frame, _) = rig.sent_one();
    let (link, _) = rig.at(2_000).opens()[0];
    rig.input(Input::Opened { link });
    assert!(!rig.saw(&Effect::Close { link: LinkId(first_link) }), "a response is still outstanding");
    rig.at(2_100).answer(first_link, first_frame, granted(5, 12_000));
    assert!(rig.result(op).is_some_and(|result| result.is_ok()) && rig.is_held());
    assert!(rig.saw(&Effect::Close { link: LinkId(first_link) }), "the drained connection must close");
}

#[test]
fn response_counts_after_several_retries() {
    let mut rig = Rig::connected(3);
    rig.won(5);
    let op = rig.ask(extend(5), 11_000);
    let (first_link, first_frame, _) = rig.sent_one();
    rig.opens();
    for ms in [2_000, 4_000, 6_000] {
        let (link, _) = rig.at(ms).opens()[0];
        rig.input(Input::Opened { link });
    }
    assert!(rig.at(8_999).opens().is_empty(), "all endpoints are slow, so the timeout grows");
    rig.answer(first_link, first_frame, granted(5, 12_000));
    assert!(rig.result(op).is_some_and(|result| result.is_ok()));
}

#[test]
fn claim_with_a_short_ttl_stops_replacing_connections() {
    let mut rig = Rig::connected(3);
    rig.ask(claim(1_200), 30_000);
    rig.opens();
    let mut opened = 0;
    for ms in (0..10_000).step_by(50) {
        for (link, _) in rig.at(ms).opens() {
            rig.input(Input::Opened { link });
            opened += 1;
        }
    }
    assert_eq!(opened, 12, "three each after 0.2, 0.4, 0.8 and 1.6 s");
}

#[test]
fn attempt_timeout_follows_two_slow_responses() {
    let mut rig = Rig::connected(3);
    rig.won(5);
    rig.opens();
    for answered_at in [1_400, 2_800] {
        rig.ask(extend(5), 11_000);
        rig.at(answered_at).respond(granted(5, 12_000));
    }
    rig.ask(extend(5), 11_000);
    assert!(rig.at(5_599).opens().is_empty());
    assert_eq!(rig.at(5_600).opens().len(), 1);
}

#[test]
fn single_endpoint_reconnects_only_if_the_connection_is_dead() {
    let mut rig = Rig::connected(1);
    rig.ask(claim(12_000), 30_000);
    rig.sent_one();
    rig.opens();
    let link = LinkId(1);
    rig.at(2_000);
    assert!(rig.saw(&Effect::Ping { link }));
    rig.input(Input::Heard { link });
    rig.at(9_000);
    assert!(!rig.saw(&Effect::Close { link }), "the server is slow, not gone");
    assert!(rig.sent().is_empty(), "no resend on a working connection");

    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.ask(extend(5), 30_000);
    rig.sent_one();
    rig.at(4_000);
    assert!(rig.saw(&Effect::Close { link }), "the ping was not answered");
    let link = rig.at(5_000).opening();
    rig.input(Input::Opened { link });
    rig.sent_one();
}

#[test]
fn extend_backoff_is_at_most_an_eighth_of_the_ttl() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.at(100).ask(extend(5), 11_000);
    let mut last = 100;
    let mut longest = 0;
    for ms in 100..11_000 {
        for (link, frame, _) in rig.at(ms).sent() {
            longest = longest.max(ms - last);
            last = ms;
            rig.answer(link, frame, no(Code::NoLeader));
        }
    }
    assert!(longest > 0 && longest <= 12_000 / 8, "a pause of {longest} ms");
}

#[test]
fn reconnect_backoff_is_at_most_an_eighth_of_the_ttl() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.lose(1);
    let mut last = 0;
    let mut longest = 0;
    for ms in 0..11_000 {
        for (link, _) in rig.at(ms).opens() {
            longest = longest.max(ms - last);
            last = ms;
            rig.lose(link.0);
        }
    }
    assert!(last > 9_000 && longest <= 12_000 / 8, "a pause of {longest} ms, the last try at {last} ms");
}

#[test]
fn without_grants_reconnects_slow_down_to_ten_seconds() {
    let mut rig = Rig::connected(1);
    rig.lose(1);
    let mut at = Vec::new();
    for ms in 0..120_000 {
        for (link, _) in rig.at(ms).opens() {
            at.push(ms);
            rig.lose(link.0);
        }
    }
    let pauses: Vec<u64> = at.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(pauses.iter().all(|pause| (125..=10_000).contains(pause)), "{pauses:?}");
    assert!(pauses.last() >= Some(&5_000), "{pauses:?}");
}

#[test]
fn unanswered_read_is_unavailable() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(Call::Count(wire::Count::default()), 1_000);
    rig.sent_one();
    let cause = rig.at(1_000).unavailable(op);
    assert!(matches!(cause, Unavailable::Unanswered { endpoint, .. } if endpoint == "m0:7400"));
}

#[test]
fn wait_survives_a_reconnect() {
    let mut rig = Rig::connected(2);
    let op = rig.ask(wait(), 3_600_000);
    let (first, _, _) = rig.sent_one();
    rig.opens();
    assert!(rig.at(15_000).opens().is_empty(), "a wait has no attempt timeout");
    rig.lose(first);
    let link = rig.at(16_000).opening();
    rig.input(Input::Opened { link });
    let (on, frame, call) = rig.sent_one();
    assert!(matches!(call, Call::Wait(wait) if wait.after == Some(3)));
    rig.answer(on, frame, Reply::Free(wire::Free { revision: 4 }));
    assert!(rig.result(op).is_some_and(|result| result.is_ok()));
}

#[test]
fn an_abandoned_wait_is_cancelled() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(wait(), 3_600_000);
    let (_, frame, _) = rig.sent_one();
    rig.input(Input::Abandon { op });
    let (_, _, call) = rig.sent_one();
    assert!(matches!(call, Call::Cancel(cancel) if cancel.id == frame));
}

#[test]
fn no_attempt_outlives_its_callers_deadline() {
    let mut rig = Rig::connected(2);
    rig.ask(claim(12_000), 5_000);
    let deadline = |call: &Call| if let Call::Claim(claim) = call { claim.deadline_ms } else { None };
    assert_eq!(deadline(&rig.sent_one().2), Some(5_000));
    let (link, _) = rig.at(2_000).opens()[0];
    rig.input(Input::Opened { link });
    assert_eq!(deadline(&rig.sent_one().2), Some(3_000));
}
