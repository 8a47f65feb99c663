//! Applies entries and snapshots to the shared state.

use std::marker::PhantomData;
use std::sync::Arc;

use lease::{Table, Ttl};

use super::body::{Body, Content};
use super::context::Context;
use super::database::EntryId;
use super::election::Tip;
use super::snapshots::SnapshotSchedule;
use crate::World;
use crate::engine::EntryResult;
use crate::response::{Unavailable, WaitOutcome};
use crate::shared::State;

/// The state machine. The log task owns it.
pub(super) struct Machine<W> {
    context: Arc<Context>,
    /// The last applied entry.
    pub(super) tip: Tip,
    /// Counts every applied entry.
    pub(super) snapshots: SnapshotSchedule,
    world: PhantomData<fn() -> W>,
}

impl<W: World> Machine<W> {
    pub(super) fn new(context: Arc<Context>, snapshots: SnapshotSchedule) -> Machine<W> {
        Machine { context, tip: Tip::default(), snapshots, world: PhantomData }
    }

    /// Applies the next entry, whose encoded body has `bytes` bytes. The caller wakes the driver.
    pub(super) fn apply(&mut self, id: EntryId, body: Body, bytes: usize) -> EntryResult {
        assert_eq!(id.index, self.tip.id.index + 1, "entries are applied without a gap");
        let (shared, me) = (&self.context.shared, self.context.me.id);
        let mut result = EntryResult::default();
        match &body.content {
            Content::Batch(batch) => {
                let (applied, reading) = shared.apply(id.into(), Some(batch));
                W::applied(me, id.into(), batch, &applied, &shared.state().table);
                result = EntryResult { outcomes: applied.outcomes, reading };
            }
            Content::Begin { lost, pause } => self.begin_term(id, *lost, *pause),
            Content::Heartbeat | Content::Over { .. } => _ = shared.apply(id.into(), None),
        }
        self.snapshots.count_entry(bytes);
        self.tip = Tip { id, body: Some(body) };
        result
    }

    fn begin_term(&self, id: EntryId, lost: bool, pause: Ttl) {
        let begin = |state: &mut State| {
            state.applied = Some(id.into());
            state.rewinds += u64::from(lost);
            if lost {
                state.key_watches.carry_over_recovery(&state.table);
            }
            // No candidate uses a term of more than 31 bits.
            state.table.begin_term(id.term as u32, lost);
            state.table.pause_grants(pause);
            W::term_begun(self.context.me.id, id.into(), lost, &state.table);
        };
        if lost {
            self.context.shared.replace_state(begin);
        } else {
            begin(&mut self.context.shared.state());
        }
    }

    /// Replaces the state by `table`, the state after entry `last`. Returns the old table.
    ///
    /// If this `rewinds` the state, all waits end. Otherwise the replay that follows could report a
    /// lease as free, based on a state older than the wait.
    pub(super) fn install(&mut self, last: EntryId, table: Table, rewinds: bool) -> Table {
        self.tip = Tip { id: last, body: None };
        self.snapshots.reset();
        let mut waits = Vec::new();
        let before = self.context.shared.replace_state(|state| {
            if rewinds {
                waits = state.waits.drain();
                state.rewinds += 1;
                // The ledger has already reported the entries that will be replayed.
                state.led = None;
            }
            state.applied = (last.index > 0).then_some(last.into());
            W::installed(self.context.me.id, state.applied, &table);
            std::mem::replace(&mut state.table, table)
        });
        waits.into_iter().for_each(|reply| reply(WaitOutcome::Unavailable(Unavailable::Behind)));
        before
    }
}
