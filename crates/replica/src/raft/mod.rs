//! Implements [`Engine`] with openraft.
//!
//! | module | job |
//! |---|---|
//! | [`log`], [`log_cache`] | openraft's log storage, and its entries in memory |
//! | [`machine`] | openraft's state machine |
//! | [`peers`], [`links`] | openraft's network, and the routes to other members |
//! | [`bootstrap`] | gets a new member to its first vote |
//! | [`members`] | membership changes, and the check of a new address |
//! | [`removal`] | detects this member's removal |
//! | [`probe`] | probes the voters for the failure detector |
//!
//! openraft's serde layout is used neither on disk nor on the wire: see `codec`.
//!
//! Settings:
//! * `enable_leader_restore` is off, or a restarted leader would start an election without a
//!   pre-vote.
//! * `enable_pre_vote` is on, so that a member returning from a partition does not disrupt the
//!   cluster.
//! * `quorum_loss_probe_interval` is off, or one late reply could silence the leader until it is
//!   replaced. [`probe`] stops the heartbeats instead, and only while no quorum answers.
//! * `leader_id_std` allows one leader per term, so that terms can fence.
//! * The timeouts count on a [`RaftClock`], which follows the environment.
//! * Reads always use ReadIndex, because a leader lease on that clock would be unsafe.

pub(crate) mod bootstrap;
mod links;
pub(crate) mod log;
mod log_cache;
pub(crate) mod machine;
mod members;
pub(crate) mod peers;
mod probe;
pub(crate) mod removal;

pub use peers::{Connection, Peers, asks_for_vote};

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll};
use std::time::Duration;

use lease::batches::Batch;
use openraft::async_runtime::AsyncRuntime;
use openraft::errors::ClientWriteError;
use openraft::metrics::RaftServerMetrics;
use openraft::raft::ClientWriteResult;
use openraft::type_config::async_runtime::oneshot::Oneshot;
use openraft::{Config, ReadPolicy, ServerState, SnapshotPolicy};
use openraft_rt::watch::WatchReceiver;

use crate::engine::{Engine, Leadership, ProposeResult};
use crate::log::{DiskFull, Log};
use crate::membership::bootstrap::BootstrapStage;
use crate::membership::members::{HEARD_LATELY, MemberChange, MemberChangeError, MemberView};
use crate::network::{ResponseFuture, SendError, response_within};
use crate::peer::peer_messages::says_removed;
use crate::raft_clock::RaftClock;
use crate::raft_types::{CommittedLeaderId, Data, Peer, Types};
use crate::shared::Shared;
use crate::snapshot::Snapshots;
use crate::{StartError, World};
use links::Links;
use machine::Machine;
use peers::TieBreak;
use removal::RemovalHandler;

/// openraft's handle of one group.
pub(crate) type Group<W> = openraft::Raft<Types<<W as World>::Runtime>, Machine<W>>;

/// The consensus engine of one group, with its log.
pub(crate) struct Raft<W: World> {
    raft: Group<W>,
    log: Log,
    store: log::Store<W::Runtime>,
    clock: Arc<RaftClock>,
    tie_break: Arc<TieBreak>,
    shared: Arc<Shared>,
    links: Arc<Links<W::Network>>,
    removal: RemovalHandler,
    /// Whether this member is executing a membership change.
    changing: Arc<AtomicBool>,
}

impl<W: World> Clone for Raft<W> {
    fn clone(&self) -> Raft<W> {
        Raft {
            raft: self.raft.clone(),
            log: self.log.clone(),
            store: self.store.clone(),
            clock: Arc::clone(&self.clock),
            tie_break: Arc::clone(&self.tie_break),
            shared: Arc::clone(&self.shared),
            links: Arc::clone(&self.links),
            removal: self.removal.clone(),
            changing: Arc::clone(&self.changing),
        }
    }
}

/// A proposal in flight.
pub(crate) struct ProposeFuture<W: World>(WriteReceiver<W>);

type WriteReceiver<W> = <<<W as World>::Runtime as AsyncRuntime>::Oneshot as Oneshot>::Receiver<
    ClientWriteResult<Types<<W as World>::Runtime>>,
>;

