//! This member's role, and the state that only a leader has.
//!
//! ```text
//! elected ─▶ `Leader` ── the term's first entry is applied ──▶ `ActiveLeader` ─▶ deposed: both end
//! ```

use lease::{Time, Ttl};

use super::reclaim::Reclaimer;
use crate::clock::{LeaseClock, Mono};
use crate::engine::Leadership;

/// This member's role in the cluster.
pub(super) enum Role {
    /// No leader is known.
    Leaderless,
    /// This member leads.
    Leader(Leader),
    /// The member with this id leads.
    Follower(u64),
}

/// This member's leadership in one term.
pub(super) struct Leader {
    /// When the driver learned of the election.
    elected_at: Mono,
    /// `None` until an entry of the term is applied.
    pub(super) active: Option<ActiveLeader>,
}

/// A leader that has applied an entry of its term. Only it checks commands and seals batches.
pub(super) struct ActiveLeader {
    /// The lease clock of this term.
    pub(super) clock: LeaseClock,
    /// Cleared in the first step, unless this member has yet to set the version of a new cluster.
    /// No command is checked and no barrier starts while it is set.
    pub(super) is_initializing: bool,
    /// When the last batch was sealed or the clock anchored. The tick interval counts from here.
    pub(super) last_sealed: Mono,
    /// The stamp at `last_sealed`.
    pub(super) last_stamp: Time,
    /// How long the last entry took to commit: a batch, or the first entry of the term.
    pub(super) commit_time: Ttl,
    /// The settings' version for which the waiters' credentials were last checked.
    pub(super) waiters_checked_at: Option<u64>,
    /// The namespaces and keyspaces that this leader is about to reclaim.
    pub(super) reclaimer: Reclaimer,
}

impl Role {
    /// The role that member `me` takes at `now`.
    pub(super) fn of(leadership: Leadership, me: u64, now: Mono) -> Role {
        match leadership {
            Leadership { leads: true, .. } => Role::Leader(Leader { elected_at: now, active: None }),
            // After a restart, a former leader is still named as leader until the next election,
            // but does not lead.
            Leadership { leader: Some(leader), .. } if leader != me => Role::Follower(leader),
            _ => Role::Leaderless,
        }
    }

    pub(super) fn leads(&self) -> bool {
        matches!(self, Role::Leader(_))
    }

    pub(super) fn follows(&self, member: u64) -> bool {
        matches!(self, Role::Follower(leader) if *leader == member)
    }

    pub(super) fn active_leader(&self) -> Option<&ActiveLeader> {
        let Role::Leader(leader) = self else { return None };
        leader.active.as_ref()
    }

    pub(super) fn active_leader_mut(&mut self) -> Option<&mut ActiveLeader> {
        let Role::Leader(leader) = self else { return None };
        leader.active.as_mut()
    }

    pub(super) fn is_active_leader(&self) -> bool {
        self.active_leader().is_some()
    }

    /// Whether this member is an active leader, and the cluster is initialized.
    pub(super) fn is_serving_leader(&self) -> bool {
        self.active_leader().is_some_and(|leader| !leader.is_initializing)
    }

    /// The lease time that the clock of this term has skipped.
    pub(super) fn skipped(&self) -> Ttl {
        self.active_leader().map_or(Ttl::ZERO, |leader| leader.clock.skipped())
    }
}

impl Leader {
    /// Anchors the lease clock, with the arguments of [`LeaseClock::anchor`].
    pub(super) fn activate(&mut self, term: u64, applied: Time, now: Mono) {
        self.active = Some(ActiveLeader {
            clock: LeaseClock::anchor(term, applied, now),
            is_initializing: true,
            last_sealed: now,
            last_stamp: applied,
            commit_time: now.since(self.elected_at),
            waiters_checked_at: None,
            reclaimer: Reclaimer::default(),
        });
    }
}
