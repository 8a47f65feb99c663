//! Tracks leadership and contact with a quorum, and re-routes waiting requests when either changes.

use std::time::Duration;

use lease::Ttl;

use super::quorum_contact::stretched;
use super::role::Role;
use super::{BarrierWaiter, Driver};
use crate::batching::batch::{Origin, PendingCommand};
use crate::clock::{Mono, duration};
use crate::engine::{Engine, Leadership};
use crate::response::{Answer, Unavailable, WaitOutcome, send_all};

/// A leader counts as heard for this long after a heartbeat. It sends one every 100 ms.
///
/// A leader that receives nothing stops its heartbeats at least 200 ms before its followers find it
/// silent. With a longer time here, the followers would assume that they are cut off, and redirect
/// their sessions to that leader.
const HEARD_FOR: Ttl = Ttl::from_millis(175);
/// A leader's disk is slow if a record has waited this long for its sync.
const SLOW_SYNC: Duration = Duration::from_secs(3);
/// It is also slow if consecutive syncs took this long.
const SLOW_SYNCS: Duration = Duration::from_secs(1);
/// The interval between a leader's attempts to transfer leadership, for example because its disk is
/// stalled.
const TRANSFER_INTERVAL: Ttl = Ttl::from_millis(1_000);
/// The interval between a draining leader's attempts to transfer leadership. It is longer, because
/// nothing commits during a transfer.
const DRAIN_TRANSFER_INTERVAL: Ttl = Ttl::from_millis(5_000);
/// The interval at which a draining leader looks for a successor.
const SUCCESSOR_INTERVAL: Ttl = Ttl::from_millis(50);

impl<E: Engine> Driver<E> {
    /// Handles changes of leadership. A leader anchors the lease clock once the first entry of its
    /// term is applied, and drops it when the term ends.
    pub(super) fn follow_leadership(&mut self, now: Mono) {
        if self.shared.engine_has_ended() && !self.ended {
            tracing::error!("the consensus engine has ended");
            self.ended = true;
        }
        let leadership = self.engine.leadership();
        if leadership != self.leadership {
            self.change_leadership(leadership, now);
        }
        if let Role::Leader(leader) = &mut self.role
            && leader.active.is_none()
        {
            let mut state = self.shared.state();
            if state.applied.is_some_and(|id| id.term == leadership.term) {
                state.led = Some(leadership.term);
                // The clock must be read after the entry was applied. Holding the state lock
                // ensures that order.
                leader.activate(leadership.term, state.table.now(), self.shared.clock.now());
            }
        }
        self.check_quorum_contact(now);
    }

    fn change_leadership(&mut self, leadership: Leadership, now: Mono) {
        let led_at = self.contact.last_at();
        if leadership.leads {
            self.contact.note_election(now);
        }
        let leader = leadership.leader.map_or("none".to_owned(), |leader| leader.to_string());
        tracing::info!(term = leadership.term, %leader, leads = leadership.leads, "leadership");
        let before = std::mem::replace(&mut self.leadership, leadership);
        if let Some(leader) = leadership.leader {
            let again = self.forwarding.take_extends_of_others(leader);
            self.batcher.put_back(again);
        }
        // A new role would anchor the lease clock a second time within the term.
        if before.leads && leadership.leads && before.term == leadership.term {
            return;
        }
        let former = std::mem::replace(&mut self.role, Role::of(leadership, self.me, now));
        if former.leads() {
            self.skipped_before = super::sum(self.skipped_before, former.skipped());
            self.stop_leading(led_at);
        }
        // A follower can become the leader between two steps. Its sync requests must end then too,
        // because only a follower handles their responses.
        if !leadership.leads || matches!(former, Role::Follower(_)) {
            let due = self.waiters.register(leadership.term, &mut self.shared.state().queue);
            send_all(due);
        }
        if leadership.leads {
            self.begin_leading(now);
        }
    }

    fn begin_leading(&mut self, now: Mono) {
        let mut state = self.shared.state();
        let acquires = state.queue.lead();
        state.queue.expect_handover(now);
        drop(state);
        self.unchecked.extend(self.batcher.drain());
        self.start_acquires(acquires, now);
    }

    /// Re-routes requests after a loss of leadership. Local commands go to the new leader, acquires
    /// wait to be registered there, and forwarded requests are rejected. `led_at` is the last
    /// contact with a quorum as leader.
    fn stop_leading(&mut self, led_at: Mono) {
        self.waiters.close_sessions();
        let due = self.shared.state().queue.follow(led_at);
        send_all(due);
        self.unchecked.extend(self.batcher.drain());
        for waiter in self.barriers.take_waiters() {
            match waiter {
                BarrierWaiter::Refusal(pending) => self.unchecked.push(pending),
                BarrierWaiter::Index(reply, _) => reply(None),
                waiter => self.barriers.push(waiter),
            }
        }
        self.barriers.cancel();
        self.reject_forwarded();
    }

    /// Rejects forwarded commands on a member that does not lead. Only local clients' commands
    /// remain in `unchecked`.
    pub(super) fn reject_forwarded(&mut self) {
        // Drop the claims of acquires, which reach the leader through waiter sync.
        self.unchecked.retain(|pending| !matches!(pending.origin, Origin::Acquire(_)));
        let forwarded: Vec<_> = self.unchecked.extract_if(.., |pending| pending.is_forwarded()).collect();
        self.answer_all(forwarded, &Answer::Unavailable(Unavailable::NoLeader));
    }

