//! Measures server memory per connection and per lease, from the growth in memory as they are
//! added.
//!
//! ```text
//!     RSS of all members   a ─ open sessions, one pending wait each ─▶ b ─ claim leases ─▶ c
//!
//!     rss_bytes_per_connection = (b - a) / connections        a connection is on one member
//!     rss_bytes_per_lease      = (c - b) / leases / members   a lease is on every member
//! ```
//!
//! A warm-up before the first sample excludes one-time allocations. Lease names and holders have 32
//! bytes. The differences count anonymous memory, including what the allocator could reuse.
//!
//! With the Juju protocol, each connection is an idle agent without a wait: see `agents`.
//!
//! At the end, the benchmark checks that every wait is still pending or every agent is still logged
//! in, and that the service counts all granted leases.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use clap::Args;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use loadtest::connector::Connector;
use loadtest::embedded::Protocol;
use loadtest::process::anonymous_bytes;
use loadtest::servers::cluster::ServerOptions;
use loadtest::servers::deployment::Deployment;
use loadtest::{RunError, broken, on_one_thread};
use serde::Serialize;
use tenure_client::{Claim, Session};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::agents::Agents;
use super::cost::Cost;
use super::requests::{claim_all, count_held, default_claim, padded_claims, wait};
use super::{CONCURRENCY, Figure, Figures, Report, count, raise_file_limit};

/// Number of connections and of leases created before the first sample.
const WARM_UP: usize = 200;
/// Steps per frame. It is small because a session keeps a buffer the size of its largest frame.
const FRAME_STEPS: usize = 1_000;
/// Leases per session.
const SESSION_LEASES: usize = 50_000;
/// Delay before each sample.
const SETTLE: Duration = Duration::from_secs(3);
const WITHIN: Duration = Duration::from_secs(60);
/// Longer than any run.
const TTL: Duration = Duration::from_secs(24 * 60 * 60);

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Memory {
    /// Number of leases, with 32-byte names and holders; 0 skips the figure per lease.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = count(0..=2_000_000))]
    pub(crate) leases: usize,
    /// Number of connections, each with a pending wait. With --target juju, each is an idle,
    /// logged-in agent.
    #[arg(long, visible_alias = "connections", value_name = "N", default_value = "15000",
          value_parser = count(1..=1_000_000))]
    pub(crate) holders: usize,
    /// Number of members. Each has all leases and a share of the connections.
    #[arg(long, value_name = "N", default_value = "1")]
    pub(crate) members: u64,
}

impl fmt::Display for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Memory { leases, holders, .. } = self;
        write!(f, "{holders} connections, and {leases} leases with names and holders of 32 bytes")
    }
}

/// Runs the benchmark on temporary servers. The memory of external servers cannot be read.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(memory: Memory, options: &ServerOptions) -> Result<Report<Memory>, RunError> {
    raise_file_limit(memory.holders)?;
    let deployment = Deployment::find(options, memory.members)?;
    let figures = on_one_thread(sample(memory, &deployment))?;
    let connections = memory.holders + WARM_UP;
    let stood = match options.protocol {
        Protocol::Session | Protocol::Etcd => {
            format!("each of {connections} waits was still pending at the end")
        }
        Protocol::Juju => format!("each of {connections} agents was still logged in at the end"),
    };
    let checked =
        vec![stood, format!("{} leases are held according to the service", memory.leases + WARM_UP + 1)];
    Ok(Report::new("memory", memory, deployment.environment(), figures, checked))
}

