//! One caller's access to the member.
//!
//! etcd's clients do not repeat writes. So a call repeats an attempt until its deadline if the attempt
//! certainly had no effect, which carries it across an election. It never repeats a transaction or a
//! release whose outcome is unknown.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use lease::batches::Command;
use lease::{DEADLINE_DEFAULT, Namespace, Outcome, Refusal, Table, Ttl};
use prost::Message;
use replica::shares::{Resource, Slot};
use replica::{Answer, GrantIdentity, Handle, Patience, Reading, Receipt, Unavailable};
use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::budget::Budget;
use crate::error::Error;
use crate::service::{AccessError, Caller, Contact, Right, Service, Write};
use crate::transport::charge::{Charge, RequestPool};
use crate::transport::format::Format;
use crate::transport::responses::Responses;
use crate::wire::{HeaderResponse, ResponseHeader};

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(25);
/// How long a decided command waits at least for this member to apply it.
const APPLY_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// What all calls share.
pub(crate) struct Port<S> {
    pub(crate) service: Arc<S>,
    pub(crate) requests: RequestPool,
    responses: Budget,
    pub(crate) scans: Scans,
}

impl<S: Service> Port<S> {
    pub(crate) fn new(service: Arc<S>) -> Port<S> {
        Port { service, requests: RequestPool::default(), responses: Budget::new(), scans: Scans::new() }
    }

    pub(crate) fn header(&self, revision: i64) -> Option<ResponseHeader> {
        let (cluster_id, member_id) = self.service.identity();
        Some(ResponseHeader {
            cluster_id,
            member_id,
            revision,
            raft_term: self.service.handle().applied_term(),
        })
    }
}

/// A call of an authenticated client.
pub(crate) struct Call<S: Service> {
    pub(crate) port: Arc<Port<S>>,
    pub(crate) caller: S::Caller,
    pub(crate) format: Format,
    /// The memory of its request.
    pub(crate) charge: Arc<Charge>,
    /// When attempts end. A stream or a wait has a new deadline for each step.
    pub(crate) deadline: Instant,
    /// Whether the client has set the metadata `hasleader`.
    pub(crate) requires_leader: bool,
}

/// The table's decision on a command.
pub(crate) struct Decision {
    pub(crate) outcome: Outcome,
    /// A time before the leader stamped the command.
    pub(crate) sent: Instant,
}

impl<S: Service> Call<S> {
    /// The same call with the default deadline, counted from now.
    pub(crate) fn next_step(&self) -> Call<S> {
        let deadline = Instant::now() + Duration::from_nanos(DEADLINE_DEFAULT.as_nanos());
        Call {
            port: Arc::clone(&self.port),
            caller: self.caller.clone(),
            charge: Arc::clone(&self.charge),
            deadline,
            ..*self
        }
    }

    pub(crate) fn handle(&self) -> &Handle {
        self.port.service.handle()
    }

    pub(crate) fn namespace(&self) -> &Namespace {
        self.caller.namespace()
    }

    pub(crate) fn authorize(&self, right: Right) -> Result<(), Error> {
        Ok(self.port.service.authorize(&self.caller, right)?)
    }

    /// Takes a slot of a resource that the member's applications share.
    pub(crate) fn take(&self, resource: Resource) -> Result<Option<Slot>, Error> {
        let slot = self.caller.account().map(|account| account.take(resource));
        slot.transpose().map_err(|_| Error::TooManyRequests)
    }

    /// The revision of the keyspace at this member. It is not the revision of a write: see
    /// [`Call::revision_of`].
    pub(crate) fn revision(&self) -> i64 {
        self.handle().peek(|table, _| table.keyspace(self.namespace()).revision())
    }

    pub(crate) fn header(&self, revision: i64) -> Option<ResponseHeader> {
        self.port.header(revision)
    }

    /// Encodes a response whose size does not depend on the number of keys.
    pub(crate) fn encode(&self, response: &(impl Message + Serialize)) -> Bytes {
        self.format.encode(response).into()
    }

    pub(crate) fn encode_header(&self, revision: i64) -> Bytes {
        self.encode(&HeaderResponse { header: self.header(revision) })
    }