    fn check_quorum_contact(&mut self, now: Mono) {
        if let Some(age) = self.engine.quorum_contact_age() {
            let at = Mono(now.0.saturating_sub(age.as_nanos() as u64));
            self.contact.note_contact(at);
            self.shared.note_quorum_contact(at);
        }
        if self.contact.update_behind(&self.shared, now) {
            tracing::warn!(
                "no contact with the store (Raft quorum or database): sending waiting clients to other members"
            );
            self.reject_as_behind(now);
        }
    }

    /// Whether this member hears the leader, but its own requests do not reach the leader.
    pub(super) fn is_unanswered(&self) -> bool {
        let is_heard =
            || self.shared.leader_heard_ago().is_some_and(|ago| ago < stretched(&self.shared, HEARD_FOR));
        matches!(self.role, Role::Follower(leader) if self.shared.is_silent(leader)) && is_heard()
    }

    /// Whether commands can be neither proposed nor forwarded. An early rejection lets their
    /// callers try another member sooner.
    pub(super) fn is_stranded(&self, now: Mono) -> bool {
        let can_forward = matches!(self.role, Role::Follower(leader) if !self.shared.is_silent(leader));
        self.contact.refuses_commands(now) && !can_forward
    }

    /// Rejects all commands that are not in flight. Extends in flight are answered *unknown*, so
    /// that their callers repeat them at another member.
    pub(super) fn refuse_stranded(&mut self) {
        let mut waiting = std::mem::take(&mut self.unchecked);
        waiting.extend(self.batcher.drain());
        waiting.extend(self.proposed.take_if(PendingCommand::may_repeat));
        let (forwarded, own): (Vec<_>, Vec<_>) = waiting.into_iter().partition(PendingCommand::is_forwarded);
        // The forwarding member will retry with another leader.
        self.answer_all(forwarded, &Answer::Unavailable(Unavailable::NoLeader));
        // An extend may have been sent before, and carried out.
        let (extends, others): (Vec<_>, Vec<_>) = own.into_iter().partition(PendingCommand::may_repeat);
        self.answer_all(extends, &Answer::Unknown);
        self.answer_all(others, &Answer::Unavailable(Unavailable::Behind));
    }

    /// The leader, if it is confirmed: by a recent heartbeat on a follower, or by a responding
    /// quorum on the leader.
    pub(super) fn known_leader(&self, now: Mono) -> Option<u64> {
        let leader = match self.role {
            // Use the probes, because slow disks delay log acknowledgements without affecting
            // leadership.
            Role::Leader(_) => {
                let is_followed = !self.shared.lacks_quorum() && !self.shared.is_cut_off();
                return is_followed.then_some(self.me);
            }
            Role::Follower(leader) => Some(leader),
            Role::Leaderless => None,
        };
        leader.filter(|_| now < self.contact.leader_known_until(&self.shared))
    }

    /// Ends all waits, acquires, watches and reads, because this member may never see further
    /// entries. The waiters keep their places, so that they can continue at another member.
    fn reject_as_behind(&mut self, now: Mono) {
        let mut state = self.shared.state();
        self.waiters.mark_announced(&mut state.queue);
        state.queue.keep_all_places(now);
        let (waits, acquires, watches) =
            (state.waits.drain(), state.queue.drain(Unavailable::Behind), state.events.fall_behind());
        // Watches of keys stay open, as in etcd.
        state.key_watches.end_arrivals(Unavailable::Behind);
        drop(state);
        send_all(acquires);
        waits.into_iter().for_each(|reply| reply(WaitOutcome::Unavailable(Unavailable::Behind)));
        watches.iter().for_each(|wake| wake());
        self.barriers.refuse_reads(&self.shared, Unavailable::Behind);
    }

    /// Whether this leader's disk hangs, or is slow while the other voters commit its batches much
    /// faster. If they do not, another leader would need a slow disk too, and a transfer only adds an
    /// outage.
    fn has_slowest_disk(&self, now: Mono) -> bool {
        let unsynced = self.engine.oldest_unsynced().filter(|unsynced| *unsynced > SLOW_SYNC);
        let usual = || Some(self.engine.sync_time()).filter(|usual| *usual > SLOW_SYNCS);
        let Some(sync_time) = unsynced.or_else(usual) else { return false };
        lease::planted!(SlowLeaderResigns => return true);
        // A hung disk holds up all commits if the leader reaches only a bare quorum.
        if sync_time > self.shared.timing.stall_limit() * 2 && !lease::planted!(HungLeaderStays) {
            return true;
        }
        let Some(leader) = self.role.active_leader() else { return false };
        let waited = self.proposed.longest_wait(now);
        duration(leader.commit_time.max(waited)) < sync_time / 4
    }

    /// Transfers leadership to an up-to-date voter if this leader is cut off, draining or stopping,
    /// if its disk is full or the slowest, or if its clocks disagree.
    pub(super) async fn transfer_leadership_if_unfit(&mut self, now: Mono) {
        if !self.role.leads() || now < self.transfer_not_before {
            return;
        }
        let strays = self.shared.clock.strays();
        let must = self.has_slowest_disk(now)
            || strays
            || self.shared.is_cut_off()
            || self.engine.disk_full().is_some()
            || self.stop_by.is_some();
        if must || self.engine.drains() {
            if strays {
                tracing::warn!(
                    "the rates of CLOCK_MONOTONIC and CLOCK_MONOTONIC_RAW differ by more than 1 %: \
                     transferring leadership; fix the program that slews this machine's clock"
                );
            }
            let is_tried = self.engine.transfer_leadership().await;
            // A draining leader is healthy, so it can keep leading and retry later.
            let every = match (must, is_tried) {
                (true, _) => TRANSFER_INTERVAL,
                (false, true) => DRAIN_TRANSFER_INTERVAL,
                (false, false) => SUCCESSOR_INTERVAL,
            };
            self.transfer_not_before = now.after(every);
        }
    }
}
