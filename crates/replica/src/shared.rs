//! The data that the replica's parts share: the inbox of requests, and the applied state.
//!
//! Lock order: `state` before `inbox`. A read's callback runs under `state` and may propose, which
//! locks `inbox`, so the opposite order would deadlock. No other lock is taken while `status` or
//! one of the small locks is held.
//!
//! No lock is held while a response is sent, except `state` for reads. Code that changes something
//! the driver must see also wakes the driver.

mod liveness;
mod state;
mod submit;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Context, Poll};

use futures_util::task::AtomicWaker;
use lease::batches::{Batch, Command};
use lease::keys::lease_id;
use lease::{BatchResult, Event, QUEUE_MAX, READS_MAX, READS_PRESSED_MAX, RETRY_AFTER_MIN, Table, Ttl};

use crate::batching::admission::Load;
use crate::clock::Clock;
use crate::commit_demand::CommitDemand;
use crate::events::{Events, Window};
use crate::inbox::{Inbox, Stage};
use crate::key_watches::KeyWatches;
use crate::log::LogId;
use crate::membership::bootstrap::BootstrapStage;
use crate::membership::members::MemberView;
use crate::membership::roster::{Peer, Roster};
use crate::metrics::Recorder;
use crate::queue::Queue;
use crate::receipts::Receipts;
use crate::relay::Relay;
use crate::response::Reading;
use crate::status::Status;
use crate::timing::Timing;
use crate::waits::{Waits, notify_free};
use liveness::Liveness;
pub(crate) use state::State;
pub(crate) use submit::RETRY_AFTER;

pub(crate) struct Shared {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) metrics: Recorder,
    pub(crate) commit_demand: Arc<CommitDemand>,
    pub(crate) relay: Relay,
    pub(crate) timing: Arc<Timing>,
    driver: AtomicWaker,
    poked: AtomicBool,
    /// Wakes the task that follows this member's health, if `health_changed` is set.
    health_watcher: AtomicWaker,
    health_changed: AtomicBool,
    inbox: Mutex<Inbox>,
    state: Mutex<State>,
    status: Mutex<Status>,
    next_wait: AtomicU64,
    /// Requests that the driver has taken but not yet put into its bounded queues.
    backlog: AtomicUsize,
    /// Reads that the driver has taken but not yet served.
    reads: AtomicUsize,
    /// The consensus engine is gone.
    engine_ended: AtomicBool,
    /// A snapshot waits for room on the disk.
    snapshot_waits: AtomicBool,
    /// The load as of the driver's last step.
    load: LoadGauge,
    /// The most commands that may wait in each class.
    capacity: usize,
    liveness: Liveness,
    bootstrap_stage: Mutex<BootstrapStage>,
    /// The fatal error that stopped the member.
    why_ended: Mutex<Option<String>>,
    /// See [`crate::Member::on_data_lost`].
    pub(crate) on_data_lost: OnceLock<crate::membership::bootstrap::WriteMark>,
}

/// Whether a follower may need the event's entry for a [`crate::Receipt`].
fn is_of_etcd_lease(event: &Event) -> bool {
    event.what.key().is_some_and(|key| lease_id(key.name.as_str()).is_some())
}

impl Shared {
    pub(crate) fn new(clock: Arc<dyn Clock>, table: Table, window: Window) -> Shared {
        let state = State {
            table,
            waits: Waits::default(),
            queue: Queue::default(),
            events: Events::new(window),
            key_watches: KeyWatches::default(),
            receipts: Receipts::default(),
            own_events_hook: None,
            batch_hook: None,
            applied: None,
            roster: Roster::default(),
            removed: BTreeSet::new(),
            led: None,
            rewinds: 0,
            first_version: lease::CLUSTER_VERSION_SERVED,
            first_token: None,
        };
        Shared {
            clock,
            metrics: Recorder::default(),
            commit_demand: Arc::default(),
            relay: Relay::default(),
            timing: Arc::default(),
            driver: AtomicWaker::new(),
            poked: AtomicBool::new(false),
            health_watcher: AtomicWaker::new(),
            health_changed: AtomicBool::new(false),
            inbox: Mutex::new(Inbox::default()),
            state: Mutex::new(state),
            status: Mutex::new(Status::default()),
            next_wait: AtomicU64::new(1),
            backlog: AtomicUsize::new(0),
            reads: AtomicUsize::new(0),
            engine_ended: AtomicBool::new(false),
            snapshot_waits: AtomicBool::new(false),
            load: LoadGauge::default(),
            capacity: QUEUE_MAX,
            liveness: Liveness::default(),
            bootstrap_stage: Mutex::default(),
            why_ended: Mutex::default(),
            on_data_lost: OnceLock::new(),
        }
    }

