//! Single-purpose clients for the scenarios. Each keeps a lease, queues for one, or extends one for
//! latency measurements.

use std::time::Duration;

use tenure_client::{Acquire, Claim, Error, Grant, Session};
use tokio::sync::watch;

use torture::history::Call;

use super::NAMESPACE;
use super::belief_sampler::BeliefSampler;
use super::holder::{granted, millis};
use crate::answer;
use crate::recorder::Recorder;

/// The timeout of each acquire.
const PATIENCE: Duration = Duration::from_secs(5);
/// The delay between attempts.
const REST: Duration = Duration::from_millis(100);

/// A client's task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Lets its session keep the lease alive until it is lost or the run ends.
    Keep,
    /// Repeatedly queues for a keeper's lease, and releases it if granted.
    Wait,
    /// Extends the lease explicitly at a fixed interval, through a single member.
    Extend {
        /// The only member it knows.
        through: u64,
        every: Duration,
    },
}

/// A client with a session of its own.
pub(super) struct Keeper {
    pub(super) name: String,
    pub(super) lease: String,
    pub(super) ttl: Duration,
    pub(super) task: Task,
    pub(super) session: Session,
    pub(super) sampler: BeliefSampler,
    pub(super) recorder: Recorder,
    pub(super) stopping: watch::Receiver<bool>,
}

impl Keeper {
    pub(super) async fn run(mut self) {
        while !self.is_stopping() {
            match self.task {
                Task::Wait => self.wait().await,
                Task::Keep | Task::Extend { .. } => self.hold().await,
            }
            self.sleep(REST).await;
        }
    }

    async fn hold(&mut self) {
        let claim =
            Claim { namespace: NAMESPACE.to_owned(), ttl: self.ttl, ..Claim::new(&self.lease, &self.name) };
        let op = self.invoke(Call::Claim { ttl_ms: millis(self.ttl) });
        let outcome = self.session.claim(claim).await;
        self.recorder.returns(op, answer::of(&outcome, granted));
        let Ok(grant) = outcome else { return };
        self.sampler.add(&self.name, &self.lease, &grant, self.task == Task::Keep);
        match self.task {
            Task::Extend { every, .. } => self.extend(&grant, every).await,
            _ => {
                let guard = self.session.guard(grant.clone());
                tokio::select! {
                    _ = guard.lost() => {}
                    _ = self.stopping.wait_for(|stopping| *stopping) => {}
                }
                let _ = guard.into_grant();
            }
        }
        if !grant.is_over() {
            self.sampler.give_up(&self.name, grant.token());
            self.release(&grant).await;
        }
    }

    /// Extends until the grant is lost. An overdue extend is sent at once.
    async fn extend(&mut self, grant: &Grant, every: Duration) {
        let mut turns = tokio::time::interval(every);
        turns.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while !self.is_stopping() && !grant.is_over() {
            turns.tick().await;
            let op = self.invoke(Call::Extend { token: grant.token(), ttl_ms: millis(self.ttl) });
            let outcome = self.session.extend(grant, self.ttl).await;
            self.recorder.returns(op, answer::of(&outcome, granted));
            if matches!(outcome, Err(Error::Refused(_))) {
                return;
            }
        }
    }

    async fn wait(&mut self) {
        let acquire = Acquire {
            namespace: NAMESPACE.to_owned(),
            ttl: self.ttl,
            timeout: Some(PATIENCE),
            ..Acquire::new(&self.lease, &self.name)
        };
        let op = self.invoke(Call::Acquire { ttl_ms: millis(self.ttl) });
        let outcome = self.session.acquire(acquire).await;
        self.recorder.returns(op, answer::of(&outcome, granted));
        if let Ok(grant) = outcome {
            self.release(&grant).await;
        }
    }

    async fn release(&self, grant: &Grant) {
        let op = self.invoke(Call::Release { token: grant.token(), cooldown_ms: 0 });
        let outcome = self.session.release(grant).await;
        self.recorder.returns(op, answer::of(&outcome, |()| torture::history::Answer::Done));
    }

    fn invoke(&self, call: Call) -> u64 {
        let through = match self.task {
            Task::Extend { through, .. } => Some(through),
            Task::Keep | Task::Wait => None,
        };
        self.recorder.invoke(&self.name, &self.lease, through, call)
    }

    fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    async fn sleep(&mut self, length: Duration) {
        tokio::select! {
            () = tokio::time::sleep(length) => {}
            _ = self.stopping.changed() => {}
        }
    }
}
