//! A client process. Its holders each have their own session, compete for a few leases, and record
//! every response.
//!
//! It runs in the clients' network namespace, may be suspended or killed by a nemesis, and exits on
//! SIGTERM.

mod belief_sampler;
mod holder;
mod keeper;
pub(crate) mod leases;
mod locker;
mod rate;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use rand::SeedableRng;
use rand::rngs::StdRng;
use tenure_client::{Clock, Endpoint, Options, Session};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::recorder::Recorder;
use belief_sampler::BeliefSampler;
use holder::Holder;
use keeper::{Keeper, Task};
use locker::Locker;
use rate::{Rate, RatedClock};

/// The namespace of all leases of a run. The conformance drivers can use no other.
pub(crate) const NAMESPACE: &str = api::NAMESPACE_DEFAULT;

/// The options of a client process.
#[derive(Clone, Debug, Args)]
pub(crate) struct Workload {
    /// The members' client addresses, separated by commas.
    #[arg(long)]
    endpoints: String,
    /// The number of this process, from 1.
    #[arg(long)]
    process: u64,
    /// How many holders it has.
    #[arg(long)]
    holders: usize,
    /// How many additional clients use pools, cooldowns, sets of leases and values.
    #[arg(long, default_value_t = 0)]
    lockers: usize,
    /// How many additional clients keep one lease each.
    #[arg(long, default_value_t = 0)]
    keepers: usize,
    /// How many waiters queue for each keeper's lease.
    #[arg(long, default_value_t = 0)]
    waiters: usize,
    /// How many clients per member extend a lease explicitly.
    #[arg(long, default_value_t = 0)]
    extenders: usize,
    /// The ttl for keepers, waiters and extenders, in milliseconds.
    #[arg(long, default_value_t = 3_000)]
    keep_ms: u64,
    /// The timeout of their calls, in milliseconds [default: that of the other clients].
    #[arg(long)]
    deadline_ms: Option<u64>,
    /// The interval between explicit extends, in milliseconds.
    #[arg(long, default_value_t = 100)]
    every_ms: u64,
    /// The random seed.
    #[arg(long)]
    seed: u64,
    /// How fast its clock runs, in thousandths.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
    /// The history file.
    #[arg(long)]
    history: PathBuf,
}

impl Workload {
    /// The name, lease and task of each single-purpose client.
    fn tasks(&self, members: usize) -> Vec<(String, String, Task)> {
        let (process, every) = (self.process, Duration::from_millis(self.every_ms));
        let mut tasks = Vec::new();
        for i in 0..self.keepers {
            tasks.push((format!("k{process}-{i}"), format!("k{process}-{i}"), Task::Keep));
            for n in 0..self.waiters {
                tasks.push((format!("w{process}-{i}-{n}"), format!("k{process}-{i}"), Task::Wait));
            }
        }
        for through in 1..=members as u64 {
            let names = (0..self.extenders).map(|i| format!("x{process}-{through}-{i}"));
            tasks.extend(names.map(|name| (name.clone(), name, Task::Extend { through, every })));
        }
        tasks
    }
}

/// Runs until SIGTERM.
pub(crate) fn run(args: &Workload) -> io::Result<()> {
    let recorder = Recorder::create(&args.history, args.process)?;
    let rate = Rate(args.rate);
    let clock: Arc<dyn Clock> = Arc::new(RatedClock::start(rate)?);
    let sampler = BeliefSampler::start(recorder.clone(), clock.clone(), rate);
    let endpoints = Endpoint::parse_list(&args.endpoints).map_err(io::Error::other)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let (stop, stopping) = watch::channel(false);
        let mut holders = tokio::task::JoinSet::new();
        for i in 0..args.holders + args.lockers {
            // Spread the holders over the members.
            let mut endpoints = endpoints.clone();
            endpoints.rotate_left(i % args.endpoints.split(',').count());
            let options =
                Options { clock: Some(clock.clone()), deadline: holder::DEADLINE, ..Options::new(endpoints) };
            let holder = Holder {
                name: format!("h{}-{i}", args.process),
                session: Session::open(options.clone()).map_err(io::Error::other)?,
                sampler: sampler.clone(),
                recorder: recorder.clone(),
                rng: StdRng::seed_from_u64(args.seed.wrapping_add(i as u64)),
                stopping: stopping.clone(),
            };
            if i < args.holders {
                holders.spawn(holder.run());
            } else {
                holders.spawn(Locker { holder, options, turn: i }.run());
            }
        }
        for (i, (name, lease, task)) in args.tasks(endpoints.len()).into_iter().enumerate() {
            let mut endpoints = endpoints.clone();
            match task {
                Task::Extend { through, .. } => endpoints = vec![endpoints[through as usize - 1].clone()],
                Task::Keep | Task::Wait => endpoints.rotate_left(i % args.endpoints.split(',').count()),
            }
            let deadline = args.deadline_ms.map_or(holder::DEADLINE, Duration::from_millis);
            let options = Options { clock: Some(clock.clone()), deadline, ..Options::new(endpoints) };
            let keeper = Keeper {
                name,
                lease,
                ttl: Duration::from_millis(args.keep_ms),
                task,
                session: Session::open(options).map_err(io::Error::other)?,
                sampler: sampler.clone(),
                recorder: recorder.clone(),
                stopping: stopping.clone(),
            };
            holders.spawn(keeper.run());
        }
        signal(SignalKind::terminate())?.recv().await;
        let _ = stop.send(true);
        while holders.join_next().await.is_some() {}
        Ok(())
    })
}
