//! This member's role, as derived from the engine's view of leadership.

use crate::engine::Leadership;

/// This member's role in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// No leader is known.
    Leaderless,
    /// This member leads.
    Leader,
    /// The member with this id leads.
    Follower(u64),
}

impl Role {
    pub(super) fn of(leadership: Leadership, me: u64) -> Role {
        match leadership {
            Leadership { leads: true, .. } => Role::Leader,
            // After a restart, a former leader is still named as leader until the next election,
            // but does not lead.
            Leadership { leader: Some(leader), .. } if leader != me => Role::Follower(leader),
            _ => Role::Leaderless,
        }
    }
}
