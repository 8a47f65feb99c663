//! The inbox: the requests that the driver has not yet taken, from clients and from other members.

use std::time::Duration;

use futures_channel::oneshot;
use lease::batches::Command;
use lease::{CredentialId, Revision, Ttl};

use crate::batching::batch::PendingCommand;
use crate::batching::frame_answers::AnswerSlots;
use crate::clock::Mono;
use crate::events::{Wake, WatchError, WatchTarget};
use crate::keep_alive_delay::DelayedGroup;
use crate::membership::members::{ChangeResult, MemberChange, MemberChangeError};
use crate::network::ResponseFuture;
use crate::peer::peer_messages::{ForwardedCommand, SyncRequest, SyncResponse};
use crate::queue::{Place, RemoteAcquire};
use crate::request::Read;
use crate::response::{Answer, ReplyFn, Unavailable};
use crate::waiter_sync::leader::Registration;

/// The requests that the driver has not yet taken.
#[derive(Default)]
pub(crate) struct Inbox {
    pub(crate) proposals: Vec<PendingCommand>,
    /// Those of `proposals` that may wait for others.
    pub(crate) delayed: DelayedGroup,
    pub(crate) wake_thresholds: WakeThresholds,
    pub(crate) reads: Vec<(Read, Mono)>,
    pub(crate) waits: Vec<u64>,
    pub(crate) acquires: Vec<u64>,
    pub(crate) watches: Vec<PendingWatch>,
    /// From other members.
    pub(crate) incoming: Vec<InboundRequest>,
    /// Answers to followers' acquires, which the driver passes to their sessions.
    pub(crate) follower_answers: Vec<(RemoteAcquire, Registration, Answer)>,
    pub(crate) changes: Vec<PendingChange>,
    pub(crate) outgoing: Vec<OutboundFrame>,
    pub(crate) stage: Stage,
    /// Set by each local request that needs the leader. The PostgreSQL engine reads and clears it.
    pub(crate) has_client_request: bool,
}

/// How many proposals must be in the inbox before an extend or a claim wakes the driver. A
/// threshold is zero unless such a command would have to wait for its batch anyway.
#[derive(Clone, Copy, Default)]
pub(crate) struct WakeThresholds {
    pub(crate) extend: usize,
    pub(crate) claim: usize,
    /// When the driver's timer fires. Delayed extends that can wait until then do not wake it.
    pub(crate) timer: Option<Mono>,
}

impl Inbox {
    /// Until when the proposals may stay here, if all of them are delayed.
    pub(crate) fn held_back_until(&self) -> Option<Mono> {
        self.delayed.waits_until(self.proposals.len()).filter(|_| self.stage == Stage::Running)
    }

    /// Whether any proposal from position `first` on must wake the driver.
    pub(crate) fn must_wake(&self, first: usize) -> bool {
        if let Some(until) = self.held_back_until() {
            return self.wake_thresholds.timer.is_none_or(|timer| until < timer);
        }
        self.proposals[first..].iter().any(|pending| match pending.request.command {
            Command::Extend { .. } => self.proposals.len() >= self.wake_thresholds.extend,
            Command::Claim(_) => self.proposals.len() >= self.wake_thresholds.claim,
            Command::Txn(ref txn) if txn.puts() => self.proposals.len() >= self.wake_thresholds.claim,
            _ => true,
        })
    }
}

/// A frame of the embedding program, which the driver passes to the engine.
pub(crate) struct OutboundFrame {
    pub(crate) member: u64,
    pub(crate) frame: Vec<u8>,
    pub(crate) timeout: Duration,
    pub(crate) response: oneshot::Sender<ResponseFuture>,
}

/// The replica's lifecycle stage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Stage {
    /// It accepts requests.
    #[default]
    Running,
    /// It finishes the commands in flight.
    Stopping,
    /// The driver has ended. Requests are rejected at once.
    Stopped,
}

/// A watch that waits for its barrier.
pub(crate) struct PendingWatch {
    pub(crate) id: u64,
    pub(crate) watched: WatchTarget,
    pub(crate) after: Option<Revision>,
    pub(crate) wake: Wake,
    pub(crate) due: Mono,
    pub(crate) reply: ReplyFn<Result<Revision, WatchError>>,
}

/// A membership change that has not been answered yet.
pub(crate) struct PendingChange {
    pub(crate) change: MemberChange,
    pub(crate) credential: Option<CredentialId>,
    pub(crate) due: Mono,
    /// Another member forwarded the change. It is never forwarded again.
    pub(crate) is_forwarded: bool,
    pub(crate) reply: ReplyFn<ChangeResult>,
}

/// A request from another member, in the inbox.
pub(crate) enum InboundRequest {
    /// A frame of commands, with a slot for each answer.
    Commands(Vec<ForwardedCommand>, AnswerSlots),
    /// A ReadIndex request.
    ReadIndex(ReplyFn<Option<u64>>),
    /// Changes to the member's waiters.
    Sync(SyncRequest, ReplyFn<SyncResponse>),
    /// The places of an earlier leader's waiters, and when they arrived.
    Handover(Vec<Place>, Mono, ReplyFn<SyncResponse>),
    /// A membership change.
    Members(MemberChange, Option<CredentialId>, Ttl, ReplyFn<ChangeResult>),
}

impl InboundRequest {
    /// Answers that this member does not lead.
    pub(crate) fn refuse(self) {
        match self {
            InboundRequest::Commands(_, slots) => slots.reject(Unavailable::NoLeader),
            InboundRequest::ReadIndex(reply) => reply(None),
            InboundRequest::Sync(_, reply) | InboundRequest::Handover(_, _, reply) => {
                reply(SyncResponse::default())
            }
            InboundRequest::Members(.., reply) => reply(Err(MemberChangeError::NoLeader)),
        }
    }
}
