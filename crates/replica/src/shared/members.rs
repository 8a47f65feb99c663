//! The current and the removed members, according to the applied entries.

use super::{Shared, State};
use crate::membership::members::MemberView;
use crate::membership::roster::{Peer, Roster};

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
