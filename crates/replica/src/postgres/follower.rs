//! The log task: follows the log, and leads whenever it wins an election.
//!
//! ```text
//!   load a snapshot ──▶ poll ──no new entry for a second──▶ append a first entry ──durable──▶ lead
//!          ▲            │  ▲                                        │ otherwise                │
//!          └────────────┘  └────────────────────────────────────────┴──────────────────────────┘
//!    the log lacks the last applied entry
//! ```

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use lease::Ttl;
use openraft_rt::AsyncRuntime;

use super::body::{Body, Content};
use super::context::{Context, timed_out, within};
use super::database::{
    Append, AppendOutcome, DatabaseError, DatabaseErrorKind, Entry, EntryId, FOLLOW_ENTRIES_MAX,
};
use super::election::{ELECTION_TIMEOUT, Election};
use super::error::StoreError;
use super::machine::Machine;
use super::pipeline::HEARTBEAT_INTERVAL;
use super::snapshots::{self, SnapshotSchedule};
use super::unsettled::UnsettledBatches;
use super::{leader, registry};
use crate::World;
use crate::clock::{Mono, duration};
use crate::timing::Stopwatch;

/// The interval between polls while no client waits, and after an error.
const POLL_INTERVAL: Ttl = Ttl::from_millis(100);
/// The interval between polls while a client waits, or no leader is known.
const POLL_INTERVAL_BUSY: Ttl = Ttl::from_millis(20);
/// The shortest interval between polls, however many responses arrive from the leader.
const POLL_INTERVAL_MIN: Ttl = Ttl::from_millis(2);
/// The shortest interval after a poll that returned `LOADED_BYTES` of new entries. Under load,
/// responses arrive all the time, and polls would cost the database as much as appends.
const POLL_INTERVAL_LOADED: Ttl = Ttl::from_millis(15);
/// About ten claims, or thirty extends.
const LOADED_BYTES: usize = 800;
/// The pause before loading a snapshot again, if the previous load did not help.
const RELOAD_DELAY: Duration = Duration::from_secs(1);
/// How long a server that wants to step down keeps leading after no other server took over. Each
/// transfer without a successor costs two seconds without a leader.
const RELUCTANT_TERM: Ttl = Ttl::from_millis(30_000);

/// The state of the log task.
pub(super) struct Follower<W> {
    context: Arc<Context>,
    machine: Machine<W>,
    election: Election,
    unsettled: UnsettledBatches,
    /// The end of the log when this server last saw it; `None` after a load. Only entries beyond it
    /// show that their leader is alive.
    known_end: Option<EntryId>,
    /// The last entry of the last loaded state; `None` before the first load.
    loaded: Option<EntryId>,
    /// When a poll last found new entries; `None` if the polls have been interrupted since.
    grown_at: Option<Mono>,
    /// When a poll last reached the end of the log.
    polled_at: Mono,
    /// The last entry, if the database has been checked since and is still the one of that entry.
    checked_tip: Option<EntryId>,
}

/// Why the log does not continue the applied state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Discontinuity {
    /// A clean-up has deleted entries that this server needs.
    Gap,
    /// The database has lost the last applied entry.
    LostHistory,
}

impl<W: World> Follower<W> {
    pub(super) fn new(context: Arc<Context>, snapshots: SnapshotSchedule) -> Follower<W> {
        Follower {
            machine: Machine::new(Arc::clone(&context), snapshots),
            election: Election::new(context.me.id, crate::random::<W::Runtime>()),
            unsettled: UnsettledBatches::default(),
            known_end: None,
            loaded: None,
            grown_at: None,
            polled_at: context.now(),
            checked_tip: None,
            context,
        }
    }

    /// Runs until the engine ends.
    pub(super) async fn run(mut self) {
        while !self.context.shared.engine_has_ended() {
            if let Err(error) = self.step().await {
                self.election.on_failure();
                (self.grown_at, self.checked_tip) = (None, None);
                self.context.report(&error);
                W::Runtime::sleep(duration(POLL_INTERVAL)).await;
            }
            self.unsettled.expire(self.context.now());
        }
    }

