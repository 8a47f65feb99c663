//! A program written against the Rust client of release 11062400. It must keep behaving the same.
//! Never change it. An `address` is that of a new server.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tenure_client::api::wire;
use tenure_client::testing::{FakeLease, TestServer};
use tenure_client::{
    Acquire, Claim, Code, Endpoint, Error, GetQueue, Grant, Job, JobEnd, Once, OnceOptions, Options, Revoke,
    Session, Term, TimeUnit, marker_name,
};

const TTL: Duration = Duration::from_secs(120);
const HOUR: Duration = Duration::from_secs(3600);
const PATIENCE: Duration = Duration::from_secs(60);

fn open(address: &str) -> Session {
    let options = Options { deadline: PATIENCE, ..Options::new(Endpoint::parse_list(address).unwrap()) };
    Session::open(options).unwrap().with_holder("h")
}

fn acquire(name: &str) -> Acquire {
    Acquire { ttl: TTL, ..Acquire::new(name, "h") }
}

fn due(once: Result<Once, Error>) -> Option<Job> {
    match once.unwrap() {
        Once::Due(job) => Some(job),
        Once::Done(_) => None,
    }
}

/// Fails unless this instance holds the grant.
async fn extend_as(session: &Session, grant: &Grant, instance: u64) -> Result<wire::Reply, Error> {
    let extend = wire::Extend {
        namespace: grant.namespace().to_owned(),
        name: grant.name().to_owned(),
        token: grant.token(),
        instance: Some(instance),
        ..wire::Extend::default()
    };
    session.call(wire::Call::Extend(extend), PATIENCE).await
}

pub async fn session_instance_holds_the_leases(address: &str) {
    let other = open(address);

    let read_afterwards = open(address);
    let guard = read_afterwards.hold(acquire("a")).await.unwrap();
    extend_as(&other, guard.grant(), read_afterwards.instance()).await.unwrap();
    let refused = extend_as(&other, guard.grant(), other.instance()).await;
    assert!(matches!(refused, Err(Error::Refused(problem)) if problem.code == Code::NotYours));

    let read_before = open(address);
    let instance = read_before.instance();
    for name in ["b", "c"] {
        let grant = read_before.acquire(acquire(name)).await.unwrap();
        extend_as(&other, &grant, instance).await.unwrap();
    }

    let session = open(address);
    let claim = |name: &str| session.claim(Claim { ttl: TTL, ..Claim::new(name, "h") });
    let grants = [claim("d").await.unwrap(), claim("e").await.unwrap()];
    assert!(matches!(claim("d").await, Err(Error::Refused(problem)) if problem.by_you == Some(true)));
    for grant in &grants {
        extend_as(&session, grant, session.instance()).await.unwrap();
        extend_as(&other, grant, grant.instance()).await.unwrap();
    }
}

pub async fn occurrences_run_once(address: &str) {
    let session = open(address);
    assert_eq!(TimeUnit::every(HOUR / 4).unwrap().key_at(1_798_255_200_000), "2026-12-26T03:15Z");
    let options = || OnceOptions::default().remember(48 * HOUR);
    let job = due(session.once_each(acquire("nightly"), TimeUnit::DAY, options()).await).unwrap();
    let key = job.key().unwrap().to_owned();
    job.fail().await.unwrap();
    let job = due(session.once_for(acquire("nightly"), &key, options()).await).unwrap();
    job.finish().await.unwrap();
    assert!(session.get("default", &marker_name("nightly", &key).unwrap()).await.unwrap().cooldown.is_some());

    for (key, at_most_once, end) in
        [("v1", true, JobEnd::FAILED), ("v2", false, JobEnd::FAILED.count_as_done())]
    {
        let run = || session.once_for(acquire("migrate"), key, options().at_most_once(at_most_once));
        due(run().await).unwrap().end(end).await.release.unwrap();
        assert!(due(run().await).is_none());
    }
}

pub async fn tasks_of_one_session_queue(address: &str) {
    let session = open(address);
    let first = session.try_hold(acquire("a")).await.unwrap();
    let shared = session.clone();
    let second = tokio::spawn(async move { shared.hold_queued(acquire("a")).await });
    let queue = GetQueue { namespace: "default".to_owned(), name: "a".to_owned(), limit: None };
    while session.queue(queue.clone()).await.unwrap().total == 0 {}
    first.release().await.unwrap();
    assert_eq!(second.await.unwrap().unwrap().token(), 2);
}

pub async fn candidates_lead_again_after_a_revoke(address: &str) {
    let session = open(address);
    assert_eq!(session.default_holder().await.unwrap(), "h");
    let election = session.election("e").namespace("n").holder("a").ttl(TTL).value("1");
    let mut observer = election.observe();
    assert!(observer.next().await.unwrap().is_none());
    let term = election.campaign().await.unwrap();
    assert_eq!(observer.next().await.unwrap().unwrap().token, term.token());
    election.proclaim("2").await.unwrap();
    assert_eq!(election.leader().await.unwrap().unwrap().value.unwrap(), "2");
    election.resign().await.unwrap();
    term.cancelled().await;

    let terms = AtomicU64::new(0);
    let work = async |term: Term| {
        assert!(election.health().leading);
        if terms.fetch_add(1, Ordering::SeqCst) == 0 {
            let revoke = Revoke {
                namespace: "n".to_owned(),
                name: "e".to_owned(),
                token: term.token(),
                ..Revoke::default()
            };
            session.revoke(revoke).await?;
            term.cancelled().await;
        }
        Ok::<_, Error>(term.token())
    };
    assert_eq!(election.lead(std::future::pending::<()>(), work).await.unwrap(), Some(3));
    assert_eq!(election.lead(std::future::ready(()), work).await.unwrap(), None);
}

/// `program` is the path of the `tenure` binary.
pub async fn kit_takes_leases_away(program: &str) {
    let server = TestServer::start_program(program).unwrap();
    server.stop().unwrap();
    server.resume().unwrap();
    for session in [server.session().await.unwrap(), Session::open(server.options()).unwrap()] {
        let guard = session.hold(acquire("a")).await.unwrap();
        server.lose_in("default", "a").await.unwrap();
        guard.lost().await;
    }

    let fake = FakeLease::new("a", 7);
    let term = fake.term();
    term.set_value("1").await.unwrap();
    fake.revoke("maintenance");
    term.cancelled().await;
    assert_eq!((term.token(), fake.value().as_deref()), (7, Some("1")));
    let fake = FakeLease::new("nightly", 8);
    fake.occurrence("v1").finish().await.unwrap();
    assert!(fake.is_released());
}
