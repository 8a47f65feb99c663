//! Runs the growing load of the article "Lease Scale testing" against several systems, one after
//! the other on fresh servers.
//!
//! ```text
//!   leases          ┌───────────┐  every lease is held, and is extended at least once
//!            ┌──────┘
//!     ───────┘                     a system stops early if it loses a lease or calls fail
//!     ├──── ramp ───┤├─ ttl / 2 ┤
//! ```
//!
//! Holders arrive on a fixed schedule, however slow the system is. So each system gets the same load.

mod folder;
mod summary;
mod system;

use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;

pub use system::System;

use crate::recorder::Recorder;
use crate::report::Report;
use crate::target::Contender;
use crate::workload::{Pace, Workload, make_holders, millis};
use crate::{OutputStream, RunError, Style, broken};

/// Holders for each lease, as in the article.
const UNITS: usize = 3;
/// A system stops after this many failed calls.
const FAILURES_MAX: u64 = 10;
/// Time for the worker processes to start, and for the last extends to be answered.
const MARGIN: Duration = Duration::from_secs(2);
/// How long after the ramp a slow system may take to grant all leases.
const LAG_MAX: Duration = Duration::from_secs(45);

/// The parameters of a comparison.
#[derive(Clone, Debug, Serialize)]
pub struct Ramp {
    /// The number of leases at the end.
    pub leases: usize,
    /// Leases added each second.
    pub rate: u32,
    /// The ttl in seconds.
    pub ttl_s: u64,
    /// The number of client processes.
    pub processes: usize,
    /// The systems, in the order of their runs.
    pub systems: Vec<System>,
}

/// The results of a comparison. `Display` writes a Markdown table.
#[derive(Debug, Serialize)]
pub struct Comparison {
    command: String,
    run: Ramp,
    machine: String,
    systems: Vec<Measurement>,
    /// Why the remaining systems were not measured, if one could not be run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The results of one system.
#[derive(Debug, Serialize)]
struct Measurement {
    system: System,
    software: String,
    /// The command lines of the servers.
    commands: Vec<String>,
    /// Why the ramp ended early, if it did.
    stopped: Option<String>,
    #[serde(flatten)]
    report: Report,
}

impl Comparison {
    /// Whether Tenure completed each of its ramps with a clean verdict.
    pub fn is_clean(&self) -> bool {
        let mut ours = self.systems.iter().filter(|result| result.system.service() == Contender::Tenure);
        ours.all(|result| result.stopped.is_none() && result.report.verdict.is_clean())
    }
}

impl Ramp {
    /// Measures the systems until `interrupted` returns true. Progress is shown on stderr.
    ///
    /// # Errors
    /// A system is not installed, or the first one could not be run.
    pub fn measure(&self, interrupted: impl Fn() -> bool) -> Result<Comparison, RunError> {
        system::check_installed(&self.systems)?;
        let (each, count) = (self.planned_seconds(), self.systems.len() as u64);
        let style = ProgressStyle::with_template("{prefix} [{wide_bar}] {msg}").map_err(broken)?;
        let bar = ProgressBar::new(each * count).with_style(style);
        let (mut systems, mut error) = (Vec::new(), None);
        for (done, system) in (0..).zip(&self.systems).take_while(|_| !interrupted()) {
            bar.set_prefix(format!("{}/{count} {}", done + 1, system.id()));
            let progress = |seconds: u64, held: usize| {
                bar.set_position(done * each + seconds.min(each));
                let left = millis(Duration::from_secs(each * count - bar.position()));
                bar.set_message(format!("{held} of {} leases, about {left} left", self.leases));
                if bar.is_hidden() && seconds.is_multiple_of(30) {
                    eprintln!("{}: {}", bar.prefix(), bar.message());
                }
            };
            progress(0, 0);
            match self.measure_one(*system, progress, &interrupted) {
                Ok(measurement) => systems.push(measurement),
                Err(cause) => {
                    error = Some(format!("{} could not be measured: {cause}", system.id()));
                    break;
                }
            }
        }
        bar.finish_and_clear();
        if systems.is_empty() {
            return Err(broken(error.as_deref().unwrap_or("nothing was measured")));
        }
        Ok(Comparison {
            command: self.command(&self.systems),
            run: self.clone(),
            machine: machine(),
            systems,
            error,
        })
    }

    fn measure_one(
        &self,
        system: System,
        progress: impl Fn(u64, usize),
        interrupted: impl Fn() -> bool,
    ) -> Result<Measurement, RunError> {
        let servers = system.start()?;
        let (pace, pids, software) = (self.pace(), servers.pids(), servers.version()?);
        let commands = pids.iter().filter_map(|pid| crate::process::read(*pid, "cmdline"));
        let commands = commands.map(|line| line.replace('\0', " ").trim().to_owned()).collect();
        let workload =
            Workload { access: servers.access(), holders: make_holders(self.leases, UNITS)?, pace };
        let (mut recorder, workers) =
            Recorder::start(workload, self.processes, pids, Style::Quiet, OutputStream::Nowhere)?;
        let (mut shown, mut all_held, mut stopped) = (0.0, None, None);
        let end = recorder.record(&workers, |recorder| {
            let (seconds, held) = recorder.held_over_time.last().copied().unwrap_or_default();
            if std::mem::replace(&mut shown, seconds) != seconds {
                progress(seconds as u64, held);
            }
            let now = Duration::from_secs_f64(seconds);
            all_held = all_held.or((held == self.leases).then_some(now));
            stopped = if interrupted() {
                Some("interrupted".to_owned())
            } else if recorder.counters.lost > 0 {
                Some("a lease was lost".to_owned())
            } else if recorder.counters.failed() >= FAILURES_MAX {
                recorder.first_error.as_ref().map(|why| format!("calls failed: {why}"))
            } else {
                (all_held.is_none() && now > pace.ramp + LAG_MAX)
                    .then(|| format!("leases were still free {LAG_MAX:?} after the ramp"))
            };
            stopped.is_some() || all_held.is_some_and(|since| now >= since + pace.renew_time + MARGIN)
        })?;
        Ok(Measurement {
            system,
            software,
            commands,
            stopped,
            report: recorder.finish(workers, end, system.title())?,
        })
    }

    fn pace(&self) -> Pace {
        let ramp = Duration::from_secs(self.leases as u64) / self.rate;
        Pace { sleep: MARGIN, ramp, ..Pace::of_ttl(Duration::from_secs(self.ttl_s)) }
    }

    /// The duration of one system's run, if the system keeps up.
    fn planned_seconds(&self) -> u64 {
        (self.pace().ramp + self.pace().renew_time + MARGIN * 2).as_secs()
    }

    /// The command that repeats this ramp for `systems`.
    fn command(&self, systems: &[System]) -> String {
        let Ramp { leases, rate, ttl_s, processes, .. } = self;
        let load = format!("--leases {leases} --rate {rate} --ttl {ttl_s} --processes {processes}");
        format!("tenure compare {load} --systems {}", system::list(systems))
    }
}

/// Describes the processors and the build.
fn machine() -> String {
    let info = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = info.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or(std::env::consts::ARCH, |(_, model)| model);
    let setting = crate::servers::environment::Environment::unknown();
    format!("{} processors ({model}), {} build", setting.processors, setting.build)
}