    /// Builds and encodes a response of about `bytes`, within the port's budget.
    pub(crate) async fn encode_large<M: Message + Serialize>(
        &self,
        bytes: usize,
        build: impl FnOnce() -> Result<M, Error> + Send + 'static,
    ) -> Result<Bytes, Error> {
        let format = self.format;
        self.port.responses.build(bytes, self.deadline, move || Ok(format.encode(&build()?))).await
    }

    /// Repeats a read while there is no leader. `attempt` gets the remaining time.
    pub(crate) async fn read<T, F>(&self, attempt: impl Fn(Ttl) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Unavailable>>,
    {
        loop {
            match attempt(self.remaining()).await {
                Err(Unavailable::NoLeader) if self.has_time() => {}
                result => return Ok(result?),
            }
            sleep(PAUSE).await;
        }
    }

    /// Reads the table linearizably. `look` runs under the table's lock.
    pub(crate) async fn look<T: Send + 'static>(
        &self,
        look: impl Fn(&Table, &Namespace, Reading) -> T + Clone + Send + Sync + 'static,
    ) -> Result<T, Error> {
        let _slot = self.take(Resource::Reads)?;
        self.read(|remaining| {
            let (look, namespace) = (look.clone(), self.namespace().clone());
            self.handle().ask_table(false, remaining, move |table, at| look(table, &namespace, at))
        })
        .await
    }

    /// Proposes `command` until the table decides on it. Only the first attempt may be delayed.
    pub(crate) async fn propose(
        &self,
        command: Command,
        expected_grant: Option<GrantIdentity>,
        mut delay: Option<Patience>,
    ) -> Result<Decision, Error> {
        let is_idempotent = matches!(command, Command::Claim(_) | Command::Extend { .. });
        let mut is_unknown = false;
        loop {
            let sent = Instant::now();
            let delay = delay.take();
            let write = Write {
                command: command.clone(),
                expected_grant: expected_grant.clone(),
                deadline: self.remaining(),
                patience: delay.clone(),
            };
            let answer = self.attempt(write).await;
            let sent = sent + Duration::from_nanos(delay.map_or(0, |it| it.waited().as_nanos()));
            let (error, may_repeat) = match answer {
                Ok(Answer::Decided { outcome: Outcome::Refused(Refusal::Retry | Refusal::Late), .. }) => {
                    (Error::Timeout, true)
                }
                Ok(Answer::Decided { outcome: Outcome::Refused(Refusal::Paused { .. }), .. }) => {
                    (Error::Paused, false)
                }
                Ok(Answer::Decided { outcome, .. }) => return Ok(Decision { outcome, sent }),
                Ok(Answer::NotYours { .. }) => {
                    return Ok(Decision { outcome: Outcome::Refused(Refusal::Lost { end: None }), sent });
                }
                // A native client waits for the lease's name.
                Ok(Answer::Queued { .. }) => (Error::LeaseExists, false),
                Ok(Answer::Unauthenticated) => (Error::InvalidToken, false),
                Ok(Answer::Unavailable(why)) => (why.into(), why == Unavailable::NoLeader),
                Ok(_) => {
                    is_unknown = true;
                    (Error::Timeout, is_idempotent)
                }
                Err(why) => (why.into(), false),
            };
            if !(may_repeat && self.has_time()) {
                return Err(if is_unknown { Error::Timeout } else { error });
            }
            sleep(PAUSE).await;
        }
    }

    /// Until when a command that is decided now may wait for this member to apply it.
    pub(crate) fn apply_deadline(&self) -> Instant {
        self.deadline.max(Instant::now() + APPLY_TIMEOUT_MIN)
    }

    /// The keyspace's revision right after a claim or a release that took effect. The client's next
    /// serializable read at this member sees that revision.
    pub(crate) async fn revision_of(&self, receipt: Option<Receipt>) -> Result<i64, Error> {
        // Any other error would tell the client that its command had no effect.
        let revision = receipt.ok_or(Error::Timeout)?.revision();
        timeout_at(self.apply_deadline(), revision).await.ok().flatten().ok_or(Error::Timeout)
    }

    /// The worst contact at which a watch or a wait stays open. Several clients never resume one.
    pub(crate) fn tolerated_contact(&self) -> Contact {
        if self.requires_leader { Contact::Stalled } else { Contact::Lost }
    }

