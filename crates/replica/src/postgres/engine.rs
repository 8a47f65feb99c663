//! Implements [`Engine`]: passes the driver's requests to the log task and to other servers.

use std::sync::Arc;
use std::time::Duration;

use futures_channel::oneshot;
use futures_util::future::{BoxFuture, UnwrapOrElse};
use futures_util::{FutureExt as _, TryFutureExt as _};
use lease::Ttl;
use lease::batches::Batch;

use super::context::Context;
use super::members;
use super::remotes::Remotes;
use super::wire::Request;
use crate::World;
use crate::clock::duration;
use crate::engine::{DelayRule, Engine, Leadership, ProposeResult};
use crate::log::DiskFull;
use crate::membership::members::{ChangeResult, MemberChange};
use crate::network::ResponseFuture;

/// The driver's side of the engine.
pub(super) struct PostgresEngine<W: World> {
    pub(super) context: Arc<Context>,
    pub(super) remotes: Arc<Remotes<W>>,
}

impl<W: World> PostgresEngine<W> {
    /// Sends a frame to the driver of another server.
    fn send(&self, member: u64, frame: &[u8], timeout: Duration) -> ResponseFuture {
        let request = Request::Relay { term: self.leadership().term, frame };
        self.remotes.ask(member, request.encode(), timeout)
    }
}

type OnDropped = fn(oneshot::Canceled) -> ProposeResult;

impl<W: World> Engine for PostgresEngine<W> {
    type ProposeFuture = UnwrapOrElse<oneshot::Receiver<ProposeResult>, OnDropped>;

    /// A database commit is faster than a Raft commit, so fewer commands collect during it. The
    /// delay must therefore apply to smaller entries.
    const ENTRY_DELAY: DelayRule =
        DelayRule { large_size: 32, ready_size: 256, percent: 300, max_delay: Ttl::from_millis(6) };

    fn leadership(&self) -> Leadership {
        self.context.leadership()
    }

    async fn propose(&self, batch: Arc<Batch>) -> Option<Self::ProposeFuture> {
        let (reply, result) = oneshot::channel();
        let mut control = self.context.control();
        if control.leadership.leads && control.leadership.term == batch.term {
            control.requests.batches.push_back((batch, reply));
        } else {
            _ = reply.send(ProposeResult::NotAppended);
        }
        drop(control);
        self.context.wake();
        let unknown: OnDropped = |_| ProposeResult::Unknown;
        Some(result.unwrap_or_else(unknown))
    }

    /// A barrier needs a commit. A read is not enough, because a replaced primary still answers it.
    fn read_barrier(&self) -> BoxFuture<'static, bool> {
        lease::planted!(BarrierWithoutEntry => return std::future::ready(true).boxed());
        let (barrier, passed) = oneshot::channel();
        let mut control = self.context.control();
        if control.leadership.leads {
            control.requests.barriers.push(barrier);
        }
        drop(control);
        self.context.wake();
        passed.map(|passed| passed.is_ok()).boxed()
    }

    /// The log task schedules snapshots itself, because all servers share them.
    async fn snapshot(&self) {}

    fn oldest_unsynced(&self) -> Option<Duration> {
        let since = self.context.control().unconfirmed_since?;
        Some(duration(self.context.now().since(since)))
    }

    fn disk_full(&self) -> Option<DiskFull> {
        let cause = self.context.control().disk_full.clone()?;
        Some(DiskFull { file: "the table `log`".to_owned(), bytes: 0, free: None, cause, waiting: true })
    }

    fn ask(&self, member: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        let context = Arc::clone(&self.context);
        // A response usually means that the log has a new entry that a local client waits for.
        self.send(member, &frame, timeout).inspect(move |_| context.wake()).boxed()
    }

    fn forward_extends(&self, leader: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        self.send(leader, &frame, timeout)
    }

    fn ask_transport(&self, member: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        self.remotes.ask(member, frame, timeout)
    }

    fn drains(&self) -> bool {
        self.context.control().drains
    }

    fn quorum_contact_age(&self) -> Option<Duration> {
        let control = self.context.control();
        let at = control.contact_at.max(control.checked_at)?;
        drop(control);
        Some(duration(self.context.now().since(at)))
    }

    fn change(&self, change: MemberChange) -> BoxFuture<'static, ChangeResult> {
        members::change(Arc::clone(&self.remotes), change).boxed()
    }

    /// A full or slow database is no reason for a transfer, because all servers share it. A
    /// stopping server ends its term in `Member::stop`, after its last batch.
    async fn transfer_leadership(&self) -> bool {
        let Context { shared, me, .. } = &*self.context;
        let has_successor = shared.state().roster.peers.iter().any(|(id, peer)| *id != me.id && !peer.drains);
        let is_due = self.context.now() >= self.context.control().transfer_not_before;
        is_due && self.context.is_reluctant() && has_successor && self.context.request_transfer(None)
    }
}
