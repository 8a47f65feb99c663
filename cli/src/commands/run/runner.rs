//! Decides how many rounds a run has: one, those of its retries, or with `--repeat` any number.

use std::ffi::OsString;
use std::fs::File;
use std::time::Duration;

use api::calls::StartVerdict;
use api::wire::Code;
use tenure_client::Session;

use super::args::{self, Run};
use super::cron::Cron;
use super::job::JobRequest;
use super::report::{self, Outcome, Report};
use super::signals::Signals;
use super::{failed_start, program, round, shards, shell_line};
use crate::connect::runtime;
use crate::exit::{Exit, Failure, escaped, quoted_list};
use crate::output::say;

/// Runs the command, and reports the result. Prints its own error, which is part of the report.
pub(crate) fn run(args: &Run) -> Result<Exit, Failure> {
    args.cluster.check_namespace()?;
    let mut runner = Runner {
        args,
        file: args.report.as_deref().map(report::create_file).transpose()?,
        signals: Signals::block().map_err(round::cannot)?,
        argv: args.line.as_deref().map_or_else(|| args.command.clone(), shell_line::command),
        cron: None,
        job: None,
    };
    if (args.repeat || args.shards.is_some()) && args.line.is_some() {
        shell_line::check_syntax(&runner.argv);
    }
    if let Some(count) = args.shards {
        return runtime()?.block_on(shards::run(args, count, &runner.argv, &mut runner.signals));
    }
    Ok(runtime()?.block_on(async {
        match runner.prepare().await {
            Ok(()) if args.offer_on_stdin => {
                let exit = runner.repeat().await;
                // This leaves the queue, and releases what a declined start has won.
                if let Some(session) = runner.cron.and_then(|cron| cron.session) {
                    session.close().await;
                }
                exit
            }
            Ok(()) if args.repeat => runner.repeat().await,
            Ok(()) => runner.run_with_retries().await,
            Err(failure) => runner.finish(runner.conclude(Err(failure), Report::default())),
        }
    }))
}

struct Runner<'a> {
    args: &'a Run,
    /// The file of `--report`.
    file: Option<File>,
    signals: Signals,
    /// The command, or the shell with its line.
    argv: Vec<OsString>,
    cron: Option<Cron>,
    /// With `cron`, this is `None` until an occurrence is due.
    job: Option<JobRequest>,
}

