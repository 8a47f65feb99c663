//! A job of the file that has passed the checks.

use std::path::Path;

use api::calls::GetPlan;
use api::wire::GetSchedule;
use server::Schedule;
use tenure_client::{marker_name, normalized};

use super::args::Crontab;
use super::options::{Comment, JobOptions};
use crate::commands::lease_commands::millis;
use crate::commands::run::wall_ms;
use crate::exit::{Failure, quoted};

/// No key of an occurrence is longer than that of a requested run.
const LONGEST_KEY: &str = "2000-01-01T00:00:00.000";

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
    /// When the file was read. The cluster registers the schedule that was read last.
    pub(super) read_at_ms: u64,
}

impl Line {
    pub(super) fn of(args: &Crontab, job: crontab::Job) -> Result<Line, Failure> {
        let words = job.comment.as_deref().ok_or_else(|| {
            Failure::usage(
                "it has no name. Write `# tenure: NAME` directly above it, or let `--add-names PREFIX` do \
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
        let zone = job.variables.get("CRON_TZ").filter(|zone| !zone.is_empty()).or(args.zone.as_ref());
        let zone = zone.ok_or_else(|| {
            Failure::usage("it has no time zone. Write CRON_TZ=UTC or another zone above it, or give --zone")
        })?;
        if let Some(home) = job.variables.get("HOME").filter(|home| !args.check && !Path::new(home).is_dir())
        {
            return Err(Failure::usage(format!("its HOME, {}, is no folder; create that", quoted(home))));
        }
        let schedule = Schedule::parse(&job.schedule, zone)?;
        schedule.longest_gap_ms()?;
        Ok(Line {
            number: job.line,
            name: normalized(&comment.name),
            schedule,
            options: comment.options.or(&args.defaults),
            job,
            read_at_ms: wall_ms(),
        })
    }

    pub(super) fn zone(&self) -> &str {
        self.schedule.text().zone.as_str()
    }

    /// Whether both run the same thing in the same way, wherever they are in the file.
    pub(super) fn is_same_as(&self, other: &Line) -> bool {
        self.schedule.text() == other.schedule.text()
            && self.options == other.options
            && self.job.command == other.job.command
            && self.job.input == other.job.input
            && self.job.variables == other.job.variables
    }

    /// Its request for a plan. With the schedule of `previous`, it continues where that has stopped.
    pub(super) fn request(&self, namespace: &str, previous: Option<&GetPlan>) -> GetPlan {
        let previous = previous.filter(|it| it.cron == self.schedule.cron() && it.zone == self.zone());
        let mut request = GetPlan::from(GetSchedule {
            namespace: namespace.to_owned(),
            name: self.name.clone(),
            cron: self.schedule.cron().to_owned(),
            zone: self.zone().to_owned(),
            now_ms: wall_ms(),
            started_ms: previous.map_or(self.read_at_ms, |it| it.started_ms),
            repeat: true,
            catch_up_ms: self.options.catch_up.map(millis),
            after_ms: previous.and_then(|it| it.after_ms),
        });
        request.attempts = self.options.attempts;
        request.retry_after_ms = self.options.retry_after.map(millis);
        request
    }
}
