//! A program written against the Rust client of release 386727de. It must keep behaving the same.
//! Never change it. An `address` is that of a new server.

use std::time::{Duration, UNIX_EPOCH};

use tenure_client::api::calls::{Call, PauseJob, RegisterJob, Reply, RunJob};
use tenure_client::api::wire::ListJobs;
use tenure_client::testing::{FiredRun, TestServer};
use tenure_client::{Endpoint, Options, ScheduledRun, Session, Term};
use tokio::sync::Notify;

const TTL: Duration = Duration::from_secs(120);
const MOMENT: Duration = Duration::from_millis(1);
const PATIENCE: Duration = Duration::from_secs(60);

fn open(address: &str) -> Session {
    let options = Options { deadline: PATIENCE, ..Options::new(Endpoint::parse_list(address).unwrap()) };
    Session::open(options).unwrap().with_holder("h")
}

pub async fn failed_leaders_campaign_again(address: &str) {
    let election = open(address).election("e").namespace("n").ttl(TTL).restart_after(MOMENT);
    let shutdown = Notify::new();
    let mut terms = 0;
    let work = |term: Term| {
        terms += 1;
        let is_first = terms == 1;
        let shutdown = &shutdown;
        async move {
            if is_first {
                return Err::<(), Box<dyn std::error::Error>>("failure".into());
            }
            shutdown.notify_one();
            term.cancelled().await;
            Ok(())
        }
    };
    election.lead(shutdown.notified(), work).await.unwrap();
    assert_eq!(terms, 2);
}

pub async fn pause_withdraws_a_request(address: &str) {
    let session = open(address);
    let execute = async |call| session.execute(call, PATIENCE).await.unwrap();
    let record = async || {
        let Reply::JobRecords(mut page) = execute(Call::JobRecords(ListJobs::default())).await else {
            panic!("no records");
        };
        page.jobs.remove(0)
    };
    let mut register = RegisterJob::default();
    register.namespace = "default".to_owned();
    register.name = "report".to_owned();
    register.cron = "@yearly".to_owned();
    register.zone = "UTC".to_owned();
    register.now_ms = UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap();
    let mut run = RunJob::default();
    run.namespace.clone_from(&register.namespace);
    run.name.clone_from(&register.name);
    let mut pause = PauseJob::default();
    pause.namespace.clone_from(&register.namespace);
    pause.name.clone_from(&register.name);
    pause.paused = true;

    assert_eq!(execute(Call::RegisterJob(register)).await, Reply::Done);
    let Reply::Requested(request) = execute(Call::RunJob(run)).await else { panic!("no request") };
    assert_eq!(record().await.request.unwrap().key, request.key);
    assert_eq!(execute(Call::PauseJob(pause)).await, Reply::Done);
    let paused = record().await;
    assert_eq!((paused.paused_by, paused.request), (Some(request.by), None));
}

/// The first attempt fails. The second one finishes during a shutdown.
pub async fn fired_jobs_are_retried(program: &str) {
    let server = TestServer::start_program(program).unwrap();
    let schedule = server.session().await.unwrap().schedule("report", "@yearly", "UTC").ttl(TTL);
    let schedule = schedule.attempts(2).retry_after(MOMENT).finish_within(PATIENCE).report_messages(true);
    let shutdown = Notify::new();
    let mut keys = Vec::new();
    let work = |run: ScheduledRun| {
        keys.push(run.key().to_owned());
        let is_first = keys.len() == 1;
        let shutdown = &shutdown;
        async move {
            if is_first {
                return Err("no disk");
            }
            shutdown.notify_one();
            let _ = tokio::time::timeout(50 * MOMENT, run.cancelled()).await;
            Ok(())
        }
    };
    let (ended, first) = tokio::join!(schedule.run(shutdown.notified(), work), server.fire("report"));
    ended.unwrap();
    let FiredRun { key, state, reason, .. } = first.unwrap();
    assert_eq!(state, "failed");
    assert!(reason.unwrap().ends_with("no disk"));
    assert_eq!(keys, [key.clone(), key]);
    let jobs = server.session().await.unwrap().execute(Call::Jobs(ListJobs::default()), PATIENCE).await;
    let Ok(Reply::Jobs(page)) = jobs else { panic!("no jobs") };
    assert_eq!(page.jobs[0].attempts[0].state, "succeeded");
}
