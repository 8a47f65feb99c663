//! The service's interface to the replica. Tests substitute an unresponsive or slow replica.

use std::time::Duration;

use lease::{Claim, CredentialId, Key, Revision, Table, Token, Ttl};
use replica::metrics::{GrantAge, Metrics};
use replica::{
    Absence, AcquireOptions, Age, Answer, Contention, EventPage, FrozenState, Handle, MemberChange,
    MemberChangeError, MemberView, PoolView, Proposal, Read, Reading, ReplyFn, ResponseFuture, Status,
    Unavailable, WaitId, WaitOutcome, WaiterView, Wake, WatchError, WatchTarget,
};

/// A replica as the service sees it.
pub(crate) trait Backend: Send + Sync + 'static {
    /// As [`Handle::propose`].
    fn propose(&self, proposal: Proposal);
    /// As [`Handle::propose_all`].
    fn propose_all(&self, proposals: Vec<Proposal>);
    /// As [`Handle::read`].
    fn read(&self, read: Read);
    /// As [`Handle::peek`]. The callback runs under the table's lock and must be quick.
    fn peek(&self, look: &mut dyn FnMut(&Table, Reading));
    /// As [`Handle::wait`].
    fn wait(&self, key: Key, after: Option<Revision>, reply: ReplyFn<WaitOutcome>) -> WaitId;
    /// As [`Handle::acquire_as`].
    fn acquire(
        &self,
        credential: Option<CredentialId>,
        claim: Claim,
        options: AcquireOptions,
        reply: ReplyFn<Answer>,
    ) -> WaitId;
    /// As [`Handle::give_up`].
    fn give_up(&self, id: WaitId);
    /// As [`Handle::leave`].
    fn leave(&self, id: WaitId);
    /// As [`Handle::keep_place`].
    fn keep_place(&self, id: WaitId, absence: Absence);
    /// As [`Handle::watch`].
    fn watch(
        &self,
        watched: WatchTarget,
        after: Option<Revision>,
        wake: Wake,
        reply: ReplyFn<Result<Revision, WatchError>>,
    ) -> WaitId;
    /// As [`Handle::pull`].
    fn pull(&self, id: WaitId, limit: usize) -> Result<EventPage, WatchError>;
    /// As [`Handle::unwatch`].
    fn unwatch(&self, id: WaitId);
    /// As [`Handle::cancel`].
    fn cancel(&self, id: WaitId) -> bool;
    /// As [`Handle::change_members_as`].
    fn change_members(
        &self,
        credential: Option<CredentialId>,
        change: MemberChange,
        deadline: Ttl,
        reply: ReplyFn<MembershipResult>,
    );
    /// As [`Handle::age`].
    fn age(&self) -> Age;
    /// As [`Handle::members`].
    fn members(&self) -> Vec<MemberView>;
    /// As [`Handle::removed`].
    fn removed(&self) -> Vec<u64>;
    /// As [`Handle::freeze`].
    fn freeze(&self) -> FrozenState;
    /// As [`Handle::status`].
    fn status(&self) -> Status;
    /// As [`Handle::metrics`].
    fn metrics(&self) -> Metrics;
    /// As [`Handle::key_watches`].
    fn key_watches(&self) -> usize;
    /// As [`Handle::grant_age`].
    fn grant_age(&self, token: Token) -> Option<GrantAge>;
    /// As [`Handle::waiters`].
    fn waiters(&self, key: &Key, limit: usize) -> (Vec<WaiterView>, usize);
    /// As [`Handle::pool_queue`].
    fn pool_queue(&self, key: &Key, limit: usize) -> Option<PoolView>;
    /// As [`Handle::contention`].
    fn contention(&self, filter: &lease::Filter, limit: usize) -> Contention;
    /// As [`Handle::ask`].
    fn ask(&self, member: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture;
    /// As [`Handle::is_under_pressure`].
    fn is_under_pressure(&self) -> bool;
    /// As [`Handle::claims_retry_after`].
    fn claims_retry_after(&self) -> Option<Ttl>;
}

/// The result of a membership change.
pub(crate) type MembershipResult = Result<Vec<MemberView>, MemberChangeError>;

/// The deadline of a read while the disk is full or stalled. It is shorter than the client's
/// timeout, so the client learns the cause.
const HELD_UP_MAX: Ttl = Ttl::from_millis(1_000);

