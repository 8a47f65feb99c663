//! The log task while this server leads: sends the pipeline's appends, and handles their responses.
//!
//! | response | action |
//! |---|---|
//! | committed | apply and acknowledge this entry and all earlier ones |
//! | committed with a warning | wait until a later entry confirms it |
//! | rejected | read the log: continue if it has only this leader's entries, or else stop leading |
//! | an error | send the same entry again |
//! | no confirmation for a second | stop leading |
//!
//! No error is taken to mean "not appended", because an earlier attempt may still commit. Only the
//! log shows whether an entry was appended.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt as _, StreamExt as _};
use openraft_rt::{AsyncRuntime, Select3};

use super::context::{Context, STATEMENT_TIMEOUT, duration, within};
use super::database::{AppendOutcome, DatabaseError, DatabaseErrorKind, DatabaseIdentity, EntryId};
use super::election::ELECTION_TIMEOUT;
use super::error::StoreError;
use super::machine::Machine;
use super::pipeline::{Pipeline, Slot};
use super::unsettled::UnsettledBatches;
use crate::World;
use crate::clock::Mono;
use crate::engine::ProposeResult;

/// The pause before a failed append is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// The same pause on a full disk. The database logs each failure.
const DISK_FULL_RETRY_DELAY: Duration = Duration::from_millis(250);

const TRANSFERRED: &str = "leadership was transferred";
const TIMED_OUT: &str = "the database confirmed no entry for a second";

type Response = (EntryId, Result<AppendOutcome, DatabaseError>);
/// Breaks with the reason why the term is over.
type Progress = ControlFlow<&'static str>;

/// Why an append did not write its entry.
enum Failure {
    Rejection,
    Error(DatabaseError),
}

/// The leader of one term.
struct Leader<'a, W> {
    context: &'a Arc<Context>,
    machine: &'a mut Machine<W>,
    pipeline: Pipeline,
    /// The responses to the appends in flight, in order.
    in_flight: FuturesOrdered<BoxFuture<'static, Response>>,
    /// The first failure since the last written entry. Nothing is sent until it is handled, which
    /// happens once no append is in flight.
    failure: Option<Failure>,
}

/// Leads until the term is over. The term's first entry is the last applied one, and is durable.
pub(super) async fn lead<W: World>(
    context: &Arc<Context>,
    machine: &mut Machine<W>,
    identity: DatabaseIdentity,
    unsettled: &mut UnsettledBatches,
) {
    let first = machine.tip.id;
    let pipeline = Pipeline::new(first, identity, context.now());
    let mut leader = Leader { context, machine, pipeline, in_flight: FuturesOrdered::new(), failure: None };
    context.note_leader(first.term, Some(first.leader));
    let reason = loop {
        if let Break(reason) = leader.step().await {
            break reason;
        }
    };
    tracing::info!(term = first.term, reason, "no longer leading");
    context.forget_leader();
    for (id, reply) in leader.pipeline.into_batches() {
        unsettled.push(id, reply, context.now());
    }
}

