//! Jobs, pools, lease sets and values.

use std::pin::pin;
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{self, Code, Problem};
use futures_util::FutureExt as _;
use serde_json::{Value, json};
use tenure_client::{Acquire, Error, Guard, Job, LeaseSet, Once, OnceOptions, Options, Session, Unavailable};

use crate::member::*;

const MARKER: &str = "a/for/k";
const REMEMBER_MS: u64 = 100_000;

fn acquire() -> Acquire {
    Acquire { ttl: Duration::from_secs(600), ..Acquire::new("a", "h") }
}

fn reply(json: Value) -> Reply {
    serde_json::from_value(json).unwrap()
}

fn grant(name: &str, token: u64) -> wire::Grant {
    let Reply::Granted(grant) = granted(name, token, 600_000) else { panic!() };
    grant
}

fn released(token: u64) -> Reply {
    Reply::Released(wire::Released { token })
}

fn welcome() -> Reply {
    reply(json!({"welcome": {"version": 1, "server": "test", "cluster": "c", "member": "1"}}))
}

fn cooldown(why: &str, remaining_ms: u64) -> Reply {
    let Reply::Error(problem) = lost(4, why, None) else { panic!() };
    Reply::Error(Problem { code: Code::Cooldown, remaining_ms: Some(remaining_ms), ..problem })
}

fn code<T: std::fmt::Debug>(result: Result<T, Error>) -> Code {
    let Err(Error::Refused(problem)) = result else { panic!("{result:?}") };
    problem.code
}

/// Runs `work` while the member sends `replies`. Returns its output and the calls.
async fn exchange<T>(peer: &mut Peer, work: impl Future<Output = T>, replies: &[Reply]) -> (T, Vec<Call>) {
    tokio::join!(work, async {
        let mut calls = Vec::new();
        while let Some(reply) = replies.get(calls.len()) {
            let frame = peer.frame().await.unwrap();
            if !matches!(frame.call, Call::Hello(_)) {
                peer.reply(frame.id, reply.clone()).await;
                calls.push(frame.call);
            }
        }
        calls
    })
}

/// Runs `work` while the member accepts every call. Returns its output and the calls.
async fn accept_all<T>(peer: &mut Peer, work: impl Future<Output = T>) -> (T, Vec<Call>) {
    let token_of = |name: &str| if name == MARKER { 4 } else { 5 };
    let mut calls = Vec::new();
    let member = async {
        while let Some(frame) = peer.frame().await {
            let reply = match &frame.call {
                Call::Hello(_) => welcome(),
                Call::Get(get) => lease(&get.name),
                Call::Acquire(it) => Reply::Granted(grant(&it.name, token_of(&it.name))),
                Call::Extend(it) => Reply::Granted(grant(&it.name, it.token)),
                Call::Release(it) => released(it.token),
                Call::ReportAttempt(_) => Reply::Done,
                call => panic!("unexpected call: {call:?}"),
            };
            calls.push(frame.call);
            peer.reply(frame.id, reply).await;
        }
        std::future::pending().await
    };
    let output = tokio::select! { biased; output = in_time(work) => output, never = member => never };
    (output, calls)
}

/// The name and the cooldown of each release.
fn releases(calls: &[Call]) -> Vec<(&str, Option<u64>)> {
    let releases = calls.iter().filter_map(|call| if let Call::Release(it) = call { Some(it) } else { None });
    releases.map(|it| (it.name.as_str(), it.cooldown_ms)).collect()
}

fn job_options() -> OnceOptions {
    OnceOptions::default().remember(Duration::from_millis(REMEMBER_MS))
}

async fn once(session: &Session, timeout: Option<Duration>) -> Result<Once, Error> {
    session.once_for(Acquire { timeout, ..acquire() }, "k", job_options()).await
}

async fn due_job(session: &Session, peer: &mut Peer, margin_s: u64) -> Job {
    let options = job_options().stop_margin(Duration::from_secs(margin_s));
    let (started, _) = accept_all(peer, session.once_for(acquire(), "k", options)).await;
    let Ok(Once::Due(job)) = started else { panic!("{started:?}") };
    job
}

#[tokio::test]
async fn finished_job_starts_a_cooldown_and_dropped_job_does_not() {
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let job = due_job(&session, &mut peer, 0).await;
    let (result, calls) = accept_all(&mut peer, job.finish()).await;
    assert_eq!((result, releases(&calls)), (Ok(()), vec![(MARKER, Some(REMEMBER_MS)), ("a", None)]));

    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    drop(due_job(&session, &mut peer, 0).await);
    let ((), calls) = exchange(&mut peer, async {}, &[Reply::Done, released(4), released(5)]).await;
    assert_eq!(releases(&calls), [(MARKER, None), ("a", None)]);
}

