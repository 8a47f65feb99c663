//! Direct acquires of a pool, whose slots can arrive confirmed.

use api::calls::{Call, Reply};
use api::wire::{self, Code};

use super::rig::*;
use crate::machine::OpId;
use crate::machine::steps::Input;

fn asking() -> (Rig, OpId) {
    let mut rig = Rig::connected(1);
    let Call::Acquire(acquire) = acquire(None) else { panic!() };
    let op = rig.ask(Call::Acquire(wire::Acquire { slots: Some(3), direct: Some(true), ..acquire }), 62_000);
    (rig, op)
}

fn slot(confirmed: bool) -> Reply {
    Reply::Granted(wire::Grant { slot: Some(1), confirmed, ..grant_of("a/1", 5) })
}

#[test]
fn slot_needs_a_confirmation_only_if_its_answer_is_late() {
    for (at, is_late) in [(10, false), (20_000, true)] {
        let (mut rig, _) = asking();
        assert!(matches!(rig.at(at).respond(slot(true)), Call::Acquire(it) if it.direct == Some(true)));
        assert_eq!((rig.held().is_empty(), rig.sent().len()), (is_late, usize::from(is_late)));
    }
}

#[test]
fn slot_that_arrives_after_the_cancel_is_released() {
    let (mut rig, op) = asking();
    let (link, frame, _) = rig.sent_one();
    rig.input(Input::Abandon { op });
    rig.respond(Reply::Cancelled);
    rig.answer(link, frame, slot(true));
    assert!(rig.held().is_empty() && matches!(rig.sent_one().2, Call::Release(it) if it.token == 5));
}

#[test]
fn slot_that_arrives_during_the_close_is_released() {
    let (mut rig, _) = asking();
    rig.machine.withdraw(crate::Instant::ZERO, &mut Vec::new());
    rig.respond(slot(true));
    assert!(rig.held().is_empty() && matches!(rig.sent_one().2, Call::Release(it) if it.token == 5));
}

#[test]
fn released_slot_is_not_believed_again() {
    let (mut rig, _) = asking();
    rig.respond(slot(false));
    rig.respond(no(Code::Ending));
    let [(link, release, _), (_, again, _)] = rig.sent()[..] else { panic!() };
    rig.answer(link, release, released(5));
    rig.answer(link, again, slot(true));
    assert!(rig.held().is_empty());
}
