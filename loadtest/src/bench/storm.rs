//! Measures a connection storm: a whole fleet starts at once. Several holders compete for each
//! lease, and each opens its own connection as fast as possible.
//!
//! ```text
//!     connect ── claim ─▶ granted ── extend ── extend ──▶            one holder per lease
//!     connect ── claim ─▶ held ──── wait ─────────────── ·  ·  ▶     the others
//!     ├───────── storm ────────────┤ settled ├──── steady ────┤
//!     0                            all held                   end
//! ```
//!
//! The holders and the checker are those of `tenure claimer`. The holders run in as many processes
//! as their file descriptors require. Beliefs in a lease must not overlap, tokens must increase,
//! and every lease must be held at the end. Finally, the holders' grants are compared with the
//! service's list.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use api::JujuNamespace;
use clap::{Args, value_parser};
use juju::agent::{CLAIM_SECONDS, Login};
use serde::Serialize;

use super::comparison::{Schedule, compare};
use super::cost::Cost;
use super::rounds::{Round, percentile_names};
use super::servers::Servers;
use super::tenure::Tenure;
use super::{Contender, Figure, Protocol, Report, ServerOptions, broken, count, on_one_thread};
use crate::RunError;
use crate::checker::Checker;
use crate::clock;
use crate::history::{Event, EventKind, Nanos};
use crate::latency::Latencies;
use crate::report::Counters;
use crate::workers::Workers;
use crate::workload::{Pace, Tokens, Workload, lease_of, make_holders};

/// How long the processes have to start before the first holder connects.
const START_IN: Duration = Duration::from_secs(1);
/// How long it may take until all leases are held.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The prefix of all lease names.
const PREFIX: &str = "a";
/// How often to check for the end of the storm while no events arrive.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The delay between the storm and the steady state is the ttl divided by this.
const SETTLES_IN: u32 = 12;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub struct Storm {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "16000", value_parser = count(1..=100_000))]
    pub leases: usize,
    /// Number of competitors for each lease, each with its own connection.
    #[arg(long, value_name = "N", default_value = "3", value_parser = count(1..=10))]
    pub holders: usize,
    /// The ttl in seconds. Leases are extended after half of it.
    #[arg(long = "ttl", value_name = "N", default_value = "60", value_parser = value_parser!(u64).range(2..=3_600))]
    pub ttl_s: u64,
    /// Seconds of steady state to measure after the storm; at least half of the ttl.
    #[arg(long, value_name = "N", default_value = "60", value_parser = value_parser!(u64).range(1..=3_600))]
    pub seconds: u64,
    /// Number of observers (non-voting members) to add to the temporary cluster.
    #[arg(long, value_name = "N", default_value = "0", value_parser = value_parser!(u64).range(..=9), conflicts_with = "endpoints")]
    pub observers: u64,
    /// Also measure this service, in alternating rounds. It must be installed. It runs with real
    /// disk syncs and no TLS.
    #[arg(long, value_name = "SERVICE", conflicts_with = "tls")]
    pub vs: Option<Contender>,
    /// The rounds.
    #[command(flatten)]
    #[serde(flatten)]
    pub schedule: Schedule,
}

impl fmt::Display for Storm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Storm { leases, holders, seconds, schedule: Schedule { runs, .. }, .. } = self;
        write!(f, "{leases} leases x {holders} holders at once, and {seconds} s of steady state; {runs} x")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub fn measure(storm: Storm, options: &ServerOptions) -> Result<Report<Storm>, RunError> {
    if storm.seconds * 2 < storm.ttl_s {
        return Err(RunError::Invalid(format!(
            "{} s is too short to extend every lease with a ttl of {} s: use --seconds {} or more, or \
             a shorter --ttl",
            storm.seconds,
            storm.ttl_s,
            storm.ttl_s.div_ceil(2)
        )));
    }
    if options.protocol == Protocol::Juju && !CLAIM_SECONDS.contains(&storm.ttl_s) {
        return Err(RunError::Invalid(format!(
            "--ttl {}: Juju takes claims of {} s to {} s; use a value in this range",
            storm.ttl_s,
            CLAIM_SECONDS.start(),
            CLAIM_SECONDS.end()
        )));
    }
    let options = ServerOptions { observers: storm.observers, ..options.clone() };
    let (rounds, setting) = compare(storm.schedule, storm.vs, &options, |servers| round(storm, servers))?;
    let check = match options.protocol {
        Protocol::Session => {
            "no two holders believed in one lease at once, tokens increased, and every Tenure member \
             was ready at the end"
        }
        Protocol::Juju => {
            "no two holders believed in one lease at once, and every member was ready at the end; the \
             Juju protocol has no tokens"
        }
    };
    let ratio = rounds.inverse_ratio(storm.vs, "all_held_s");
    Ok(Report { ratio, ..rounds.report("storm", storm, setting, check) })
}

