//! What `--cron`, `--once-each`, `--once-for` and `--once-per` ask for, and the messages about a skipped or
//! failed job. The client library implements the jobs themselves.

use std::time::Duration;

use api::wire::{Problem, SchedulePlan};
use tenure_client::{Acquire, Error, Once, OnceOptions, Period, Session, TimeUnit, marker_name};

use super::args::Run;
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
        /// The unit from which the key was derived, if it was.
        unit: Option<TimeUnit>,
        options: OnceOptions,
        /// The cluster's response to `--cron`.
        plan: Option<Box<SchedulePlan>>,
    },
}

impl JobRequest {
    /// `None` without a job flag. Reads the wall clock, so it must be called before any wait.
    pub(crate) fn of(args: &Run) -> Result<Option<JobRequest>, Failure> {
        let unit = args.once_each;
        let mut options = OnceOptions::default().remember(args.remember).at_most_once(args.at_most_once);
        if let Some(unit) = unit {
            options = options.for_unit(unit)?;
        }
        let Some(key) = unit.map(TimeUnit::current_key).or_else(|| args.once_for.clone()) else {
            return Ok(args.once_per.map(JobRequest::Periodic));
        };
        let marker = marker_name(&args.names[0], &key)?;
        Ok(Some(JobRequest::Occurrence { key, marker, unit, options, plan: None }))
    }

    pub(crate) fn scheduled(args: &Run, key: String, plan: SchedulePlan) -> Result<JobRequest, Failure> {
        let options = OnceOptions::default()
            .remember(Duration::from_millis(plan.remember_ms))
            .at_most_once(args.at_most_once);
        let marker = marker_name(&args.names[0], &key)?;
        Ok(JobRequest::Occurrence { key, marker, unit: None, options, plan: Some(Box::new(plan)) })
    }

    /// Adds the occurrence to the report.
    pub(crate) fn describe(&self, report: &mut Report) {
        if let JobRequest::Occurrence { key, plan, .. } = self {
            report.occurrence = Some(key.clone());
            report.scheduled_at_ms = plan.as_ref().and_then(|plan| Some(plan.due.as_ref()?.scheduled_at_ms));
        }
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
            JobRequest::Occurrence { plan: Some(plan), .. } => {
                given.or(Some((Duration::from_millis(plan.timeout_ms), "the time until the next occurrence")))
            }
            JobRequest::Occurrence { unit, .. } => {
                given.or(unit.map(|unit| (unit.length(), "one unit of --once-each")))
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
    ) -> Result<Once, Failure> {
        let with = |timeout: Option<Duration>| Acquire {
            timeout: timeout.map(|timeout| timeout.saturating_sub(spent)),
            ..acquire
        };
        let result = match self {
            JobRequest::Periodic(period) => session.once(with(args.timeout), *period).await,
            JobRequest::Occurrence { key, options, plan, .. } => {
                session
                    .once_in(
                        plan.as_deref(),
                        with(self.timeout(args).map(|(timeout, _)| timeout)),
                        key,
                        *options,
                    )
                    .await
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
                         schedule, use --cron or --once-each");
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
        let JobRequest::Occurrence { key, marker, unit, plan, .. } = self else { return };
        let exit = report.error.as_ref().map(|failure| failure.exit);
        if report.is_success() || report.outcome == Outcome::Skipped || exit == Some(Exit::Usage) {
            return;
        }
        // Without `=`, a key that starts with a dash would be read as a flag.
        let separator = if key.starts_with('-') { '=' } else { ' ' };
        // The default of `--once-for` is shorter than a month, and may exceed the namespace's limit.
        let remember = unit.filter(|_| args.remember.is_none()).map(TimeUnit::default_remember);
        let remember = remember.or(plan.as_ref().map(|plan| Duration::from_millis(plan.remember_ms)));
        let remember = remember.map(|time| format!(" --remember {}", flag_value(time))).unwrap_or_default();
        say(format!(
            "to repeat this occurrence, use: --once-for{separator}{}{remember}",
            server::shell_quoted(key)
        ));
        let may_count = args.at_most_once && matches!(exit, Some(Exit::Unknown | Exit::Signal(_)));
        let condition = match report.cooldown_ms {
            Some(_) => "it counts as done, so first run",
            None if may_count => "if that is skipped as done, first run",
            None => return,
        };
        let namespace = match args.cluster.namespace.as_str() {
            api::NAMESPACE_DEFAULT => String::new(),
            namespace => format!(" --namespace {}", server::shell_quoted(namespace)),
        };
        say(format!("{condition}: tenure revoke {} --now{namespace}", server::shell_quoted(marker)));
    }
}

/// Whole seconds in the largest unit that divides them, such as `10d`.
fn flag_value(time: Duration) -> String {
    let seconds = time.as_secs();
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (length, unit) =
        units.into_iter().find(|(length, _)| seconds.is_multiple_of(*length)).unwrap_or((1, 's'));
    format!("{}{unit}", seconds / length)
}