impl<W: World> Future for ProposeFuture<W> {
    type Output = ProposeResult;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<ProposeResult> {
        Pin::new(&mut self.0).poll(cx).map(proposed)
    }
}

/// The most entries in one append. This many full entries fit into a frame.
pub(crate) const ENTRIES_MAX: u64 = 512;

/// Below a beat of the [`RaftClock`], so that a leader sends a heartbeat at each beat.
const HEARTBEAT_MS: u64 = 50;
/// A follower refuses votes for `ELECTION_MAX_MS` after a heartbeat. It starts an election after a
/// further random time between these two.
const ELECTION_MIN_MS: u64 = 250;
const ELECTION_MAX_MS: u64 = 500;

fn config<W: World>(cluster: u128) -> Result<Arc<Config>, StartError> {
    let config = Config {
        cluster_name: format!("{cluster:032x}"),
        heartbeat_interval: HEARTBEAT_MS,
        election_timeout_min: ELECTION_MIN_MS,
        election_timeout_max: ELECTION_MAX_MS,
        max_payload_entries: ENTRIES_MAX,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: W::entries_kept(),
        enable_leader_restore: Some(false),
        enable_pre_vote: Some(true),
        enable_elect: false,
        ..Config::default()
    };
    config.validate().map(Arc::new).map_err(|error| StartError::Engine(error.to_string()))
}

/// The interval between checks for an incomplete membership change. Each leadership change also
/// triggers a check.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl<W: World> Raft<W> {
    pub(crate) async fn start(
        cluster: u128,
        member: u64,
        network: W::Network,
        log: Log,
        store: log::Store<W::Runtime>,
        machine: Machine<W>,
    ) -> Result<Raft<W>, StartError> {
        let shared = Arc::clone(&machine.shared);
        let links = Arc::new(Links::new(network));
        let removal = RemovalHandler::new(Arc::clone(&shared), cluster, member);
        shared.timing.set_election_timeout_floor(Duration::from_millis(ELECTION_MAX_MS + ELECTION_MIN_MS));
        let clock = RaftClock::new::<W::Runtime>(Arc::clone(&shared.timing));
        let tie_break = Arc::default();
        let remotes = peers::Remotes::new(&links, &shared, &removal, &tie_break);
        let raft = openraft::Raft::new(member, config::<W>(cluster)?, remotes, store.clone(), machine);
        let raft = Arc::clone(&clock).scope(raft).await;
        let raft = raft.map_err(|error| StartError::Engine(error.to_string()))?;
        let changing = Arc::default();
        Ok(Raft { raft, log, store, clock, tie_break, shared, links, removal, changing })
    }

    /// Initializes a new cluster on a member without a log. Every initial voter may call this, with
    /// the same voters.
    pub(crate) async fn form(&self, members: BTreeMap<u64, Peer>) -> Result<(), StartError> {
        let formed = self.raft.initialize(members).await;
        formed.map_err(|error| StartError::Engine(error.to_string()))
    }

    /// The interface for requests from other members.
    pub(crate) fn peers(&self, snapshots: Snapshots) -> Peers<W> {
        Peers::new(self, snapshots)
    }

    /// Wakes the driver whenever leadership may have changed, and when the engine ends.
    pub(crate) async fn watch(self) {
        let mut metrics = self.raft.server_metrics();
        let mut seen = None;
        loop {
            let changed = async {
                while metrics.changed().await.is_ok() {
                    // Each append changes the time of the last contact, which is no news.
                    let current = metrics.borrow_watched().clone();
                    let current = Some(RaftServerMetrics { last_leader_contact: None, ..current });
                    if seen != current {
                        seen = current;
                        return true;
                    }
                }
                false
            };
            // The timeout retries an incomplete membership change. openraft rejects it until the
            // first entry of the term is committed, and does not signal that moment.
            if matches!(W::Runtime::timeout(POLL_INTERVAL, changed).await, Ok(false)) {
                break;
            }
            self.shared.poke();
            let raft = self.clone();
            drop(W::Runtime::spawn(async move { raft.finish_change().await }));
        }
        self.shared.end_engine();
    }

    pub(crate) async fn shutdown(&self) {
        if let Err(error) = self.raft.try_shutdown().await {
            tracing::warn!(%error, "the engine did not shut down cleanly");
        }
    }
}

