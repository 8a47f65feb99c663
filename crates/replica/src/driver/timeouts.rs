//! Ends requests that have no outcome, because they timed out or the member is stopping.

use lease::Ttl;

use super::{BarrierWaiter, Driver, Role};
use crate::batching::batch::PendingCommand;
use crate::clock::Mono;
use crate::engine::Engine;
use crate::events::WatchError;
use crate::inbox::Stage;
use crate::response::{Answer, Unavailable, WaitOutcome, send_all};

/// The interval between scans for timeouts while any request waits.
const OVERDUE_SCAN: Ttl = Ttl::from_millis(10);

/// The schedule of the scans for timeouts.
#[derive(Default)]
pub(super) struct TimeoutScan {
    /// No scan runs before this time. The driver wakes for it while commands wait.
    pub(super) next_at: Mono,
    /// When a scan first found a working leader. A scan that finds none resets it to `None`.
    has_leader_since: Option<Mono>,
}

impl TimeoutScan {
    /// Whether a scan is due; if so, the next is counted from here.
    fn take_due(&mut self, now: Mono) -> bool {
        let due = now >= self.next_at;
        if due {
            self.next_at = now.after(OVERDUE_SCAN);
        }
        due
    }

    /// Records whether there is a working leader, and returns since when.
    fn note_leader(&mut self, has_leader: bool, now: Mono) -> Option<Mono> {
        self.has_leader_since = has_leader.then(|| self.has_leader_since.unwrap_or(now));
        self.has_leader_since
    }
}

impl<E: Engine> Driver<E> {
    /// Answers requests that have timed out: *not done* if they were never sent, *unknown* if they
    /// are in flight. Also sheds claims that have waited too long.
    pub(super) fn settle_overdue(&mut self, now: Mono) {
        if !self.scan.take_due(now) {
            return;
        }
        let why = match self.role {
            Role::Leader(_) if !self.role.is_active_leader() => Unavailable::NoLeader,
            Role::Leader(_) | Role::Follower(_) => {
                Unavailable::Overloaded { retry_after: self.batcher.retry_after() }
            }
            Role::Leaderless => Unavailable::NoLeader,
        };
        let has_leader = match self.role {
            Role::Leader(_) => self.role.is_active_leader(),
            Role::Follower(leader) => !self.shared.is_silent(leader),
            Role::Leaderless => false,
        };
        let has_leader_since = self.scan.note_leader(has_leader, now);
        let mut late: Vec<PendingCommand> =
            self.unchecked.extract_if(.., |pending| pending.due <= now).collect();
        late.extend(self.batcher.take_late(now, has_leader_since));
        let mut state = self.shared.state();
        state.queue.forget_absent(now);
        let over = self.barriers.take_overdue(&state, now);
        drop(state);
        for waiter in over {
            match waiter {
                BarrierWaiter::Read(read, _) => (read.reply)(Err(why)),
                BarrierWaiter::Refusal(pending) => late.push(pending),
                BarrierWaiter::Watch(watch) => (watch.reply)(Err(WatchError::Unavailable(why))),
                BarrierWaiter::Index(reply, _) => reply(None),
                BarrierWaiter::Wait(_) | BarrierWaiter::PoolRefusal(_) => {}
            }
        }
        self.answer_all(late, &Answer::Unavailable(why));
        let mut unknown = self.proposed.take_if(|pending| pending.due <= now);
        unknown.extend(self.forwarding.take_overdue(now));
        self.answer_all(unknown, &Answer::Unknown);
    }

    pub(crate) fn is_finished(&self) -> bool {
        let drained = self.proposed.is_drained() && !self.forwarding.has_any();
        let late = self.stop_by.is_some_and(|by| self.shared.clock.now() >= by);
        self.ended || (self.stop_by.is_some() && drained && self.has_reported_waiters()) || late
    }

    /// Closes the inbox and answers all remaining requests.
    pub(crate) fn finish(&mut self) {
        let mut inbox = self.shared.inbox();
        inbox.stage = Stage::Stopped;
        drop(inbox);
        self.take_inbox(Mono(u64::MAX));
        self.refuse_waiting(Unavailable::Stopping);
        let mut unknown = self.proposed.drain();
        unknown.extend(self.forwarding.drain());
        self.waiters.close_sessions();
        self.changes.drain().into_iter().for_each(|(pending, result)| (pending.reply)(result));
        self.answer_all(unknown, &Answer::Unknown);
        self.shared.relay.deliver(&mut self.answers);
        let mut state = self.shared.state();
        self.waiters.mark_announced(&mut state.queue);
        let (waits, acquires) = (state.waits.drain(), state.queue.drain(Unavailable::Stopping));
        let watches = state.key_watches.end_all(Unavailable::Stopping);
        state.receipts.cancel_all();
        drop(state);
        watches.iter().for_each(|wake| wake());
        send_all(acquires);
        waits.into_iter().for_each(|reply| reply(WaitOutcome::Unavailable(Unavailable::Stopping)));
        if let Role::Leader(leader) = &mut self.role {
            leader.active = None;
        }
        self.shared.publish(|status| {
            status.leads = false;
            status.serving = false;
            status.trouble = Some(Unavailable::Stopping);
        });
    }

    /// Rejects all requests that are not in flight.
    pub(super) fn refuse_waiting(&mut self, why: Unavailable) {
        let mut refused = std::mem::take(&mut self.unchecked);
        refused.extend(self.batcher.drain());
        self.barriers.refuse_reads(&self.shared, why);
        for waiter in self.barriers.take_waiters() {
            if let BarrierWaiter::Refusal(pending) = waiter {
                refused.push(pending);
            }
        }
        self.barriers.cancel();
        self.reads.refuse(why);
        self.answer_all(refused, &Answer::Unavailable(why));
    }
}
