//! Silent members and endpoints.

use api::calls::Call;
use api::wire::Code;

use super::rig::*;
use crate::Instant;
use crate::machine::LinkId;
use crate::machine::steps::{Effect, Input, Request};

const FIRST: LinkId = LinkId(1);

fn connected() -> Rig {
    let mut rig = Rig::connected(3);
    rig.machine.avoid_silent_members();
    rig
}

fn pings(rig: &Rig) -> usize {
    rig.seen.iter().filter(|effect| matches!(effect, Effect::Ping { .. })).count()
}

#[test]
fn waiter_passes_two_silent_members_with_its_instance_and_seq() {
    let mut rig = connected();
    rig.ask(acquire(None), 62_000);
    rig.sent_one();
    assert_eq!(rig.at(2_499).opens(), []);
    assert_eq!(rig.at(3_000).opens(), [(LinkId(2), 1), (LinkId(3), 2)]);
    rig.input(Input::Opened { link: LinkId(3) });
    let (link, _, Call::Acquire(again)) = rig.sent_one() else { panic!() };
    assert_eq!((link, again.instance, again.seq), (3, Some(INSTANCE), Some(1)));
    assert_eq!(rig.machine.take_silent_endpoint().as_deref(), Some("m0:7400"));
}

#[test]
fn waiters_share_one_ping_and_answered_calls_need_none() {
    let mut rig = connected();
    rig.ask(wait(), 60_000);
    rig.at(100).ask(wait(), 60_000);
    rig.at(600).input(Input::Heard { link: FIRST });
    rig.sent();
    rig.at(1_000).ask(acquire(None), 62_000);
    rig.respond(granted(5, 12_000));
    assert_eq!(pings(rig.at(19_000)), 1);
    assert_eq!(rig.opens(), []);
}

#[test]
fn answer_to_another_call_only_delays_the_ping() {
    let mut rig = connected();
    rig.ask(claim(12_000), 5_000);
    let (link, frame, _) = rig.sent_one();
    rig.ask(wait(), 60_000);
    rig.at(300).answer(link, frame, no(Code::Held));
    assert_eq!(pings(rig.at(799)), 0);
    assert_eq!(pings(rig.at(800)), 1);
}

#[test]
fn probe_outlives_a_short_call() {
    let mut rig = connected();
    let op = rig.ask(claim(12_000), 300);
    assert!(rig.at(300).is_unknown(op));
    assert_eq!(rig.at(2_500).opens(), [(LinkId(2), 1)]);
}

#[test]
fn paused_process_does_not_blame_its_member() {
    let mut rig = connected();
    rig.ask(wait(), 60_000);
    assert_eq!(pings(rig.at(500)), 1);
    rig.resume_at(9_000);
    rig.at(9_400).input(Input::Heard { link: FIRST });
    assert_eq!(rig.at(19_000).opens(), []);
}

#[test]
fn waiter_stays_while_no_other_member_is_reachable() {
    let mut rig = connected();
    let op = rig.ask(acquire(None), 62_000);
    rig.at(2_500).lose(2);
    rig.lose(3);
    assert_eq!(rig.at(4_499).opens().len(), 2);
    assert_eq!(rig.at(4_500).opens().len(), 1);
    rig.respond(granted(5, 12_000));
    assert!(rig.granted_until(op).is_some());
}

#[test]
fn first_call_tries_every_endpoint_in_time_but_no_sooner() {
    for endpoints in [2, 4, 7] {
        for request in [Request::Ready, Request::Call(acquire(None))] {
            let mut rig = Rig::new(endpoints);
            rig.machine.avoid_silent_members();
            rig.request(request, 5_000);
            assert_eq!(rig.at(2_999).opens().len(), endpoints - 1);
            assert_eq!(rig.at(3_000).opens()[0].1, endpoints - 1);
        }
    }
}

#[test]
fn new_endpoint_is_tried_at_once_and_must_belong_to_the_cluster() {
    for (cluster, is_used) in [("own", true), ("other", false)] {
        let mut rig = Rig::belonging(3, "own");
        rig.lose(1);
        let (silent, _) = rig.at(250).opens()[0];
        rig.machine.set_endpoints(Instant::from_millis(250), vec!["new:7400".to_owned()], &mut rig.seen);
        assert!(rig.saw(&Effect::Close { link: silent }));
        rig.at(250).reopen();
        rig.welcome(cluster, &[]);
        assert_eq!(rig.machine.link().is_some(), is_used);
    }
}

#[test]
fn probe_repeats_after_each_ttl_of_silence() {
    let mut rig = connected();
    rig.ask(acquire(None), 62_000);
    rig.at(600).input(Input::Heard { link: FIRST });
    assert_eq!(pings(rig.at(12_599)), 1);
    assert_eq!(pings(rig.at(12_600)), 2);
    rig.at(12_700).input(Input::Heard { link: FIRST });
    assert_eq!(pings(rig.at(24_700)), 3);
    assert_eq!(rig.at(26_699).opens(), []);
    assert_eq!(rig.at(26_700).opens(), [(LinkId(2), 1)]);
}

#[test]
fn answer_to_a_later_call_does_not_end_the_probes_of_a_waiter() {
    let mut rig = connected();
    rig.ask(acquire(None), 62_000);
    rig.sent();
    rig.at(600).input(Input::Heard { link: FIRST });
    rig.at(2_000).ask(wait(), 60_000);
    rig.respond(no(Code::BadRequest));
    assert_eq!(pings(rig.at(13_999)), 1);
    assert_eq!(pings(rig.at(14_000)), 2);
}

#[test]
fn waiter_dials_its_only_endpoint_again_while_its_member_is_silent() {
    let mut rig = Rig::connected(1);
    rig.machine.avoid_silent_members();
    rig.ask(acquire(None), 62_000);
    assert_eq!(rig.at(3_000).opens(), [(LinkId(2), 0), (LinkId(3), 0)]);
}

#[test]
fn overdue_extend_dials_its_only_endpoint_at_once() {
    let mut rig = Rig::connected(1);
    rig.machine.avoid_silent_members();
    rig.won(5);
    rig.ask(extend(5), 10_000);
    rig.sent_one();
    assert_eq!(rig.at(1_999).opens(), []);
    assert_eq!(rig.at(2_500).opens(), [(LinkId(2), 0), (LinkId(3), 0)]);
    // The first dial times out. The extend returns to its connection, but the dials go on.
    rig.at(4_000).opens();
    rig.lose(2);
    assert_eq!(rig.sent_one().0, 1);
    assert_eq!(rig.opens(), [(LinkId(6), 0)]);
    // After a pause of the process, all dials time out at once.
    rig.resume_at(6_000);
    for link in 3..=6 {
        rig.lose(link);
    }
    assert_eq!(rig.at(7_500).opens().len(), 4);
    rig.input(Input::Opened { link: LinkId(7) });
    assert_eq!(rig.sent_one().0, 7);
}