#[tokio::test]
async fn job_is_not_started_unless_its_cooldown_is_within_the_limit() {
    let limited = |limit| {
        let Reply::Lease(lease) = lease("a") else { panic!() };
        Reply::Lease(Box::new(wire::Lease { release_cooldown_ms_max: Some(limit), ..*lease }))
    };
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    for (read, expected) in [(limited(REMEMBER_MS - 1), Code::BadTtl), (no(Code::Forbidden), Code::Forbidden)]
    {
        assert_eq!(code(exchange(&mut peer, once(&session, None), &[read]).await.0), expected);
    }
    let replies = [limited(REMEMBER_MS), cooldown("released", 1)];
    assert!(matches!(exchange(&mut peer, once(&session, None), &replies).await.0, Ok(Once::Done(_))));
}

#[tokio::test]
async fn refused_cooldown_is_reported_after_a_plain_release() {
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let guard =
        exchange(&mut peer, session.hold(acquire()), &[Reply::Granted(grant("a", 5))]).await.0.unwrap();
    // The program exits right after the error.
    let run = async {
        let result = guard.release_with_cooldown(Duration::from_secs(60)).await;
        session.close().await;
        result
    };
    let (result, calls) = exchange(&mut peer, run, &[no(Code::BadTtl), lease("a"), released(5)]).await;
    assert_eq!(code(result), Code::BadTtl);
    assert!(matches!(&calls[2], Call::Release(it) if it.cooldown_ms.is_none()), "{calls:?}");
}

#[tokio::test]
async fn job_that_outlasts_the_close_records_its_success() {
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let job = due_job(&session, &mut peer, 0).await;
    session.clone().close().await;
    let refused = session.hold(Acquire::new("b", "h")).await;
    assert!(matches!(refused, Err(Error::Unavailable(Unavailable::Closed))), "{refused:?}");
    let (result, calls) = accept_all(&mut peer, job.finish()).await;
    assert!(result.is_ok(), "{result:?}");
    assert_eq!(releases(&calls), [(MARKER, Some(REMEMBER_MS)), ("a", None)]);
    assert!(peer.frame().await.is_none(), "the session then closes");
}

#[tokio::test]
async fn job_waits_for_the_cluster_beyond_the_deadline() {
    let member = Member::start().await;
    let deadline = Duration::from_millis(50);
    let session = Session::open(Options { deadline, ..options(vec![member.endpoint()]) }).unwrap();
    let member = async {
        // This read starts after `once`, so the deadline of that call has passed too.
        session.get("default", "a").await.unwrap_err();
        let mut peer = member.accept().await;
        exchange(&mut peer, async {}, &[lease("a"), cooldown("released", 50_000)]).await;
        std::future::pending().await
    };
    let result = tokio::select! { biased; result = once(&session, None) => result, never = member => never };
    assert!(matches!(result, Ok(Once::Done(_))), "{result:?}");
}

#[tokio::test]
async fn job_that_has_seen_its_loss_is_no_success() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let job = due_job(&session, &mut peer, 0).await;
    clock.pass(Duration::from_secs(600));
    job.lost().await;
    let (result, calls) = accept_all(&mut peer, job.finish()).await;
    assert!(releases(&calls).iter().all(|(_, cooldown_ms)| cooldown_ms.is_none()), "{calls:?}");
    let Some(Call::ReportAttempt(end)) = calls.iter().find(|it| matches!(it, Call::ReportAttempt(_))) else {
        panic!("{calls:?}")
    };
    assert_eq!(end.report.outcome.as_deref(), Some("terminated"));
    assert_eq!(code(result), Code::Lost);
}

#[tokio::test]
async fn job_that_has_polled_its_loss_is_no_success() {
    let checks: [fn(&Job, &Session) -> bool; 3] = [
        |job, _| job.is_held(),
        |job, _| !job.remaining().is_zero(),
        |job, session| job.safe_until() > Some(session.now()),
    ];
    for may_continue in checks {
        let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
        let job = due_job(&session, &mut peer, 0).await;
        assert!(may_continue(&job, &session) && !job.is_cancelled());
        clock.pass(Duration::from_secs(600));
        assert!(!may_continue(&job, &session));
        assert_eq!(code(accept_all(&mut peer, job.finish()).await.0), Code::Lost);
    }
}

#[tokio::test]
async fn occurrence_does_not_start_within_its_margin() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let session = session.with_deadline(Duration::from_secs(600));
    let options = OnceOptions::default().at_most_once(true).stop_margin(Duration::from_secs(300));
    let script = async {
        exchange(&mut peer, async {}, &[lease("a")]).await;
        peer.grant(5).await;
        peer.grant(6).await;
        let (report, Call::ReportAttempt(_)) = peer.call().await else { panic!("no report") };
        clock.pass(Duration::from_secs(300));
        peer.reply(report, Reply::Done).await;
        loop {
            if let Call::Release(release) = peer.call().await.1 {
                break release;
            }
        }
    };
    tokio::select! {
        result = session.once_for(acquire(), "k", options) => panic!("{result:?}"),
        release = in_time(script) => assert_eq!(release.cooldown_ms, None),
    }
}

