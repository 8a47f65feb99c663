//! What `--cron`, `--once-each`, `--once-for` and `--once-per` ask for, and the messages about a skipped or
//! failed job. The client library implements the jobs themselves.

use std::time::Duration;

use api::calls::{GetPlan, StartVerdict};
use api::wire::{Problem, SchedulePlan};
use tenure_client::{Acquire, Error, Once, OnceOptions, Period, Session, TimeUnit, marker_name};

use super::args::Run;
use super::manual::ManualRun;
use super::report::{Outcome, Report};
use crate::exit::{Exit, Failure, quoted};
use crate::output::{format_seconds, say};

/// The job that a run asks for.
pub(crate) enum JobRequest {
    Periodic(Period),
    Occurrence {
        key: String,
        /// The name of the marker.
        marker: String,
        options: OnceOptions,
        source: KeySource,
    },
}

/// Where the key of an occurrence comes from.
pub(crate) enum KeySource {
    Given,
    Unit(TimeUnit),
    /// The request of `--cron`, and the cluster's response.
    Plan(Box<GetPlan>, Box<SchedulePlan>),
    Manual(ManualRun),
}

impl JobRequest {
    /// `None` without a job flag. Reads the wall clock, so it must be called before any wait.
    pub(crate) fn of(args: &Run) -> Result<Option<JobRequest>, Failure> {
        let mut options = OnceOptions::default().remember(args.remember).at_most_once(args.at_most_once);
        let (key, source) = if let Some(run) = ManualRun::of(args)? {
            (run.occurrence.key.clone(), KeySource::Manual(run))
        } else if let Some(unit) = args.once_each {
            options = options.for_unit(unit)?;
            (unit.current_key(), KeySource::Unit(unit))
        } else if let Some(key) = &args.once_for {
            (key.clone(), KeySource::Given)
        } else {
            return Ok(args.once_per.map(JobRequest::Periodic));
        };
        JobRequest::occurrence(args, key, options, source).map(Some)
    }

    pub(crate) fn scheduled(
        args: &Run,
        key: String,
        request: &GetPlan,
        plan: SchedulePlan,
    ) -> Result<JobRequest, Failure> {
        let options = OnceOptions::default().remember(Duration::from_millis(plan.remember_ms));
        JobRequest::occurrence(args, key, options, KeySource::Plan(Box::new(request.clone()), Box::new(plan)))
    }

    fn occurrence(
        args: &Run,
        key: String,
        options: OnceOptions,
        source: KeySource,
    ) -> Result<JobRequest, Failure> {
        // The library only reports the time limit. The supervisor enforces it.
        let options = options.max_time(args.max_time);
        let marker = marker_name(&args.names[0], &key)?;
        Ok(JobRequest::Occurrence { key, marker, options, source })
    }

    /// Adds the occurrence to the report.
    pub(crate) fn describe(&self, report: &mut Report) {
        let JobRequest::Occurrence { key, source, .. } = self else { return };
        report.occurrence = Some(key.clone());
        report.scheduled_at_ms = match source {
            KeySource::Plan(_, plan) => plan.due.as_ref().map(|due| due.scheduled_at_ms),
            KeySource::Manual(run) => Some(run.occurrence.scheduled_at_ms),
            KeySource::Given | KeySource::Unit(_) => None,
        };
    }

    pub(crate) fn marker(&self) -> Option<&str> {
        if let JobRequest::Occurrence { marker, .. } = self { Some(marker) } else { None }
    }

    /// How long the run waits, and that limit in terms of the command line. `None` for no limit.
    pub(crate) fn timeout(&self, args: &Run) -> Option<(Duration, &'static str)> {
        let given = args.timeout.map(|timeout| (timeout, "--timeout"));
        match self {
            JobRequest::Periodic(period) => given
                .filter(|(timeout, _)| *timeout <= period.counted())
                .or(Some((period.counted(), "90% of --once-per"))),
            JobRequest::Occurrence { source: KeySource::Plan(_, plan), .. } => {
                given.or(Some((Duration::from_millis(plan.timeout_ms), "the time until the next occurrence")))
            }
            JobRequest::Occurrence { .. } => {
                given.or(args.once_each.map(|unit| (unit.length(), "one unit of --once-each")))
            }
        }
    }