/// Identifies a grant by its token, or by its holder if the protocol has no tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
enum GrantId {
    Token(u64),
    Holder(String),
}

fn by_token(held: BTreeMap<String, u64>) -> BTreeMap<String, GrantId> {
    held.into_iter().map(|(lease, token)| (lease, GrantId::Token(token))).collect()
}

/// Asks the service for the current grant of each lease.
async fn held(servers: &Servers, juju: Option<&Login>) -> Result<BTreeMap<String, GrantId>, RunError> {
    let (Servers::Tenure(deployment), Some(login)) = (servers, juju) else {
        return servers.held(PREFIX).await.map(by_token);
    };
    let namespace = JujuNamespace::ApplicationLeadership.of_model(&login.model);
    let held = Tenure::at(deployment).list(&namespace, PREFIX).await?;
    Ok(held.into_iter().map(|(lease, held)| (lease, GrantId::Holder(held.holder))).collect())
}

fn round(storm: Storm, servers: &Servers) -> Result<Round, RunError> {
    let (ttl, pids) = (Duration::from_secs(storm.ttl_s), servers.pids());
    let holders = make_holders(storm.leases, storm.holders)?;
    let workload = Workload { access: servers.access(), holders, pace: Pace::of_ttl(ttl) };
    let start = clock::now().plus(START_IN);
    let shares = workload.split(workload.processes_default(), start)?;
    let mut observations = Observations::new(&workload);
    let before = Cost::of(&pids);
    let mut workers = Workers::start(shares)?;
    let deadline = start.plus(TIMEOUT);
    observations.until(&workers, deadline, |observations| observations.all_held.is_some())?;
    let Some(all_held) = observations.all_held else {
        return Err(RunError::Broken(format!(
            "{} of {} leases were held after {TIMEOUT:?}, with {} errors{}",
            observations.grants.len(),
            storm.leases,
            observations.counters.failed(),
            observations.why.as_ref().map_or_else(String::new, |why| format!(": {why}"))
        )));
    };
    let stormed = Cost::of(&pids);
    let settled = all_held.plus(ttl / SETTLES_IN);
    observations.until(&workers, settled, |_| false)?;
    // Only the extends of the steady state are reported.
    observations.counters.extend = Latencies::default();
    let ends = settled.plus(Duration::from_secs(storm.seconds));
    observations.until(&workers, ends, |_| false)?;
    let steady = Cost::of(&pids);
    // Read while the holders still extend, so that their beliefs and the list describe the same
    // moment.
    let held = on_one_thread(held(servers, workload.access.juju.as_ref()))?;
    let end = clock::now();
    workers.stop();
    for event in workers.remaining_events(end) {
        observations.observe(&event);
    }
    let mut round = observations.round(workload.access.service, all_held, start, &held, end)?;
    if let (Some(before), Some(stormed), Some(steady)) = (before, stormed, steady) {
        round.add("storm_server_cpu_s", Figure::Number(stormed.cpu_since(&before).as_secs_f64()));
        round.add("steady_server_cpu_s", Figure::Number(steady.cpu_since(&stormed).as_secs_f64()));
        round.add_memory(&steady);
    }
    if let Servers::Tenure(deployment) = servers {
        deployment.wait_until_ready()?;
    }
    Ok(round)
}

/// A summary of the holders' events so far.
struct Observations {
    checker: Checker,
    holders: Vec<String>,
    leases: usize,
    /// Whether grants have tokens.
    tokens: Tokens,
    /// The latest grant of each claimed lease.
    grants: BTreeMap<String, (Nanos, GrantId)>,
    /// The latest time at which a lease was claimed for the first time.
    last_claim: Nanos,
    all_held: Option<Nanos>,
    counters: Counters,
    why: Option<String>,
}

impl Observations {
    fn new(workload: &Workload) -> Observations {
        Observations {
            checker: Checker::new(&workload.holders, workload.tokens()),
            holders: workload.holders.clone(),
            leases: workload.leases(),
            tokens: workload.tokens(),
            grants: BTreeMap::new(),
            last_claim: Nanos(0),
            all_held: None,
            counters: Counters { pool: workload.access.pool, ..Counters::default() },
            why: None,
        }
    }