impl<W: World> Engine for Raft<W> {
    type ProposeFuture = ProposeFuture<W>;

    fn leadership(&self) -> Leadership {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        Leadership {
            term: metrics.current_term,
            leader: metrics.current_leader,
            leads: metrics.state == ServerState::Leader,
        }
    }

    async fn propose(&self, batch: Arc<Batch>) -> Option<ProposeFuture<W>> {
        let (responder, outcome) = openraft::impls::OneshotResponder::new_pair();
        let term = CommittedLeaderId::new(batch.term);
        let write = self.raft.write(Data(batch)).with_leader(term).responder(responder);
        write.await.ok().map(|()| ProposeFuture(outcome))
    }

    fn read_barrier(&self) -> Pin<Box<dyn Future<Output = bool> + Send>> {
        lease::planted!(ReadWithoutIndex => return Box::pin(std::future::ready(true)));
        let raft = self.raft.clone();
        // A barrier sends heartbeats. Without a quorum, they only keep the others from an election.
        let may_send = raft.runtime_config().is_heartbeat_enabled();
        Box::pin(async move { may_send && raft.ensure_linearizable(ReadPolicy::ReadIndex).await.is_ok() })
    }

    async fn snapshot(&self) {
        if let Err(error) = self.raft.trigger().snapshot().await {
            tracing::warn!(%error, "a snapshot could not be started");
        }
    }

    fn oldest_unsynced(&self) -> Option<Duration> {
        self.log.oldest_unsynced()
    }

    fn sync_time(&self) -> Duration {
        self.log.usual_sync_time()
    }

    fn disk_full(&self) -> Option<DiskFull> {
        self.log.disk_full()
    }

    fn ask(&self, member: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        let Some(peer) = self.peer(member) else {
            let why = format!("member {member} does not belong to this cluster");
            return Box::pin(std::future::ready(Err(SendError::never_left(why))));
        };
        self.ask_at(member, &peer.address, frame, timeout)
    }

    fn change(
        &self,
        change: MemberChange,
    ) -> Pin<Box<dyn Future<Output = Result<Vec<MemberView>, MemberChangeError>> + Send>> {
        Box::pin(self.clone().change_members(change))
    }

    fn quorum_contact_age(&self) -> Option<Duration> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state != ServerState::Leader {
            let ago = self.shared.leader_heard_ago();
            return ago.map(|ago| Duration::from_nanos(ago.as_nanos()));
        }
        match metrics.membership_config.membership().voter_ids().count() {
            1 => Some(Duration::ZERO),
            _ => metrics.last_quorum_acked.map(|at| self.clock.age(at.into_inner())),
        }
    }

    fn last_index(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().last_log_index
    }

    fn drains(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().get_node(&metrics.id).is_some_and(|peer| peer.drains)
    }

    async fn transfer_leadership(&self) -> bool {
        let Some(to) = self.fit_to_lead() else { return false };
        // A leader accepts no commands during a transfer, so a draining leader waits until the
        // target has nearly caught up. It must have the drain's entry, or it may have died just before.
        let (last, membership) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.last_log_index, metrics.membership_config.log_id().as_ref().map(|id| id.index))
        };
        let needed = last.map(|last| last.saturating_sub(NEARLY_ALL)).max(membership);
        if self.drains() && self.matched(to) < needed {
            return false;
        }
        tracing::info!(to, "transferring leadership");
        self.clock.expect_leader(to, self.log.usual_sync_time());
        if let Err(error) = self.raft.trigger().transfer_leader(to).await {
            tracing::warn!(%error, "the leadership transfer failed");
        }
        true
    }
}

/// The most entries that the target of a draining leader's transfer may lag.
const NEARLY_ALL: u64 = 64;

