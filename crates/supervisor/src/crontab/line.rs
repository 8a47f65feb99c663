//! A job of the file that has passed the checks.

use std::ffi::OsString;
use std::path::Path;
use std::time::Instant;

use api::calls::{Runner, StartRun};
use command::exit::{Failure, quoted};
use command::parse::millis;
use schedule::Schedule;
use tenure_client::{marker_name, normalized};

use super::args::Crontab;
use super::options::{Comment, JobOptions};
use crate::run::{crontab_command, wall_ms};

/// No key of an occurrence is longer than that of a requested run.
const LONGEST_KEY: &str = "2000-01-01T00:00:00.000";

const BARE_PERCENT: &str = "the command has a bare %, at which cron would cut it; write \\% for a percent sign, \
     or add --percent-input after the name to pass the rest as its input";

#[derive(Debug)]
pub(super) struct Line {
    /// From 1.
    pub(super) number: usize,
    /// In Unicode NFC.
    pub(super) name: String,
    pub(super) schedule: Schedule,
    /// With the defaults filled in.
    pub(super) options: JobOptions,
    pub(super) job: crontab::Job,
    /// The shell with its arguments, or why each run fails.
    pub(super) argv: Result<Vec<OsString>, &'static str>,
    /// When the file was read. The cluster registers the schedule that was read last.
    pub(super) read_at: Instant,
}

pub(super) fn shell(job: &crontab::Job) -> &str {
    job.variables.get("SHELL").unwrap_or("/bin/sh")
}

impl Line {
    pub(super) fn of(args: &Crontab, job: crontab::Job) -> Result<Line, Failure> {
        let words = job.comment.as_deref().ok_or_else(|| {
            Failure::usage(
                "it has no name. Write `# tenure: NAME` above it, or let `--add-names PREFIX` do \
                 that before you copy the file",
            )
        })?;
        let comment = Comment::of(words).map_err(|failure| {
            let cause = failure.message.split("\n\n").next().unwrap_or_default().replace("\n ", "");
            Failure::usage(format!(
                "the comment above it is invalid ({cause}); write one name, and then job options of \
                 `tenure crontab --help`"
            ))
        })?;
        marker_name(&comment.name, LONGEST_KEY)?;
        let zone = job.variables.get("CRON_TZ").filter(|zone| !zone.is_empty()).or(args.zone.as_deref());
        let zone = zone.ok_or_else(|| {
            Failure::usage("it has no time zone. Write CRON_TZ=UTC or another zone above it, or give --zone")
        })?;
        if let Some(home) = job.variables.get("HOME").filter(|home| !args.check && !Path::new(home).is_dir())
        {
            return Err(Failure::usage(format!("its HOME, {}, is no folder; create that", quoted(home))));
        }
        let schedule = Schedule::parse(&job.schedule, zone)?;
        schedule.longest_gap_ms()?;
        let options = comment.options.or(&args.defaults);
        let argv = if job.has_percent && !options.percent_input {
            Err(BARE_PERCENT)
        } else {
            crontab_command(&job.command, shell(&job))
        };
        Ok(Line {
            number: job.line,
            name: normalized(&comment.name),
            schedule,
            options,
            job,
            argv,
            read_at: Instant::now(),
        })
    }

    pub(super) fn zone(&self) -> &str {
        self.schedule.text().zone.as_str()
    }

    /// Whether both run the same thing in the same way, wherever they are in the file.
    pub(super) fn is_same_as(&self, other: &Line) -> bool {
        self.schedule.text() == other.schedule.text()
            && self.options == other.options
            && self.argv == other.argv
            && self.job.input == other.job.input
            && self.job.variables == other.job.variables
    }

    /// Takes over the age of an older version with the same schedule, so that an edit is no deployment.
    pub(super) fn continue_from(&mut self, old: &Line) {
        if old.schedule.text() == self.schedule.text() {
            self.read_at = old.read_at;
        }
    }

    /// Its call `start`, without a key.
    pub(super) fn call(&self, namespace: &str) -> StartRun {
        let options = &self.options;
        let now_ms = wall_ms();
        let runner = Runner {
            namespace: namespace.to_owned(),
            name: self.name.clone(),
            cron: Some(self.schedule.cron().to_owned()),
            zone: Some(self.zone().to_owned()),
            repeat: true,
            now_ms,
            started_ms: now_ms.saturating_sub(millis(self.read_at.elapsed())),
            ttl_ms: options.ttl.map(millis),
            catch_up_ms: options.catch_up.map(millis),
            attempts: options.attempts,
            retry_after_ms: options.retry_after.map(millis),
            at_most_once: options.at_most_once,
        };
        StartRun { runner, max_time_ms: options.max_time.map(millis), ..StartRun::default() }
    }
}
