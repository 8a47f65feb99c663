//! The options of a job, on the command line or after a name.

use std::time::Duration;

use clap::{Args, Parser};
use command::exit::Failure;
use command::{parse, usage};
use input::duration::GoDuration;

use crate::run::TTL_MIN;

/// The flags with which a failed occurrence counts as done.
const NO_RETRIES: [&str; 2] = ["at_most_once", "count_failures"];

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(super) struct JobOptions {
    /// Retry an occurrence until N attempts have failed [default: 1].
    #[arg(long, value_name = "N", conflicts_with_all = NO_RETRIES, allow_negative_numbers = true, value_parser = parse::attempts())]
    pub(super) attempts: Option<u32>,
    /// With --attempts: the pause after the first failure. It then doubles [default: 10s].
    #[arg(long, value_name = "TIME", conflicts_with_all = NO_RETRIES, value_parser = parse::span())]
    pub(super) retry_after: Option<Duration>,
    /// Count an occurrence as done before it starts, so that no crash repeats it.
    #[arg(long)]
    pub(super) at_most_once: bool,
    /// Count an occurrence as done even if it fails, or a signal interrupts it.
    #[arg(long)]
    count_failures: bool,
    /// How late an occurrence may begin [default: 1h].
    #[arg(long, value_name = "TIME", value_parser = parse::span())]
    pub(super) catch_up: Option<Duration>,
    /// At a shutdown, let a running job continue for this time [default: 20s].
    #[arg(long, value_name = "TIME", value_parser = parse::span())]
    finish_within: Option<Duration>,
    /// Terminate a job after this time.
    #[arg(long, value_name = "TIME", value_parser = parse::max_age())]
    pub(super) max_time: Option<Duration>,
    /// How long a job's lease lasts after each extend [default: 15s].
    #[arg(long, value_parser = parse::run_ttl(TTL_MIN))]
    pub(super) ttl: Option<Duration>,
    /// How long a job's background processes may continue after its shell. With 0, they are killed, and do
    /// not matter [default: --max-time or 1h; 30s after a failure].
    #[arg(long, value_name = "TIME", value_parser = parse::wait_timeout())]
    wait_for_children: Option<Duration>,
    /// Send the end of a failed job's output to the cluster's webhook, and show its last line to all who
    /// may read the job. It can hold secrets.
    #[arg(long)]
    report_messages: bool,
    /// Run a job in its own PID namespace.
    #[arg(long)]
    pid_namespace: bool,
    /// As in cron, let the first bare % end the command, and pass the rest as its input.
    #[arg(long)]
    pub(super) percent_input: bool,
}

/// The words after `# tenure:`.
#[derive(Debug, Parser)]
#[command(name = "# tenure:", disable_help_flag = true)]
pub(super) struct Comment {
    #[arg(value_parser = parse::name())]
    pub(super) name: String,
    #[command(flatten)]
    pub(super) options: JobOptions,
}

impl Comment {
    pub(super) fn of(words: &[String]) -> Result<Comment, Failure> {
        let args: Vec<_> = std::iter::once("# tenure:".into()).chain(words.iter().map(Into::into)).collect();
        Comment::try_parse_from(&args).map_err(|error| usage::to_failure(&error, &args))
    }
}

impl JobOptions {
    /// Fills in the defaults. A line's own rule for failures replaces that of `defaults`.
    pub(super) fn or(&self, defaults: &JobOptions) -> JobOptions {
        let has_own_rule = self.attempts.is_some() || self.at_most_once || self.count_failures;
        let rule = if has_own_rule { self } else { defaults };
        JobOptions {
            // As under cron, a failure is not repeated.
            attempts: rule.attempts.or(Some(1)),
            retry_after: self.retry_after.or(defaults.retry_after),
            at_most_once: rule.at_most_once,
            count_failures: rule.count_failures,
            catch_up: self.catch_up.or(defaults.catch_up),
            finish_within: self.finish_within.or(defaults.finish_within),
            max_time: self.max_time.or(defaults.max_time),
            ttl: self.ttl.or(defaults.ttl),
            wait_for_children: self.wait_for_children.or(defaults.wait_for_children),
            report_messages: self.report_messages || defaults.report_messages,
            pid_namespace: self.pid_namespace || defaults.pid_namespace,
            percent_input: self.percent_input || defaults.percent_input,
        }
    }

    /// The flags of `tenure run` for an attempt that has been granted.
    pub(super) fn flags(&self) -> Vec<String> {
        let mut flags = Vec::new();
        for (flag, time) in [
            ("--finish-within", self.finish_within),
            ("--max-time", self.max_time),
            ("--ttl", self.ttl),
            ("--wait-for-children", self.wait_for_children),
        ] {
            flags.extend(time.map(|time| format!("{flag}={}", GoDuration::from(time))));
        }
        for (flag, is_set) in [
            ("--at-most-once", self.at_most_once),
            ("--count-failures", self.count_failures),
            ("--report-messages", self.report_messages),
            ("--pid-namespace", self.pid_namespace),
        ] {
            flags.extend(is_set.then(|| flag.to_owned()));
        }
        flags
    }
}
