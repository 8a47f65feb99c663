//! A release with a cooldown, and the cleanup after it fails.

use api::wire::{self, Call, Code, Reply};

use super::rig::*;

/// The cooldown of the session's own release, after the caller's release got `reply`.
fn cooldown_of_cleanup(reply: Reply) -> Option<u64> {
    let mut rig = Rig::connected(1);
    rig.won(5);
    let Call::Release(release) = release(5) else { panic!() };
    let op = rig.ask(Call::Release(wire::Release { cooldown_ms: Some(60_000), ..release }), 100);
    assert!(!rig.is_held());
    rig.respond(reply);
    rig.at(100).failure(op);
    rig.respond(lease(Some((5, "h"))));
    let Call::Release(cleanup) = rig.respond(released(5)) else { panic!() };
    assert!(rig.machine.leases.is_empty());
    cleanup.cooldown_ms
}

#[test]
fn cleanup_repeats_the_cooldown() {
    for code in [Code::Unknown, Code::NoLeader, Code::Unauthenticated] {
        assert_eq!(cooldown_of_cleanup(no_after(code, 1_000)), Some(60_000), "{code}");
    }
}

#[test]
fn cleanup_omits_a_refused_cooldown() {
    assert_eq!(cooldown_of_cleanup(no(Code::Version)), None);
}