impl Runner<'_> {
    /// Makes the checks that must not wait for the leases.
    async fn prepare(&mut self) -> Result<(), Failure> {
        self.cron = Cron::of(self.args)?;
        args::check(self.args)?;
        self.job = JobRequest::of(self.args)?;
        // The round reports a missing shell as a failure of the offered occurrence.
        if self.args.offer_on_stdin {
            return Ok(());
        }
        let Err(fault) = program::check(&self.argv[0]) else { return Ok(()) };
        Err(failed_start::report(self.args, self.cron.as_mut(), self.job.as_ref(), &self.argv[0], &fault)
            .await)
    }

    async fn round(&mut self, report: &mut Report) -> Result<Exit, Failure> {
        if self.session().is_some() {
            // Earlier guardians have exited.
            while let Ok(Some(_)) = rustix::process::wait(rustix::process::WaitOptions::NOHANG) {}
        }
        round::execute(self.args, &self.argv, self.cron.as_mut(), &mut self.job, &mut self.signals, report)
            .await
    }

    /// The session of an earlier round.
    fn session(&self) -> Option<&Session> {
        self.cron.as_ref()?.session.as_ref()
    }

    async fn repeat(&mut self) -> Exit {
        loop {
            self.job = None;
            let mut report = Report::default();
            let mut result = self.round(&mut report).await;
            let shuts_down = self.signals.has_ended || report.interrupted;
            if shuts_down && self.job.is_none() {
                return Exit::Done;
            }
            match &report.declined {
                Some(it) if it.verdict == "running" => {
                    report.outcome = Outcome::Conflict;
                    result = Ok(self.args.conflict_exit_code.map_or(Exit::Refused, Exit::Command));
                }
                Some(_) if self.args.offer_on_stdin => return Exit::Done,
                Some(_) => continue,
                None => {}
            }
            // The next run would be refused too, or could overlap with processes that are stuck.
            let is_final = result.as_ref().is_err_and(|error| {
                error.exit == Exit::Usage || [Code::Forbidden.as_str(), "stuck"].contains(&&*error.code)
            });
            let exit = self.finish(self.conclude(result, report));
            if shuts_down {
                return Exit::Done;
            }
            if is_final || self.job.is_none() || self.args.offer_on_stdin {
                return exit;
            }
        }
    }

    async fn run_with_retries(&mut self) -> Exit {
        let mut failures = 0;
        let mut last_failure = None;
        let last = loop {
            let mut report = Report::default();
            let result = self.round(&mut report).await;
            let Some(declined) = report.declined.clone() else {
                let report = self.conclude(result, report);
                let Some(limit) = self.args.attempts.filter(|_| self.may_retry(&report)) else {
                    break report;
                };
                failures += u32::from(report.error.as_ref().is_none_or(|error| error.code != "lost"));
                // The cluster cannot count attempts whose reports it has refused.
                if failures >= limit {
                    let name = quoted_list(&self.args.names);
                    say(format!(
                        "job {name} does not start again: {failures} of its attempts failed, and the limit is {limit}"
                    ));
                    break report;
                }
                last_failure = Some(report);
                continue;
            };
            match declined.verdict.as_str() {
                "wait" => self.pause(&declined),
                "paused" | "too_late" if last_failure.is_none() => {
                    // With a wrong --zone, every start is too late, and the job never runs.
                    if !self.args.quiet || declined.verdict == "too_late" {
                        say(escaped(&declined.message));
                    }
                    break self.conclude(result, report);
                }
                verdict => {
                    let Some(report) = last_failure else {
                        let failure = Failure::new(Exit::Refused, verdict, declined.message);
                        break self.conclude(Err(failure), report);
                    };
                    say(escaped(&declined.message));
                    break report;
                }
            }
        };
        self.finish(last)
    }

    /// Whether the command has failed, timed out or met an outage, and the run is not shutting down.
    fn may_retry(&self, report: &Report) -> bool {
        let has_failed = match &report.error {
            Some(error) => {
                matches!(&*error.code, "timed_out" | "unwell")
                    || (error.code == "lost" && error.exit == Exit::Unavailable)
            }
            None => report.outcome == Outcome::Failed,
        };
        let shuts_down = self.signals.has_ended || report.interrupted;
        has_failed && !shuts_down
    }

    fn pause(&mut self, verdict: &StartVerdict) {
        if !self.args.quiet {
            say(escaped(&verdict.message));
        }
        if let Some(cron) = &mut self.cron {
            cron.pause = Duration::from_millis(verdict.wait_ms);
        }
    }

    /// Prints how a round has ended, and completes its report.
    fn conclude(&self, result: Result<Exit, Failure>, mut report: Report) -> Report {
        let args = self.args;
        report.killed.print();
        // After any other end, an error or a warning names the cause.
        let has_exited =
            matches!(report.outcome, Outcome::Succeeded | Outcome::Failed) && !report.interrupted;
        if has_exited && !report.killed.is_empty() && args.wait_for_children != Some(Duration::ZERO) {
            say("no process may outlive the lease: use --wait-for-children TIME to let background work \
                 finish, and run a daemon in the foreground");
        }
        let exit = result.unwrap_or_else(|failure| {
            say(&failure);
            report.error.insert(failure).exit
        });
        report.exit_code = exit.shell_code();
        if (args.repeat || args.attempts.is_some() || (args.line.is_some() && self.job.is_some()))
            && report.outcome == Outcome::Failed
        {
            say(format!(
                "job {} failed: the command exited with {}",
                quoted_list(&args.names),
                report.exit_code
            ));
        }
        if args.repeat && report.interrupted && report.command_exit_code == Some(0) {
            say("a signal interrupted the command, so this run is no success");
        }
        if let Some(job) = &self.job {
            job.describe(&mut report);
        }
        report
    }

    /// Prints how to repeat a failed job, and writes the report.
    fn finish(&self, report: Report) -> Exit {
        if let Some(job) = self.job.as_ref().filter(|_| report.declined.is_none() || report.error.is_some()) {
            job.print_repeat(self.args, &report);
        }
        if let Err(error) = report.write(self.args.json, self.file.as_ref()) {
            say(format!("warning: cannot write the report: {error}"));
        }
        report.error.map_or(Exit::Command(report.exit_code), |error| error.exit)
    }
}