impl<W: World> Raft<W> {
    /// Looks a member up in the newest membership in the log.
    fn peer(&self, member: u64) -> Option<Peer> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().get_node(&member).cloned()
    }

    /// Sends a request to `member` at `address`.
    pub(crate) fn ask_at(
        &self,
        member: u64,
        address: &str,
        frame: Vec<u8>,
        timeout: Duration,
    ) -> ResponseFuture {
        let asked = self.links.route(member, address).ask(frame);
        let (removal, timeout) = (self.removal.clone(), self.shared.timing.request_timeout(timeout));
        Box::pin(async move {
            match response_within::<W::Runtime>(timeout, asked).await {
                Ok(bytes) if says_removed(&bytes) => {
                    removal.stop_member();
                    Err(SendError::never_left("this member was removed"))
                }
                answer => answer,
            }
        })
    }

    /// Ends bootstrap: this member now votes and stands for election.
    pub(crate) fn enable_voting(&self) {
        self.shared.set_bootstrap_stage(BootstrapStage::Begun);
        self.raft.runtime_config().elect(true);
    }

    /// This member's state according to its own log.
    pub(crate) fn catch_up_state(&self) -> CatchUpState {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let (vote, committed) = (&metrics.vote, metrics.cluster_committed);
        let of_this_leader =
            committed.is_some_and(|id| vote.committed && id.leader_id.term == vote.leader_id.term);
        match () {
            () if membership.voter_ids().any(|id| id == metrics.id) => CatchUpState::Voter,
            () if membership.get_node(&metrics.id).is_some()
                && of_this_leader
                && metrics.last_applied >= committed =>
            {
                CatchUpState::CaughtUp
            }
            () => CatchUpState::Behind,
        }
    }

    pub(crate) fn shared(&self) -> Arc<Shared> {
        Arc::clone(&self.shared)
    }

    /// Whether the log contains a membership.
    pub(crate) async fn has_members(&self) -> Result<bool, StartError> {
        let has = self.raft.is_initialized().await;
        has.map_err(|error| StartError::Engine(error.to_string()))
    }

    /// The part of `heard_ago` that neither a member's distance nor the slowdown explains. openraft
    /// counts from the sending of the last answered heartbeat, and sends one at a time.
    fn silence(&self, member: u64, heard_ago: Duration) -> Duration {
        let (timing, interval) = (&self.shared.timing, Duration::from_millis(HEARTBEAT_MS));
        let added_interval = timing.slowdown().stretch(interval) - interval;
        heard_ago.saturating_sub(timing.round_trip(member) * 2 + added_interval)
    }

    /// The most up-to-date voter among those that are responsive and not draining. Of equals,
    /// it prefers one that is clearly nearer.
    fn fit_to_lead(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let (replication, heard) = (metrics.replication.as_ref()?, metrics.heartbeat.as_ref()?);
        let membership = metrics.membership_config.membership();
        let drains = |id: &u64| membership.get_node(id).is_some_and(|peer| peer.drains);
        let voters = membership.voter_ids().filter(|id| *id != metrics.id && !drains(id));
        let is_near = |id: &u64| {
            let at = heard.get(id).and_then(Option::as_ref);
            at.is_some_and(|at| self.silence(*id, self.clock.age(at.into_inner())) < HEARD_LATELY)
        };
        voters.filter(is_near).max_by_key(|id| {
            let matched = replication.get(id).and_then(Option::as_ref).map(|id| id.index);
            let distance = self.shared.timing.round_trip(*id).as_millis() / u128::from(HEARTBEAT_MS);
            (matched, std::cmp::Reverse(distance))
        })
    }
}

/// An added member's state according to its own log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CatchUpState {
    /// A voter, possibly in a joint or uncommitted configuration.
    Voter,
    /// An observer that has applied all committed entries, including one of the current term.
    CaughtUp,
    /// Not a member yet, or a lagging observer.
    Behind,
}

/// Translates openraft's result of a proposal.
fn proposed<R: AsyncRuntime, E>(result: Result<ClientWriteResult<Types<R>>, E>) -> ProposeResult {
    match result {
        Ok(Ok(response)) => ProposeResult::Applied(response.data),
        Ok(Err(ClientWriteError::ForwardToLeader(_) | ClientWriteError::PreconditionFailed(_))) => {
            ProposeResult::NotAppended
        }
        Ok(Err(ClientWriteError::LogEntryDiscarded(_) | ClientWriteError::ChangeMembershipError(_))) => {
            ProposeResult::Unknown
        }
        Err(_) => ProposeResult::Ended,
    }
}
