//! `tenure jobs NAME --run`, `--pause` and `--resume`, and the calls for a job's record.

use std::time::Duration;

use api::calls::{Call, DroppedRequest, JobRecordPage, PauseJob, Reply, RequestedRun, RunJob};
use api::wire::{Code, JobAttempt, ListJobs};
use command::connect::unexpected_reply;
use command::exit::{Exit, Failure, quoted};
use command::output::{Format, format_seconds, print_done, say, utc};
use serde_json::json;
use tenure_client::{Error, Session};

use super::{Jobs, subject, view};

/// How long a scheduler may take to start. One of 0.1.5 first needs its next poll.
const START_WITHIN_MS: u64 = 10_000;
const READ_EVERY: Duration = Duration::from_millis(250);

pub(super) async fn pause(args: &Jobs, records: Records<'_>, name: &str) -> Result<(), Failure> {
    let mut call = PauseJob::default();
    call.namespace.clone_from(&args.cluster.namespace);
    call.name = name.to_owned();
    call.paused = args.pause;
    records.change(Call::PauseJob(call)).await?;
    if args.pause {
        say("a run that has begun continues, but waiting requests and retries end");
    }
    let result = if args.pause { "paused" } else { "resumed" };
    let json = json!({"namespace": args.cluster.namespace, "name": name, "paused": args.pause});
    let rows = [vec![name.to_owned(), result.to_owned()]];
    print_done(
        args.json.format(),
        &["NAME", "RESULT"],
        &rows,
        &json,
        &format!("{} is {result}", subject(args, name)),
    )
}

/// Requests a run, and waits for its start.
pub(super) async fn run(args: &Jobs, records: Records<'_>, name: &str) -> Result<(), Failure> {
    let mut call = RunJob::default();
    call.namespace.clone_from(&args.cluster.namespace);
    call.name = name.to_owned();
    call.key = args.run.iter().flatten().next().cloned();
    call.again = args.again;
    // The session repeats a call whose answer is late. Without an id, that would be a second request.
    call.id = Some(format!("{:032x}", rand::random::<u128>()));
    let has_key = call.key.is_some();
    let Reply::Requested(request) = records.change(Call::RunJob(call)).await? else {
        return Err(unexpected_reply());
    };
    // The key of an extra run has seconds. It is no time of the schedule, so --once-for would refuse it.
    let is_repeat = has_key || request.key.matches(':').count() == 1;
    let remedy =
        if is_repeat { "its line with --once-for KEY" } else { "`tenure run NAME -c LINE`, without --cron" };
    if is_repeat && !has_key {
        let fate = if request.attempts_before > 0 { "has not succeeded" } else { "was missed" };
        say(format!("{} {fate}, so this run repeats it", request.key));
    }
    let within_ms = request.poll_ms + START_WITHIN_MS;
    let within = format_seconds(within_ms);
    if args.json.format() == Format::Table {
        say(format!("requested {}; waiting up to {within} for a scheduler", request.key));
    }
    let list = ListJobs {
        namespace: Some(args.cluster.namespace.clone()),
        name: Some(name.to_owned()),
        ..ListJobs::default()
    };
    let mut running = None;
    let started =
        tokio::time::timeout(Duration::from_millis(within_ms), start(&records, list, &request, &mut running))
            .await;
    let Ok(attempt) = started else {
        if let Some(JobAttempt { occurrence, holder, .. }) = running {
            let message = format!(
                "{} of {} starts after {occurrence}, which {} is still running. To withdraw the request, pause and \
                 resume the job",
                quoted(&request.key),
                subject(args, name),
                quoted(&holder)
            );
            return Err(Failure::new(Exit::Refused, "not_started", message));
        }
        let message = format!(
            "no scheduler has started {} of {} within {within}. The request stays until {}, or longer if a \
             run is in its way. Only --repeat or a program's scheduler takes it. If cron starts the job, run \
             {remedy}",
            quoted(&request.key),
            subject(args, name),
            utc(request.expires_at_ms)
        );
        return Err(Failure::new(Exit::Refused, "not_started", message));
    };
    let attempt = attempt.map_err(|it| Failure::new(Exit::Refused, "not_started", view::dropped(&it)))?;
    let json = json!({"namespace": args.cluster.namespace, "name": name, "attempt": attempt});
    let rows = [vec![attempt.occurrence, attempt.state, attempt.holder]];
    let summary = format!("{} has started", subject(args, name));
    print_done(args.json.format(), &["OCCURRENCE", "STATE", "HOLDER"], &rows, &json, &summary)
}

/// Waits for an attempt of the request. A failed read is repeated, because the request is stored.
/// `running` is the attempt that was last seen in its way.
async fn start(
    records: &Records<'_>,
    list: ListJobs,
    request: &RequestedRun,
    running: &mut Option<JobAttempt>,
) -> Result<JobAttempt, DroppedRequest> {
    let mut pause = READ_EVERY / 16;
    loop {
        let job = records.read(list.clone()).await.unwrap_or_default().jobs.pop().unwrap_or_default();
        *running = job.job.attempts.into_iter().find(|it| it.state == "running");
        let begun = job
            .occurrences
            .into_iter()
            .find(|it| it.key == request.key && it.attempts > request.attempts_before);
        if let Some(attempt) = begun.and_then(|it| it.last) {
            return Ok(attempt);
        }
        if let Some(dropped) = job.dropped_requests.into_iter().find(|it| it.at_ms == request.at_ms) {
            return Err(dropped);
        }
        tokio::time::sleep(pause).await;
        pause = READ_EVERY.min(pause * 2);
    }
}

/// Reads and changes the records of jobs.
pub(super) struct Records<'a> {
    session: &'a Session,
    patience: Duration,
}

impl<'a> Records<'a> {
    pub(super) fn new(session: &'a Session, patience: Duration) -> Records<'a> {
        Records { session, patience }
    }

    /// Sends a call that changes a record.
    pub(super) async fn change(&self, call: Call) -> Result<Reply, Failure> {
        let reply = self.session.execute(call, self.patience).await;
        reply.map_err(|error| match error {
            Error::Refused(it) if it.code == Code::NotFound => {
                Failure::new(Exit::Refused, "no_job", it.message)
            }
            error => Failure::of_call(error, ". Check with `tenure jobs NAME`"),
        })
    }

    /// Reads all pages, and joins them.
    pub(super) async fn read(&self, mut request: ListJobs) -> Result<JobRecordPage, Failure> {
        let mut all = JobRecordPage::default();
        loop {
            let reply = self.session.execute(Call::JobRecords(request.clone()), self.patience).await?;
            let Reply::JobRecords(page) = reply else { return Err(unexpected_reply()) };
            all.jobs.extend(page.jobs);
            all.now_ms = page.now_ms;
            if page.next.is_none() {
                return Ok(all);
            }
            request.after = page.next;
        }
    }
}
