//! `tenure jobs`: shows, checks, starts, pauses and forgets scheduled jobs.

mod control;
pub(crate) mod schedule;
mod view;

use std::time::Duration;

use api::calls::{Call, JobRecordPage, JobRecordView, Reply};
use api::wire::{ForgetJob, JobOutput, JobView, ListJobs};
use clap::{ArgGroup, Args};
use command::connect::{NamespaceArgs, runtime};
use command::exit::{Exit, Failure, quoted};
use command::output::{Format, JsonFlag, ago, json_line, print, print_done, say, utc, write_out};
use command::parse;
use futures_util::future::try_join_all;
use input::duration::GoDuration;
use serde_json::json;
use tenure_client::Session;

use crate::selection::Selection;
use control::Records;
use view::{View, ended_at_ms};

/// Says which runs are reported, for a user who finds none.
const ORIGIN: &str = "to have a run reported, use --cron or --once-for";

/// The most jobs that are forgotten concurrently.
const FORGETS_MAX: usize = 256;

/// Show what scheduled jobs ran. Check, run or pause one, or read why it failed.
///
/// Jobs are the runs with --cron or --once-for, and their equivalents in the libraries.
///
/// Without a name, each job has a row for its last attempt. Columns: NAMESPACE (only with
/// --all-namespaces); NAME; OCCURRENCE; STATE; HOLDER; STARTED; RAN FOR; LAST SUCCESS (its end).
/// If a job has a schedule, a terminal adds SCHEDULE, NEXT RUN and OVERDUE (the occurrences missed
/// since the last success).
///
/// With a name, each recent attempt has a row, the newest first. Columns: OCCURRENCE; STATE;
/// HOLDER; STARTED; RAN FOR; EXIT CODE; TOKEN. A terminal adds REASON, which --json has too.
///
/// STATE is running, succeeded, failed, terminated (stopped or interrupted), timed_out (stopped at
/// --max-time), wait_timed_out (a runner of 0.1.5 gave up its wait) or lost (the grant
/// ended without a report, as after a crash). Times are in UTC; on a terminal, the list of
/// jobs has ages instead. A dash means no value.
/// Piped output is tab-separated, without a header.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("subject").args(["name", "prefix"])))]
#[command(group(ArgGroup::new("control").requires("name").conflicts_with_all(["max_age", "forget", "prefix", "all_namespaces"])))]
pub(crate) struct Jobs {
    /// The job's name. If the cluster does not know it, the exit code is 1.
    #[arg(value_parser = parse::name(), conflicts_with_all = ["prefix", "all_namespaces"])]
    name: Option<String>,
    #[command(flatten)]
    selection: Selection,
    /// Exit with 1 unless a successful run of the job has ended within this time, such as 26h.
    #[arg(long, value_name = "TIME", requires = "name", value_parser = parse::max_age())]
    #[arg(conflicts_with_all = ["prefix", "all_namespaces"])]
    max_age: Option<Duration>,
    /// Delete the reports and metrics of a retired job, or of all jobs with --prefix. Their
    /// occurrences stay done. Refused while a job has a scheduler.
    #[arg(long, requires = "subject", conflicts_with = "max_age")]
    forget: bool,
    /// Have a scheduler run the job now, and wait for the start. KEY repeats a failed or missed
    /// run, such as 2026-12-26T03:00. Without KEY, a failed or missed latest occurrence is repeated;
    /// otherwise this is an extra run. The exit code is 0 once the run has started, and 1 if the job is
    /// paused or no scheduler starts it.
    #[arg(long, value_name = "KEY", group = "control", num_args = 0..=1, action = clap::ArgAction::Set)]
    run: Option<Vec<String>>,
    /// With --run KEY: run it even if it is done. Needs the right to revoke.
    #[arg(long, requires = "run", conflicts_with_all = ["pause", "resume", "max_age", "forget"])]
    again: bool,
    /// Start no run of the job until --resume. The skipped times are not caught up.
    #[arg(long, group = "control")]
    pause: bool,
    /// End a pause.
    #[arg(long, group = "control", alias = "unpause")]
    resume: bool,
    /// Print the end of the output of the job's latest failure. It can hold secrets, so this needs the
    /// right to run the job. The exit code is 1 if no member has any.
    #[arg(long, group = "control", conflicts_with = "again")]
    output: bool,
    /// Include the columns of the schedule in piped output.
    #[arg(long)]
    wide: bool,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn jobs(args: &Jobs) -> Result<Exit, Failure> {
    if args.forget && args.selection.prefix.as_deref() == Some("") {
        return Err(Failure::usage("--prefix is empty, so --forget would delete all reports: give a prefix"));
    }
    if args.again && args.run.as_ref().is_none_or(Vec::is_empty) {
        return Err(Failure::usage("--again needs the key of the run to repeat: use --run KEY --again"));
    }
    if args.output {
        return show_output(args);
    }
    let call = ListJobs {
        namespace: args.selection.namespace(&args.cluster)?,
        name: args.name.clone(),
        prefix: args.selection.prefix.clone(),
        attempts: (args.name.is_none() || args.max_age.is_some()).then_some(1),
        ..ListJobs::default()
    };
    runtime()?.block_on(async {
        let session = args.cluster.connect().await?;
        let records = Records::new(&session, args.cluster.patience);
        match &args.name {
            Some(name) if args.run.is_some() => return control::run(args, records, name).await,
            Some(name) if args.pause || args.resume => return control::pause(args, records, name).await,
            _ => {}
        }
        let is_one_namespace = call.namespace.is_some();
        let mut page = records.read(call.clone()).await?;
        // The run that blocks the others is an older attempt.
        let is_blocked = |record: &JobRecordView| {
            record.job.attempts.first().is_some_and(|it| it.state == "wait_timed_out")
        };
        if args.name.is_none() && args.json.format() != Format::Json && page.jobs.iter().any(is_blocked) {
            page = records.read(ListJobs { attempts: None, ..call }).await?;
        }
        if page.jobs.is_empty() && is_one_namespace && !args.forget && args.max_age.is_none() {
            crate::selection::explain_nothing_found("matching jobs", &args.cluster).await;
        }
        match &args.name {
            None if args.forget => forget_all(args, &session, &page.jobs).await,
            None => show_jobs(args, &page),
            Some(name) if args.forget => {
                forget(args, &session, name, page.jobs.first().map(|it| &it.job)).await
            }
            Some(name) => show_job(args, name, &page),
        }
    })?;
    Ok(Exit::Done)
}

fn show_output(args: &Jobs) -> Result<Exit, Failure> {
    let fields = [("namespace", Some(&args.cluster.namespace)), ("name", args.name.as_ref())];
    let output: JobOutput = args.cluster.get("/v1/jobs/output", &fields).map_err(|failure| {
        let exit = if failure.code == "not_found" { Exit::Refused } else { failure.exit };
        Failure { exit, ..failure }
    })?;
    if args.json.json {
        write_out(json_line(&output)?.as_bytes())?;
    } else {
        say(format!("the attempt for {} on {} printed:", quoted(&output.occurrence), quoted(&output.holder)));
        write_out(output.text.as_bytes())?;
    }
    Ok(Exit::Done)
}

fn show_jobs(args: &Jobs, page: &JobRecordPage) -> Result<(), Failure> {
    let view = View { format: args.json.format(), now_ms: page.now_ms };
    if view.format == Format::Table && page.jobs.is_empty() {
        say(format!("no jobs to show; {ORIGIN}"));
        return Ok(());
    }
    let schedules = || page.jobs.iter().flat_map(|it| &it.job.schedule);
    let is_table = view.format == Format::Table;
    let is_wide = args.wide || (is_table && schedules().next().is_some());
    let columns = if is_wide { view::JOB_TITLES.len() } else { view::NARROW_COLUMNS };
    if view.format != Format::Json {
        if !is_wide && schedules().any(|it| it.overdue > 0) {
            say("a job is overdue; --wide shows which");
        }
        for note in page.jobs.iter().flat_map(view::notes) {
            say(note);
        }
    }
    let row = |job: &JobView| args.selection.row(&job.namespace, view.job(job)[..columns].to_vec());
    let rows: Vec<_> = page.jobs.iter().map(|it| row(&it.job)).collect();
    Ok(print(view.format, &args.selection.titles(&view::JOB_TITLES[..columns]), &rows, page)?)
}

fn show_job(args: &Jobs, name: &str, page: &JobRecordPage) -> Result<(), Failure> {
    let Some(record @ JobRecordView { job, .. }) = page.jobs.first() else {
        let message =
            format!("{} has no reports: it never ran, or was forgotten; {ORIGIN}", subject(args, name));
        return Err(Failure::new(Exit::Refused, "no_job", message));
    };
    let view = View { format: args.json.format(), now_ms: page.now_ms };
    if let Some(max_age) = args.max_age {
        has_recent_success(job, page.now_ms, max_age).map_err(|finding| {
            Failure::new(Exit::Refused, "overdue", format!("{} {finding}", subject(args, name)))
        })?;
        return show_jobs(args, page);
    }
    if view.format != Format::Json {
        let dropped = record.dropped_requests.iter().map(view::dropped);
        for line in job.schedule.iter().map(view::summary).chain(view::notes(record)).chain(dropped) {
            say(line);
        }
    }
    let has_reasons = view.format == Format::Table && !record.reasons.is_empty();
    let columns = if has_reasons { view::ATTEMPT_TITLES.len() } else { view::NARROW_COLUMNS };
    let rows: Vec<_> = job.attempts.iter().map(|it| view.attempt(it, record)[..columns].to_vec()).collect();
    Ok(print(view.format, &view::ATTEMPT_TITLES[..columns], &rows, page)?)
}

/// A job without reports is no error, so that the command can be repeated.
async fn forget(args: &Jobs, session: &Session, name: &str, job: Option<&JobView>) -> Result<(), Failure> {
    let (namespace, subject) = (&args.cluster.namespace, subject(args, name));
    if let Some(job) = job {
        delete(args, session, job).await?;
    } else {
        say(format!("{subject} has no reports; nothing was done"));
    }
    let result = if job.is_some() { "forgotten" } else { "absent" };
    let json = json!({"namespace": namespace, "name": name, "forgotten": job.is_some()});
    let rows = [vec![name.to_owned(), result.to_owned()]];
    print_done(args.json.format(), &["NAME", "RESULT"], &rows, &json, &format!("{subject} is {result}"))
}

async fn forget_all(args: &Jobs, session: &Session, jobs: &[JobRecordView]) -> Result<(), Failure> {
    for part in jobs.chunks(FORGETS_MAX) {
        try_join_all(part.iter().map(|it| delete(args, session, &it.job))).await?;
    }
    let count = jobs.len();
    let json = json!({"prefix": args.selection.prefix, "forgotten_jobs": count});
    let summary = format!("{count} jobs are forgotten");
    print_done(args.json.format(), &["FORGOTTEN"], &[vec![count.to_string()]], &json, &summary)
}

async fn delete(args: &Jobs, session: &Session, job: &JobView) -> Result<Reply, Failure> {
    let call = ForgetJob { namespace: job.namespace.clone(), name: job.name.clone(), deadline_ms: None };
    let reply = session.execute(Call::ForgetJob(call), args.cluster.patience).await;
    reply.map_err(|error| Failure::of_call(error, ". Retry it, or check with `tenure jobs`"))
}

fn subject(args: &Jobs, name: &str) -> String {
    format!("job {} in namespace {}", quoted(name), quoted(&args.cluster.namespace))
}

/// Checks that the job's last success has ended within `max_age` of `now_ms`.
///
/// # Errors
/// The finding, as the rest of a sentence whose subject is the job.
fn has_recent_success(job: &JobView, now_ms: u64, max_age: Duration) -> Result<(), String> {
    let limit = GoDuration::from(max_age);
    let finding = match job.last_success.as_ref().map(ended_at_ms) {
        Some(end) if Duration::from_millis(end.abs_diff(now_ms)) <= max_age => return Ok(()),
        // Such a report would otherwise pass the check long after the job has stopped.
        Some(end) if end > now_ms => {
            return Err(format!(
                "reports a success at {}, more than {limit} in the future; correct the clock of its \
                 machine, or of the member",
                utc(end)
            ));
        }
        Some(end) => format!("last succeeded {}, which exceeds --max-age {limit}", ago(end, now_ms)),
        None => "has never succeeded".to_owned(),
    };
    let last = job.attempts.first().map(|last| {
        let (occurrence, holder) = (quoted(&last.occurrence), quoted(&last.holder));
        let started = ago(last.started_at_ms, now_ms);
        format!("; last attempt: {} ({occurrence}, started {started} by {holder})", last.state)
    });
    Err(finding + &last.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use api::wire::JobAttempt;

    use super::*;

    #[test]
    fn age_counts_from_the_end_in_both_directions() {
        let success = JobAttempt { started_at_ms: 10_000, ran_ms: Some(5_000), ..JobAttempt::default() };
        let job = JobView { last_success: Some(success), ..JobView::default() };
        let passes = |now_ms| has_recent_success(&job, now_ms, Duration::from_secs(2)).is_ok();
        assert_eq!([12_999, 13_000, 17_000, 17_001].map(passes), [false, true, true, false]);
    }
}
