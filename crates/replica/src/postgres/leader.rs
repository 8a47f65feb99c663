//! The log task while this server leads: sends the pipeline's appends, and handles their responses.
//!
//! | response | action |
//! |---|---|
//! | committed | apply and acknowledge this entry and all earlier ones |
//! | committed with a warning | wait until a later entry confirms it |
//! | rejected | read the log: continue if it has only this leader's entries, or else stop leading |
//! | an error | send the same entry again |
//! | none yet | read the log, and wait as long as `commit_wait` allows |
//!
//! No error is taken to mean "not appended", because an earlier attempt may still commit. Only the
//! log shows whether an entry was appended.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join};
use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt as _, StreamExt as _};
use openraft_rt::{AsyncRuntime, Select4};

use super::commit_wait::{CommitWait, Verdict};
use super::context::{Context, within};
use super::database::{AppendOutcome, DatabaseError, DatabaseErrorKind, DatabaseIdentity, Entry, EntryId};
use super::error::StoreError;
use super::machine::Machine;
use super::pipeline::{HEARTBEAT_INTERVAL, Pipeline, Slot};
use super::unsettled::UnsettledBatches;
use crate::World;
use crate::clock::{Mono, duration};
use crate::engine::ProposeResult;
use crate::timing::Stopwatch;

/// The pause before a failed append is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// The same pause on a full disk. The database logs each failure.
const DISK_FULL_RETRY_DELAY: Duration = Duration::from_millis(250);

const TRANSFERRED: &str = "leadership was transferred";
const TIMED_OUT: &str = "the database did not respond within the election timeout";
const OVERRULED: &str = "the log has another leader's entry, or has lost entries";

type Response = (EntryId, Result<AppendOutcome, DatabaseError>);
/// The log from this entry on, and the number of stuck sessions that were ended.
type Check = (EntryId, Result<(Vec<Entry>, u64), DatabaseError>);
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
    /// `Some` while an entry is unconfirmed. It starts again at each confirmation.
    commit_wait: Option<CommitWait>,
    /// Whether a statement has failed since the last confirmation.
    has_failed: bool,
    /// At most one read that checks the term during a slow commit.
    check: FuturesOrdered<BoxFuture<'static, Check>>,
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
    let mut leader = Leader {
        context,
        machine,
        pipeline,
        in_flight: FuturesOrdered::new(),
        failure: None,
        commit_wait: None,
        has_failed: false,
        check: FuturesOrdered::new(),
    };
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
        let wait_max = self.check_commit_wait(now)?;
        if self.in_flight.is_empty()
            && let Some(failure) = self.failure.take()
        {
            let left = self.commit_wait.as_ref().map(|wait| wait.left(&self.context.shared.timing));
            let recovery = W::Runtime::timeout(left.unwrap_or_default(), self.recover(failure));
            let progress = recovery.await.unwrap_or(Break(TIMED_OUT));
            if let Some(commit_wait) = &mut self.commit_wait {
                commit_wait.count(now, self.context.now());
            }
            return progress;
        }
        let wait = next_entry_at.map_or(wait_max, |at| duration(at.since(now)).min(wait_max));
        let (response, check) = (next(&mut self.in_flight), next(&mut self.check));
        match W::Runtime::select4(response, check, self.context.woken(), W::Runtime::sleep(wait)).await {
            Select4::First(response) => self.handle_response(response),
            Select4::Second(check) => self.handle_check(check),
            Select4::Third(()) | Select4::Fourth(()) => Continue(()),
        }
    }

    /// Resigns or starts a check, if that is due. Returns the longest time until the next call.
    fn check_commit_wait(&mut self, now: Mono) -> ControlFlow<&'static str, Duration> {
        if self.pipeline.unconfirmed_since().is_none() {
            return Continue(duration(HEARTBEAT_INTERVAL));
        }
        let commit_wait = self.commit_wait.get_or_insert_with(|| CommitWait::new(now));
        match commit_wait.verdict(now, &self.context.shared.timing) {
            Verdict::Resign(reason) => return Break(reason),
            // Appends that fail are not slow, and another server's appends may succeed.
            Verdict::Check if self.check.is_empty() && !self.has_failed => {
                let last = self.machine.tip.id;
                // A commit that waits for this server is not slow: its connection hangs.
                let mut unblock = self.context.database.unblock();
                lease::planted!(WriterNotUnblocked => unblock = std::future::ready(Ok(0)).boxed());
                let log = try_join(self.context.database.follow(last.index), unblock).boxed();
                let log = within::<W::Runtime, _>(self.context.statement_timeout(), log);
                self.check.push_back(log.map(move |log| (last, log)).boxed());
            }
            Verdict::Check | Verdict::Wait => {}
        }
        Continue(Stopwatch::INTERVAL)
    }

    fn handle_check(&mut self, (from, log): Check) -> Progress {
        match log {
            // A confirmation has overtaken the check.
            _ if from != self.machine.tip.id => {}
            Ok((_, sessions @ 1..)) => {
                self.has_failed = true;
                tracing::warn!(sessions, "ended database sessions that blocked the log");
            }
            Ok((log, _)) if self.pipeline.owns(&log) => {
                self.commit_wait.iter_mut().for_each(CommitWait::on_checked);
                self.context.control().checked_at = Some(self.context.now());
            }
            Ok(_) => return Break(OVERRULED),
            Err(error) => {
                self.has_failed = true;
                self.context.report(&error.into());
            }
        }
        Continue(())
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
        self.has_failed |= outcome != Ok(AppendOutcome::Committed);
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
        if let Some(commit_wait) = self.commit_wait.take() {
            self.context.shared.timing.record_write(commit_wait.waited(self.context.now()));
        }
        self.has_failed = false;
        self.pipeline.pace(self.context.now(), self.context.shared.timing.has_slow_writes());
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
        // A full disk is the same for all servers, so it is no reason to resign.
        self.commit_wait.take_if(|_| is_full);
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
        let log = within::<W::Runtime, _>(self.context.statement_timeout(), log).await?;
        if !self.pipeline.reconcile(&log) {
            return Ok(Break(OVERRULED));
        }
        let status = self.context.check_database::<W::Runtime>(self.context.statement_timeout()).await?;
        Ok(if status.identity == self.pipeline.identity {
            Continue(())
        } else {
            Break("the database has failed over")
        })
    }
}

/// The next response. Never resolves if no statement is in flight.
async fn next<T>(in_flight: &mut FuturesOrdered<BoxFuture<'static, T>>) -> T {
    match in_flight.next().await {
        Some(response) => response,
        None => std::future::pending().await,
    }
}