/// Wraps a read so that it fails early, and reports the cause, if the disk is full or stalled. A
/// read depends on the disk because it waits for earlier proposals.
fn naming_the_disk(handle: &Handle, read: Read) -> Read {
    let trouble = |handle: &Handle| {
        handle.status().trouble.filter(|why| matches!(why, Unavailable::DiskFull | Unavailable::DiskStalled))
    };
    let deadline = trouble(handle).map_or(read.deadline, |_| read.deadline.min(HELD_UP_MAX));
    let (handle, reply) = (handle.clone(), read.reply);
    let reply = Box::new(move |table: Result<(&Table, Reading), Unavailable>| match table {
        Err(why @ Unavailable::Overloaded { .. }) => reply(Err(trouble(&handle).unwrap_or(why))),
        table => reply(table),
    });
    Read { deadline, reply, ..read }
}

impl Backend for Handle {
    fn propose(&self, proposal: Proposal) {
        Handle::propose(self, proposal);
    }

    fn propose_all(&self, proposals: Vec<Proposal>) {
        Handle::propose_all(self, proposals);
    }

    fn read(&self, read: Read) {
        Handle::read(self, if read.stale { read } else { naming_the_disk(self, read) });
    }

    fn peek(&self, look: &mut dyn FnMut(&Table, Reading)) {
        Handle::peek(self, |table, at| look(table, at));
    }

    fn wait(&self, key: Key, after: Option<Revision>, reply: ReplyFn<WaitOutcome>) -> WaitId {
        Handle::wait(self, key, after, reply)
    }

    fn cancel(&self, id: WaitId) -> bool {
        Handle::cancel(self, id)
    }

    fn acquire(
        &self,
        credential: Option<CredentialId>,
        claim: Claim,
        options: AcquireOptions,
        reply: ReplyFn<Answer>,
    ) -> WaitId {
        self.acquire_as(credential, claim, options, reply)
    }

    fn give_up(&self, id: WaitId) {
        Handle::give_up(self, id);
    }

    fn keep_place(&self, id: WaitId, absence: Absence) {
        Handle::keep_place(self, id, absence);
    }

    fn leave(&self, id: WaitId) {
        Handle::leave(self, id);
    }

    fn watch(
        &self,
        watched: WatchTarget,
        after: Option<Revision>,
        wake: Wake,
        reply: ReplyFn<Result<Revision, WatchError>>,
    ) -> WaitId {
        Handle::watch(self, watched, after, wake, reply)
    }

    fn pull(&self, id: WaitId, limit: usize) -> Result<EventPage, WatchError> {
        Handle::pull(self, id, limit)
    }

    fn unwatch(&self, id: WaitId) {
        Handle::unwatch(self, id);
    }

    fn change_members(
        &self,
        credential: Option<CredentialId>,
        change: MemberChange,
        deadline: Ttl,
        reply: ReplyFn<MembershipResult>,
    ) {
        self.change_members_as(credential, change, deadline, reply);
    }

    fn age(&self) -> Age {
        Handle::age(self)
    }

    fn members(&self) -> Vec<MemberView> {
        Handle::members(self)
    }

    fn removed(&self) -> Vec<u64> {
        Handle::removed(self)
    }

    fn freeze(&self) -> FrozenState {
        Handle::freeze(self)
    }

    fn status(&self) -> Status {
        Handle::status(self)
    }

    fn metrics(&self) -> Metrics {
        Handle::metrics(self)
    }

    fn key_watches(&self) -> usize {
        Handle::key_watches(self)
    }

    fn grant_age(&self, token: Token) -> Option<GrantAge> {
        Handle::grant_age(self, token)
    }

    fn waiters(&self, key: &Key, limit: usize) -> (Vec<WaiterView>, usize) {
        Handle::waiters(self, key, limit)
    }

    fn pool_queue(&self, key: &Key, limit: usize) -> Option<PoolView> {
        Handle::pool_queue(self, key, limit)
    }

    fn contention(&self, filter: &lease::Filter, limit: usize) -> Contention {
        Handle::contention(self, filter, limit)
    }

    fn ask(&self, member: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        Handle::ask(self, member, frame, timeout)
    }

    fn is_under_pressure(&self) -> bool {
        Handle::is_under_pressure(self)
    }

    fn claims_retry_after(&self) -> Option<Ttl> {
        Handle::claims_retry_after(self)
    }
}

#[cfg(test)]
mod tests;
