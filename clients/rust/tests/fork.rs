//! A forked child cannot use its parent's session, and does not disturb it.
//!
//! This is the only test of its program, so no other thread holds a lock during the fork.
// promise:one-believer

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

#[allow(dead_code, reason = "the other tests use the rest")]
#[path = "session/member.rs"]
mod member;

use std::io::{Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::Watching;
use fork::Fork;
use futures_util::FutureExt as _;
use member::{claim, connected};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::Pid;
use tenure_client::{Claim, Code, Error, Guard, LossReason, Session, Watch, Watcher};
use tokio::runtime::{Builder, Runtime};

const TTL: Duration = Duration::from_secs(3_600);

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

fn new_instance() -> u64 {
    runtime().block_on(connected()).2.instance()
}

#[track_caller]
fn assert_refused<T>(call: impl Future<Output = Result<T, Error>>) {
    let result = call.now_or_never().expect("the call waits");
    assert!(matches!(result, Err(Error::Refused(problem)) if problem.code == Code::BadRequest));
}

fn use_in_child(session: Session, guard: Guard, mut watcher: Watcher) {
    assert!(!guard.is_held() && guard.safe_until().is_none() && guard.grant().is_over());
    assert!(matches!(guard.lost().now_or_never().unwrap().why, LossReason::Ended(_)));
    // Neither reads the clock, whose lock a thread of the parent may have held.
    assert_eq!((guard.held_for(), session.now().as_nanos()), (Duration::ZERO, u64::MAX));
    assert_refused(session.claim(claim("b")));
    assert_refused(session.extend(guard.grant(), TTL));
    assert_refused(session.release(guard.grant()));
    assert_refused(session.watch(Watch::default()));
    assert_refused(guard.set_value("v"));
    assert_refused(watcher.next().map(Option::unwrap));
    assert_eq!(watcher.next().now_or_never(), Some(None));
    session.close().now_or_never().unwrap();
}

#[test]
fn forked_child_holds_nothing_and_leaves_its_parent_alone() {
    let inherited = runtime();
    let (_member, mut peer, session) = inherited.block_on(connected());
    let (guard, watcher) = inherited.block_on(async {
        let (grant, _) = tokio::join!(session.claim(Claim { ttl: TTL, ..claim("a") }), peer.grant(7));
        let (watcher, ()) = tokio::join!(session.watch(Watch::default()), async {
            let (id, _) = peer.call().await;
            peer.reply(id, Reply::Watching(Watching { revision: 1 })).await;
        });
        (session.guard(grant.unwrap()), watcher.unwrap())
    });
    // This call is queued, but not sent before the fork.
    let (caller, grant) = (session.clone(), guard.grant().clone());
    let mut extend = Box::pin(caller.extend(&grant, TTL));
    assert!(extend.as_mut().now_or_never().is_none());

    let (mut reader, mut writer) = std::io::pipe().unwrap();
    let Fork::Parent(child) = fork::fork().unwrap() else {
        let result = catch_unwind(AssertUnwindSafe(|| {
            writer.write_all(&new_instance().to_be_bytes()).unwrap();
            assert!(matches!(extend.now_or_never(), Some(Err(Error::Unknown(_)))));
            use_in_child(session, guard, watcher);
            inherited.block_on(tokio::task::yield_now());
            drop(inherited);
        }));
        std::process::exit(result.is_err().into());
    };
    let child = Pid::from_raw(child);
    assert_eq!(waitpid(child, None), Ok(WaitStatus::Exited(child, 0)));
    let mut instance = [0; 8];
    reader.read_exact(&mut instance).unwrap();
    assert_ne!(u64::from_be_bytes(instance), new_instance(), "two sessions would share their grants");

    inherited.block_on(async {
        assert!(tokio::join!(extend, peer.grant(7)).0.is_ok() && guard.is_held());
        let (_, next) = tokio::join!(session.claim(claim("c")), peer.grant(8));
        assert!(matches!(next, Call::Claim(claim) if claim.name == "c"), "the child has sent a call");
    });
}
