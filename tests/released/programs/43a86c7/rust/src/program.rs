//! A program written against the Rust client of release 43a86c7. It must keep behaving the same.
//! Never change it. An `address` is that of a new server.

use std::time::Duration;

use tenure_client::api::{rules, wire};
use tenure_client::{
    Acquire, Claim, ClusterBinding, Code, Count, Endpoint, Error, History, LeaseSet, List, LossReason, Once,
    Options, Period, Pin, Revocation, Revoke, Session, Step, StepOutput, Transfer, Unpin, Watch, What, fetch,
};

const TTL: Duration = Duration::from_secs(120);
const HOUR: Duration = Duration::from_secs(3600);
const PATIENCE: Duration = Duration::from_secs(60);

fn options(address: &str) -> Options {
    Options { deadline: PATIENCE, ..Options::new(Endpoint::parse_list(address).unwrap()) }
}

async fn connect(address: &str) -> Session {
    Session::connect(options(address)).await.unwrap()
}

fn claim(name: &str) -> Claim {
    Claim { ttl: TTL, ..Claim::new(name, "h") }
}

fn acquire(name: &str, holder: &str) -> Acquire {
    Acquire { ttl: TTL, ..Acquire::new(name, holder) }
}

fn refusal(error: Error) -> Code {
    match error {
        Error::Refused(problem) => problem.code,
        Error::Unavailable(_) | Error::Unknown(_) => panic!("not a refusal: {error}"),
    }
}

pub async fn grants_are_extended_and_transferred(address: &str) {
    let session = connect(address).await;
    let namespace = || "default".to_owned();
    let watch = Watch { namespace: namespace(), name: Some("a".to_owned()), ..Watch::default() };
    let mut watcher = session.watch(watch).await.unwrap();
    let grant = session.claim(claim("a")).await.unwrap();
    assert_eq!((grant.namespace(), grant.name(), grant.token(), grant.slot()), ("default", "a", 1, None));
    assert_eq!(grant.instance(), session.instance());
    let event = watcher.next().await.unwrap().unwrap();
    assert!(matches!(event.what, What::Granted(granted) if granted.token == 1));
    let grant = session.extend(&grant, 2 * TTL).await.unwrap();
    assert_eq!((grant.ttl(), grant.is_held()), (2 * TTL, true));
    assert_eq!(session.check("default", "a", 1).await.unwrap().holder, "h");

    let (name, entity) = (|| "a".to_owned(), || "machine-0".to_owned());
    let pin = Pin { namespace: namespace(), name: name(), entity: entity(), ..Pin::default() };
    session.pin(pin).await.unwrap();
    assert_eq!(session.list(List::default()).await.unwrap().leases[0].pins[0].entity, entity());
    let unpin = Unpin { namespace: namespace(), name: name(), entity: entity(), ..Unpin::default() };
    session.unpin(unpin).await.unwrap();
    assert_eq!(session.count(Count::default()).await.unwrap().held, 1);

    session.transfer(&grant, Transfer { force: true, ..Transfer::to("h2") }).await.unwrap();
    assert!(grant.is_over());
    let history = History { namespace: namespace(), name: Some(name()), ..History::default() };
    let ends = session.history(history).await.unwrap().ends;
    assert_eq!(ends.last().unwrap().end.why, "transferred");
    assert!(session.wait("default", "b", None, Some(PATIENCE)).await.unwrap().revision > 0);
    session.close().await;
}

pub async fn guards_publish_values_and_see_a_revoke(address: &str) {
    let (session, other) = (connect(address).await, connect(address).await);
    let guard = session.hold(acquire("a", "h1")).await.unwrap();
    assert_eq!(refusal(other.try_hold(acquire("a", "h2")).await.unwrap_err()), Code::Held);
    guard.set_value("here").await.unwrap();
    let held = other.get("default", "a").await.unwrap().held.unwrap();
    assert_eq!((held.value.as_deref(), held.held_for_ms.is_some()), (Some("here"), true));
    assert!(guard.is_held() && guard.ending().is_none() && guard.held_for() > Duration::ZERO);

    let (namespace, name, why) = ("default".to_owned(), "a".to_owned(), "maintenance".to_owned());
    let revoke = Revoke { namespace, name, token: guard.token(), why, now: true, ..Revoke::default() };
    assert!(matches!(other.revoke(revoke).await.unwrap(), Revocation::Ended(_)));
    assert_eq!(refusal(guard.set_value("there").await.unwrap_err()), Code::Lost);
    let loss = tokio::time::timeout(PATIENCE, guard.lost()).await.unwrap();
    assert!(matches!(loss.why, LossReason::Ended(_)), "{loss}");
    assert_eq!((loss.token, loss.why.reason()), (guard.token(), Some("maintenance")));
}