impl<W: World> Leader<'_, W> {
    async fn step(&mut self) -> Progress {
        if self.context.shared.engine_has_ended() {
            return Break("the server is stopping");
        }
        if self.pipeline.is_end_written() {
            return Break(TRANSFERRED);
        }
        let now = self.context.now();
        let next_entry_at = if self.failure.is_none() { self.send(now) } else { None };
        let deadline = self.deadline(now);
        if self.in_flight.is_empty()
            && let Some(failure) = self.failure.take()
        {
            let recovery = W::Runtime::timeout(duration(deadline.since(now)), self.recover(failure));
            return recovery.await.unwrap_or(Break(TIMED_OUT));
        }
        let wake_at = next_entry_at.map_or(deadline, |at| at.min(deadline));
        let timer = W::Runtime::sleep(duration(wake_at.since(now)));
        let event =
            W::Runtime::select3(next_response(&mut self.in_flight), self.context.woken(), timer).await;
        match event {
            Select3::First(response) => self.handle_response(response),
            _ if self.pipeline.unconfirmed_since().is_some() && deadline <= self.context.now() => {
                Break(TIMED_OUT)
            }
            _ => Continue(()),
        }
    }

    /// When to stop waiting for a confirmation. The followers begin to take over at about that
    /// time.
    fn deadline(&self, now: Mono) -> Mono {
        let since = self.pipeline.unconfirmed_since().unwrap_or(now);
        since.max(self.context.control().contact_at.unwrap_or(since)).after(ELECTION_TIMEOUT)
    }

    /// Sends all appends that are due. Returns the time at which the next one is due.
    fn send(&mut self, now: Mono) -> Option<Mono> {
        loop {
            let mut control = self.context.control();
            let Some(append) = self.pipeline.next_append(&mut control.requests, now) else {
                control.unconfirmed_since = self.pipeline.unconfirmed_since();
                return self.pipeline.next_entry_at(&control.requests);
            };
            drop(control);
            let id = append.id();
            self.in_flight
                .push_back(self.context.database.append(append).map(move |outcome| (id, outcome)).boxed());
        }
    }

    fn handle_response(&mut self, (id, outcome): Response) -> Progress {
        match outcome {
            Ok(AppendOutcome::CommittedLocally) if !lease::planted!(WarningIgnored) => {
                self.failure = None;
                self.pipeline.mark_written(id);
            }
            Ok(AppendOutcome::Committed | AppendOutcome::CommittedLocally) => {
                self.failure = None;
                return self.confirm(id);
            }
            Ok(AppendOutcome::Rejected) => _ = self.failure.get_or_insert(Failure::Rejection),
            Err(error) => _ = self.failure.get_or_insert(Failure::Error(error)),
        }
        Continue(())
    }

    /// Applies and acknowledges the entries up to `id`.
    fn confirm(&mut self, id: EntryId) -> Progress {
        for Slot { append, body, reply, barriers, .. } in self.pipeline.confirm(id) {
            let result = self.machine.apply(append.id(), body, append.body.len());
            if let Some(reply) = reply {
                _ = reply.send(ProposeResult::Applied(result));
            }
            barriers.into_iter().for_each(|barrier| _ = barrier.send(()));
        }
        if self.machine.tip.leader().is_none() {
            return Break(TRANSFERRED);
        }
        self.context.note_leader(id.term, Some(id.leader));
        self.machine.snapshots.start_if_due::<W::Runtime>(self.context, id);
        Continue(())
    }

    /// Prepares the next attempt after a failure.
    async fn recover(&mut self, failure: Failure) -> Progress {
        let is_full = matches!(&failure, Failure::Error(error) if error.kind == DatabaseErrorKind::DiskFull);
        // A disk-full error can hide a rejection: another leader's smaller entry may have found
        // room.
        let must_read = is_full || matches!(failure, Failure::Rejection);
        if let Failure::Error(error) = failure {
            self.context.handle_append_error::<W::Runtime>(error).await;
        }
        if must_read {
            match self.check_term().await {
                Ok(progress) => progress?,
                Err(error) => self.context.report(&error),
            }
        }
        self.pipeline.resend();
        W::Runtime::sleep(if is_full { DISK_FULL_RETRY_DELAY } else { RETRY_DELAY }).await;
        Continue(())
    }

    /// Finds out why an append was rejected: an earlier attempt already wrote the entry, or the
    /// term has ended.
    async fn check_term(&mut self) -> Result<Progress, StoreError> {
        let log = self.context.database.follow(self.machine.tip.id.index);
        let log = within::<W::Runtime, _>(STATEMENT_TIMEOUT, log).await?;
        if !self.pipeline.reconcile(&log) {
            return Ok(Break("the log has another leader's entry, or has lost entries"));
        }
        let status = self.context.check_database::<W::Runtime>(STATEMENT_TIMEOUT).await?;
        Ok(if status.identity == self.pipeline.identity {
            Continue(())
        } else {
            Break("the database has failed over")
        })
    }
}

/// The next response. Never resolves if no append is in flight.
async fn next_response(in_flight: &mut FuturesOrdered<BoxFuture<'static, Response>>) -> Response {
    match in_flight.next().await {
        Some(response) => response,
        None => std::future::pending().await,
    }
}
