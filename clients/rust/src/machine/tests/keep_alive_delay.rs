//! Which extends may wait for others.

use api::calls::Call;
use api::wire::Code;

use super::rig::*;
use crate::machine::steps::Input;

/// A session that keeps a lease of 12 s alive. Its first extend is due at 4 s.
fn keeping() -> Rig {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.input(Input::Keep {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        token: 5,
        instance: None,
    });
    rig
}

fn patience_ms(call: Call) -> Option<u64> {
    let Call::Extend(extend) = call else { panic!("not an extend: {call:?}") };
    extend.patience_ms
}

#[test]
fn keep_alive_is_delayed() {
    assert_eq!(patience_ms(keeping().at(4_000).respond(granted(5, 12_000))), Some(240));
}

#[test]
fn retry_is_not_delayed() {
    let mut rig = keeping();
    rig.at(4_000).respond(no(Code::Overloaded));
    assert_eq!(patience_ms(rig.at(5_000).sent_one().2), None);
}

#[test]
fn explicit_extend_is_not_delayed() {
    let mut rig = keeping();
    rig.at(100).ask(extend(5), 60_000);
    assert_eq!(patience_ms(rig.sent_one().2), None);
}

#[test]
fn keep_alive_close_to_its_deadline_is_not_delayed() {
    let mut rig = keeping();
    // The process was paused, and so sends its first attempt late.
    rig.machine.handle(crate::Instant::from_millis(6_000), Input::Wake, &mut rig.seen);
    assert_eq!(patience_ms(rig.sent_one().2), None);
}
