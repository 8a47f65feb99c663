//! The resources of a run. Drop order matters: processes before their disks, and disks before the
//! folder.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use torture::history::{ClientExit, Fact};

use super::RunError;
use super::clients::{ClientMix, Clients};
use super::foreign::ForeignClients;
use super::host::Host;
use super::member::{Member, Setup};
use super::net::{CLIENTS, Network};
use super::observers::Observers;
use super::verdict;
use crate::recorder::Recorder;

/// The clock rates of the client processes, in thousandths. All are within rho.
const RATES: [u64; 3] = [1_000, 1_008, 992];

/// A cluster with its clients and observers.
pub(crate) struct World {
    /// The processes of the Rust clients.
    pub(crate) clients: Vec<Clients>,
    pub(crate) foreign: ForeignClients,
    pub(crate) members: Vec<Member>,
    pub(crate) observers: Observers,
    pub(crate) network: Network,
    pub(crate) recorder: Recorder,
    pub(crate) setup: Setup,
    pub(crate) faults: u64,
    /// The members with an active process or disk fault.
    pub(crate) busy: BTreeSet<u64>,
    seed: u64,
    processes: u64,
    started: Instant,
    _host: Host,
}

impl World {
    /// Creates the disks, and starts the members and observers, but no clients.
    pub(crate) fn make(setup: Setup, network: Network, seed: u64) -> Result<World, RunError> {
        let recorder = Recorder::create(&setup.folder.join("rig.jsonl"), 0)?;
        let mut members = Vec::new();
        for number in 1..=setup.members {
            members.push(Member::make(&setup, number, network.namespace(number))?);
        }
        members.iter_mut().try_for_each(Member::start)?;
        let observers = Observers::start(&network.namespace(CLIENTS), setup.members, recorder.clone())?;
        let host = Host::start(&setup.folder, recorder.clone())?;
        Ok(World {
            clients: Vec::new(),
            foreign: ForeignClients::new(&setup, network.namespace(CLIENTS), recorder.clone(), seed),
            members,
            observers,
            network,
            recorder,
            setup,
            faults: 0,
            busy: BTreeSet::new(),
            seed,
            processes: 0,
            started: Instant::now(),
            _host: host,
        })
    }

    /// Waits until every member is ready.
    pub(crate) fn until_ready(&mut self, within: Duration) -> Result<(), RunError> {
        let until = Instant::now() + within;
        while !self.numbers().into_iter().all(|member| self.observers.seen.look(member).ready) {
            for member in &mut self.members {
                if !member.is_running() {
                    let words = super::member::log_tail(&self.setup.folder, member.number, 5);
                    return Err(RunError::Rig(format!(
                        "member {} exited during startup: {words}",
                        member.number
                    )));
                }
            }
            if Instant::now() > until {
                let looks: Vec<_> =
                    self.numbers().into_iter().map(|member| self.observers.seen.look(member)).collect();
                return Err(RunError::Rig(format!("the members are not ready within {within:?}: {looks:?}")));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(())
    }

    /// Starts another client process.
    pub(crate) fn start_clients(&mut self, mix: ClientMix) -> Result<(), RunError> {
        self.processes += 1;
        let number = self.processes;
        let rate = RATES[(number - 1) as usize % RATES.len()];
        let (namespace, folder) = (self.network.namespace(CLIENTS), &self.setup.folder);
        let members = self.setup.members;
        self.clients.push(Clients::start(&namespace, folder, number, members, self.seed, rate, mix)?);
        Ok(())
    }

    /// Kills a process of Rust clients and all foreign clients, and starts replacements.
    pub(crate) fn crash(&mut self, number: u64) -> Result<(), RunError> {
        self.foreign.signal(Signal::SIGKILL)?;
        let crashed = self.clients_of(number)?;
        crashed.kill()?;
        let history = verdict::read(&crashed.history)?;
        self.clients.retain(|clients| clients.number != number);
        let callers = history.into_iter().filter_map(|record| match record.what {
            Fact::Invoke(invoke) => Some(invoke.client),
            _ => None,
        });
        for client in callers.collect::<BTreeSet<_>>() {
            self.recorder.note(Fact::Gone(ClientExit { client }));
        }
        self.start_clients(ClientMix::MIXED)
    }

    /// Lets all clients finish.
    pub(crate) fn stop_clients(&mut self) -> Result<(), RunError> {
        self.clients.iter().try_for_each(|clients| clients.signal(Signal::SIGTERM))?;
        self.foreign.stop()?;
        self.clients.iter_mut().try_for_each(|clients| Ok(clients.wait()?))
    }

    pub(crate) fn member(&mut self, number: u64) -> Result<&mut Member, RunError> {
        let found = self.members.iter_mut().find(|member| member.number == number);
        found.ok_or_else(|| RunError::Rig(format!("there is no member {number}")))
    }

    pub(crate) fn clients_of(&mut self, number: u64) -> Result<&mut Clients, RunError> {
        let found = self.clients.iter_mut().find(|clients| clients.number == number);
        found.ok_or_else(|| RunError::Rig(format!("there is no client process {number}")))
    }

    pub(crate) fn numbers(&self) -> Vec<u64> {
        (1..=self.setup.members).collect()
    }

    /// The time since the run started.
    pub(crate) fn since(&self) -> Duration {
        self.started.elapsed()
    }
}