async fn sample(memory: Memory, deployment: &Deployment) -> Result<Figures, RunError> {
    let connector = &deployment.connector;
    let prefix = super::prefix("memory");
    let owner = connector.session(0, WITHIN).await?;
    let wanted = Claim { ttl: TTL, ..default_claim(format!("{prefix}wanted"), "owner") };
    owner.claim(wanted.clone()).await.map_err(broken)?;
    let mut clients = match deployment.protocol {
        Protocol::Session | Protocol::Etcd => {
            Clients::Waiters(Waiters { wanted, sessions: Vec::new(), waits: JoinSet::new() })
        }
        Protocol::Juju => Clients::Agents(Agents::new(connector)?),
    };
    clients.add(connector, WARM_UP).await?;
    let mut owners = vec![claim(connector, "few", WARM_UP).await?];
    let before = rss(deployment).await?;
    clients.add(connector, memory.holders).await?;
    let connected = rss(deployment).await?;
    for first in (0..memory.leases).step_by(SESSION_LEASES) {
        let count = SESSION_LEASES.min(memory.leases - first);
        owners.push(claim(connector, &first.to_string(), count).await?);
    }
    let full = rss(deployment).await?;
    clients.check().await?;
    let counted = count_held(&owner).await?;
    let granted = (memory.leases + WARM_UP + 1) as u64;
    if counted != granted {
        return Err(RunError::Broken(format!(
            "{granted} leases were granted, but the service counts {counted}"
        )));
    }
    let slope = |from: &Rss, to: &Rss, count: usize| {
        let grown = to.anonymous as f64 - from.anonymous as f64;
        Figure::Number(grown / count as f64)
    };
    let mut figures = BTreeMap::from([
        ("rss_bytes_per_connection", slope(&before, &connected, memory.holders)),
        ("rss_bytes_before", Figure::Count(before.total.rss_bytes_all())),
        ("rss_bytes", Figure::Count(full.total.rss_bytes_all())),
        ("rss_bytes_each", Figure::Counts(full.total.rss_bytes.clone())),
        ("connections", Figure::Count(memory.holders as u64)),
        ("leases", Figure::Count(memory.leases as u64)),
    ]);
    if memory.leases > 0 {
        let per_lease = slope(&connected, &full, memory.leases * deployment.pids().len());
        figures.insert("rss_bytes_per_lease", per_lease);
    }
    Ok(figures)
}

/// The connected clients.
enum Clients {
    Waiters(Waiters),
    Agents(Agents),
}

impl Clients {
    async fn add(&mut self, connector: &Connector, count: usize) -> Result<(), RunError> {
        match self {
            Clients::Waiters(waiters) => waiters.add(connector, count).await,
            Clients::Agents(agents) => agents.add(connector, count).await,
        }
    }

    /// Checks that all clients are still connected and idle.
    async fn check(&mut self) -> Result<(), RunError> {
        match self {
            Clients::Waiters(waiters) => waiters.check(),
            Clients::Agents(agents) => agents.check().await,
        }
    }
}

/// Sessions that wait for a held lease.
struct Waiters {
    wanted: Claim,
    sessions: Vec<Session>,
    waits: JoinSet<String>,
}

impl Waiters {
    async fn add(&mut self, connector: &Connector, count: usize) -> Result<(), RunError> {
        let numbers = self.sessions.len()..self.sessions.len() + count;
        let connecting = stream::iter(numbers)
            .map(|number| connector.session(number, WITHIN))
            .buffer_unordered(CONCURRENCY);
        let connected: Vec<Session> = connecting.try_collect().await?;
        for session in &connected {
            let (session, wait) = (session.clone(), wait(&self.wanted));
            self.waits.spawn(async move { format!("{:?}", session.execute(wait, TTL).await) });
        }
        self.sessions.extend(connected);
        Ok(())
    }

    /// Checks that no wait has been answered.
    fn check(&mut self) -> Result<(), RunError> {
        match self.waits.try_join_next() {
            None => Ok(()),
            Some(answer) => {
                Err(RunError::Broken(format!("unexpected response to a wait for a held lease: {answer:?}")))
            }
        }
    }
}

/// Opens a session and claims `count` leases on it.
async fn claim(connector: &Connector, group: &str, count: usize) -> Result<Session, RunError> {
    let session = connector.session(0, WITHIN).await?;
    claim_all(&session, padded_claims(group, count, TTL), FRAME_STEPS).await?;
    Ok(session)
}

/// A sample of the members' resident memory.
struct Rss {
    total: Cost,
    /// The part that no file backs, in bytes.
    anonymous: u64,
}

async fn rss(deployment: &Deployment) -> Result<Rss, RunError> {
    sleep(SETTLE).await;
    let pids = deployment.pids();
    let (total, anonymous) = Cost::of(&pids).zip(anonymous_bytes(&pids)).ok_or_else(|| {
        RunError::Invalid("cannot read the memory of external servers: omit --endpoints".into())
    })?;
    Ok(Rss { total, anonymous })
}