#[tokio::test]
async fn margin_cancels_a_held_job_for_good() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let job = due_job(&session, &mut peer, 100).await;
    clock.pass(job.remaining() - Duration::from_secs(101));
    let mut pending = pin!(job.cancelled());
    assert!(!job.is_cancelled() && pending.as_mut().now_or_never().is_none());
    clock.pass(Duration::from_secs(1));
    assert!(job.is_cancelled() && job.is_held());
    // This wakes the session, which then extends.
    session.keep(job.grant());
    accept_all(&mut peer, async {
        while job.remaining() <= Duration::from_secs(500) {
            tokio::task::yield_now().await;
        }
    })
    .await;
    assert!(pending.now_or_never().is_some());
    in_time(job.until_ending()).await;
    assert_eq!(code(accept_all(&mut peer, job.finish()).await.0), Code::Lost);
}

#[tokio::test]
async fn noticed_loss_does_not_release_a_job_before_its_cooldown() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let job = due_job(&session, &mut peer, 0).await;
    clock.pass(Duration::from_secs(600));
    Guard::lost(&job).await;
    job.marker().unwrap().lost().await;
    let (result, calls) = accept_all(&mut peer, job.finish()).await;
    assert_eq!(releases(&calls)[0], (MARKER, Some(REMEMBER_MS)));
    result.unwrap();
}

#[tokio::test]
async fn job_is_not_done_after_an_expiry() {
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let replies = [lease("a"), cooldown("expired", 50_000)];
    let (result, calls) = exchange(&mut peer, once(&session, Some(Duration::ZERO)), &replies).await;
    assert!(code(result) == Code::Cooldown && matches!(calls.last(), Some(Call::Claim(_))));
}

#[tokio::test]
async fn long_timeout_waits_one_day_at_a_time() {
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let replies = [lease("a"), no(Code::StillHeld), cooldown("released", 50_000)];
    let (result, calls) =
        exchange(&mut peer, once(&session, Some(Duration::from_hours(7 * 24))), &replies).await;
    assert!(matches!(result, Ok(Once::Done(_))));
    assert!(
        matches!(&calls[..], [.., Call::Acquire(it), Call::Acquire(_)] if it.timeout_ms == Some(86_400_000))
    );
}

#[tokio::test]
async fn slot_is_released_with_the_instance_of_its_acquire() {
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let slot = wire::Grant { slot: Some(1), confirmed: false, ..grant("a/1", 5) };
    let replies = [Reply::Granted(slot), Reply::Granted(grant("a/1", 5))];
    let (guard, calls) = exchange(&mut peer, session.hold_slot(acquire(), 3), &replies).await;
    let (Ok(guard), [Call::Acquire(acquire), _]) = (guard, &calls[..]) else { panic!("{calls:?}") };
    assert_eq!(guard.slot(), Some(1));
    let (_, calls) = exchange(&mut peer, guard.release(), &[released(5)]).await;
    assert!(matches!(&calls[0], Call::Release(it) if it.instance == acquire.instance));
}

#[tokio::test]
async fn value_is_set_only_while_the_lease_is_held() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let replies = [Reply::Granted(grant("a", 5))];
    clock.pass(Duration::from_secs(1));
    let guard = exchange(&mut peer, session.hold(acquire()), &replies).await.0.unwrap();
    clock.pass(Duration::from_secs(2));
    let (result, calls) = exchange(&mut peer, guard.set_value("phase 2"), &replies).await;
    assert!(matches!(&calls[0], Call::Extend(it) if it.value.as_deref() == Some("phase 2")));
    assert_eq!((result, guard.held_for()), (Ok(()), Duration::from_secs(2)));
    clock.pass(Duration::from_secs(600));
    assert_eq!(code(guard.set_value("phase 3").await), Code::Lost);
}

#[tokio::test]
async fn lease_set_names_its_obstacle_and_is_lost_with_any_lease() {
    let (_clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let claim = || session.try_hold_all(LeaseSet::new(["b", "a"], "h"));
    let blocked = reply(json!({"error": {"code": "held", "name": "a", "message": ""}}));
    assert_eq!(exchange(&mut peer, claim(), &[blocked]).await.0.unwrap_err().name.as_deref(), Some("a"));

    let guards =
        exchange(&mut peer, claim(), &[Reply::Grants(vec![grant("b", 5), grant("a", 6)])]).await.0.unwrap();
    assert!(guards.is_held());
    let (result, _) = exchange(&mut peer, guards.named("a").unwrap().set_value(""), &[no(Code::Lost)]).await;
    assert_eq!((code(result), guards.lost().await.token, guards.is_held()), (Code::Lost, 6, false));
}
