//! A member that a simulator steps manually. It runs the production driver, batcher, clock, queue
//! and waits on the simulator's [`Engine`], without tasks, timers or a disk.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use lease::batches::Batch;
use lease::{BatchResult, Claim, Key, Table};

use crate::driver::{Driver, MemberIdentity, SnapshotTrigger};
use crate::engine::Engine;
use crate::log::LogId;
use crate::network::ReplyFuture;
use crate::peer::frame::WireError;
use crate::peer::peer_messages::{PeerRequest, WaiterChange, decode_request, encode_response};
pub use crate::queue::WaiterView;
pub use crate::raft::asks_for_vote;
use crate::response::Reading;
use crate::shared::Shared;
use crate::{Clock, Handle, Mono, Peer, Window};

/// A manually stepped member, in any role.
pub struct Leader<E: Engine> {
    shared: Arc<Shared>,
    driver: Driver<E>,
}

/// An accepted frame from another member.
pub struct ServedFrame {
    /// The reply.
    pub answering: ReplyFuture,
    /// Whether the frame removes a waiter.
    pub takes_out: bool,
    /// The claims that the frame forwards.
    pub claims: Vec<Claim>,
    /// The first cluster version whose members can all decode the frame.
    pub since: u32,
}

impl<E: Engine> Leader<E> {
    /// Creates a member with the state `table`. `incarnation` must differ at each restart.
    pub fn new(clock: Arc<dyn Clock>, table: Table, engine: E, member: u64, incarnation: u64) -> Leader<E> {
        let window = Window { events: 0, bytes: 0, ..Window::default() };
        let shared = Arc::new(Shared::new(clock, table, window));
        let driver = Driver::new(
            Arc::clone(&shared),
            engine,
            MemberIdentity { member, incarnation },
            SnapshotTrigger::never(),
        );
        Leader { shared, driver }
    }

    /// The interface for client requests.
    pub fn handle(&self) -> Handle {
        Handle { shared: Arc::clone(&self.shared) }
    }

    /// Runs one step of the driver, and returns the latest time for the next.
    pub fn step(&mut self) -> Mono {
        let mut cx = Context::from_waker(Waker::noop());
        self.driver.poll_outcomes(&mut cx);
        match pin!(self.driver.step()).poll(&mut cx) {
            Poll::Ready(wake_at) => wake_at,
            Poll::Pending => panic!("a simulated engine answers at once"),
        }
    }

    /// Sets the ids of the cluster's members.
    pub fn set_members(&self, members: impl Iterator<Item = u64>) {
        self.shared.state().roster.peers = members.map(|id| (id, Peer::default())).collect();
    }

    /// Starts a clean stop. Later steps carry it out.
    pub fn begin_stop(&self) {
        self.shared.begin_stop();
    }

    /// If the stop has nothing left to wait for, answers the remaining requests and returns true.
    pub fn finish_stop(&mut self) -> bool {
        let is_finished = self.driver.is_finished();
        if is_finished {
            self.driver.finish();
        }
        is_finished
    }

    /// Applies a committed entry, as the state machine does: a batch, or none for a new leader's
    /// first entry.
    pub fn apply(&self, index: u64, term: u64, batch: Option<&Batch>) -> (BatchResult, Reading) {
        self.shared.apply(LogId { term, index }, batch)
    }

    /// Accepts a frame from another member. Later steps produce its reply.
    ///
    /// # Errors
    /// The frame is not one that [`Engine::ask`] sends.
    pub fn serve(&self, frame: &[u8]) -> Result<ServedFrame, WireError> {
        let ask = decode_request(frame)?;
        let leaves = |change: &WaiterChange| !matches!(change, WaiterChange::Joins { .. });
        let takes_out = matches!(&ask, PeerRequest::Sync(request) if request.changes.iter().any(leaves));
        let claims = match &ask {
            PeerRequest::Commands(commands) => {
                commands.iter().flat_map(|it| it.request.command.claims()).cloned().collect()
            }
            _ => Vec::new(),
        };
        let since = match &ask {
            PeerRequest::Commands(commands) => {
                commands.iter().map(|it| it.request.command.since()).max().unwrap_or(0)
            }
            _ => 0,
        };
        let said = self.shared.serve(ask);
        Ok(ServedFrame {
            answering: Box::pin(async move { encode_response(&said.await) }),
            takes_out,
            claims,
            since,
        })
    }

    /// Whether the waiters of a silent follower are being skipped.
    pub fn skips_silent_waiters(&self) -> bool {
        self.driver.skips_silent_waiters()
    }

    /// The waiters of `key`, in order.
    pub fn line(&self, key: &Key) -> Vec<WaiterView> {
        self.shared.state().queue.waiters(key, usize::MAX)
    }

    /// The end of the grace, if this member leads and has anchored its lease clock.
    pub fn grace_ends(&self) -> Option<Mono> {
        self.driver.grace_ends()
    }
}
