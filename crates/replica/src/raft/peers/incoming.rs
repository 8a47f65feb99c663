//! Handles the frames that other members send to this one.

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_util::Stream;
use openraft::async_runtime::AsyncRuntime;
use openraft::entry::RaftEntry as _;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult};
use openraft::type_config::async_runtime::oneshot::{Oneshot, OneshotSender as _};
use openraft_rt::watch::WatchReceiver as _;

use super::TieBreak;
use super::wire::{Chunk, Lane, Reply, Request};
use crate::World;
use crate::log::{Log, LogFile};
use crate::membership::bootstrap::{self, BootstrapStage};
use crate::membership::members::MemberChange;
use crate::network::ReplyFuture;
use crate::peer::frame::WireError;
use crate::peer::peer_messages::{PeerRequest, PeerResponse};
use crate::raft::log::Store;
use crate::raft::{Group, Raft};
use crate::raft_clock::RaftClock;
use crate::raft_types::{LogId, Types, record_id};
use crate::shared::Shared;
use crate::snapshot::{Snapshot, Snapshots};

/// How long the reply to a heartbeat waits for openraft.
const HEARTBEAT_WAIT: Duration = Duration::from_millis(10);

/// Accepts connections from other members.
pub struct Peers<W: World> {
    group: Group<W>,
    receiver: Arc<SnapshotReceiver>,
    shared: Arc<Shared>,
    log: Log,
    store: Store<W::Runtime>,
    clock: Arc<RaftClock>,
    tie_break: Arc<TieBreak>,
}

impl<W: World> Clone for Peers<W> {
    fn clone(&self) -> Peers<W> {
        Peers {
            group: self.group.clone(),
            receiver: Arc::clone(&self.receiver),
            shared: Arc::clone(&self.shared),
            log: self.log.clone(),
            store: self.store.clone(),
            clock: Arc::clone(&self.clock),
            tie_break: Arc::clone(&self.tie_break),
        }
    }
}

impl<W: World> Peers<W> {
    pub(crate) fn new(raft: &Raft<W>, snapshots: Snapshots) -> Peers<W> {
        let Raft { raft: group, shared, log, store, clock, tie_break, .. } = raft.clone();
        let receiver = Arc::new(SnapshotReceiver::new(snapshots));
        Peers { group, receiver, shared, log, store, clock, tie_break }
    }

    /// Returns the reason if this member must not vote: it cannot store a vote, or may have
    /// forgotten one.
    fn unfit(&self) -> Option<&'static str> {
        let limit = self.shared.timing.stall_limit();
        let stalled = self.log.oldest_unsynced().is_some_and(|unsynced| unsynced > limit);
        match () {
            () if stalled || self.log.disk_full().is_some() => {
                Some("the member does not vote, because its disk is full or stalled")
            }
            () if self.shared.bootstrap_stage() != BootstrapStage::Begun => {
                Some("the member does not vote before it has finished bootstrap")
            }
            () if self.shared.engine_has_ended() => Some("the member does not vote after a fatal error"),
            () => None,
        }
    }

    fn me(&self) -> u64 {
        let metrics = self.group.metrics();
        let metrics = metrics.borrow_watched();
        metrics.id
    }

    /// Stops this member, and returns the reason, if Raft traffic from `caller` proves that it has
    /// lost its data.
    fn stop_if_lost(&self, caller: u64) -> Option<String> {
        match self.shared.bootstrap_stage() {
            // No voter sends Raft traffic before this member has written its bootstrap mark, so the
            // mark must have been lost. Its absence also keeps the member out after a restart.
            BootstrapStage::Forming => {
                self.shared.end_because(bootstrap::lost_while_forming(self.me(), caller))
            }
            BootstrapStage::Begun if self.is_alone() => {
                self.shared.end_with_lost_data(&bootstrap::another_cluster(self.me(), caller));
            }
            _ => return None,
        }
        self.shared.why_ended()
    }

    /// Whether the log shows that this member has always been the cluster's only member. False
    /// until all membership entries are applied, because only then are the removed members known.
    fn is_alone(&self) -> bool {
        let metrics = self.group.metrics();
        let metrics = metrics.borrow_watched();
        let newest = &metrics.membership_config;
        let state = self.shared.state();
        let mut members = newest.membership().nodes().map(|(id, _)| *id);
        let is_only_one = members.next() == Some(metrics.id) && members.next().is_none();
        is_only_one && state.removed.is_empty() && state.roster.entry == newest.log_id().map(record_id)
    }

    /// The address of `member` in the newest membership in the log.
    pub fn address(&self, member: u64) -> Option<String> {
        let metrics = self.group.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().get_node(&member).map(|peer| peer.address.clone())
    }

    /// Records for the metrics that two processes are `member`.
    pub fn note_duplicate(&self, member: u64) {
        self.shared.metrics.duplicates().insert(member, self.shared.clock.now());
    }

    /// Accepts a connection from the authenticated member `caller`.
    pub fn connection(&self, caller: u64) -> Connection<W> {
        self.shared.note_connected(caller);
        Connection { peers: self.clone(), caller, entries: Appends::start(self.group.clone()) }
    }
}

