//! An interrupted acquire returns while the cluster still keeps its place in the queue.

use api::calls::{Call, ServerFrame};
use api::wire::Code;

use super::rig::*;
use crate::machine::LinkId;
use crate::machine::steps::Input;

/// Takes the only frame that was sent, which must repeat the first acquire. Returns its id.
fn repeated(rig: &mut Rig) -> u64 {
    let (_, frame, Call::Acquire(acquire)) = rig.sent_one() else { panic!() };
    assert_eq!((acquire.holder.as_str(), acquire.instance, acquire.seq), ("h", Some(INSTANCE), Some(1)));
    frame
}

#[test]
fn pause_does_not_grow_with_the_interruptions() {
    let mut rig = Rig::connected(1);
    rig.ask(acquire(None), 60_000);
    for round in 1..=20 {
        let frame = repeated(&mut rig);
        rig.answer(1, frame, no(if round % 2 == 0 { Code::Unknown } else { Code::Stopping }));
        rig.at(round * 500);
    }
}

#[test]
fn overloaded_member_sets_the_pause() {
    let mut rig = Rig::connected(1);
    rig.ask(acquire(None), 60_000);
    rig.respond(no_after(Code::Overloaded, 3_000));
    assert!(rig.at(2_999).sent().is_empty());
    repeated(rig.at(3_000));
}

#[test]
fn waiter_leaves_a_stopping_member_promptly_and_without_a_cancel() {
    for is_answered in [true, false] {
        let mut rig = Rig::connected(2);
        rig.ask(acquire(None), 60_000);
        let frame = repeated(&mut rig);
        let going = api::wire::Going { why: "stopping".to_owned(), reconnect_after_ms: 1_500 };
        rig.input(Input::Answer { link: LinkId(1), frame: ServerFrame::push(api::wire::Push::Going(going)) });
        if is_answered {
            rig.answer(1, frame, no_after(Code::Stopping, 1_500));
        } else {
            rig.lose(1);
        }
        rig.at(500).reopen();
        repeated(&mut rig);
    }
}

#[test]
fn waiter_reconnects_quickly_for_five_seconds_and_then_backs_off() {
    let mut rig = Rig::connected(1);
    rig.ask(acquire(None), 60_000);
    rig.lose(1);
    let mut times = vec![0];
    for ms in 0..60_000 {
        for (link, _) in rig.at(ms).opens() {
            times.push(ms);
            rig.lose(link.0);
        }
    }
    let pauses = || times.windows(2).map(|pair| (pair[0], pair[1] - pair[0]));
    assert!(pauses().all(|(from, pause)| from >= 5_000 || pause <= 501), "{times:?}");
    assert!(pauses().any(|(_, pause)| pause >= 5_000), "{times:?}");
}
