//! The current and the removed members, according to the applied entries.

use std::collections::BTreeSet;

use super::{Shared, State};
use crate::members::MemberView;
use crate::raft_types::{Membership, Peer};

impl Shared {
    /// The applied membership, with the leader as this member knows it.
    pub(crate) fn members(&self) -> Vec<MemberView> {
        let leader = self.status().leader;
        let state = self.state();
        let membership = state.membership.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let view = |(id, peer): (&u64, &Peer)| MemberView {
            id: *id,
            address: peer.address.clone(),
            is_voter: voters.contains(id),
            leads: leader == Some(*id),
            drains: peer.drains,
            lacks: None,
            heard_ago: None,
        };
        membership.nodes().map(view).collect()
    }
}

impl State {
    /// Applies a membership entry, and records the members that it removes.
    pub(crate) fn take_members(&mut self, membership: Membership) {
        let ids = |membership: &Membership| {
            membership.membership().nodes().map(|(id, _)| *id).collect::<BTreeSet<u64>>()
        };
        let gone = &ids(&self.membership) - &ids(&membership);
        self.removed.extend(gone);
        self.membership = membership;
    }
}
