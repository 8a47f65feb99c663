//! What `--cron` and `--once-for` ask for, and the messages about a skipped or failed job. The client
//! library implements the jobs themselves.

use std::time::Duration;

use api::calls::{GetPlan, StartVerdict};
use api::wire::{Problem, SchedulePlan};
use tenure_client::{Acquire, Error, Once, OnceOptions, Session, marker_name};

use super::args::Run;
use super::manual::ManualRun;
use super::report::{Outcome, Report};
use crate::exit::{Exit, Failure, quoted};
use crate::output::{format_seconds, say};

/// The occurrence that a run asks for.
pub(crate) struct JobRequest {
    key: String,
    /// The name of the marker.
    pub(super) marker: String,
    options: OnceOptions,
    source: KeySource,
}

/// Where the key of an occurrence comes from.
enum KeySource {
    Given,
    /// The request of `--cron`, and the cluster's response.
    Plan(Box<GetPlan>, Box<SchedulePlan>),
    Manual(ManualRun),
}

impl JobRequest {
    /// `None` without a job flag. Reads the wall clock, so it must be called before any wait.
    pub(crate) fn of(args: &Run) -> Result<Option<JobRequest>, Failure> {
        let options = OnceOptions::default().remember(args.remember);
        let (key, source) = if let Some(run) = ManualRun::of(args)? {
            (run.occurrence.key.clone(), KeySource::Manual(run))
        } else if let Some(key) = &args.once_for {
            (key.clone(), KeySource::Given)
        } else {
            return Ok(None);
        };
        JobRequest::new(args, key, options, source).map(Some)
    }

    pub(crate) fn scheduled(
        args: &Run,
        key: String,
        request: &GetPlan,
        plan: SchedulePlan,
    ) -> Result<JobRequest, Failure> {
        let options = OnceOptions::default().remember(Duration::from_millis(plan.remember_ms));
        JobRequest::new(args, key, options, KeySource::Plan(Box::new(request.clone()), Box::new(plan)))
    }

    fn new(args: &Run, key: String, options: OnceOptions, source: KeySource) -> Result<JobRequest, Failure> {
        // The library only reports the time limit. The supervisor enforces it, and keeps the margin.
        let options = options.max_time(args.max_time).stop_margin(Duration::ZERO);
        let marker = marker_name(&args.names[0], &key)?;
        Ok(JobRequest { key, marker, options, source })
    }

    /// Adds the occurrence to the report.
    pub(crate) fn describe(&self, report: &mut Report) {
        report.occurrence = Some(self.key.clone());
        report.scheduled_at_ms = match &self.source {
            KeySource::Plan(_, plan) => plan.due.as_ref().map(|due| due.scheduled_at_ms),
            KeySource::Manual(run) => Some(run.occurrence.scheduled_at_ms),
            KeySource::Given => None,
        };
    }

    /// How long the run waits, and that limit in terms of the command line. `None` for no limit.
    pub(crate) fn timeout(&self, args: &Run) -> Option<(Duration, &'static str)> {
        let given = args.timeout.map(|timeout| (timeout, "--timeout"));
        let KeySource::Plan(_, plan) = &self.source else { return given };
        given.or(Some((Duration::from_millis(plan.timeout_ms), "the time until the next occurrence")))
    }

    /// Waits until the job is due or done. An outage has already used up `spent` of the timeout.
    pub(crate) async fn wait(
        &self,
        args: &Run,
        session: &Session,
        acquire: Acquire,
        spent: Duration,
    ) -> Result<Result<Once, StartVerdict>, Failure> {
        let timeout = self.timeout(args).map(|(timeout, _)| timeout.saturating_sub(spent));
        let acquire = Acquire { timeout, ..acquire };
        self.acquire(session, acquire, args.at_most_once).await
    }

