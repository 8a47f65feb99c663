//! Reads the output of load tests, and draws it.
//!
//! ```text
//!   log lines ──▶ log ──┐
//!                       ├──▶ timelines ──▶ figures ──▶ charts
//!   JSON reports ───────┘
//! ```

mod figures;
mod log;

use serde::{Deserialize, Serialize};

pub use figures::{Annotations, figures, save, why_no_article};

use crate::timeline::{Sample, Timeline};

/// The content of an input file.
#[derive(Debug, Default)]
pub struct Input {
    /// The runs in it.
    pub timelines: Vec<Timeline>,
    /// The numbers of the lines that begin like an event, but cannot be read.
    pub damaged_lines: Vec<usize>,
    /// In a log with separate runs: the number of the first line of each run after the first.
    pub run_starts: Vec<usize>,
    /// The first line at which the time restarts within a run, as it does for another process.
    pub restart: Option<usize>,
}

/// Why an input file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum InvalidInput {
    /// It is not UTF-8.
    #[error(transparent)]
    Encoding(#[from] input::text::EncodingError),
    /// It is damaged JSON.
    #[error("invalid JSON report: {0}; use the file as the load tool wrote it")]
    Json(#[from] serde_json::Error),
    /// It is some other JSON.
    #[error("the JSON has no \"timeline\"; use the output of `tenure claimer --json` or `tenure compare`")]
    NoTimeline,
}

/// A report of `tenure claimer`, or of `tenure compare` with one such report for each system.
#[derive(Deserialize)]
struct Document {
    timeline: Option<Timeline>,
    #[serde(default)]
    systems: Vec<Document>,
}

/// Reads JSON reports or log lines. The runs of a log get the name `name`.
///
/// # Errors
/// See [`InvalidInput`].
pub fn read(bytes: &[u8], name: &str) -> Result<Input, InvalidInput> {
    let text = input::text::read(bytes)?;
    if !text.trim_start().starts_with('{') {
        return Ok(log::read(text, name));
    }
    let mut input = Input::default();
    for document in serde_json::Deserializer::from_str(text).into_iter() {
        let Document { timeline, systems } = document?;
        let found = if systems.is_empty() {
            vec![timeline]
        } else {
            systems.into_iter().map(|system| system.timeline).collect()
        };
        for timeline in found {
            input.timelines.push(timeline.ok_or(InvalidInput::NoTimeline)?);
        }
    }
    Ok(input)
}

/// The number of calls with each outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    claimed: u64,
    extended: u64,
    lost: u64,
    failed: u64,
}

impl Counts {
    /// Adds up all runs.
    pub fn of(timelines: &[Timeline]) -> Counts {
        let sum = |count: fn(&Sample) -> u32| {
            timelines.iter().flat_map(|run| &run.samples).map(count).map(u64::from).sum()
        };
        Counts {
            claimed: sum(|sample| sample.claimed),
            extended: sum(|sample| sample.extended),
            lost: sum(|sample| sample.lost),
            failed: sum(|sample| sample.failed),
        }
    }
}
