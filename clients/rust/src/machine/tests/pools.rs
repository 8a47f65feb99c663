//! Acquires from a pool: their instances, confirmation and cleanup.

use api::calls::{Call, Reply};
use api::wire::{self, Code};

use super::rig::*;
use crate::machine::steps::{Effect, Input, Response};
use crate::machine::{Instance, LinkId, OpId};

/// The instance of a session's first slot.
const FIRST: Option<u64> = Some(INSTANCE + 1);

fn ask_slot(rig: &mut Rig, timeout_ms: u64) -> OpId {
    let Call::Acquire(acquire) = acquire(Some("v")) else { panic!() };
    rig.ask(Call::Acquire(wire::Acquire { slots: Some(3), timeout_ms: Some(timeout_ms), ..acquire }), 62_000)
}

fn slot(slot: u32, token: u64) -> Reply {
    let grant = grant_of(&format!("a/{slot}"), token);
    Reply::Granted(wire::Grant { slot: Some(slot), confirmed: false, hold_ms: 0, ..grant })
}

/// An acquire that has won slot 1 with token 5, and has sent its confirmation.
fn confirming() -> (Rig, OpId) {
    let mut rig = Rig::connected(1);
    let op = ask_slot(&mut rig, 60_000);
    rig.respond(slot(1, 5));
    assert!(rig.held().is_empty());
    (rig, op)
}

fn releases_slot(call: &Call) -> bool {
    matches!(call, Call::Release(it) if (it.name.as_str(), it.token, it.instance) == ("a/1", 5, FIRST))
}

#[test]
fn slot_is_confirmed_extended_and_released_by_its_instance() {
    let (mut rig, op) = confirming();
    let Call::Extend(confirm) = rig.respond(Reply::Granted(grant_of("a/1", 5))) else { panic!() };
    assert_eq!(
        (confirm.name.as_str(), confirm.instance, confirm.value.as_deref()),
        ("a/1", FIRST, Some("v"))
    );
    let Some(Ok(Response::Granted { grant, instance, .. })) = rig.result(op) else { panic!() };
    assert_eq!((grant.slot, instance, rig.held()), (Some(1), FIRST.map(Instance), vec!["a/1"]));

    let wire::Grant { namespace, name, token, .. } = grant.clone();
    rig.input(Input::Keep { namespace: namespace.clone(), name: name.clone(), token, instance });
    assert!(matches!(rig.at(4_000).respond(Reply::Granted(grant)), Call::Extend(it) if it.instance == FIRST));
    rig.input(Input::Disown { namespace, name, token, instance });
    assert!(rig.held().is_empty() && releases_slot(&rig.respond(released(5))));
    assert!(rig.machine.leases.is_empty());
}

#[test]
fn each_acquire_keeps_its_own_instance_across_a_reconnect() {
    let mut rig = Rig::connected(1);
    ask_slot(&mut rig, 60_000);
    ask_slot(&mut rig, 60_000);
    rig.lose(1);
    rig.at(300).reopen();
    let instance = |(_, _, call)| if let Call::Acquire(it) = call { it.instance } else { None };
    let instances: Vec<_> = rig.sent().into_iter().map(instance).collect();
    assert_eq!(instances, [1, 2, 1, 2].map(|n| Some(INSTANCE + n)));
}

#[test]
fn late_confirmation_can_lead_to_another_slot() {
    let (mut rig, _) = confirming();
    rig.respond(no(Code::Lost));
    assert!(
        matches!(rig.respond(slot(2, 7)), Call::Acquire(it) if (it.instance, it.seq) == (FIRST, Some(2)))
    );
    rig.respond(Reply::Granted(grant_of("a/2", 7)));
    assert_eq!(rig.held(), ["a/2"]);
}

#[test]
fn abandoned_slot_is_released() {
    let (mut rig, op) = confirming();
    let (link, frame, _) = rig.sent_one();
    rig.input(Input::Abandon { op });
    rig.answer(link, frame, Reply::Granted(grant_of("a/1", 5)));
    assert!(rig.held().is_empty() && releases_slot(&rig.sent_one().2));
}

#[test]
fn slot_is_released_if_its_confirmation_is_refused() {
    for code in [Code::Ending, Code::Forbidden] {
        let (mut rig, _) = confirming();
        rig.respond(no(code));
        assert!(releases_slot(&rig.sent()[0].2), "{code}");
    }
}

#[test]
fn grant_outside_the_pool_breaks_the_link() {
    for reply in [slot(3, 5), granted(5, 12_000)] {
        let mut rig = Rig::connected(1);
        ask_slot(&mut rig, 60_000);
        rig.respond(reply);
        assert!(rig.saw(&Effect::Close { link: LinkId(1) }) && rig.sent().is_empty());
    }
}

#[test]
fn zero_timeout_still_waits_for_a_connection() {
    let mut rig = Rig::new(1);
    ask_slot(&mut rig, 0);
    rig.at(500).reopen();
    assert!(matches!(rig.sent_one().2, Call::Acquire(it) if it.timeout_ms == Some(0)));
}