    /// Takes the job's leases, unless it is done, or a verdict forbids its start.
    pub(crate) async fn acquire(
        &self,
        session: &Session,
        acquire: Acquire,
        at_most_once: bool,
    ) -> Result<Result<Once, StartVerdict>, Failure> {
        let options = self.options.at_most_once(at_most_once);
        let result = match &self.source {
            KeySource::Given => session.once_for(acquire, &self.key, options).await.map(Ok),
            KeySource::Plan(request, plan) => {
                session.once_if_permitted(Some(request), Some(plan), acquire, &self.key, options).await
            }
            KeySource::Manual(run) => {
                let options = options.remember(run.remember(session, &acquire).await);
                session.once_for(acquire, &self.key, options).await.map(Ok)
            }
        };
        result.map_err(|error: Error| {
            if error.may_count_as_done() { Failure::unknown(error.to_string()) } else { error.into() }
        })
    }

    /// Reports that the job is done.
    pub(crate) fn skip(&self, args: &Run, refusal: Problem, report: &mut Report) {
        let (name, end) = (quoted(&args.names[0]), refusal.end.as_deref());
        let by =
            end.map(|end| format!(" ({} ran it {} ago)", quoted(&end.holder), format_seconds(end.ago_ms)));
        let by = by.unwrap_or_default();
        if !args.quiet {
            say(format!("skipped: {name} is done for {}{by}", quoted(&self.key)));
        }
        report.outcome = Outcome::Skipped;
        report.cooldown_ms = refusal.remaining_ms;
        report.done_ago_ms = end.map(|end| end.ago_ms);
        report.done_by = end.map(|end| end.holder.clone());
    }

    /// After an occurrence has not succeeded, prints how to repeat it.
    pub(crate) fn print_repeat(&self, args: &Run, report: &Report) {
        let JobRequest { key, marker, .. } = self;
        let exit = report.error.as_ref().map(|failure| failure.exit);
        if report.is_success() || report.outcome == Outcome::Skipped || exit == Some(Exit::Usage) {
            return;
        }
        let namespace = match args.cluster.namespace.as_str() {
            api::NAMESPACE_DEFAULT => String::new(),
            namespace => format!(" --namespace {}", server::shell_quoted(namespace)),
        };
        // The line of a scheduler cannot take `--once-for`.
        let is_requestable =
            args.repeat && report.cooldown_ms.is_none() && report.outcome != Outcome::Conflict;
        let Some(flags) = repeat_flags(args, key).filter(|_| !is_requestable) else {
            let name = server::shell_quoted(&args.names[0]);
            return say(match report.cooldown_ms {
                Some(_) => format!("to request another run, use: tenure jobs {name} --run{namespace}"),
                None => format!("to repeat this run, use: tenure jobs {name} --run {key}{namespace}"),
            });
        };
        if report.outcome == Outcome::Conflict {
            // The holder may be running this very occurrence.
            return say(format!("if no other run completes this occurrence, use: {flags}"));
        }
        say(format!("to repeat this occurrence, use: {flags}"));
        let may_count = args.at_most_once && matches!(exit, Some(Exit::Unknown | Exit::Signal(_)));
        let condition = match report.cooldown_ms {
            Some(_) => "it counts as done, so first run",
            None if may_count => "if that is skipped as done, first run",
            None => return,
        };
        say(format!("{condition}: tenure revoke {} --now{namespace}", server::shell_quoted(marker)));
    }
}

/// The job flags that repeat an occurrence. `None` for a requested run, which is no time of the schedule.
fn repeat_flags(args: &Run, key: &str) -> Option<String> {
    // Without `=`, a key that starts with a dash would be read as a flag.
    let separator = if key.starts_with('-') { '=' } else { ' ' };
    let once_for = format!("--once-for{separator}{}", server::shell_quoted(key));
    if let (Some(cron), Some(zone)) = (&args.cron, &args.zone) {
        server::Schedule::parse(cron, zone).ok()?.find(key)?;
        return Some(format!(
            "--cron {} --zone {} {once_for}",
            server::shell_quoted(cron),
            server::shell_quoted(zone)
        ));
    }
    Some(once_for)
}
