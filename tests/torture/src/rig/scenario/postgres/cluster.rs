//! The servers with their database, and the rig's own calls to them.

use std::fs::File;
use std::io;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use tenure_client::{Claim, Error, Session};

use super::progress::Progress;
use crate::clock;
use crate::rig::database::Database;
use crate::rig::net::{CLIENTS, NodeId};
use crate::rig::observers::session_options;
use crate::rig::readiness::{Sample, leads};
use crate::rig::scenario::stage::Stage;
use crate::rig::{RunError, wait_for, wait_until};
use crate::workload::NAMESPACE;

/// Longer than any run.
const CANARY_TTL: Duration = Duration::from_secs(3_600);
/// How many calls of each client process must succeed to count as progress.
const SUCCESSES_MIN: usize = 3;

pub(super) struct Cluster {
    pub(super) stage: Stage,
    pub(super) database: Database,
    /// The canaries that must be held at the end.
    pub(super) canaries: Vec<Canary>,
}

/// An acknowledged grant that is never released and does not expire during a run.
pub(super) struct Canary {
    pub(super) name: String,
    pub(super) token: u64,
}

impl Cluster {
    /// Waits for a new response from `/readyz` that `select` accepts.
    pub(super) fn sample<T>(&self, what: &str, select: impl Fn(&Sample) -> Option<T>) -> Result<T, RunError> {
        let from = clock::now();
        wait_for(what, || Ok(self.stage.readiness.since(from).iter().find_map(&select)))
    }

    /// Waits for a server that leads now, and returns its term and node.
    pub(super) fn leader(&self) -> Result<(u64, NodeId), RunError> {
        // A deposed leader may still report itself for a while.
        let newest = self.stage.readiness.leader();
        self.sample("a leader", |sample| leads(sample).filter(|leader| Some(*leader) >= newest))
    }

    /// Waits until every server is ready, and its watch has delivered the current revision.
    pub(super) fn until_caught_up(&self) -> Result<(), RunError> {
        let revision =
            self.call("a count", async |session| session.count(api::wire::Count::default()).await)?.revision;
        for node in self.stage.world.numbers() {
            wait_until(&format!("server {node} to be ready and deliver revision {revision}"), || {
                let view = self.stage.world.observers.seen.look(node);
                Ok(view.ready && view.revision >= revision)
            })?;
        }
        Ok(())
    }

    /// Waits until new calls of every client process have succeeded.
    pub(super) fn until_progress(&self) -> Result<(), RunError> {
        let processes = self.stage.world.clients.iter().map(|clients| Progress::start(&clients.history));
        for mut progress in processes.collect::<io::Result<Vec<_>>>()? {
            wait_until("the clients to make progress", || Ok(progress.successes()? >= SUCCESSES_MIN))?;
        }
        Ok(())
    }

    /// Claims a canary that must be held at the end.
    pub(super) fn add_canary(&mut self) -> Result<(), RunError> {
        self.canaries.push(self.claim_canary()?);
        Ok(())
    }

    pub(super) fn claim_canary(&self) -> Result<Canary, RunError> {
        self.call("the claim of a canary", async |session| {
            // Each attempt has a new name, because an earlier one may have succeeded unnoticed.
            let name = format!("canary-{}", clock::now());
            let claim = Claim {
                namespace: NAMESPACE.to_owned(),
                ttl: CANARY_TTL,
                value: Some(format!("value of {name}")),
                ..Claim::new(&name, "rig")
            };
            session.claim(claim).await.map(|grant| Canary { name, token: grant.token() })
        })
    }

    /// Repeats a call to the leader until it succeeds.
    pub(super) fn call<T: Send>(
        &self,
        what: &str,
        call: impl AsyncFn(Session) -> Result<T, Error> + Sync,
    ) -> Result<T, RunError> {
        wait_for(what, || self.call_once(self.leader()?.1, &call))
    }

    /// Makes a call to one server from the clients' namespace. Returns `None` unless it succeeds.
    pub(super) fn call_once<T: Send>(
        &self,
        node: NodeId,
        call: &(impl AsyncFn(Session) -> Result<T, Error> + Sync),
    ) -> Result<Option<T>, RunError> {
        let namespace = File::open(format!("/run/netns/{}", self.stage.world.network.namespace(CLIENTS)))?;
        let in_namespace = || -> io::Result<Option<T>> {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            Ok(runtime.block_on(async {
                let session = Session::connect(session_options(node)).await.ok()?;
                call(session).await.ok()
            }))
        };
        let result = std::thread::scope(|scope| scope.spawn(in_namespace).join());
        Ok(result.map_err(|_| io::Error::other("the rig's client panicked"))??)
    }
}
