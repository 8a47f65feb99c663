//! A program written against the Rust client of release ead7e687. It must keep behaving the same.
//! Never change it. An `address` is that of a new server.

use std::future::pending;
use std::time::{Duration, UNIX_EPOCH};

use tenure_client::api::wire;
use tenure_client::testing::TestServer;
use tenure_client::{
    Acquire, Endpoint, Error, Job, Once, OnceOptions, Options, ScheduledRun, Session, Term, TimeUnit,
};
use tokio::sync::Notify;

const TTL: Duration = Duration::from_secs(120);
const HOUR: Duration = Duration::from_secs(3600);
const MARGIN: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(60);
const CRON: &str = "* * * * *";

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

/// After this report, the schedule catches up instead of waiting for the next minute.
async fn report_earlier_run(session: &Session, name: &str) {
    let guard = session.without_direct_acquires().hold_as_standby(acquire(name)).await.unwrap();
    let report = wire::Report {
        namespace: "default".to_owned(),
        name: name.to_owned(),
        token: guard.token(),
        instance: Some(guard.instance()),
        occurrence: "2020-01-01T00:00".to_owned(),
        started_at_ms: 1_577_836_800_000,
        cron: Some(CRON.to_owned()),
        zone: Some("UTC".to_owned()),
        ..wire::Report::default()
    };
    session.call(wire::Call::Report(report), PATIENCE).await.unwrap();
    guard.release().await.unwrap();
}

pub async fn schedules_catch_up_and_shut_down(address: &str) {
    let session = open(address);
    report_earlier_run(&session, "tick").await;
    let schedule = session.schedule("tick", CRON, "UTC").namespace("default").holder("a").ttl(TTL);
    let schedule = schedule.catch_up(HOUR).max_time(HOUR).at_most_once(false).stop_margin(MARGIN);
    let shutdown = Notify::new();
    let mut runs = Vec::new();
    let work = |run: ScheduledRun| {
        runs.push(run.clone());
        shutdown.notify_one();
        async move {
            run.cancelled().await;
            Ok::<_, Error>(())
        }
    };
    schedule.run(shutdown.notified(), work).await.unwrap();
    assert_eq!(runs.len(), 1);
    let millis = runs[0].scheduled_at().duration_since(UNIX_EPOCH).unwrap().as_millis();
    let minute: TimeUnit = "minute".parse().unwrap();
    assert_eq!(format!("{}Z", runs[0].key()), minute.key_at(millis.try_into().unwrap()));
}

pub async fn timed_out_jobs_run_again(address: &str) {
    let session = open(address);
    let options = OnceOptions::default().stop_margin(MARGIN);
    let limited = options.max_time(Duration::from_millis(10));
    let job = due(session.once_for(acquire("migrate"), "v1", limited).await).unwrap();
    job.cancelled().await;
    assert!(job.is_cancelled());
    job.finish().await.unwrap_err();
    let job = due(session.once_for(acquire("migrate"), "v1", options).await).unwrap();
    assert!(!job.is_cancelled());
    job.finish().await.unwrap();
}

pub async fn failed_work_ends_lead(address: &str) {
    let session = open(address);
    let election = session.election("e").namespace("n").ttl(TTL).stop_margin(MARGIN);
    let work = async |_: Term| {
        assert!(election.health().connected);
        Err::<(), Box<dyn std::error::Error>>("failure".into())
    };
    assert_eq!(election.lead(pending::<()>(), work).await.unwrap_err().to_string(), "failure");
}

pub async fn kit_attaches_to_a_shared_server(address: &str) {
    let server = TestServer::attach(address).unwrap();
    server.stop().unwrap_err();
    let namespace = server.namespace().unwrap().as_str().to_owned();
    assert_ne!(namespace, "default");
    let session = server.session().await.unwrap();
    let _guard = session.hold(Acquire { namespace: namespace.clone(), ..acquire("a") }).await.unwrap();
    server.lose("a").await.unwrap();
    assert!(session.get(&namespace, "a").await.unwrap().held.is_none());
}
