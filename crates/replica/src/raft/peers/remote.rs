//! Sends openraft's requests to another member.

use std::collections::BTreeMap;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::async_runtime::AsyncRuntime;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, SnapshotResponse, StreamAppendError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use openraft::{OptionalSend, RaftNetworkFactory};
use openraft_rt::Select2;

use super::TieBreak;
use super::acknowledgements::Acknowledgements;
use super::commit_notices::defer_notices;
use super::pacing::pace;
use super::wire::{Chunk, Lane, Reply, Request};
use crate::log::LogId;
use crate::network::{Link, Network};
use crate::peer::peer_messages::{PeerRequest, PeerResponse, encode_request};
use crate::raft::ENTRIES_MAX;
use crate::raft::links::{Links, Route};
use crate::raft::removal::RemovalHandler;
use crate::raft_clock::runtime::RaftRuntime;
use crate::raft_types::{Peer, Types, Vote, log_id, record_id};
use crate::shared::Shared;
use crate::snapshot::SnapshotFile;

/// The most appends in flight to one member.
const APPENDS_MAX: usize = 32;
/// The floor of the timeout of an append. It allows for a short disk stall.
const APPEND_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of a heartbeat, on openraft's clock. openraft sends one at a time, so a lost one is
/// repeated within 700 ms of the last good one, before any follower starts an election.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(500);
/// The timeout of a vote or a transfer, on openraft's clock.
const ELECTION_REQUEST_TIMEOUT: Duration = Duration::from_millis(2_500);
/// The timeout for notifying a member that it has lost entries. The next append repeats the notice.
const NOTICE_TIMEOUT: Duration = Duration::from_millis(500);
/// Bytes of a snapshot in one frame.
const CHUNK_BYTES: usize = 256 * 1024;
/// The timeout of a snapshot chunk. The last chunk is answered only after the snapshot is
/// installed.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);
/// The rate limit for snapshots to one member, so that they do not crowd out extends.
const SNAPSHOT_BYTES_A_SECOND: u64 = 64 * 1024 * 1024;

/// Creates openraft's clients for the other members.
pub(crate) struct Remotes<N: Network> {
    links: Arc<Links<N>>,
    removal: RemovalHandler,
    shared: Arc<Shared>,
    tie_break: Arc<TieBreak>,
    acknowledged: BTreeMap<u64, Arc<Acknowledgements>>,
}

impl<R: AsyncRuntime, N: Network> RaftNetworkFactory<Types<R>> for Remotes<N> {
    type Network = Remote<R, N::Link>;

    async fn new_client(&mut self, target: u64, node: &Peer) -> Self::Network {
        self.remote(target, node, Lane::Entries)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> Self::Network {
        self.remote(target, node, Lane::Heartbeats)
    }
}

impl<N: Network> Remotes<N> {
    pub(crate) fn new(
        links: &Arc<Links<N>>,
        shared: &Arc<Shared>,
        removal: &RemovalHandler,
        tie_break: &Arc<TieBreak>,
    ) -> Remotes<N> {
        Remotes {
            links: Arc::clone(links),
            removal: removal.clone(),
            shared: Arc::clone(shared),
            tie_break: Arc::clone(tie_break),
            acknowledged: BTreeMap::new(),
        }
    }