/// A connection from another member. Dropping it leaves pending requests unanswered.
pub struct Connection<W: World> {
    peers: Peers<W>,
    caller: u64,
    entries: Appends<W::Runtime>,
}

/// Whether a removed member gets the response `removed` to this request.
fn tells_removed<R: AsyncRuntime>(request: &Request<R>, caller: u64) -> bool {
    match request {
        // A joining member has no replica to stop, and gets a more detailed refusal.
        Request::Peer(PeerRequest::Members(MemberChange::Join { .. }, ..)) => false,
        Request::Peer(PeerRequest::Members(MemberChange::Add { id, .. }, ..)) if *id == caller => false,
        // A removed leader is deposed by a higher term. Its frames are too frequent to check each
        // one.
        Request::Append(..) | Request::Chunk(_) => false,
        Request::Vote(_) | Request::PreVote(_) | Request::Lead(_) | Request::Peer(_) => true,
    }
}

impl<W: World> Connection<W> {
    /// Handles a frame. Frames must be passed in order of arrival; their replies may complete in
    /// any order.
    ///
    /// # Errors
    /// [`WireError`]: the connection must be closed.
    pub fn take(&mut self, frame: &[u8]) -> Result<ReplyFuture, WireError> {
        let peers = self.peers.clone();
        let request = Request::decode(frame)?;
        if let Some(why) = caller(&request).and_then(|caller| peers.stop_if_lost(caller)) {
            return Ok(answering(async { not_now::<W::Runtime>(why) }));
        }
        Ok(match request {
            request
                if tells_removed(&request, self.caller)
                    && peers.shared.state().removed.contains(&self.caller) =>
            {
                answering(async { Reply::<W::Runtime>::Peer(PeerResponse::Removed) })
            }
            Request::Append(..) | Request::Chunk(_)
                if peers.shared.bootstrap_stage() == BootstrapStage::Ready =>
            {
                answering(async {
                    not_now::<W::Runtime>("the member is waiting for the initial voters of a new cluster")
                })
            }
            Request::Append(_, append)
                if peers.shared.bootstrap_stage() == BootstrapStage::Waiting
                    && makes_voter(&append, peers.me()) =>
            {
                peers.shared.end_because(bootstrap::lost_vote(peers.me()));
                answering(async { not_now::<W::Runtime>("the member is a voter, but has lost its data") })
            }
            Request::Append(lane, append) => {
                peers.shared.hear_leader(append.vote.leader_id.term);
                peers.clock.hear_leader();
                if lane == Lane::Heartbeats && append.entries.is_empty() {
                    return Ok(answering(async move { peers.take_heartbeat(append).await }));
                }
                let answer = self.entries.push(append);
                answering(async move {
                    match answer.await {
                        Ok(result) => Reply::<W::Runtime>::Appended(result),
                        Err(_) => not_now("an earlier append was rejected"),
                    }
                })
            }
            Request::Vote(_) | Request::PreVote(_) | Request::Lead(_) if let Some(why) = peers.unfit() => {
                answering(async move { not_now::<W::Runtime>(why) })
            }
            Request::Vote(mut vote) => {
                // Only the leader of the term before the candidate's can have started a transfer.
                let term = vote.vote.leader_id.term.checked_sub(1);
                let leader = peers.store.vote().filter(|own| Some(own.leader_id.term) == term);
                vote.leadership_transfer_from = vote.leadership_transfer_from.and(leader);
                answering(async move { peers.group.vote(vote).await.map_or_else(not_now, Reply::Vote) })
            }
            Request::PreVote(vote) => answering(async move {
                let candidate = vote.vote.leader_id.voted_for;
                let answer = peers.group.pre_vote(vote).await;
                if answer.as_ref().is_ok_and(|answer| answer.vote_granted) {
                    peers.tie_break.record_grant(peers.me(), candidate);
                }
                answer.map_or_else(not_now, Reply::Vote)
            }),
            Request::Lead(lead) => answering(async move {
                peers.clock.expect_leader(*lead.to_node_id(), peers.log.usual_sync_time());
                match peers.clock.scope(peers.group.handle_transfer_leader(lead)).await {
                    Ok(answer) => Reply::<W::Runtime>::Lead(answer.map_err(|error| error.to_string())),
                    Err(fatal) => not_now(fatal),
                }
            }),
            Request::Chunk(chunk) => answering(async move { peers.take_chunk(chunk).await }),
            Request::Peer(request) => {
                if request == PeerRequest::Version {
                    peers.shared.note_probe(self.caller);
                    peers.clock.beat.note_probe(self.caller);
                }
                let response = peers.shared.serve(request);
                answering(async move { Reply::<W::Runtime>::Peer(response.await) })
            }
        })
    }
}

