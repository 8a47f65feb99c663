//! The type parameters of openraft, and conversions between its types and ours.

use std::cmp::Ordering;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use lease::batches::Batch;
use openraft::async_runtime::AsyncRuntime;
use openraft::impls::{BoxedErrorSource, InlineBatch, OneshotResponder};
use openraft::{EntryPayload, OptionalSend, RaftTypeConfig};

use crate::engine::EntryResult;
pub(crate) use crate::membership::roster::Peer;
use crate::membership::roster::Roster;
use crate::raft_clock::runtime::RaftRuntime;

/// openraft's types, over any runtime: tokio's in the server, a simulated one in the simulator.
pub struct Types<R>(PhantomData<fn() -> R>);

pub(crate) type LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u64>;
pub(crate) type CommittedLeaderId = <LeaderId as openraft::vote::RaftLeaderId>::Committed;
pub(crate) type LogId = openraft::LogId<CommittedLeaderId>;
pub(crate) type Vote = openraft::Vote<LeaderId>;
pub(crate) type Configuration = openraft::Membership<u64, Peer>;
pub(crate) type Payload = EntryPayload<Data, Configuration>;
pub(crate) type Entry = openraft::Entry<CommittedLeaderId, Payload>;
pub(crate) type Membership = openraft::StoredMembership<CommittedLeaderId, Configuration>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<CommittedLeaderId, Configuration>;

impl<R: AsyncRuntime> RaftTypeConfig for Types<R> {
    type D = Data;
    type R = EntryResult;
    type NodeId = u64;
    type Node = Peer;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Configuration;
    type MembershipEdit = openraft::ChangeMembers<u64, Peer>;
    type Payload = Payload;
    type Entry = Entry;
    type AsyncRuntime = RaftRuntime<R>;
    type Responder<T>
        = OneshotResponder<Self, T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = BoxedErrorSource;
}

/// An entry's payload. The log, the peers and the table share the batch; it is encoded when it
/// leaves the process.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
#[display("batch t{} @{} x{}", self.0.term, self.0.stamp, self.0.requests.len())]
pub struct Data(pub Arc<Batch>);

/// Converts an entry's id to openraft's type.
pub(crate) fn log_id(id: crate::log::LogId) -> LogId {
    LogId::new(CommittedLeaderId::new(id.term), id.index)
}

/// Converts an entry's id from openraft's type.
pub(crate) fn record_id(id: LogId) -> crate::log::LogId {
    crate::log::LogId { term: id.leader_id.term, index: id.index }
}

/// Converts a membership from openraft's type.
pub(crate) fn roster(stored: &Membership) -> Roster {
    Roster {
        entry: stored.log_id().map(record_id),
        voters: stored.membership().get_joint_config().clone(),
        peers: stored.membership().nodes().map(|(id, peer)| (*id, peer.clone())).collect(),
    }
}

/// Converts a membership to openraft's type.
pub(crate) fn stored_membership(roster: &Roster) -> Membership {
    match openraft::Membership::new(roster.voters.clone(), roster.peers.clone()) {
        Ok(membership) => Membership::new(roster.entry.map(log_id), membership),
        Err(error) => panic!("the applied membership is invalid: {error}"),
    }
}

// Derives would require the same traits of `R`, which is only a marker.
impl<R> fmt::Debug for Types<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Types")
    }
}

impl<R> Clone for Types<R> {
    fn clone(&self) -> Types<R> {
        *self
    }
}

impl<R> Copy for Types<R> {}

impl<R> Default for Types<R> {
    fn default() -> Types<R> {
        Types(PhantomData)
    }
}

impl<R> PartialEq for Types<R> {
    fn eq(&self, _: &Types<R>) -> bool {
        true
    }
}

impl<R> Eq for Types<R> {}

impl<R> PartialOrd for Types<R> {
    fn partial_cmp(&self, other: &Types<R>) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<R> Ord for Types<R> {
    fn cmp(&self, _: &Types<R>) -> Ordering {
        Ordering::Equal
    }
}