    /// Processes the workers' events until `time`, or until `enough` returns true.
    fn until(
        &mut self,
        workers: &Workers,
        time: Nanos,
        enough: impl Fn(&Observations) -> bool,
    ) -> Result<(), RunError> {
        while !enough(self) && clock::now() < time {
            if let Some(event) = workers.next_event(POLL_INTERVAL.min(time.since(clock::now())))? {
                self.observe(&event);
            }
        }
        Ok(())
    }

    fn observe(&mut self, event: &Event) {
        self.checker.observe(event);
        self.counters.observe(event);
        let lease = lease_of(&self.holders[event.holder as usize]);
        match &event.kind {
            EventKind::Claimed { token, .. } => {
                let grant_id = match self.tokens {
                    Tokens::Reported => GrantId::Token(*token),
                    Tokens::Absent => GrantId::Holder(self.holders[event.holder as usize].clone()),
                };
                // Events from different processes arrive in any order, so compare their timestamps.
                let before = self.grants.get(lease).map(|(at, _)| *at);
                if before.is_none_or(|before| before <= event.at) {
                    self.grants.insert(lease.to_owned(), (event.at, grant_id));
                }
                if before.is_none() {
                    self.last_claim = self.last_claim.max(event.at);
                    if self.grants.len() == self.leases {
                        self.all_held = Some(self.last_claim);
                    }
                }
            }
            EventKind::Lost { .. } => {
                self.why.get_or_insert_with(|| format!("{lease} was lost"));
            }
            EventKind::ConnectFailed { why, .. }
            | EventKind::Failed { why, .. }
            | EventKind::TimedOut { why, .. }
            | EventKind::Invalid { why } => {
                self.why.get_or_insert_with(|| why.clone());
            }
            _ => {}
        }
    }

    /// Checks the history, compares it with the service's list `held`, and returns the results.
    fn round(
        self,
        contender: Contender,
        all_held: Nanos,
        start: Nanos,
        held: &BTreeMap<String, GrantId>,
        end: Nanos,
    ) -> Result<Round, RunError> {
        let wrong =
            self.grants.iter().filter(|(lease, (_, grant))| held.get(*lease) != Some(grant)).count() as u64;
        let mut round = Round {
            lost: self.counters.lost.max(wrong),
            errors: self.counters.failed(),
            why: self.why,
            leases_checked: self.grants.len() as u64,
            ..Round::default()
        };
        let verdict = self.checker.finish(end);
        match (verdict.is_clean(), contender) {
            (true, _) => {}
            (false, Contender::Tenure) => return Err(broken(verdict)),
            // Other services give different guarantees, so a violation is reported with their
            // results and is not an error.
            (false, _) => round.why = Some(verdict.to_string()),
        }
        round.add("all_held_s", Figure::Number(all_held.since(start).as_secs_f64()));
        round.add("connections", Figure::Count(self.counters.connections));
        round.add_percentiles(percentile_names!("claim_"), &self.counters.claim);
        round.add_percentiles(percentile_names!("extend_"), &self.counters.extend);
        Ok(round)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_held_time_ignores_event_order() {
        let pace = Pace::of_ttl(Duration::from_secs(60));
        let workload = Workload { access: Default::default(), holders: make_holders(2, 2).unwrap(), pace };
        let mut observations = Observations::new(&workload);
        let claimed = |holder, at, token| Event {
            at: Nanos(at),
            holder,
            kind: EventKind::Claimed { token, until: Nanos(u64::MAX), took: Duration::from_millis(2) },
        };
        observations.observe(&claimed(2, 900, 8));
        observations.observe(&Event {
            at: Nanos(950),
            holder: 3,
            kind: EventKind::Denied { took: Duration::from_millis(1) },
        });
        assert_eq!(observations.all_held, None);
        observations.observe(&claimed(0, 700, 7));
        assert_eq!(observations.all_held, Some(Nanos(900)));
        let held = by_token(BTreeMap::from([("a0000".to_owned(), 7), ("a0001".to_owned(), 9)]));
        let round = observations.round(Contender::Tenure, Nanos(900), Nanos(0), &held, Nanos(1_000)).unwrap();
        assert_eq!((round.lost, round.leases_checked), (1, 2), "the service lists a different grant");
    }
}
