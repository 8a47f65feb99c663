//! Sets the cluster version of a new cluster, and keeps newer commands away from members of the
//! previous release.

use lease::batches::Command;
use lease::{DEADLINE_DEFAULT, GrantOptions, Outcome, Table};

use super::Driver;
use crate::batching::batch::PendingCommand;
use crate::clock::Mono;
use crate::engine::Engine;
use crate::request::Proposal;
use crate::response::Answer;

impl<E: Engine> Driver<E> {
    /// Proposes the cluster version of a new cluster, until it is applied. Commands and barriers
    /// wait meanwhile, so that no client is refused because of version 0.
    pub(super) fn initialize_cluster(&mut self, now: Mono) {
        let Some(leader) = self.role.active_leader_mut() else { return };
        if !leader.is_initializing {
            return;
        }
        let state = self.shared.state();
        let cluster_version = state.first_version;
        let command = Command::initialize(cluster_version, state.first_token);
        leader.is_initializing = state.table.settings().cluster_version < cluster_version
            && state.table.predict_refusal(state.table.now(), &command).is_none();
        drop(state);
        if leader.is_initializing && self.batcher.len() == 0 && self.proposed.is_idle() {
            let deadline = DEADLINE_DEFAULT;
            let proposal = Proposal::new(command, deadline, Box::new(drop));
            self.enqueue(PendingCommand::new(proposal, now), now);
        }
    }

    /// The refusal of `command` if the applied cluster version does not support it. Such a command
    /// must not be forwarded: a leader of the previous release would reject its whole frame.
    pub(super) fn version_refusal(&self, command: &Command) -> Option<Answer> {
        if command.since() == 0 || lease::planted!(VersionNotChecked) {
            return None;
        }
        let state = self.shared.state();
        let refusal = state.table.settings().require(command.since()).err()?;
        Some(Answer::Decided { outcome: Outcome::Refused(refusal), at: state.reading() })
    }
}

/// Resets the options of a command's grants if the cluster version cannot record them.
pub(super) fn drop_unsupported_options(table: &Table, command: &mut Command) {
    if !table.settings().has_grant_options() {
        for options in command.grant_options_mut() {
            *options = GrantOptions::default();
        }
    }
}