/// The sender of an append, a vote request or a snapshot chunk.
fn caller<R: AsyncRuntime>(request: &Request<R>) -> Option<u64> {
    match request {
        Request::Append(_, append) => Some(append.vote.leader_id.voted_for),
        Request::Vote(vote) | Request::PreVote(vote) => Some(vote.vote.leader_id.voted_for),
        Request::Chunk(chunk) => Some(chunk.vote.leader_id.voted_for),
        Request::Lead(_) | Request::Peer(_) => None,
    }
}

/// Whether an append makes that member a voter.
fn makes_voter<R: AsyncRuntime>(append: &Rpc<R>, member: u64) -> bool {
    let memberships = append.entries.iter().filter_map(|entry| entry.get_membership());
    memberships.into_iter().any(|membership| membership.voter_ids().any(|id| id == member))
}

fn answering<R: AsyncRuntime>(reply: impl Future<Output = Reply<R>> + Send + 'static) -> ReplyFuture {
    Box::pin(async move { reply.await.encode() })
}

fn not_now<R: AsyncRuntime>(why: impl ToString) -> Reply<R> {
    Reply::NotNow(why.to_string())
}

impl<W: World> Peers<W> {
    /// Answers a heartbeat without waiting for the disk.
    ///
    /// openraft answers nothing while it waits for the sync of a vote or a truncation, so slow disks
    /// would cost a new leader its quorum. But the reply acknowledges no new entry. It says that
    /// this member has not voted for a later leader, and the store knows that: openraft stores each
    /// vote before it sends one.
    async fn take_heartbeat(&self, heartbeat: Rpc<W::Runtime>) -> Reply<W::Runtime> {
        let (vote, matched) = (heartbeat.vote, heartbeat.prev_log_id);
        let mut answer = std::pin::pin!(self.group.append_entries(heartbeat));
        let still_follows = || self.store.vote() == Some(vote) && self.unfit().is_none();
        let answer = match W::Runtime::timeout(HEARTBEAT_WAIT, answer.as_mut()).await {
            Ok(answer) => answer,
            Err(_) if still_follows() => return Reply::Appended(Ok(matched)),
            Err(_) => answer.await,
        };
        answer.map_or_else(not_now, |answer| Reply::Appended(answer.map_err(Into::into)))
    }

    async fn take_chunk(&self, chunk: Chunk) -> Reply<W::Runtime> {
        let (vote, receiver) = (chunk.vote, Arc::clone(&self.receiver));
        let taken = <W::Runtime as AsyncRuntime>::spawn_blocking(move || receiver.take(&chunk)).await;
        match taken.and_then(|taken| taken) {
            Ok(Ok(snapshot)) => {
                let installed = self.group.install_full_snapshot(vote, snapshot).await;
                installed.map_or_else(not_now, Reply::Installed)
            }
            Ok(Err(have)) => Reply::Have(have),
            Err(error) => not_now(error),
        }
    }
}

type Rpc<R> = AppendEntriesRequest<Types<R>>;
type ResultSender<R> = <<R as AsyncRuntime>::Oneshot as Oneshot>::Sender<StreamAppendResult<Types<R>>>;
type ResultOf<R> = <<R as AsyncRuntime>::Oneshot as Oneshot>::Receiver<StreamAppendResult<Types<R>>>;

/// The appends of one lane, in order.
struct Appends<R: AsyncRuntime> {
    queue: Arc<Queue<R>>,
}

struct Queue<R: AsyncRuntime>(Mutex<QueueState<R>>);

struct QueueState<R: AsyncRuntime> {
    appends: VecDeque<(Rpc<R>, ResultSender<R>)>,
    /// The number of the stream that currently consumes the queue.
    stream: u64,
    waker: Option<Waker>,
    closed: bool,
}

impl<R: AsyncRuntime> Queue<R> {
    // Poisoning is harmless: no update can panic halfway.
    fn state(&self) -> MutexGuard<'_, QueueState<R>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, change: impl FnOnce(&mut QueueState<R>)) {
        let waker = {
            let mut state = self.state();
            change(&mut state);
            state.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    fn poll_next(&self, stream: u64, cx: &Context<'_>) -> Poll<Option<(Rpc<R>, ResultSender<R>)>> {
        let mut state = self.state();
        if state.closed || state.stream != stream {
            return Poll::Ready(None);
        }
        let next = state.appends.pop_front();
        if next.is_none() {
            state.waker = Some(cx.waker().clone());
        }
        next.map_or(Poll::Pending, |next| Poll::Ready(Some(next)))
    }
}

impl<R: AsyncRuntime> Appends<R> {
    fn start<W: World<Runtime = R>>(group: Group<W>) -> Appends<R> {
        let queued = QueueState { appends: VecDeque::new(), stream: 0, waker: None, closed: false };
        let queue = Arc::new(Queue(Mutex::new(queued)));
        drop(R::spawn(serve(group, Arc::clone(&queue))));
        Appends { queue }
    }