    /// Waits until the job is due or done. An outage has already used up `spent` of the timeout.
    pub(crate) async fn wait(
        &self,
        args: &Run,
        session: &Session,
        acquire: Acquire,
        spent: Duration,
    ) -> Result<Result<Once, StartVerdict>, Failure> {
        let timeout = match self {
            JobRequest::Periodic(_) => args.timeout,
            JobRequest::Occurrence { .. } => self.timeout(args).map(|(timeout, _)| timeout),
        };
        let acquire = Acquire { timeout: timeout.map(|timeout| timeout.saturating_sub(spent)), ..acquire };
        self.acquire(session, acquire, args.at_most_once).await
    }

    /// Takes the job's leases, unless it is done, or a verdict forbids its start.
    pub(crate) async fn acquire(
        &self,
        session: &Session,
        acquire: Acquire,
        at_most_once: bool,
    ) -> Result<Result<Once, StartVerdict>, Failure> {
        let result = match self {
            JobRequest::Periodic(period) => session.once(acquire, *period).await.map(Ok),
            JobRequest::Occurrence { key, options, source, .. } => {
                let mut options = options.at_most_once(at_most_once);
                if let KeySource::Manual(run) = source {
                    options = options.remember(run.remember(session, &acquire).await);
                }
                match source {
                    KeySource::Plan(request, plan) => {
                        session.once_if_permitted(Some(request), Some(plan), acquire, key, options).await
                    }
                    _ => session.once_for(acquire, key, options).await.map(Ok),
                }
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
        let notice = |text: String| {
            if !args.quiet {
                say(text)
            }
        };
        match self {
            JobRequest::Occurrence { key, .. } => {
                notice(format!("skipped: {name} is done for {}{by}", quoted(key)))
            }
            JobRequest::Periodic(period) => {
                let left = format_seconds(refusal.remaining_ms.unwrap_or_default());
                notice(format!("skipped: {name} is done for this period{by}, and can run again in {left}"));
                if period.may_drop_run(&refusal) {
                    say("warning: this skip probably drops a scheduled run, because --once-per counts from \
                         the last success, which ended more than a tenth of the period ago. For a \
                         schedule, use --cron");
                }
            }
        }
        report.outcome = Outcome::Skipped;
        report.cooldown_ms = refusal.remaining_ms;
        report.done_ago_ms = end.map(|end| end.ago_ms);
        report.done_by = end.map(|end| end.holder.clone());
    }

    /// After an occurrence has not succeeded, prints how to repeat it. Running `--once-each` again
    /// after midnight would use up the next day instead.
    pub(crate) fn print_repeat(&self, args: &Run, report: &Report) {
        let JobRequest::Occurrence { key, marker, source, .. } = self else { return };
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
        let Some(flags) = repeat_flags(args, key, source).filter(|_| !is_requestable) else {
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
fn repeat_flags(args: &Run, key: &str, source: &KeySource) -> Option<String> {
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
    Some(match source {
        // The default of `--once-for` is shorter than a month, and may exceed the namespace's limit.
        KeySource::Unit(unit) if args.remember.is_none() => {
            format!("{once_for} --remember {}", flag_value(unit.default_remember()))
        }
        _ => once_for,
    })
}

/// Whole seconds in the largest unit that divides them, such as `10d`.
fn flag_value(time: Duration) -> String {
    let seconds = time.as_secs();
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (length, unit) =
        units.into_iter().find(|(length, _)| seconds.is_multiple_of(*length)).unwrap_or((1, 's'));
    format!("{}{unit}", seconds / length)
}