pub async fn jobs_run_once(address: &str) {
    let session = connect(address).await;
    session.require_cluster_version(rules::LOCKS_SINCE).await.unwrap();
    let period = Period::new(HOUR).unwrap();
    match session.once(acquire("job", "h1"), period).await.unwrap() {
        Once::Due(job) => job.finish().await.unwrap(),
        Once::Done(problem) => panic!("the job has not run: {problem}"),
    }
    match session.once(acquire("job", "h2"), period).await.unwrap() {
        Once::Due(_) => panic!("the job has run"),
        Once::Done(problem) => assert_eq!(problem.end.unwrap().holder, "h1"),
    }
    let guard = session.hold(acquire("year", "h")).await.unwrap();
    guard.release_with_cooldown(366 * 24 * HOUR).await.unwrap();
    assert_eq!(refusal(session.claim(claim("year")).await.unwrap_err()), Code::Cooldown);
}

pub async fn pools_and_sets_are_held(address: &str) {
    let (session, other) = (connect(address).await, connect(address).await);
    let first = session.hold_slot(acquire("gpu", "h"), 2).await.unwrap();
    let second = session.hold_slot(acquire("gpu", "h"), 2).await.unwrap();
    assert_eq!((first.slot(), second.slot(), second.grant().name()), (Some(0), Some(1), "gpu/1"));
    assert!(second.pool_warning().is_none());

    let set = |names: [&str; 2]| LeaseSet::new(names, "h").namespace("bank").ttl(TTL);
    let guards = session.hold_all(set(["b", "a"]).value(Some("v".to_owned())).timeout(None)).await.unwrap();
    assert!(guards.is_held() && guards.len() == 2);
    assert_eq!(guards.named("a").unwrap().grant().namespace(), "bank");
    let failure = other.try_hold_all(set(["c", "b"])).await.unwrap_err();
    assert_eq!((failure.name.as_deref(), refusal(failure.error.clone())), (Some("b"), Code::Held));
    guards.release().await.unwrap();
    assert!(other.try_hold_all(set(["c", "b"])).await.unwrap().is_held());
}

pub async fn wire_calls_and_downloads_work(address: &str) {
    let first = connect(address).await;
    assert_eq!(first.count(Count::default()).await.unwrap().held, 0);
    let cluster = first.cluster().unwrap().to_string();
    let binding = ClusterBinding { cluster: Some(cluster), on_foreign: None };
    let session = Session::connect_in(options(address), binding).await.unwrap();
    let grant = session.claim(claim("a")).await.unwrap();
    let outputs = session.bulk(vec![Step::Release(grant), Step::Claim(claim("b"))]).await.unwrap();
    assert!(matches!(outputs[..], [Ok(StepOutput::Released), Ok(StepOutput::Granted(_))]), "{outputs:?}");
    let get = wire::Get { namespace: "default".to_owned(), name: "b".to_owned(), ..wire::Get::default() };
    let reply = session.call(wire::Call::Get(get), PATIENCE).await.unwrap();
    assert!(matches!(&reply, wire::Reply::Lease(lease) if lease.held.is_some()), "{reply:?}");

    let mut download =
        fetch(&options(address).endpoints, (None, None), "/v1/backup", PATIENCE).await.unwrap();
    let mut bytes = 0;
    while let Some(piece) = download.piece(PATIENCE).await.unwrap() {
        bytes += piece.len();
    }
    assert!(bytes > 0);
}
