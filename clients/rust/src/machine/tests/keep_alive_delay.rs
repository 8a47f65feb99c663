//! Which extends may wait for others.

use api::calls::Call;
use api::wire::Code;

use super::rig::*;
use crate::machine::steps::Input;

/// A session that keeps a lease of 12 s alive. Its first extend is due at 4 s.
fn keeping(is_offered: bool) -> Rig {
    let mut rig = Rig::new(1);
    rig.ask_ready();
    let link = rig.opening();
    if is_offered {
        rig.machine.allow_patience(link);
    }
    rig.input(Input::Opened { link });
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
fn keep_alive_is_delayed_if_the_member_offers_it() {
    for (is_offered, expected) in [(true, Some(240)), (false, None)] {
        assert_eq!(patience_ms(keeping(is_offered).at(4_000).respond(granted(5, 12_000))), expected);
    }
}

#[test]
fn retry_is_not_delayed() {
    let mut rig = keeping(true);
    rig.at(4_000).respond(no(Code::Overloaded));
    assert_eq!(patience_ms(rig.at(5_000).sent_one().2), None);
}

#[test]
fn explicit_extend_is_not_delayed() {
    let mut rig = keeping(true);
    rig.at(100).ask(extend(5), 60_000);
    assert_eq!(patience_ms(rig.sent_one().2), None);
}

#[test]
fn keep_alive_close_to_its_deadline_is_not_delayed() {
    let mut rig = keeping(true);
    // The process was paused, and so sends its first attempt late.
    rig.machine.handle(crate::Instant::from_millis(6_000), Input::Wake, &mut rig.seen);
    assert_eq!(patience_ms(rig.sent_one().2), None);
}