    /// Polls once, and waits until the next poll is due.
    async fn step(&mut self) -> Result<(), StoreError> {
        if self.loaded.is_none() {
            self.load(Discontinuity::Gap).await?;
        }
        let (started, last) = (self.context.now(), self.machine.tip.id);
        let page = within::<W::Runtime, _>(
            self.context.statement_timeout(),
            self.context.database.follow(last.index),
        )
        .await?;
        if let Some(discontinuity) = discontinuity(last, &page) {
            return self.load(discontinuity).await;
        }
        self.apply_page(&page)?;
        if page.len() >= FOLLOW_ENTRIES_MAX {
            return Ok(());
        }
        self.on_end_of_log().await;
        if self.should_campaign() {
            self.campaign().await?;
        }
        let new_bytes: usize = page.iter().skip(1).map(|entry| entry.body.len()).sum();
        let shortest = if new_bytes < LOADED_BYTES { POLL_INTERVAL_MIN } else { POLL_INTERVAL_LOADED };
        let pause = started.after(shortest).since(self.context.now());
        if pause > Ttl::ZERO {
            W::Runtime::sleep(duration(pause)).await;
        }
        let pause = started.after(self.poll_interval()).since(self.context.now());
        _ = W::Runtime::timeout(duration(pause), self.context.woken()).await;
        Ok(())
    }

    fn poll_interval(&self) -> Ttl {
        let has_leader = self.context.leadership().leader.is_some();
        let state = self.context.shared.state();
        let waiting =
            state.waits.len() + state.queue.len() + state.events.watches() + state.key_watches.len();
        if has_leader && waiting == 0 { POLL_INTERVAL } else { POLL_INTERVAL_BUSY }
    }

    /// Applies a page that starts with the last applied entry.
    fn apply_page(&mut self, page: &[Entry]) -> Result<(), StoreError> {
        let decode = |entry: &Entry| {
            Body::decode(&entry.body).map_err(|error| StoreError::of_entry(entry.id.index, &error))
        };
        let Some((last, new)) = page.split_first() else { return Ok(()) };
        if self.machine.tip.body.is_none() && !last.body.is_empty() {
            self.machine.tip.body = Some(decode(last)?);
        }
        for entry in new {
            let body = decode(entry)?;
            // A leader appends a second entry only after its first one is durable.
            let confirms = !matches!(body.content, Content::Begin { .. });
            self.apply(entry.id, body, entry.body.len(), confirms);
        }
        Ok(())
    }

    fn apply(&mut self, id: EntryId, body: Body, bytes: usize, confirms: bool) {
        // Do not warn about past failovers while replaying the log.
        if self.known_end.is_some()
            && let Content::Begin { lost: true, pause } = body.content
        {
            tracing::warn!(
                term = id.term,
                pause_ms = pause.as_millis(),
                "this term began after a failover or restore of the database, which may have lost \
                 commits: every grant gets its whole ttl again, new grants wait for pause_ms, and watches restart"
            );
        }
        let result = self.machine.apply(id, body, bytes);
        self.election.on_applied(id.term);
        self.unsettled.on_applied(id, result, confirms);
        self.context.shared.poke();
    }

    /// Publishes the leader if the log has grown.
    async fn on_end_of_log(&mut self) {
        let (context, tip) = (&self.context, &self.machine.tip);
        let now = context.now();
        self.election.slowdown = context.shared.timing.slowdown();
        self.election.on_poll(now);
        if self.has_live_leader() {
            context.control().checked_at = Some(now);
        }
        // A pause of this server would look like a slow commit.
        let poll_gap = now.since(std::mem::replace(&mut self.polled_at, now));
        if poll_gap > self.election.slowdown.stretch_ttl(ELECTION_TIMEOUT) {
            self.grown_at = None;
        }
        if self.known_end.replace(tip.id).is_none_or(|before| before == tip.id) {
            return;
        }
        // A leader appends all the time, so a longer gap than its heartbeats' shows a slow commit.
        if let Some(before) = self.grown_at.replace(now) {
            let gap = duration(now.since(before));
            let is_slow = gap > duration(HEARTBEAT_INTERVAL) + duration(POLL_INTERVAL) * 2;
            context.shared.timing.record_write(if is_slow { gap } else { Duration::ZERO });
        }
        let leader = tip.leader().filter(|leader| *leader != context.me.id);
        let is_new = leader != context.leadership().leader;
        context.note_leader(tip.id.term, leader);
        if is_new
            && leader.is_some_and(|leader| registry::address(context, leader).is_none())
            && let Err(error) = registry::read::<W::Runtime>(context).await
        {
            context.report(&error.into());
        }
    }

