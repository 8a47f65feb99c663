//! The context of a scenario: the cluster, its readiness samples, and the failed checks.

use std::time::{Duration, Instant};

use torture::history::{self, Fact, Nanos};

use crate::clock;
use crate::rig::clients::ClientMix;
use crate::rig::command::run;
use crate::rig::foreign::Commands;
use crate::rig::net::{CLIENTS, NodeId, endpoints};
use crate::rig::readiness::ReadinessPoller;
use crate::rig::world::World;
use crate::rig::{RunError, pause};

pub(super) struct Stage {
    pub(super) world: World,
    pub(super) readiness: ReadinessPoller,
    pub(super) seed: u64,
    pub(super) failures: Vec<String>,
}

/// A fault that has been recorded as started.
pub(super) struct OpenFault {
    number: u64,
    kind: &'static str,
    target: String,
}

impl Stage {
    /// Waits until the members are ready, and starts three client processes.
    pub(super) fn start(
        mut world: World,
        mix: ClientMix,
        poll_interval: Duration,
        seed: u64,
    ) -> Result<Stage, RunError> {
        world.until_ready(Duration::from_secs(30))?;
        let readiness =
            ReadinessPoller::start(&world.network.namespace(CLIENTS), &world.numbers(), poll_interval)?;
        (0..3).try_for_each(|_| world.start_clients(mix))?;
        let stage = Stage { world, readiness, seed, failures: Vec::new() };
        // Let the clients get their leases before the first fault.
        stage.rest(Duration::from_secs(3))?;
        Ok(stage)
    }

    pub(super) fn say(&self, text: &str) {
        println!("{:>6.1}s {text}", self.world.since().as_secs_f64());
    }

    pub(super) fn fail(&mut self, text: String) {
        self.say(&format!("FAILED: {text}"));
        self.failures.push(text);
    }

    /// Ends the commands, and fails if one had been terminated.
    pub(super) fn expect_survival(&mut self, commands: Commands) -> Result<(), RunError> {
        let terminated = commands.finish(&self.world.foreign)?;
        let text = format!("{terminated} of {} commands were terminated", Commands::COUNT);
        if terminated == 0 {
            self.say(&text);
        } else {
            self.fail(text);
        }
        Ok(())
    }

    /// Records the start of a fault. Call this before injecting it.
    pub(super) fn begin(&mut self, kind: &'static str, target: String) -> OpenFault {
        self.begin_at(clock::now(), kind, target)
    }

    /// Records a fault that has been in effect since the members started.
    pub(super) fn begin_at_start(&mut self, kind: &'static str, target: String) -> OpenFault {
        let age = Nanos::try_from(self.world.since().as_nanos()).unwrap_or(Nanos::MAX);
        self.begin_at(clock::now().saturating_sub(age), kind, target)
    }

    fn begin_at(&mut self, at: Nanos, kind: &'static str, target: String) -> OpenFault {
        self.world.faults += 1;
        let lasting = OpenFault { number: self.world.faults, kind, target };
        self.say(&format!("{kind}: {}", lasting.target));
        self.mark(at, &lasting, true);
        lasting
    }

    /// Records the end of a fault. Call this after healing it.
    pub(super) fn end(&self, lasting: &OpenFault) {
        self.mark(clock::now(), lasting, false);
        self.say(&format!("{}: {} is over", lasting.kind, lasting.target));
    }

    fn mark(&self, at: Nanos, lasting: &OpenFault, on: bool) {
        let (kind, target) = (lasting.kind.to_owned(), lasting.target.clone());
        let fault = history::Fault { fault: lasting.number, kind, target, on, beyond_rho: false };
        self.world.recorder.note_at(at, Fact::Fault(fault));
    }

    pub(super) fn rest(&self, length: Duration) -> Result<(), RunError> {
        let until = Instant::now() + length;
        while let Some(left) = until.checked_duration_since(Instant::now()).filter(|left| !left.is_zero()) {
            pause(left.min(Duration::from_millis(50)))?;
        }
        Ok(())
    }

    /// Waits for a leader, and returns the term and the leader.
    pub(super) fn leader(&self) -> Result<(u64, NodeId), RunError> {
        let until = Instant::now() + Duration::from_secs(10);
        loop {
            match self.readiness.leader() {
                Some(leader) => return Ok(leader),
                None if Instant::now() < until => pause(Duration::from_millis(20))?,
                None => {
                    return Err(RunError::Broken(
                        "no leader for 10 s, although there is no fault".to_owned(),
                    ));
                }
            }
        }
    }

    /// Runs `tenure` in the clients' namespace.
    pub(super) fn tenure(&self, words: &[&str]) -> Result<String, RunError> {
        let net = format!("--net=/run/netns/{}", self.world.network.namespace(CLIENTS));
        let program = self.world.setup.tenure.to_string_lossy().into_owned();
        let endpoints = endpoints(self.world.setup.members, 0);
        let own = ["nsenter", &net, &program];
        Ok(run(&[&own[..], words, &["--endpoints", &endpoints]].concat())?)
    }
}