    /// Sets the most commands that may wait in each class.
    pub(crate) fn with_capacity(self, commands: usize) -> Shared {
        Shared { capacity: commands.min(QUEUE_MAX), ..self }
    }

    /// The most commands that may wait in each class.
    pub(crate) fn capacity(&self) -> usize {
        self.capacity
    }

    // Poisoning is harmless: no update of the inbox can panic halfway.
    pub(crate) fn inbox(&self) -> MutexGuard<'_, Inbox> {
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the state. Panics if applying an entry has panicked, because the table may be half
    /// updated. That stops the member.
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        match self.state.lock() {
            Ok(state) => state,
            Err(_) => panic!("the lease table broke an invariant, and this member has stopped serving"),
        }
    }

    /// Applies a committed entry, and notifies the affected waiters and watches. `batch` is `None`
    /// for an entry without commands.
    pub(crate) fn apply(&self, id: LogId, batch: Option<&Batch>) -> (BatchResult, Reading) {
        let mut state = self.state();
        state.applied = Some(id);
        let Some(batch) = batch else {
            self.commit_demand.raise(id.index);
            return (BatchResult::default(), state.reading());
        };
        let State { table, receipts, .. } = &mut *state;
        let applied = table.apply_batch_with(id.term, batch, |command, outcome, table| {
            receipts.on_command(command, outcome, table);
        });
        let reading = state.reading();
        self.metrics.on_applied(&applied.events, &state.table, state.led == Some(id.term));
        let notifications = state.on_applied(id.term, &applied, reading, self.clock.now());
        drop(state);
        let only_extends = batch.requests.iter().all(|it| matches!(it.command, Command::Extend { .. }));
        let only_locks = batch.requests.iter().all(|it| {
            matches!(
                it.command,
                Command::Claim(_) | Command::GrantNext(_) | Command::Extend { .. } | Command::Release { .. }
            )
        });
        if !only_locks || applied.events.iter().any(is_of_etcd_lease) {
            self.commit_demand.raise(id.index);
        } else if !(only_extends && applied.events.is_empty() && applied.freed.is_empty()) {
            self.commit_demand.raise_soon(id.index);
        }
        notifications.send(reading);
        (applied, reading)
    }

    /// Changes the state without events, as a snapshot does. Then checks every wait, because any
    /// lease may have been freed, and ends every watch of leases as `compacted`.
    pub(crate) fn replace_state<T>(&self, replace: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state();
        let State { table, key_watches, .. } = &mut *state;
        let mut watches = key_watches.rouse_all(table);
        let result = replace(&mut state);
        state.receipts.cancel_all();
        let reading = state.reading();
        let State { table, waits, events, key_watches, .. } = &mut *state;
        key_watches.notify_arrivals(table);
        let due = waits.recheck(reading.revision, |key| table.is_free(key));
        watches.extend(events.restart(reading.revision));
        drop(state);
        notify_free(due, reading);
        watches.iter().for_each(|wake| wake());
        self.poke();
        result
    }

    pub(crate) fn peek<T>(&self, look: impl FnOnce(&Table, Reading) -> T) -> T {
        let state = self.state();
        look(&state.table, state.reading())
    }

    pub(crate) fn set_backlog(&self, commands: usize, reads: usize) {
        self.backlog.store(commands, Ordering::Relaxed);
        self.reads.store(reads, Ordering::Relaxed);
    }

    pub(crate) fn engine_has_ended(&self) -> bool {
        self.engine_ended.load(Ordering::Acquire)
    }

    pub(crate) fn end_engine(&self) {
        self.engine_ended.store(true, Ordering::Release);
        self.poke();
    }

    /// Stops the member with a fatal error.
    pub(crate) fn end_because(&self, why: String) {
        *self.why_ended.lock().unwrap_or_else(PoisonError::into_inner) = Some(why);
        self.end_engine();
    }

    /// Stops a member that was caught with lost data. The next leader may not notice the loss, so
    /// the verdict is stored first.
    pub(crate) fn end_with_lost_data(&self, why: &str) {
        let remark = match self.on_data_lost.get().map(|record| record()) {
            Some(Err(error)) => {
                format!(". DO NOT START IT AGAIN, because this could not be recorded: {error}")
            }
            _ => String::new(),
        };
        self.end_because(format!("lost data: {why}{remark}"));
    }

    pub(crate) fn why_ended(&self) -> Option<String> {
        self.why_ended.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The member's bootstrap stage.
    pub(crate) fn bootstrap_stage(&self) -> BootstrapStage {
        *self.bootstrap_stage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_bootstrap_stage(&self, bootstrap_stage: BootstrapStage) {
        *self.bootstrap_stage.lock().unwrap_or_else(PoisonError::into_inner) = bootstrap_stage;
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.inbox().stage != Stage::Running
    }

    pub(crate) fn snapshot_waits(&self) -> bool {
        self.snapshot_waits.load(Ordering::Relaxed)
    }

    /// Records whether a snapshot is waiting for disk space.
    pub(crate) fn set_snapshot_waits(&self, waits: bool) {
        self.snapshot_waits.store(waits, Ordering::Relaxed);
        self.poke();
    }

    /// Wakes the driver.
    pub(crate) fn poke(&self) {
        self.poked.store(true, Ordering::Release);
        self.driver.wake();
    }

    /// Returns whether the driver was poked since the last call, and registers its waker.
    pub(crate) fn poll_poked(&self, cx: &Context<'_>) -> bool {
        // Register before checking, so that no wake-up is lost in between.
        self.driver.register(cx.waker());
        self.poked.swap(false, Ordering::AcqRel)
    }

    pub(crate) fn status(&self) -> Status {
        let mut status = self.status.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let state = self.state();
        status.reading = state.reading();
        status.applied = state.applied.map_or(0, |id| id.index);
        status.last = status.last.max(status.applied);
        status.held = state.table.count(&lease::Filter::default());
        status.waits = state.waits.len() as u64;
        status.watches = state.events.watches() as u64;
        status.acquires = state.queue.len() as u64;
        status.in_line = state.queue.placed_count() as u64;
        status.rewinds = state.rewinds;
        status
    }

    pub(crate) fn publish(&self, change: impl FnOnce(&mut Status)) {
        let health = |status: &Status| (status.leads, status.trouble, status.drains);
        let mut status = self.status.lock().unwrap_or_else(PoisonError::into_inner);
        let before = health(&status);
        change(&mut status);
        if health(&status) != before {
            drop(status);
            self.health_changed.store(true, Ordering::Release);
            self.health_watcher.wake();
        }
    }

    /// Ready if the status's `leads`, `trouble` or `drains` has changed since it was last ready.
    pub(crate) fn poll_health_change(&self, cx: &Context<'_>) -> Poll<()> {
        self.health_watcher.register(cx.waker());
        if self.health_changed.swap(false, Ordering::AcqRel) { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Starts the shutdown. New requests are rejected from now on.
    pub(crate) fn begin_stop(&self) {
        let mut inbox = self.inbox();
        if inbox.stage == Stage::Running {
            inbox.stage = Stage::Stopping;
        }
        drop(inbox);
        self.poke();
    }
}

// Publishes the member's load, so that front ends can reject requests without involving the
// driver.

/// The load as of the driver's last step.
#[derive(Default)]
struct LoadGauge {
    load: AtomicU8,
    retry_after: AtomicU64,
}

impl Shared {
    /// Publishes the load level and the retry hint.
    pub(crate) fn set_load(&self, load: Load, retry_after: Ttl) {
        self.load.load.store(load as u8, Ordering::Relaxed);
        self.load.retry_after.store(retry_after.as_nanos(), Ordering::Relaxed);
    }

    /// Whether there is no room for claims.
    pub(crate) fn is_full(&self) -> bool {
        self.load.load.load(Ordering::Relaxed) >= Load::Full as u8
    }

    /// Whether reads and new connections should be throttled.
    pub(crate) fn is_under_pressure(&self) -> bool {
        self.load.load.load(Ordering::Relaxed) >= Load::UnderPressure as u8
    }

    /// The retry hint for a rejected request.
    pub(crate) fn retry_after(&self) -> Ttl {
        Ttl::from_nanos(self.load.retry_after.load(Ordering::Relaxed)).max(RETRY_AFTER_MIN)
    }

    /// How many reads may wait. [`crate::shares`] applies the limit for clients. This bound leaves
    /// room for its reserve, and for answered reads that count until the driver's step ends.
    fn room_for_reads(&self) -> usize {
        if self.is_under_pressure() { READS_PRESSED_MAX } else { 2 * READS_MAX }
    }
}

impl Shared {
    /// The applied membership, with the leader as this member knows it.
    pub(crate) fn members(&self) -> Vec<MemberView> {
        let leader = self.status().leader;
        let state = self.state();
        let view = |(id, peer): (&u64, &Peer)| MemberView {
            id: *id,
            address: peer.address.clone(),
            is_voter: state.roster.voters.iter().any(|voters| voters.contains(id)),
            leads: leader == Some(*id),
            drains: peer.drains,
            lacks: None,
            heard_ago: None,
        };
        state.roster.peers.iter().map(view).collect()
    }
}

impl State {
    /// Applies a membership entry, and records the members that it removes.
    pub(crate) fn take_members(&mut self, roster: Roster) {
        self.removed.extend(self.roster.peers.keys().filter(|id| !roster.peers.contains_key(id)));
        self.roster = roster;
    }
}

#[cfg(test)]
mod tests;
