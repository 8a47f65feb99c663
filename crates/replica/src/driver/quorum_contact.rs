//! Decides when a member has been without a quorum for too long to serve its clients.
//!
//! The timeouts for silence are floors, which the member's slowdown stretches (`timing`).

use lease::Ttl;

use crate::clock::Mono;
use crate::shared::Shared;

/// A member answers `behind` after this long without quorum contact. The delay allows for an
/// election after a leader's death. A member that is cut off answers `behind` at once, because the
/// others continue without it.
const BEHIND_AFTER: Ttl = Ttl::from_millis(3_000);
/// A follower reports no leader after this long without quorum contact. This is the earliest time
/// after the last heartbeat at which the other voters can elect a new leader.
const LEADER_FOR: Ttl = Ttl::from_millis(750);
/// How long a member must be `behind` before it rejects commands. During this delay its sessions
/// are closed, so clients resend unanswered commands to another member at once. A rejection would
/// make them back off first.
const REFUSE_AFTER: Ttl = Ttl::from_millis(400);

/// This member's contact with the leader, or as leader with a quorum.
pub(super) struct QuorumContact {
    /// The last contact. It is initially the start time, and never decreases.
    last_at: Mono,
    /// How long this process was paused since `last_at`.
    paused_for: Ttl,
    /// `Some` while this member is cut off or `last_at` is too old. No barrier starts then.
    behind_since: Option<Mono>,
}

impl QuorumContact {
    pub(super) fn new(now: Mono) -> QuorumContact {
        QuorumContact { last_at: now, paused_for: Ttl::ZERO, behind_since: None }
    }

    pub(super) fn last_at(&self) -> Mono {
        self.last_at
    }

    /// Winning an election counts as contact with a quorum.
    pub(super) fn note_election(&mut self, now: Mono) {
        self.last_at = now;
    }

    pub(super) fn note_contact(&mut self, at: Mono) {
        // Two conversions of one contact differ a little.
        if at.since(self.last_at) > Ttl::from_millis(10) {
            self.paused_for = Ttl::ZERO;
        }
        self.last_at = self.last_at.max(at);
    }

    pub(super) fn note_pause(&mut self, pause: Ttl) {
        self.paused_for = super::sum(self.paused_for, pause);
    }

    /// Decides whether this member is `behind`. Returns true if it has only now fallen behind.
    pub(super) fn update_behind(&mut self, shared: &Shared, now: Mono) -> bool {
        let was_behind = self.is_behind();
        let is_behind = shared.is_cut_off() || self.behind_from(shared) <= now;
        self.behind_since = is_behind.then(|| self.behind_since.unwrap_or(now));
        is_behind && !was_behind
    }

    /// Whether clients should wait at another member.
    pub(super) fn is_behind(&self) -> bool {
        self.behind_since.is_some()
    }

    /// Whether this member has been `behind` for long enough to reject commands.
    pub(super) fn refuses_commands(&self, now: Mono) -> bool {
        self.behind_since.is_some_and(|since| since.after(REFUSE_AFTER) <= now)
    }

    /// When the silence makes a follower report no leader.
    pub(super) fn leader_known_until(&self, shared: &Shared) -> Mono {
        self.last_at.after(stretched(shared, LEADER_FOR))
    }

    /// When a continued lack of quorum contact next changes the status.
    pub(super) fn next_change(&self, shared: &Shared, now: Mono) -> Option<Mono> {
        [self.leader_known_until(shared), self.behind_from(shared)].into_iter().find(|at| now < *at)
    }

    /// When the silence makes this member `behind`. A pause delays that, but does not undo it.
    fn behind_from(&self, shared: &Shared) -> Mono {
        let paused_for = if self.is_behind() { Ttl::ZERO } else { self.paused_for };
        self.last_at.after(stretched(shared, BEHIND_AFTER)).after(paused_for)
    }
}

/// A timeout for silence at the member's current slowdown.
pub(super) fn stretched(shared: &Shared, floor: Ttl) -> Ttl {
    shared.timing.slowdown().stretch_ttl(floor)
}
