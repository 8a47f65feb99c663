//! A release with a cooldown, and the cleanup after it fails.

use api::calls::{Call, Reply};
use api::wire::{self, Code};

use super::rig::*;
use crate::machine::steps::Input;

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
fn release_with_a_cooldown_reconnects_every_second() {
    let mut rig = Rig::connected(1);
    rig.won(5);
    rig.lose(1);
    let Call::Release(release) = release(5) else { panic!() };
    for second in 1..90 {
        // The belief has long ended, and the pauses have grown to 10 s.
        if second == 60 {
            rig.ask(Call::Release(wire::Release { cooldown_ms: Some(60_000), ..release.clone() }), 60_000);
        }
        let opens = rig.at(second * 1_000).opens();
        assert!(second < 60 || !opens.is_empty(), "no attempt in second {second}");
        for (link, _) in opens {
            rig.lose(link.0);
        }
    }
}

/// The unanswered attempt leaves a check, which finds the grant after the belief has ended.
#[test]
fn cleanup_leaves_a_reserved_grant_to_its_caller() {
    for is_reserved in [false, true] {
        let mut rig = Rig::connected(1);
        rig.ask(claim(1_000), 60_000);
        rig.sent();
        rig.lose(1);
        rig.at(250).reopen();
        rig.respond(granted(5, 1_000));
        if is_reserved {
            rig.machine.reserve("default", "a", 5, None);
        }
        let mut second = 0;
        let (link, frame, _) = loop {
            second += 1;
            assert!(second < 100, "the lease was not checked");
            rig.at(second * 1_000).input(Input::Heard { link: crate::machine::LinkId(2) });
            if let Some(check) = rig.sent().pop() {
                break check;
            }
        };
        rig.answer(link, frame, lease(Some((5, "h"))));
        assert_eq!(rig.sent().is_empty(), is_reserved);
        if is_reserved {
            let (namespace, name) = ("default".to_owned(), "a".to_owned());
            rig.input(Input::Disown { namespace, name, token: 5, instance: None });
            assert!(matches!(rig.sent_one().2, Call::Release(_)));
        }
    }
}

#[test]
fn cleanup_omits_a_refused_cooldown() {
    assert_eq!(cooldown_of_cleanup(no(Code::BadTtl)), None);
}
