//! Admission control: limits how many requests may wait, and which are rejected first under
//! overload.
//!
//! ```text
//!   extend, release   each has its own full-size queue; never rejected in favour of a lower class
//!   wait              the same; holds acquires of free leases and operators' commands
//!   claim             as many as the measured rate serves within 500 ms and within their deadline
//!   read              1,024; only 16 under pressure, when the claim queue is half full
//! ```
//!
//! The service rate of claims is measured only while batches leave claims behind, because otherwise
//! there is no backlog. A request that is not admitted is rejected at once, with a retry hint: the
//! time needed to clear the backlog.
//!
//! Once the claim queue reaches its capacity, the load is [`Load::Full`], and the client threads
//! reject new claims. The queue has *headroom* beyond its capacity for the claims that have already
//! passed that check, here or at a follower. Rejecting those would take time from the driver, which
//! also serves the extends. A follower whose claims wait at the leader fills its own queue, and then
//! rejects new claims itself. The leader measures local and forwarded claims separately.
//!
//! The measured rate is too high for a while after service slows down. Claims that were admitted
//! then are *shed* by their age: see [`sheds`].
//!
//! This module reads no clock: the caller passes the time in.

use lease::{
    BATCH_COMMANDS_MAX, CLAIMS_WAIT_MAX, FRAME_OPERATIONS_MAX, RETRY_AFTER_MAX, RETRY_AFTER_MIN, Ttl,
};

use crate::clock::Mono;

/// Each sample has a weight of 1/8 in the moving average.
const WEIGHT: u64 = 8;
/// The rate is forgotten after this long without a backlog. It may stem from a time when the queue
/// had only a share of each batch.
const RATE_VALID_FOR: Ttl = Ttl::from_millis(10_000);
/// Room for claims beyond the capacity: one bulk frame.
const HEADROOM: usize = FRAME_OPERATIONS_MAX;
/// A queued claim may be shed once it has less than this time left. Before then, the service rate
/// may still recover.
const SHED_WITHIN: Ttl = Ttl::from_millis(2_000);
/// The most claims in a batch with extends, under pressure. An extend waits until its own batch and
/// those in flight are applied, so their size determines its latency.
const CLAIMS_BESIDE_EXTENDS: usize = BATCH_COMMANDS_MAX / 4;

/// Decides whether a command may wait for a batch, or for a frame to the leader.
#[derive(Debug)]
pub(crate) struct Admission {
    /// The most commands that may wait in each class.
    limit: usize,
    /// The moving sums of the time that recent batches took, in ns, and of their claims. Averaging
    /// each batch's time per claim instead would let one small batch outweigh many full ones.
    recent: Option<(u64, u64)>,
    /// The quotient of `recent`: the service time of one claim in ns.
    claim_nanos: Option<u64>,
    /// When the last batch left claims behind; `None` if there is no backlog.
    busy: Option<Mono>,
    /// When the newest sample was taken.
    measured_at: Mono,
}

impl Admission {
    pub(crate) fn new(limit: usize) -> Admission {
        Admission { limit, recent: None, claim_nanos: None, busy: None, measured_at: Mono(0) }
    }

    /// The most commands that may wait in each class.
    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// Records that a batch took `claims` claims and left `left` behind.
    pub(crate) fn record_batch(&mut self, at: Mono, claims: usize, left: usize) {
        if let Some(since) = self.busy.filter(|_| claims > 0) {
            let claims = claims as u64;
            let nanos = at.since(since).as_nanos().min(CLAIMS_WAIT_MAX.as_nanos() * claims);
            let (nanos_sum, claims_sum) = self.recent.unwrap_or((nanos * WEIGHT, claims * WEIGHT));
            let nanos_sum = nanos_sum - nanos_sum / WEIGHT + nanos;
            let claims_sum = claims_sum - claims_sum / WEIGHT + claims;
            self.recent = Some((nanos_sum, claims_sum));
            self.claim_nanos = Some(nanos_sum / claims_sum);
            self.measured_at = at;
        }
        if claims > 0 || left == 0 {
            self.busy = (left > 0).then_some(at);
        }
    }

    /// Records that the backlog of claims is gone, served or not.
    pub(crate) fn record_idle(&mut self) {
        self.busy = None;
    }

    /// Forgets a rate that is too old to judge a new claim by.
    pub(crate) fn expire_rate(&mut self, now: Mono) {
        if self.busy.is_none() && now.since(self.measured_at) > RATE_VALID_FOR {
            (self.recent, self.claim_nanos) = (None, None);
        }
    }

    /// The number of waiting claims at which the member is full.
    fn claim_capacity(&self) -> usize {
        let most = self.limit.saturating_sub(HEADROOM).max(FRAME_OPERATIONS_MAX).min(self.limit);
        let Some(each) = self.claim_nanos else { return most };
        ((CLAIMS_WAIT_MAX.as_nanos() / each.max(1)) as usize).max(BATCH_COMMANDS_MAX).min(most)
    }

    /// The expected wait of a claim behind `claims` others.
    fn wait_behind(&self, claims: usize) -> Ttl {
        Ttl::from_nanos(self.claim_nanos.unwrap_or(0).saturating_mul(claims as u64))
    }

    /// Whether a claim with the timeout `deadline` is admitted while `claims` others wait. A claim
    /// that fits into the next batch is admitted however low the measured rate is. Otherwise no new
    /// samples would arrive to correct that rate.
    pub(crate) fn admits(&self, claims: usize, deadline: Ttl) -> bool {
        let in_time = claims < BATCH_COMMANDS_MAX || self.wait_behind(claims) < deadline;
        claims < (self.claim_capacity() + HEADROOM).min(self.limit) && in_time
    }