    /// Replaces the state by the newest snapshot.
    async fn load(&mut self, reason: Discontinuity) -> Result<(), StoreError> {
        // A lagging standby or another cluster's schema would look like lost history.
        self.context.check_database::<W::Runtime>(self.context.statement_timeout()).await?;
        let (applied, mut lost) = (self.machine.tip.id, reason == Discontinuity::LostHistory);
        if lost {
            self.on_lost_history();
        }
        self.context.forget_leader();
        self.unsettled.clear();
        let (last, table) = snapshots::load::<W::Runtime>(&self.context).await?;
        if !lost && is_other_history(applied, last) {
            lost = true;
            self.on_lost_history();
        }
        let has_reached_end = self.known_end.take().is_some();
        if self.loaded.replace(last) == Some(last) && !has_reached_end {
            // This is not fatal: during a failover, two reads may reach different database servers.
            tracing::error!(
                snapshot = last.index,
                applied = applied.index,
                "the table `log` does not continue from the newest snapshot: retrying. If this persists, \
                 rows were deleted: restore a backup into a new schema"
            );
            W::Runtime::sleep(RELOAD_DELAY).await;
        }
        self.election.on_applied(last.term);
        let before = self.machine.install(last, table, lost || last.index < applied.index);
        snapshots::blocking::<W::Runtime, _>(move || drop(before)).await
    }

    fn on_lost_history(&mut self) {
        tracing::error!(
            applied = self.machine.tip.id.index,
            "the database has lost entries that this server had applied: loading its state"
        );
        self.election.on_discarded();
    }

    /// Whether the writer of the last entry says that it still leads. It is then waiting for a
    /// commit, which would be as slow for any other server. It resigns if it waits too long.
    fn has_live_leader(&self) -> bool {
        let live_leader = self.context.control().live_leader;
        live_leader.is_some() && live_leader == self.machine.tip.leader()
    }

    fn should_campaign(&self) -> bool {
        let defers = self.checked_tip == Some(self.machine.tip.id) && self.has_live_leader();
        !defers
            && !self.context.shared.is_stopping()
            && self.election.is_due(&self.machine.tip, self.context.is_reluctant())
    }

    /// Tries to begin a term. If that succeeds, returns when the term is over.
    async fn campaign(&mut self) -> Result<(), StoreError> {
        let status = self.context.check_database::<W::Runtime>(self.context.statement_timeout()).await?;
        // After a failover, even a live leader can append nothing more.
        let tip = &self.machine.tip;
        if self.has_live_leader() && tip.body.as_ref().is_some_and(|body| body.identity == status.identity) {
            self.checked_tip = Some(tip.id);
            return Ok(());
        }
        let (epoch, can_pause) =
            self.context.shared.peek(|table, _| (table.next_token().epoch(), table.settings().can_pause()));
        self.election.pause.length = if can_pause { W::grant_pause() } else { Ttl::ZERO };
        self.election.pause.is_lossless = self.context.database.is_lossless();
        let Some((append, body)) = self.election.first_entry(&self.machine.tip, epoch, status)? else {
            return Ok(());
        };
        let (id, bytes) = (append.id(), append.body.len());
        let outcome = append_first_entry::<W::Runtime>(&self.context, append).await;
        // The server that begins the first term creates the cluster.
        if self.machine.tip.body.is_none() && !matches!(outcome, Ok(AppendOutcome::Rejected)) {
            self.context.shared.state().begin_cluster::<W>(W::first_cluster_version());
        }
        match outcome {
            Ok(AppendOutcome::Committed) => {
                self.apply(id, body, bytes, true);
                if self.context.is_reluctant() {
                    self.context.control().transfer_not_before = self.context.now().after(RELUCTANT_TERM);
                }
                leader::lead(&self.context, &mut self.machine, status.identity, &mut self.unsettled).await;
                (self.known_end, self.grown_at) = (Some(self.machine.tip.id), None);
                self.wait_for_driver().await;
            }
            // If the next poll finds this entry, the server tries again with a higher term.
            Ok(AppendOutcome::CommittedLocally | AppendOutcome::Rejected) => self.context.wake(),
            Err(error) => {
                self.context.handle_append_error::<W::Runtime>(error).await;
                W::Runtime::sleep(duration(POLL_INTERVAL)).await;
            }
        }
        Ok(())
    }

