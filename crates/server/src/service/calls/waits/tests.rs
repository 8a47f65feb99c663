//! Timed-out waits and acquires. A free lease is never reported as held.

use std::sync::mpsc;

use api::calls::{Call, Reply};
use api::wire::Wait;
use auth::identity::Caller;
use replica::Answer;

use super::*;
use crate::service::tests::{Bench, claim};

#[test]
fn timed_out_acquire_leaves_its_result_to_the_replica() {
    let bench = Bench::new();
    bench.fake.fall_silent();
    let acquire = api::wire::Acquire {
        namespace: "default".into(),
        name: "a".into(),
        holder: "h1".into(),
        ..Default::default()
    };
    let (waiting, timeout) = bench.service.acquire(&Caller::anyone(), acquire, |_| {}).unwrap();
    assert_eq!(timeout, None);
    assert_eq!(waiting.time_out(), None, "a grant may be in flight");
}

#[test]
fn timeout_errors_name_the_lease() {
    let bench = Bench::new();
    bench.granted(Call::Claim(claim("a", "h1", 1)));
    let named = "lease \"a\" in namespace \"default\"";
    let wait = Wait { namespace: "default".into(), name: "a".into(), ..Wait::default() };
    let (waiting, _) = bench.service.wait(&Caller::anyone(), &wait, |_| {}).unwrap();
    let problem = waiting.time_out().unwrap();
    assert!(problem.message.contains(named), "{problem}");
    let acquire = api::wire::Acquire {
        namespace: "default".into(),
        name: "a".into(),
        holder: "h2".into(),
        ..Default::default()
    };
    bench.fake.answer_next(Answer::NotGranted { at: Reading::default() });
    let (sender, receiver) = mpsc::channel();
    bench.service.acquire(&Caller::anyone(), acquire, sender).unwrap();
    let Reply::Error(problem) = receiver.try_recv().unwrap().reply(&mut || 0) else { panic!("no problem") };
    assert_eq!((problem.code, problem.holder.as_deref()), (Code::StillHeld, Some("h1")));
    assert!(problem.message.contains(named), "{problem}");
}

/// This happens during a new leader's grace period, when waiters get no grants.
#[test]
fn timeout_on_a_free_lease_is_unavailable_not_held() {
    let bench = Bench::new();
    bench.fake.answer_next(Answer::NotGranted { at: Reading::default() });
    let (sender, receiver) = mpsc::channel();
    let acquire = api::wire::Acquire {
        namespace: "default".into(),
        name: "a".into(),
        holder: "h1".into(),
        ..Default::default()
    };
    bench.service.acquire(&Caller::anyone(), acquire, sender).unwrap();
    let Reply::Error(problem) = receiver.try_recv().unwrap().reply(&mut || 0) else { panic!("no problem") };
    assert_eq!((problem.code, problem.holder), (Code::NoLeader, None));
    // The same holds for a wait that the replica never answers.
    bench.fake.fall_silent();
    let wait = Wait { namespace: "default".into(), name: "a".into(), ..Wait::default() };
    let (waiting, _) = bench.service.wait(&Caller::anyone(), &wait, |_| panic!("given up")).unwrap();
    assert_eq!(waiting.time_out().map(|problem| problem.code), Some(Code::NoLeader));
}

/// Another member may have the revision. Only a read barrier could decide that.
#[test]
fn timeout_at_a_lagging_member_reports_behind() {
    let bench = Bench::new();
    let wait = Wait { namespace: "default".into(), name: "a".into(), after: Some(9), ..Wait::default() };
    bench.fake.fall_silent();
    let (waiting, _) =
        bench.service.wait(&Caller::anyone(), &wait, |_| panic!("the revision does not exist")).unwrap();
    let problem = waiting.time_out().unwrap();
    assert_eq!((problem.code, problem.revision), (Code::Behind, Some(0)));
    assert!(problem.message.contains('9'), "{problem}");
}
