//! The report of a run, for `--json` and `--report`. Each stage of the run fills in its fields.
//! docs/reference/run.md describes the format.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use api::calls::Verdict;
use command::exit::{Failure, quoted};
use command::output::{json_line, write_out};
use serde::{Serialize, Serializer};
use tenure_client::Grant;

use super::killed::KillList;

/// What happened to the command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Outcome {
    /// An error, a signal or a verdict prevented the start.
    #[default]
    NotStarted,
    /// Another holder, a waiter or a cooldown prevented the start.
    Conflict,
    /// The job is done.
    Skipped,
    /// The command started, and did not exit by itself.
    Terminated,
    Succeeded,
    /// The command exited with another code than 0, or one of its processes was killed after its exit.
    Failed,
}

/// A lease under which the command runs.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct LeaseRecord {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) holder: String,
    #[serde(serialize_with = "decimal")]
    pub(crate) token: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) slot: Option<u32>,
    /// Whether the grant belongs to an enclosing run.
    pub(crate) reused: bool,
    /// Whether the cluster has acknowledged this run's release.
    pub(crate) released: bool,
}

impl LeaseRecord {
    /// The record of a grant that this run has acquired.
    pub(crate) fn of(grant: &Grant, holder: &str) -> LeaseRecord {
        LeaseRecord {
            namespace: grant.namespace().to_owned(),
            name: grant.name().to_owned(),
            holder: holder.to_owned(),
            token: grant.token(),
            slot: grant.slot(),
            reused: false,
            released: false,
        }
    }
}

/// Writes a token as a string, because JSON numbers lose digits above 2^53.
fn decimal<S: Serializer>(token: &u64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(token)
}

/// The cluster's refusal of a start.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Declined {
    pub(crate) verdict: Verdict,
    pub(crate) wait_ms: u64,
    pub(crate) message: String,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    pub(crate) outcome: Outcome,
    /// The exit code of `tenure run`, as a shell reports it.
    pub(crate) exit_code: u8,
    /// The command's exit code, if it exited by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) command_exit_code: Option<u8>,
    /// Whether a signal that requests termination arrived while the command ran.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) interrupted: bool,
    /// The leases in the order of the command line. Empty unless all were obtained.
    pub(crate) leases: Vec<LeaseRecord>,
    /// The key of the occurrence, with `--cron` or `--once-for`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) occurrence: Option<String>,
    /// With `--cron`: the scheduled time, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) scheduled_at_ms: Option<u64>,
    /// With `--cron`: why the occurrence may not start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) declined: Option<Declined>,
    /// How long the run waited for its leases.
    pub(crate) waited_ms: u64,
    /// How long the process tree existed, if the command started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ran_ms: Option<u64>,
    /// The length of the cooldown that this run started. For a skipped job, the remaining cooldown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cooldown_ms: Option<u64>,
    /// The holder that ran the job, if this run skipped it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) done_by: Option<String>,
    /// How long ago that holder marked the job as done, on the lease clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) done_ago_ms: Option<u64>,
    /// The processes that the run has terminated.
    #[serde(flatten)]
    pub(crate) killed: KillList,
    /// The error of `tenure run` itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<Failure>,
}

impl Report {
    /// Whether the command has completed its work. Many programs exit with 0 at SIGTERM, although
    /// their work is unfinished.
    pub(crate) fn is_success(&self) -> bool {
        self.outcome == Outcome::Succeeded && !self.interrupted
    }

    /// Writes the report to stdout with `--json`, and to a file with `--report`.
    pub(crate) fn write(&self, to_stdout: bool, file: Option<&File>) -> io::Result<()> {
        let line = json_line(self)?;
        let saved = file.map_or(Ok(()), |mut file| file.write_all(line.as_bytes()));
        if to_stdout {
            // The command's output may lack its final newline.
            let separator = if self.ran_ms.is_some() { "\n" } else { "" };
            write_out(format!("{separator}{line}").as_bytes())?;
        }
        saved
    }
}

/// Creates or empties the report's file. Doing so first reveals a bad path before the command runs,
/// and removes the report of an earlier run.
pub(crate) fn create_file(path: &Path) -> Result<File, Failure> {
    File::create(path).map_err(|error| {
        Failure::usage(format!(
            "cannot write the report to {}: {error}; nothing was claimed. Give --report a file in a \
             writable folder",
            quoted(&path.to_string_lossy())
        ))
    })
}
