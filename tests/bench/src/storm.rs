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
//!
//! With `--reconnect`, all holders then disconnect. Once their leases have expired, the storm is
//! repeated. Each holder keeps only its TLS session ticket, and connects to the next member.

mod observations;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use clap::{Args, value_parser};
use juju::JujuNamespace;
use juju::agent::{CLAIM_SECONDS, Login};
use loadtest::embedded::Protocol;
use loadtest::latency::Latencies;
use loadtest::postgres::rows::Pool;
use loadtest::runner::Command;
use loadtest::servers::Servers;
use loadtest::servers::cluster::ServerOptions;
use loadtest::target::Contender;
use loadtest::workers::Workers;
use loadtest::workload::{Pace, Workload, make_holders};
use loadtest::{RunError, broken, clock, on_one_thread};
use serde::Serialize;

use self::observations::{GrantId, Observations, by_token};
use super::closed_loop::Service;
use super::comparison::{Schedule, compare};
use super::cost::Cost;
use super::etcd::Etcd;
use super::rounds::Round;
use super::tenure::Tenure;
use super::{Figure, Report, count};

/// How long the processes have to start before the first holder connects.
const START_IN: Duration = Duration::from_secs(1);
/// How long after their ttl the leases of disconnected holders may still be held.
const EXPIRY_SLACK: Duration = Duration::from_secs(60);
/// The interval between checks for their expiry.
const EXPIRY_POLL: Duration = Duration::from_millis(500);
/// The prefix of all lease names.
const PREFIX: &str = "a";
/// The delay between the storm and the steady state is the ttl divided by this.
const SETTLES_IN: u32 = 12;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Storm {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "16000", value_parser = count(1..=100_000))]
    pub(crate) leases: usize,
    /// Number of competitors for each lease, each with its own connection.
    #[arg(long, value_name = "N", default_value = "3", value_parser = count(1..=10))]
    pub(crate) holders: usize,
    /// The ttl in seconds. Leases are extended after half of it.
    #[arg(long = "ttl", value_name = "N", default_value = "60", value_parser = value_parser!(u64).range(2..=3_600))]
    pub(crate) ttl_s: u64,
    /// Seconds of steady state to measure after the storm; at least half of the ttl.
    #[arg(long, value_name = "N", default_value = "60", value_parser = value_parser!(u64).range(1..=3_600))]
    pub(crate) seconds: u64,
    /// Afterwards, disconnect all holders, wait one ttl, and repeat the storm. With TLS, the
    /// holders resume their sessions.
    #[arg(long, conflicts_with = "vs")]
    pub(crate) reconnect: bool,
    /// Number of observers (non-voting members) to add to the temporary cluster.
    #[arg(long, value_name = "N", default_value = "0", value_parser = value_parser!(u64).range(..=9), conflicts_with = "endpoints")]
    pub(crate) observers: u64,
    /// Also measure this service, in alternating rounds. It must be installed. It runs with real
    /// disk syncs and no TLS.
    #[arg(long, value_name = "SERVICE", conflicts_with = "tls")]
    pub(crate) vs: Option<Contender>,
    /// The rounds.
    #[command(flatten)]
    #[serde(flatten)]
    pub(crate) schedule: Schedule,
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
pub(crate) fn measure(storm: Storm, options: &ServerOptions) -> Result<Report<Storm>, RunError> {
    if storm.seconds * 2 < storm.ttl_s {
        return Err(RunError::Invalid(format!(
            "{} s is too short to extend every lease with a ttl of {} s: use --seconds {} or more, or \
             a shorter --ttl",
            storm.seconds,
            storm.ttl_s,
            storm.ttl_s.div_ceil(2)
        )));
    }
    if options.protocol == Protocol::Juju && storm.reconnect {
        return Err(RunError::Invalid("--reconnect needs the session protocol: omit --target juju".into()));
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
        Protocol::Session | Protocol::Etcd => {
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

/// Asks the service for the current grant of each lease.
async fn held(servers: &Servers, juju: Option<&Login>) -> Result<BTreeMap<String, GrantId>, RunError> {
    let (Servers::Tenure(deployment), Some(login)) = (servers, juju) else {
        return held_leases(servers).await.map(by_token);
    };
    let namespace = JujuNamespace::ApplicationLeadership.of_model(&login.model);
    let held = Tenure::at(deployment).list(&namespace, PREFIX).await?;
    Ok(held.into_iter().map(|(lease, held)| (lease, GrantId::Holder(held.holder))).collect())
}

fn round(storm: Storm, servers: &Servers) -> Result<Round, RunError> {
    let (ttl, pids) = (Duration::from_secs(storm.ttl_s), servers.pids());
    let holders = make_holders(storm.leases, storm.holders)?;
    let workload = Workload { access: servers.access(), holders, pace: Pace::of_ttl(ttl) };
    let handshakes = storm.reconnect.then(|| Handshakes::read(servers)).transpose()?;
    let start = clock::now().plus(START_IN);
    let shares = workload.split(workload.processes_default(), start)?;
    let mut observations = Observations::new(&workload);
    let before = Cost::of(&pids);
    let mut workers = Workers::start(shares)?;
    let all_held = observations.until_all_held(&workers)?;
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
    if storm.reconnect {
        workers.send(Command::Disconnect)?;
        wait_for_expiry(servers, ttl)?;
    } else {
        workers.stop();
    }
    for event in workers.remaining_events(end) {
        observations.observe(&event);
    }
    let mut round = observations.round(workload.access.service, all_held, start, &held, end)?;
    if let (Some(before), Some(stormed), Some(steady)) = (before, stormed, steady) {
        round.add("storm_server_cpu_s", Figure::Number(stormed.cpu_since(&before).as_secs_f64()));
        round.add("steady_server_cpu_s", Figure::Number(steady.cpu_since(&stormed).as_secs_f64()));
        round.add_memory(&steady);
    }
    if let Some(handshakes) = handshakes {
        second_storm(&mut round, &workload, &workers, servers, handshakes)?;
        workers.stop();
    }
    if let Servers::Tenure(deployment) = servers {
        deployment.wait_until_ready()?;
    }
    Ok(round)
}

/// Waits until the leases of the disconnected holders have expired.
fn wait_for_expiry(servers: &Servers, ttl: Duration) -> Result<(), RunError> {
    std::thread::sleep(ttl);
    let deadline = clock::now().plus(EXPIRY_SLACK);
    while !on_one_thread(held_leases(servers))?.is_empty() {
        if clock::now() > deadline {
            return Err(broken(format!(
                "leases that start with {PREFIX:?} are still held {EXPIRY_SLACK:?} after their ttl: stop \
                 their holders, or omit --reconnect"
            )));
        }
        std::thread::sleep(EXPIRY_POLL);
    }
    Ok(())
}

/// Lets the disconnected holders connect and claim again, and adds the results to `round`.
/// `at_start` are the handshakes from before the first storm.
fn second_storm(
    round: &mut Round,
    workload: &Workload,
    workers: &Workers,
    servers: &Servers,
    at_start: Handshakes,
) -> Result<(), RunError> {
    let mut observations = Observations::new(workload);
    let (after_first, pids) = (Handshakes::read(servers)?, servers.pids());
    let (before, start) = (Cost::of(&pids), clock::now());
    workers.send(Command::Connect)?;
    let all_held = observations.until_all_held(workers)?;
    let cpu = Cost::of(&pids).zip(before).map(|(after, before)| after.cpu_since(&before));
    observations.until_all_connected(workers)?;
    let after_second = Handshakes::read(servers)?;
    let (held, end) = (on_one_thread(held(servers, None))?, clock::now());
    workers.remaining_events(end).for_each(|event| observations.observe(&event));
    let mut second = observations.round(Contender::Tenure, all_held, start, &held, end)?;
    let figures = [
        ("resumed_share", after_first.resumed_share_since(at_start)),
        ("reconnect_resumed_share", after_second.resumed_share_since(after_first)),
        ("reconnect_all_held_s", second.figures.remove("all_held_s")),
        ("reconnect_connections", second.figures.remove("connections")),
        ("reconnect_server_cpu_s", cpu.map(|cpu| Figure::Number(cpu.as_secs_f64()))),
    ];
    round.figures.extend(figures.into_iter().filter_map(|(name, figure)| Some((name, figure?))));
    round.lost += second.lost;
    round.errors += second.errors;
    round.why = round.why.take().or(second.why);
    Ok(())
}

/// Lists the storm's held leases, with their tokens.
async fn held_leases(servers: &Servers) -> Result<BTreeMap<String, u64>, RunError> {
    match servers {
        Servers::Tenure(deployment) => Tenure::at(deployment).held(PREFIX).await,
        Servers::Etcd(etcd) => Etcd { urls: etcd.urls.clone(), ..Etcd::default() }.held(PREFIX).await,
        Servers::Rows { database, .. } => Pool::open(&database.url, 1).await?.list(PREFIX).await,
    }
}

/// The timeout for one member's metrics.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The completed handshakes of all members.
#[derive(Clone, Copy, Default)]
struct Handshakes {
    full: u64,
    resumed: u64,
}

impl Handshakes {
    /// Adds up the members' counters. A member without the metric counts as zero.
    fn read(servers: &Servers) -> Result<Handshakes, RunError> {
        let mut total = Handshakes::default();
        let Servers::Tenure(deployment) = servers else { return Ok(total) };
        for endpoint in &deployment.connector.endpoints {
            let metrics = on_one_thread(deployment.connector.page(endpoint, "/metrics", TIMEOUT))?;
            let count = |kind| {
                let series = format!("tenure_tls_handshakes_total{{kind=\"{kind}\"}} ");
                metrics.lines().find_map(|line| line.strip_prefix(&series)?.parse::<u64>().ok())
            };
            total.full += count("full").unwrap_or(0);
            total.resumed += count("resumed").unwrap_or(0);
        }
        Ok(total)
    }

    /// The resumed share of the handshakes since `before`, or `None` if there were none.
    fn resumed_share_since(self, before: Handshakes) -> Option<Figure> {
        let resumed = self.resumed.saturating_sub(before.resumed);
        let all = resumed + self.full.saturating_sub(before.full);
        (all > 0).then(|| Figure::Number(resumed as f64 / all as f64))
    }
}