    fn push(&self, append: Rpc<R>) -> ResultOf<R> {
        let (result, answer) = R::Oneshot::channel();
        // Dropping the sender fails the append.
        self.queue.change(|queued| {
            if queued.closed { drop(result) } else { queued.appends.push_back((append, result)) }
        });
        answer
    }
}

impl<R: AsyncRuntime> Drop for Appends<R> {
    fn drop(&mut self) {
        self.queue.change(QueueState::close);
    }
}

/// Feeds a lane's appends to openraft, which pipelines them, and delivers their results.
///
/// openraft ends a stream at the first rejection. The appends it had already taken then fail, and
/// the rest continue in a new stream. The lane closes when openraft stops.
async fn serve<W: World>(group: Group<W>, queue: Arc<Queue<W::Runtime>>) {
    loop {
        let mut stream = 0;
        queue.change(|queued| {
            queued.stream += 1;
            stream = queued.stream;
        });
        let given = Arc::new(Mutex::new(VecDeque::new()));
        let input = Input { queue: Arc::clone(&queue), stream, given: Arc::clone(&given) };
        let mut results = std::pin::pin!(group.stream_append(input));
        loop {
            match poll_fn(|cx| results.as_mut().poll_next(cx)).await {
                Some(Ok(result)) => {
                    let result: StreamAppendResult<Types<W::Runtime>> = result.map_err(Into::into);
                    let to = given.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
                    let _: Option<Result<(), _>> = to.map(|to: ResultSender<W::Runtime>| to.send(result));
                }
                Some(Err(_)) => return queue.change(|queued| queued.close()),
                None if queue.state().closed => return,
                None => break,
            }
        }
    }
}

impl<R: AsyncRuntime> QueueState<R> {
    /// Fails all queued and future appends.
    fn close(&mut self) {
        self.closed = true;
        self.appends.clear();
    }
}

/// The input of one append stream.
struct Input<R: AsyncRuntime> {
    queue: Arc<Queue<R>>,
    stream: u64,
    given: Arc<Mutex<VecDeque<ResultSender<R>>>>,
}

impl<R: AsyncRuntime> Stream for Input<R> {
    type Item = Rpc<R>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Rpc<R>>> {
        self.queue.poll_next(self.stream, cx).map(|next| {
            let (append, result) = next?;
            self.given.lock().unwrap_or_else(PoisonError::into_inner).push_back(result);
            Some(append)
        })
    }
}

/// Receives one snapshot at a time; the first chunk of another replaces it. A transfer resumes
/// after a lost connection, because an out-of-order chunk is answered with the expected offset.
pub(crate) struct SnapshotReceiver {
    snapshots: Snapshots,
    part: Mutex<Option<Part>>,
}

struct Part {
    last: Option<LogId>,
    total: u64,
    have: u64,
    file: Box<dyn LogFile>,
}

impl SnapshotReceiver {
    pub(crate) fn new(snapshots: Snapshots) -> SnapshotReceiver {
        SnapshotReceiver { snapshots, part: Mutex::new(None) }
    }

    /// Stores a chunk. Returns the verified snapshot once it is complete, and otherwise the number
    /// of bytes received.
    ///
    /// # Errors
    /// The disk failed, or the data is not a snapshot of this cluster and was discarded.
    pub(crate) fn take(&self, chunk: &Chunk) -> io::Result<Result<Snapshot, u64>> {
        let mut part = self.part.lock().unwrap_or_else(PoisonError::into_inner);
        let is_its = |part: &Part| part.last == chunk.last && part.total == chunk.total;
        if chunk.offset == 0 && !part.as_ref().is_some_and(is_its) {
            let file = self.snapshots.create_incoming()?;
            *part = Some(Part { last: chunk.last, total: chunk.total, have: 0, file });
        }
        let Some(receiver) = part.as_mut().filter(|part| is_its(part)) else { return Ok(Err(0)) };
        if chunk.offset != receiver.have {
            return Ok(Err(receiver.have));
        }
        receiver.file.write_at(receiver.have, &chunk.bytes)?;
        receiver.have += chunk.bytes.len() as u64;
        if receiver.have < receiver.total {
            return Ok(Err(receiver.have));
        }
        match part.take() {
            Some(whole) => self.snapshots.take_incoming(whole.file).map(Ok),
            None => Ok(Err(0)),
        }
    }
}