    /// Waits until the driver has stopped leading too. Until then its queue would answer waiters
    /// from polled entries, which may not be durable.
    async fn wait_for_driver(&self) {
        let shared = &self.context.shared;
        while !shared.engine_has_ended() && shared.state().queue.leads() {
            W::Runtime::sleep(Duration::from_millis(1)).await;
        }
    }
}

/// Checks that `page` starts with the entry `last`, and continues without a gap.
fn discontinuity(last: EntryId, page: &[Entry]) -> Option<Discontinuity> {
    if (last.index..).zip(page).any(|(index, entry)| entry.id.index != index) {
        return Some(Discontinuity::Gap);
    }
    let has_last = page.first().is_some_and(|first| first.id == last || lease::planted!(FirstRowNotCompared));
    (!has_last).then_some(Discontinuity::LostHistory)
}

/// Whether a snapshot that ends with the entry `snapshot` cannot contain the entry `applied`.
///
/// Terms never fall within one log. A replaced primary may have a longer log of an earlier term, and
/// after a clean-up that log looks like a gap. Its snapshot must not satisfy a read index of the new
/// primary's log.
fn is_other_history(applied: EntryId, snapshot: EntryId) -> bool {
    snapshot.index >= applied.index && snapshot.term < applied.term
}

// Appends a term's first entry, and waits for its commit.
//
// The timeout grows with the write time, up to half a minute. Two rules keep a candidate from
// waiting that long without need. Like a leader, it counts only the time in which it runs, and it
// ends a session whose connection hangs.

/// Runs `append`, and records its write time. After an error, the entry may still be committed.
pub(super) async fn append_first_entry<R: AsyncRuntime>(
    context: &Context,
    append: Append,
) -> Result<AppendOutcome, DatabaseError> {
    let timing = &context.shared.timing;
    let timeout = timing.write_timeout(context.statement_timeout());
    let now = || Duration::from_nanos(context.now().0);
    let (mut stopwatch, mut waited) = (Stopwatch::new(now()), Duration::ZERO);
    let unblocked = pin!(end_hung_session::<R>(context));
    let mut attempt = select(context.database.append(append), unblocked);
    while waited < timeout {
        let result = R::timeout(Stopwatch::INTERVAL, &mut attempt).await;
        waited += stopwatch.lap(now());
        match result {
            Ok(Either::Left((outcome, _))) => {
                if outcome == Ok(AppendOutcome::Committed) {
                    timing.record_write(waited);
                }
                return outcome;
            }
            Ok(Either::Right((error, _))) => return Err(error),
            Err(_) => {}
        }
    }
    // This gives the next attempt more time.
    timing.record_write(waited);
    Err(timed_out(timeout))
}

/// Returns once it has ended a session that blocked the log. Another candidate would end that
/// session after its lock timeout, but this server may be the only one.
async fn end_hung_session<R: AsyncRuntime>(context: &Context) -> DatabaseError {
    loop {
        R::sleep(context.shared.timing.slowdown().stretch(duration(ELECTION_TIMEOUT))).await;
        lease::planted!(WriterNotUnblocked => continue);
        match within::<R, _>(context.statement_timeout(), context.database.unblock()).await {
            Ok(0) => {}
            Ok(sessions) => {
                tracing::warn!(sessions, "ended database sessions that blocked the log");
                let message = "a connection hung during a commit: check the network".to_owned();
                return DatabaseError { kind: DatabaseErrorKind::Connection, message };
            }
            Err(error) => context.report(&error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_snapshot_of_an_earlier_term_is_another_history() {
        let id = |index, term| EntryId { index, term, leader: 1 };
        assert!(is_other_history(id(57, 6), id(77, 2)));
        assert!(is_other_history(id(57, 6), id(57, 2)));
        // These may be the past or the future of the applied state.
        for snapshot in [id(30, 2), id(77, 6), id(77, 9)] {
            assert!(!is_other_history(id(57, 6), snapshot), "{snapshot:?}");
        }
    }
}
