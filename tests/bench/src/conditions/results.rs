//! The results of the trials, as JSON or as a table.

use std::fmt;
use std::time::Duration;

use loadtest::servers::environment::Environment;
use loadtest::{RunError, table, timeline};
use serde::Serialize;

use super::condition::{Condition, System};
use crate::Figures;
use crate::binary::Binary;

const HEADINGS: [&str; 9] = [
    "condition",
    "system",
    "start",
    "elections",
    "lost",
    "lease of 2 s lasted",
    "elections after",
    "failover",
    "measured",
];

/// The report of `tenure-bench conditions`.
#[derive(Debug, Serialize)]
pub(crate) struct Results {
    pub(super) bench: &'static str,
    pub(super) seconds: u64,
    pub(super) recovery: u64,
    pub(super) parallel: usize,
    /// The program of Tenure's servers.
    pub(super) tenure: Binary,
    /// The version of etcd, if it took part.
    pub(super) etcd: Option<String>,
    /// The machine, and the build of the clients.
    pub(super) setting: Environment,
    pub(super) rows: Vec<Row>,
}

/// One trial.
#[derive(Debug, Serialize)]
pub(super) struct Row {
    condition: String,
    system: String,
    #[serde(flatten)]
    outcome: Outcome,
}

#[derive(Debug, Serialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub(super) enum Outcome {
    Served(Measurements),
    /// The members ran, but the clients did not get their leases.
    NeverServed {
        reason: String,
        evidence: Figures,
    },
    /// The trial could not run, or failed a check.
    Failed {
        error: String,
    },
}

/// The figures of a cluster that served.
#[derive(Debug, Default, Serialize)]
pub(super) struct Measurements {
    /// From the launch until all leases are held.
    pub(super) start: Timing,
    /// The number of new terms during the condition.
    pub(super) elections: u64,
    pub(super) lost: usize,
    /// The client's reason for the first loss.
    pub(super) first_loss: Option<String>,
    /// `None` if no short lease was granted.
    pub(super) lifetime: Option<Timing>,
    /// `None` unless only the leader's disk was slow.
    pub(super) leader_moved: Option<Timing>,
    /// `None` if the trial had no recovery.
    pub(super) elections_after: Option<u64>,
    /// `None` for a single server.
    pub(super) failover: Option<Timing>,
    /// The measurements which show that the condition was in effect.
    pub(super) evidence: Figures,
}

/// The time until an event. If the event did not come, this is the time that was waited.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Timing {
    seconds: f64,
    finished: bool,
}

impl Timing {
    pub(super) fn finished(time: Duration) -> Timing {
        Timing { seconds: timeline::rounded(time.as_secs_f64()), finished: true }
    }

    pub(super) fn unfinished(time: Duration) -> Timing {
        Timing { finished: false, ..Timing::finished(time) }
    }
}

impl fmt::Display for Timing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{:.2} s", if self.finished { "" } else { "> " }, self.seconds)
    }
}

impl Row {
    pub(super) fn new(condition: Condition, system: System, result: Result<Outcome, RunError>) -> Row {
        let outcome = result.unwrap_or_else(|error| Outcome::Failed { error: error.to_string() });
        Row { condition: condition.to_string(), system: system.to_string(), outcome }
    }

    fn cells(&self) -> [String; 9] {
        let none = || "-".to_owned();
        let listed = |figures: &Figures| {
            figures.iter().map(|(name, figure)| format!("{name} {figure}")).collect::<Vec<_>>().join(", ")
        };
        let without_figures = |start: &str, measured: String| {
            [start.to_owned(), none(), none(), none(), none(), none(), measured]
        };
        let [start, elections, lost, lifetime, after, failover, measured] = match &self.outcome {
            Outcome::Served(figures) => [
                figures.start.to_string(),
                match figures.leader_moved {
                    Some(moved) if moved.finished => format!("{} (moved after {moved})", figures.elections),
                    Some(_) => format!("{} (not moved)", figures.elections),
                    None => figures.elections.to_string(),
                },
                figures.lost.to_string(),
                figures.lifetime.map_or_else(|| "no grant".to_owned(), |time| time.to_string()),
                figures.elections_after.map_or_else(none, |elections| elections.to_string()),
                figures.failover.map_or_else(none, |time| time.to_string()),
                listed(&figures.evidence),
            ],
            Outcome::NeverServed { reason, evidence } => {
                without_figures("never", format!("{reason}; {}", listed(evidence)))
            }
            Outcome::Failed { .. } => without_figures("error", none()),
        };
        [
            self.condition.clone(),
            self.system.clone(),
            start,
            elections,
            lost,
            lifetime,
            after,
            failover,
            measured,
        ]
    }
}

/// One line of progress.
impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.condition, self.system)?;
        if let Outcome::Failed { error } = &self.outcome {
            return write!(f, " failed: {error}");
        }
        let mut cells = HEADINGS.iter().zip(self.cells()).skip(2).filter(|(_, cell)| cell != "-");
        cells.try_for_each(|(heading, cell)| write!(f, "; {heading} {cell}"))
    }
}

impl Results {
    /// Whether every trial ran and passed its checks. This does not judge the figures.
    pub(crate) fn is_complete(&self) -> bool {
        !self.rows.iter().any(|row| matches!(row.outcome, Outcome::Failed { .. }))
    }
}

impl fmt::Display for Results {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Results { bench, seconds, recovery, parallel, tenure, setting, .. } = self;
        let etcd = self.etcd.as_ref().map(|etcd| format!("; compared with {etcd}")).unwrap_or_default();
        writeln!(
            f,
            "{bench}: {seconds} s each, {recovery} s of recovery, {parallel} at a time; {tenure}, {} \
             processors{etcd}\n",
            setting.processors
        )?;
        table::write(f, HEADINGS, self.rows.iter().map(Row::cells))?;
        write!(f, "\nchecked in each row with figures: the condition was in effect; no lease ended early")
    }
}