    /// Completes when the caller's stream or wait must end.
    pub(crate) fn interrupted(&self, tolerated: Contact) -> impl Future<Output = Error> + Send + use<S> {
        let interrupted = self.port.service.interrupted(&self.caller, tolerated);
        async move { interrupted.await.into() }
    }

    /// Ends `responses` at their first error, or when the caller is interrupted.
    pub(crate) fn stream(
        &self,
        tolerated: Contact,
        responses: impl Stream<Item = Result<Bytes, Error>> + Send + 'static,
    ) -> Responses {
        let requires_leader = self.requires_leader;
        let service = Arc::clone(&self.port.service);
        let start = Some((Box::pin(responses), Box::pin(self.interrupted(tolerated)), service));
        Box::pin(stream::unfold(start, move |state| async move {
            let (mut responses, mut interrupted, service) = state?;
            let response = tokio::select! {
                biased;
                error = &mut interrupted => Err(error),
                response = responses.next() => response?,
            };
            Some(match response {
                Ok(response) => (Ok(response), Some((responses, interrupted, service))),
                // Go's client closes its channels for good on "no leader", and resumes them otherwise.
                Err(Error::NoLeader) if !requires_leader || service.contact() != Contact::Lost => {
                    (Err(Error::Stopped), None)
                }
                Err(error) => (Err(error), None),
            })
        }))
    }

    async fn attempt(&self, write: Write) -> Result<Answer, AccessError> {
        let answer = self.port.service.propose(&self.caller, write);
        if self.charge.is_free() {
            return answer.await;
        }
        // The command stays in the replica's queue if its call is cancelled, so a task keeps the charge.
        let charge = Arc::clone(&self.charge);
        let task = tokio::spawn(async move {
            let _charge = charge;
            answer.await
        });
        task.await.unwrap_or(Ok(Answer::Unknown))
    }

    fn remaining(&self) -> Ttl {
        Ttl::from_nanos(self.deadline.saturating_duration_since(Instant::now()).as_nanos() as u64)
    }

    /// Whether another attempt can start after the pause, and still has some time.
    fn has_time(&self) -> bool {
        Instant::now() + 2 * PAUSE < self.deadline
    }
}

#[cfg(test)]
pub(crate) mod tests;

// Paces the ranges that a member reads for the responses of writes.
//
// Such a *scan* holds the table's lock, and can take milliseconds. It runs on a client thread, outside
// the replica's budget for reads. Many in a row would delay every extend, so scans run one at a
// time, and for about half of the time at most.

/// Shorter pauses add up before a scan waits for them, so that the scans of locks need no timer.
const PAUSE_MIN: Duration = Duration::from_millis(2);
/// Bounds the pause after a scan during which the whole process was paused.
const PAUSE_MAX: Duration = Duration::from_millis(100);

pub(crate) struct Scans {
    /// When the pauses of all earlier scans end.
    resume_at: Mutex<Instant>,
    /// The queue of [`Scans::run_before_write`].
    unproposed: Mutex<()>,
}

impl Scans {
    pub(crate) fn new() -> Scans {
        Scans { resume_at: Mutex::new(Instant::now()), unproposed: Mutex::new(()) }
    }

    /// Waits for the turn of `scan`, and runs it on the member's table.
    pub(crate) async fn run<T>(&self, handle: &Handle, scan: impl FnOnce(&Table) -> T) -> T {
        let mut resume_at = self.resume_at.lock().await;
        if *resume_at > Instant::now() + PAUSE_MIN {
            sleep_until(*resume_at).await;
        }
        let (start, result) = handle.peek(|table, _| (Instant::now(), scan(table)));
        let took = start.elapsed();
        *resume_at = start.max(*resume_at) + took + took.min(PAUSE_MAX);
        result
    }

    /// Like [`Scans::run`], for a write that can still be refused without effect. At most one of
    /// these is ahead of any other scan, so that a backlog does not cost committed writes their
    /// responses.
    pub(crate) async fn run_before_write<T>(&self, handle: &Handle, scan: impl FnOnce(&Table) -> T) -> T {
        let _first = self.unproposed.lock().await;
        self.run(handle, scan).await
    }
}
