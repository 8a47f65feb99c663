//! Measures the throughput of extends in bulk frames. An agent that holds the leases of a whole
//! machine sends such frames.
//!
//! ```text
//!     session ── extend 1 … 1000 ──▶ member ── one outcome each ──▶ the next thousand
//! ```
//!
//! Each session holds a share of the leases and has one frame in flight. Latency is measured per
//! frame. The benchmark checks that each outcome has the requested token, and at the end that the
//! service lists each lease under that token.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use serde::Serialize;

use super::closed_loop::{self, Act, Holder, Service, Trouble};
use super::rounds::{Round, alternate};
use super::tenure::{OneSession, Tenure};
use super::{At, Contender, Place, Report, check_holders, on_one_thread};
use crate::RunError;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Bulk {
    /// How many leases are held.
    pub leases: usize,
    /// Number of holders. Each has its own session and one frame in flight.
    pub holders: usize,
    /// How many leases a frame extends.
    pub frame: usize,
    /// How long each round is measured, in seconds.
    pub seconds: u64,
    /// Number of rounds.
    pub runs: u32,
    /// Number of members to start.
    pub members: u64,
}

impl fmt::Display for Bulk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Bulk { leases, holders, frame, seconds, runs, .. } = self;
        write!(f, "{leases} leases, extended by {holders} holders in frames of {frame}; {runs} x {seconds} s")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub fn measure(bulk: Bulk, at: &At, program: &Path) -> Result<Report<Bulk>, RunError> {
    check_holders(bulk.holders)?;
    let mut setting = None;
    let rounds = alternate(bulk.runs, &[Contender::Tenure], |_| {
        let place = Place::find(at, program, bulk.members)?;
        setting.get_or_insert_with(|| place.setting());
        on_one_thread(round(bulk, Framed { tenure: Tenure::at(&place), frame: bulk.frame }, &place.pids()))
    })?;
    Ok(Report {
        bench: "bulk",
        run: bulk,
        setting: setting.unwrap_or_else(super::Setting::unknown),
        ratio: None,
        checked: rounds.checked("each extend returned its own token"),
        results: rounds.results,
    })
}

async fn round(bulk: Bulk, service: Framed, pids: &[u32]) -> Result<Round, RunError> {
    let prefix = super::prefix("bulk");
    let mut holders = closed_loop::connect(&service, bulk.holders).await?;
    closed_loop::claim_all(&mut holders, bulk.leases, &prefix).await?;
    let lasts = Duration::from_secs(bulk.seconds);
    closed_loop::round(&service, holders, Act::Extend, &prefix, lasts, pids).await
}

/// Tenure, with a bulk frame for each request.
struct Framed {
    tenure: Tenure,
    frame: usize,
}

impl Service for Framed {
    type Holder = OneFramed;

    async fn connect(&self, number: usize) -> Result<OneFramed, RunError> {
        Ok(OneFramed { session: self.tenure.connect(number).await?, frame: self.frame })
    }

    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        self.tenure.held(prefix).await
    }
}

struct OneFramed {
    session: OneSession,
    frame: usize,
}

impl Holder for OneFramed {
    async fn claim(&mut self, name: String) -> Result<(), Trouble> {
        self.session.claim(name).await
    }

    async fn claim_all(&mut self, names: Vec<String>) -> Result<(), RunError> {
        self.session.claim_all(names).await
    }

    fn turns(&self) -> usize {
        self.session.turns().div_ceil(self.frame)
    }

    async fn extend(&mut self, turn: usize) -> Result<usize, Trouble> {
        self.session.extend_many(turn * self.frame, self.frame).await
    }

    fn believes(&self) -> Vec<(String, u64)> {
        self.session.believes()
    }

    async fn leave(self) {
        self.session.leave().await;
    }
}