    /// The retry hint while `claims` claims wait.
    pub(crate) fn retry_after(&self, claims: usize) -> Ttl {
        self.wait_behind(claims).clamp(RETRY_AFTER_MIN, RETRY_AFTER_MAX)
    }

    /// The load level while `claims` claims wait.
    pub(crate) fn load(&self, claims: usize) -> Load {
        let room = self.claim_capacity();
        match claims {
            claims if claims >= room => Load::Full,
            claims if claims * 2 >= room => Load::UnderPressure,
            _ => Load::Light,
        }
    }
}

/// How many of the `claims` waiting claims may join a batch that has `extends` extends.
pub(crate) fn claims_in_batch(load: Load, claims: usize, extends: usize) -> usize {
    if extends > 0 && load >= Load::UnderPressure { claims.min(CLAIMS_BESIDE_EXTENDS) } else { claims }
}

/// Whether to reject a claim in a long queue: its time `left` is under both 2 s and the time that
/// it has `waited`. A claim that stays has time for the leader's queue, or for its commit.
pub(crate) fn sheds(waited: Ttl, left: Ttl) -> bool {
    left < SHED_WITHIN.min(waited)
}

/// The load level of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Load {
    /// All requests are admitted.
    #[default]
    Light,
    /// The claim queue is half full. Few reads are admitted, and new connections one at a time.
    UnderPressure,
    /// The claim queue is full, and claims are rejected.
    Full,
}

#[cfg(test)]
mod tests {
    use lease::QUEUE_MAX;

    use super::*;

    const MS: u64 = 1_000_000;
    const PATIENT: Ttl = Ttl::from_millis(60_000);

    /// Admission control that has measured `each_ms` claims per millisecond.
    fn measured(each_ms: usize) -> Admission {
        let mut admission = Admission::new(QUEUE_MAX);
        (0..100).for_each(|at| admission.record_batch(Mono(at * MS), each_ms, 1));
        admission
    }

    #[test]
    fn queue_limit_applies_until_the_rate_is_measured() {
        let admission = Admission::new(100);
        assert!(admission.admits(99, Ttl::from_millis(1)) && !admission.admits(100, PATIENT));
        assert_eq!(admission.retry_after(100), RETRY_AFTER_MIN);
    }

    #[test]
    fn claim_capacity_follows_the_measured_rate() {
        let quick = measured(40);
        assert_eq!(quick.claim_capacity(), 20_000, "40 a millisecond, for 500 ms");
        assert!(quick.load(19_999) < Load::Full && quick.load(20_000) == Load::Full);
        assert!(quick.admits(29_999, PATIENT) && !quick.admits(30_000, PATIENT), "the headroom");
        assert_eq!(quick.retry_after(20_000), Ttl::from_millis(500));
        assert_eq!(measured(1_000).claim_capacity(), QUEUE_MAX - HEADROOM, "capped by the queue limit");
    }

    #[test]
    fn slow_member_admits_one_bulk_frame_within_deadlines() {
        let slow = measured(2);
        assert_eq!(slow.claim_capacity(), BATCH_COMMANDS_MAX, "never less than one batch");
        assert!(slow.admits(FRAME_OPERATIONS_MAX, PATIENT));
        assert!(!slow.admits(9_000, Ttl::from_millis(4_500)), "its turn comes in 4.5 s");
    }

    #[test]
    fn rate_is_measured_only_with_a_backlog() {
        let mut admission = Admission::new(QUEUE_MAX);
        (0..10).for_each(|at| admission.record_batch(Mono(at * 1_000 * MS), 1, 0));
        assert_eq!(admission.wait_behind(1), Ttl::ZERO, "a low arrival rate is not a low service rate");
        // Time spent behind a batch of only extends counts too.
        admission.record_batch(Mono(20_000 * MS), 1, 5);
        admission.record_batch(Mono(20_001 * MS), 0, 5);
        admission.record_batch(Mono(20_002 * MS), 4, 1);
        assert_eq!(admission.wait_behind(1), Ttl::from_nanos(MS / 2));
    }

    #[test]
    fn measured_rate_recovers_after_a_stall() {
        let mut admission = Admission::new(QUEUE_MAX);
        admission.record_batch(Mono(0), 1, 5);
        admission.record_idle();
        admission.record_batch(Mono(600_000 * MS), 1, 1);
        assert_eq!(admission.wait_behind(1), Ttl::ZERO, "idle time is not measured");
        admission.record_batch(Mono(1_200_000 * MS), 1, 1);
        assert_eq!(admission.wait_behind(1), CLAIMS_WAIT_MAX, "a stall with a backlog is measured");
        assert!(admission.admits(BATCH_COMMANDS_MAX - 1, Ttl::from_millis(5_000)));
        assert!(!admission.admits(BATCH_COMMANDS_MAX, Ttl::from_millis(5_000)));
        (0..100).for_each(|at| admission.record_batch(Mono((1_200_001 + at) * MS), 10, 1));
        assert!(admission.wait_behind(1) < Ttl::from_millis(1), "{}", admission.wait_behind(1));
    }

    #[test]
    fn small_last_batch_barely_changes_the_rate() {
        let mut admission = measured(1_000);
        admission.record_batch(Mono(100 * MS), 1, 0);
        assert!(admission.wait_behind(1_000) < Ttl::from_millis(2), "{}", admission.wait_behind(1_000));
    }

    #[test]
    fn pressure_begins_at_half_capacity() {
        let admission = Admission::new(100);
        let loads = [49, 50, 99, 100].map(|claims| admission.load(claims));
        assert_eq!(loads, [Load::Light, Load::UnderPressure, Load::UnderPressure, Load::Full]);
    }
}
