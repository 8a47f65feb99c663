//! Ends requests that have no outcome, because they timed out or the member is stopping.

use lease::Ttl;

use super::{BarrierWaiter, Driver, Role};
use crate::batching::batch::PendingCommand;
use crate::clock::Mono;
use crate::engine::Engine;
use crate::events::WatchError;
use crate::inbox::Stage;
use crate::response::{Answer, Unavailable, WaitOutcome, send_all};
use crate::shared::State;

/// The interval between scans for timeouts while any request waits.
const OVERDUE_SCAN: Ttl = Ttl::from_millis(10);

impl<E: Engine> Driver<E> {
    /// Answers requests that have timed out: *not done* if they were never sent, *unknown* if they
    /// are in flight. Also sheds claims that have waited too long.
    pub(super) fn settle_overdue(&mut self, now: Mono) {
        if now < self.next_scan {
            return;
        }
        self.next_scan = now.after(OVERDUE_SCAN);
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
        self.has_leader_since = has_leader.then(|| self.has_leader_since.unwrap_or(now));
        let mut late: Vec<PendingCommand> =
            self.unchecked.extract_if(.., |pending| pending.due <= now).collect();
        late.extend(self.batcher.take_late(now, self.has_leader_since));
        let barriers =
            self.barrier.iter_mut().map(|barrier| &mut barrier.waiters).chain([&mut self.awaiting_barrier]);
        let mut state = self.shared.state();
        state.queue.forget_absent(now);
        let is_over = |waiter: &BarrierWaiter| waiter.is_overdue(now) || waiter.is_given_up(&state);
        let over: Vec<BarrierWaiter> =
            barriers.flat_map(|list| list.extract_if(.., |waiter| is_over(waiter))).collect();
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
        let in_flight = self.in_flight.iter_mut().flat_map(|in_flight| &mut in_flight.pending);
        let mut unknown: Vec<PendingCommand> =
            in_flight.filter_map(|slot| slot.take_if(|pending| pending.due <= now)).collect();
        unknown.extend(self.forwarding.take_overdue(now));
        self.answer_all(unknown, &Answer::Unknown);
    }

    pub(crate) fn is_finished(&self) -> bool {
        let drained = self.in_flight.is_empty() && self.completed.is_empty() && !self.forwarding.has_any();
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
        let in_flight =
            std::mem::take(&mut self.in_flight).into_iter().flat_map(|in_flight| in_flight.pending);
        let completed = std::mem::take(&mut self.completed).into_iter().flat_map(|(pending, ..)| pending);
        let mut unknown: Vec<PendingCommand> = in_flight.chain(completed).flatten().collect();
        unknown.extend(self.forwarding.drain());
        self.waiters.close_sessions();
        self.changes.drain().into_iter().for_each(|(pending, result)| (pending.reply)(result));
        self.answer_all(unknown, &Answer::Unknown);
        self.shared.relay.deliver(&mut self.answers);
        let mut state = self.shared.state();
        self.waiters.mark_announced(&mut state.queue);
        let (waits, acquires) = (state.waits.drain(), state.queue.drain(Unavailable::Stopping));
        let watches = state.key_watches.end_all(Unavailable::Stopping);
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
        self.refuse_reads(why);
        for waiter in std::mem::take(&mut self.awaiting_barrier) {
            if let BarrierWaiter::Refusal(pending) = waiter {
                refused.push(pending);
            }
        }
        self.barrier = None;
        self.reads.drain(..).for_each(|(read, _)| (read.reply)(Err(why)));
        self.answer_all(refused, &Answer::Unavailable(why));
    }
}

impl BarrierWaiter {
    fn is_given_up(&self, state: &State) -> bool {
        match self {
            BarrierWaiter::Wait(id) => !state.waits.contains(*id),
            BarrierWaiter::PoolRefusal(id) => state.queue.claim(*id).is_none(),
            _ => false,
        }
    }

    // A wait or an acquire has no deadline here: the front end cancels it.
    fn is_overdue(&self, now: Mono) -> bool {
        match self {
            BarrierWaiter::Read(_, due) | BarrierWaiter::Index(_, due) => *due <= now,
            BarrierWaiter::Refusal(pending) => pending.due <= now,
            BarrierWaiter::Watch(watch) => watch.due <= now,
            BarrierWaiter::Wait(_) | BarrierWaiter::PoolRefusal(_) => false,
        }
    }
}