    fn remote<R: AsyncRuntime>(&mut self, target: u64, node: &Peer, lane: Lane) -> Remote<R, N::Link> {
        let acknowledged = Arc::clone(self.acknowledged.entry(target).or_default());
        Remote {
            target,
            route: self.links.route(target, &node.address),
            removal: self.removal.clone(),
            shared: Arc::clone(&self.shared),
            tie_break: Arc::clone(&self.tie_break),
            lane,
            acknowledged,
            is_surplus: AtomicBool::new(false),
            runtime: PhantomData,
        }
    }
}

/// openraft's client for one member.
pub(crate) struct Remote<R, L> {
    target: u64,
    route: Arc<Route<L>>,
    removal: RemovalHandler,
    shared: Arc<Shared>,
    tie_break: Arc<TieBreak>,
    lane: Lane,
    acknowledged: Arc<Acknowledgements>,
    /// Whether the member's last acknowledgement arrived after the commit: see [`super::pacing`].
    is_surplus: AtomicBool,
    runtime: PhantomData<fn() -> R>,
}

impl<R: AsyncRuntime, L: Link> Remote<R, L> {
    /// Sends a request at once, after all earlier ones. Fails if no reply arrives in time.
    fn ask(
        &self,
        request: &Request<R>,
    ) -> impl Future<Output = Result<Reply<R>, RPCError<Types<R>>>> + Send + use<R, L> {
        let (asked, removal) = (self.route.ask(request.encode()), self.removal.clone());
        let timeout = self.timeout(request);
        let is_real_time = matches!(request, Request::Append(Lane::Entries, _) | Request::Chunk(_));
        async move {
            let answer = if is_real_time {
                R::timeout(timeout, asked).await.ok()
            } else {
                let mut timeout = timeout;
                lease::planted!(LateAnswerIgnored => timeout /= 10);
                RaftRuntime::<R>::timeout(timeout, asked).await.ok()
            };
            let answer = answer.ok_or_else(|| not_reached(format!("no answer within {timeout:?}")))?;
            let bytes = answer.map_err(|error| not_reached(error.why))?;
            match Reply::decode(&bytes) {
                Ok(Reply::NotNow(why)) => Err(failed(why)),
                Ok(Reply::Peer(PeerResponse::Removed)) => {
                    removal.stop_member();
                    Err(failed("this member was removed".to_owned()))
                }
                Ok(reply) => Ok(reply),
                Err(error) => Err(failed(error.to_string())),
            }
        }
    }
}

fn not_reached<R: AsyncRuntime>(why: String) -> RPCError<Types<R>> {
    RPCError::Unreachable(Unreachable::from_string(why))
}

fn failed<R: AsyncRuntime>(why: String) -> RPCError<Types<R>> {
    RPCError::Network(NetworkError::from_string(why))
}

fn unexpected_reply<R: AsyncRuntime>(reply: &Reply<R>) -> RPCError<Types<R>> {
    failed(format!("unexpected kind of reply: {reply:?}"))
}

impl<R: AsyncRuntime, L: Link> NetBackoff<Types<R>> for Remote<R, L> {
    fn backoff(&self) -> Option<Backoff> {
        None
    }
}

impl<R: AsyncRuntime, L: Link> NetStreamAppend<Types<R>> for Remote<R, L> {
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _: RPCOption,
    ) -> BoxFuture<
        's,
        Result<BoxStream<'s, Result<AppendResult<Types<R>>, RPCError<Types<R>>>>, RPCError<Types<R>>>,
    >
    where
        S: Stream<Item = AppendEntriesRequest<Types<R>>> + OptionalSend + Unpin + 'static,
    {
        let remote = &*self;
        // Each append is sent as soon as it is taken from the input. Replies are returned in the
        // same order.
        let demand = &remote.shared.commit_demand;
        let answers =
            pace(defer_notices(input, remote.target, demand), remote.target, demand, &remote.is_surplus)
                .map(move |append| {
                    let term = append.vote.leader_id.term;
                    let had = remote.acknowledged.in_term(term);
                    let last = append.entries.last().map(|entry| entry.log_id);
                    // Even an append of known entries is sent, because each reply confirms reads.
                    let asked = remote.ask(&Request::Append(remote.lane, append));
                    async move {
                        let reply = asked.await?;
                        if let Some(last) = last {
                            remote.note_acknowledgement(last.index);
                        }
                        remote.appended(reply, term, had).await
                    }
                })
                .buffered(APPENDS_MAX);
        // End the stream at the first failure or conflict, because later appends cannot succeed.
        let answers = answers.scan(false, |over, answer| {
            let before = std::mem::replace(over, !matches!(answer, Ok(Ok(_))));
            std::future::ready((!before).then_some(answer))
        });
        Box::pin(async move { Ok(Box::pin(answers) as BoxStream<'s, _>) })
    }
}

impl<R: AsyncRuntime, L: Link> Remote<R, L> {
    fn timeout(&self, request: &Request<R>) -> Duration {
        let timing = &self.shared.timing;
        match request {
            Request::Append(Lane::Entries, _) => timing.request_timeout(timing.write_timeout(APPEND_TIMEOUT)),
            Request::Append(Lane::Heartbeats, _) => {
                HEARTBEAT_TIMEOUT + timing.slowdown().shrink(timing.round_trip(self.target) * 2)
            }
            Request::Chunk(_) => CHUNK_TIMEOUT,
            _ => ELECTION_REQUEST_TIMEOUT,
        }
    }

    /// Records whether the quorum needed this member for the entry `index`. A member that is
    /// catching up is not surplus, because delays would slow it down.
    fn note_acknowledgement(&self, index: u64) {
        let applied = self.shared.state().applied.map_or(0, |id| id.index);
        self.is_surplus.store((index..index + ENTRIES_MAX).contains(&applied), Ordering::Relaxed);
    }

    /// Handles the reply to an append. The member must still have the entries up to `had`, which it
    /// acknowledged earlier.
    async fn appended(
        &self,
        reply: Reply<R>,
        term: u64,
        had: Option<LogId>,
    ) -> Result<AppendResult<Types<R>>, RPCError<Types<R>>> {
        match (reply, had) {
            (Reply::Appended(Err(StreamAppendError::Conflict(at))), Some(had)) if at.index <= had.index => {
                let target = self.target;
                tracing::error!(
                    member = target,
                    acknowledged = had.index,
                    lacks = at.index,
                    "A MEMBER HAS LOST ACKNOWLEDGED ENTRIES and is being stopped: its data folder is \
                     an older copy, or was empty"
                );
                let told = R::timeout(
                    NOTICE_TIMEOUT,
                    self.route.ask(encode_request(&PeerRequest::DataLost(had.index))),
                )
                .await;
                drop(told);
                Err(failed(format!("member {target} has lost entry {} of the log", at.index)))
            }
            // Without the hint, a new leader would search for the end of the member's log, with a
            // round trip for each step. The member's vote has already named it.
            (Reply::Appended(Err(StreamAppendError::Conflict(at))), Some(had)) => {
                let hint = Some(ConflictHint::new(vec![log_id(had)]));
                Ok(Err(AppendError::Conflict { log_id: at, hint }))
            }
            (Reply::Appended(result), _) => {
                if let Ok(Some(last)) = &result {
                    self.acknowledged.add(term, record_id(*last));
                }
                Ok(result.map_err(Into::into))
            }
            (other, _) => Err(unexpected_reply(&other)),
        }
    }

    async fn ask_vote(&self, request: &Request<R>) -> Result<VoteResponse<Types<R>>, RPCError<Types<R>>> {
        match self.ask(request).await? {
            Reply::Vote(answer) => Ok(answer),
            other => Err(unexpected_reply(&other)),
        }
    }
}

impl<R: AsyncRuntime, L: Link> NetVote<Types<R>> for Remote<R, L> {
    async fn vote(
        &mut self,
        vote: VoteRequest<Types<R>>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types<R>>, RPCError<Types<R>>> {
        let (term, own_last) = (vote.vote.leader_id.term, vote.last_log_id);
        let answer = self.ask_vote(&Request::Vote(vote)).await?;
        // A granted vote is synced after all entries of the voter.
        if let (true, Some(own), Some(theirs)) = (answer.vote_granted, own_last, answer.last_log_id) {
            self.acknowledged.add_voters_log(term, record_id(own), record_id(theirs));
        }
        Ok(answer)
    }

    // openraft's default would grant every pre-vote.
    async fn pre_vote(
        &mut self,
        vote: VoteRequest<Types<R>>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types<R>>, RPCError<Types<R>>> {
        match self.tie_break.watch(self.ask_vote(&Request::PreVote(vote))).await {
            (Ok(answer), true) if answer.vote_granted => Err(failed("giving way to a lower id".to_owned())),
            (answer, _) => answer,
        }
    }
}

impl<R: AsyncRuntime, L: Link> NetTransferLeader<Types<R>> for Remote<R, L> {
    async fn transfer_leader(
        &mut self,
        lead: TransferLeaderRequest<Types<R>>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types<R>>, RPCError<Types<R>>> {
        match self.ask(&Request::Lead(lead)).await? {
            Reply::Lead(Ok(())) => Ok(Ok(())),
            Reply::Lead(Err(why)) => Err(failed(why)),
            other => Err(unexpected_reply(&other)),
        }
    }
}

impl<R: AsyncRuntime, L: Link> NetSnapshot<Types<R>> for Remote<R, L> {
    type SnapshotData = SnapshotFile;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<Types<R>, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types<R>>, StreamingError<Types<R>>> {
        let sent = pin!(self.send(vote, &snapshot));
        match R::select2(pin!(cancel), sent).await {
            Select2::First(closed) => Err(closed.into()),
            Select2::Second(sent) => sent.map_err(StreamingError::from),
        }
    }
}

impl<R: AsyncRuntime, L: Link> Remote<R, L> {
    /// Sends a snapshot in chunks, resuming at the offset that the receiver reports.
    async fn send(
        &self,
        vote: Vote,
        snapshot: &SnapshotOf<Types<R>, SnapshotFile>,
    ) -> Result<SnapshotResponse<Types<R>>, RPCError<Types<R>>> {
        let last = snapshot.meta.last_log_id;
        let mut offset = 0;
        loop {
            let file = snapshot.snapshot.clone();
            let read = R::spawn_blocking(move || file.piece(offset, CHUNK_BYTES)).await;
            let (total, bytes) = read.and_then(|read| read).map_err(|error| failed(error.to_string()))?;
            let pace = Duration::from_micros(bytes.len() as u64 * 1_000_000 / SNAPSHOT_BYTES_A_SECOND);
            let chunk = Chunk { vote, last, total, offset, bytes };
            match self.ask(&Request::Chunk(chunk)).await? {
                Reply::Have(have) => offset = have,
                Reply::Installed(answer) => return Ok(answer),
                other => return Err(unexpected_reply(&other)),
            }
            R::sleep(pace).await;
        }
    }
}
