//! Decides how many rounds a run has: one, those of its retries, or with `--repeat` any number.

use std::ffi::OsString;
use std::fs::File;
use std::time::Duration;

use api::calls::Verdict;
use command::connect::runtime;
use command::exit::{Exit, Failure, escaped, quoted_list};
use command::output::say;

use super::args::{self, Run};
use super::job::JobRequest;
use super::report::{self, Outcome, Report};
use super::signals::Signals;
use super::{failed_start, program, round, shards, shell_line};

/// Runs the command, and reports the result. Prints its own error, which is part of the report.
pub fn run(args: &Run) -> Result<Exit, Failure> {
    args.hide_command();
    args.cluster.check_namespace()?;
    let argv = args.line.as_deref().map_or_else(|| Ok(args.command.clone()), shell_line::command);
    let argv = argv.map_err(|fault| Failure::usage(format!("the line after -c was not run: {fault}")))?;
    let mut runner = Runner {
        args,
        file: args.report.as_deref().map(report::create_file).transpose()?,
        signals: Signals::block().map_err(round::cannot)?,
        argv,
        job: None,
    };
    if let Some(line) = args.line.as_ref().filter(|_| args.repeat || args.shards.is_some()) {
        shell_line::check_syntax(line, &runner.argv);
    }
    if let Some(count) = args.shards {
        return runtime()?.block_on(shards::run(args, count, &runner.argv, &mut runner.signals));
    }
    Ok(runtime()?.block_on(async {
        match runner.prepare().await {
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
    job: Option<JobRequest>,
}

impl Runner<'_> {
    /// Makes the checks that must not wait for the leases.
    async fn prepare(&mut self) -> Result<(), Failure> {
        args::check(self.args)?;
        self.job = JobRequest::of(self.args)?;
        // The round reports a missing shell as a failure of the offered occurrence.
        if self.args.offer_on_stdin {
            return Ok(());
        }
        let Err(fault) = program::check(&self.argv[0]) else { return Ok(()) };
        Err(failed_start::report(self.args, self.job.as_ref(), &self.argv[0], &fault).await)
    }

    async fn round(&mut self, pause: Duration, report: &mut Report) -> Result<Exit, Failure> {
        if self.job.as_ref().is_some_and(|job| job.session.is_some()) {
            // Earlier guardians have exited.
            while let Ok(Some(_)) = rustix::process::wait(rustix::process::WaitOptions::NOHANG) {}
        }
        round::execute(self.args, &self.argv, self.job.as_mut(), pause, &mut self.signals, report).await
    }

    async fn repeat(&mut self) -> Exit {
        loop {
            let mut report = Report::default();
            let result = self.round(Duration::ZERO, &mut report).await;
            let shuts_down = self.signals.has_ended || report.interrupted;
            let has_attempt = !report.leases.is_empty();
            if shuts_down && !has_attempt {
                return Exit::Done;
            }
            if let Some(declined) = &report.declined {
                say(escaped(&declined.message));
            }
            // The next run could overlap with processes that are stuck.
            let is_stuck = result.as_ref().is_err_and(|error| error.code == "stuck");
            let exit = self.finish(self.conclude(result, report));
            if shuts_down {
                return Exit::Done;
            }
            if is_stuck || !has_attempt || self.args.offer_on_stdin {
                return exit;
            }
            if let Some(job) = &mut self.job {
                job.key = None;
            }
        }
    }

    async fn run_with_retries(&mut self) -> Exit {
        let mut failures = 0;
        let mut last_failure = None;
        let mut pause = Duration::ZERO;
        let last = loop {
            let mut report = Report::default();
            let result = self.round(std::mem::take(&mut pause), &mut report).await;
            let Some(declined) = report.declined.clone() else {
                let report = self.conclude(result, report);
                let Some(limit) = self.args.attempts.filter(|_| self.may_retry(&report)) else {
                    break report;
                };
                failures += u32::from(report.error.as_ref().is_none_or(|error| error.code != "lost"));
                // The cluster cannot count the attempts of a job without a record.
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
            match declined.verdict {
                Verdict::Wait => {
                    if !self.args.quiet {
                        say(escaped(&declined.message));
                    }
                    pause = Duration::from_millis(declined.wait_ms);
                }
                Verdict::Paused | Verdict::TooLate if last_failure.is_none() => {
                    // With a wrong --zone, every start is too late, and the job never runs.
                    if !self.args.quiet || declined.verdict == Verdict::TooLate {
                        say(escaped(&declined.message));
                    }
                    break self.conclude(result, report);
                }
                _ => {
                    let Some(report) = last_failure else {
                        let failure = Failure::new(Exit::Refused, "out_of_attempts", declined.message);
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

    /// Prints how a round has ended, and completes its report.
    fn conclude(&self, result: Result<Exit, Failure>, mut report: Report) -> Report {
        let args = self.args;
        report.killed.print();
        let exit = result.unwrap_or_else(|failure| {
            say(&failure);
            report.error.insert(failure).exit
        });
        report.exit_code = exit.shell_code();
        if (args.repeat || args.attempts.is_some() || (args.line.is_some() && self.job.is_some()))
            && report.outcome == Outcome::Failed
            && report.error.is_none()
            && !report.interrupted
        {
            say(format!(
                "job {} failed: the command exited with {}",
                quoted_list(&args.names),
                report.exit_code
            ));
            if shell_line::has_strict_pipe(&self.argv) {
                say(
                    "any program of a pipe can fail it; to count only the last, begin the line with: set +o pipefail;",
                );
            }
        }
        if args.repeat && report.interrupted && report.command_exit_code.is_some() {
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
