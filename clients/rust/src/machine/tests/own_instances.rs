//! Acquires that have an instance of their own, so that the tasks of one session queue.

use api::calls::Call;

use super::rig::*;
use crate::machine::OpId;
use crate::machine::steps::Input;

fn ask_queued(rig: &mut Rig, value: Option<&str>) -> OpId {
    let Call::Acquire(mut acquire) = acquire(value) else { panic!() };
    rig.machine.give_own_instance(&mut acquire);
    rig.ask(Call::Acquire(acquire), 62_000)
}

#[test]
fn value_is_confirmed_by_the_instance_of_the_acquire() {
    let mut rig = Rig::connected(1);
    let op = ask_queued(&mut rig, Some("v"));
    rig.respond(unconfirmed(5));
    let Call::Claim(confirm) = rig.respond(granted(5, 12_000)) else { panic!() };
    assert_eq!((confirm.instance, confirm.seq), (Some(INSTANCE + 1), Some(2)));
    assert!(rig.granted_until(op).is_some());
}

#[test]
fn check_spares_the_grant_of_another_task() {
    let mut rig = Rig::connected(1);
    ask_queued(&mut rig, None);
    rig.respond(granted(5, 12_000));
    let waiter = ask_queued(&mut rig, None);
    rig.input(Input::Abandon { op: waiter });
    rig.sent();
    assert!(matches!(rig.at(6_500).respond(lease(Some((5, "h")))), Call::Get(_)));
    assert_eq!((rig.over(5), rig.sent()), (None, vec![]));
}
