//! Reads the membership from openraft, and executes membership changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use lease::CLUSTER_VERSION_KNOWN;
use openraft::async_runtime::AsyncRuntime;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, ServerState};
use openraft_rt::watch::WatchReceiver;

use super::Raft;
use super::bootstrap::{request_stage, request_version};
use crate::World;
use crate::clock::{duration, ttl};
use crate::engine::Engine as _;
use crate::membership::bootstrap::BootstrapStage;
use crate::membership::members::{
    MemberChange, MemberChangeError, MemberView, MembershipState, Step, UNDER_WAY, plan,
};
use crate::network::Link as _;
use crate::peer::peer_messages::{PeerRequest, decode_response, encode_request};
use crate::raft_types::{Peer, Types};

/// How long a promotion waits for a nearly caught-up observer to finish bootstrap.
const BEGINS_WITHIN: Duration = Duration::from_secs(1);
/// The polling interval during these waits.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl<W: World> Raft<W> {
    /// The members as known here, and whether the configuration is joint.
    pub(super) fn members(&self) -> (BTreeMap<u64, MemberView>, bool) {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let leads = metrics.state == ServerState::Leader;
        let last = metrics.last_log_index.unwrap_or(0);
        let view = |(id, peer): (&u64, &Peer)| {
            let matched = metrics.replication.as_ref().and_then(|matched| matched.get(id)).copied().flatten();
            let heard = metrics.heartbeat.as_ref().and_then(|heard| heard.get(id)).copied().flatten();
            let is_me = *id == metrics.id;
            let lacks = match (leads, is_me) {
                (true, true) => Some(0),
                _ => matched.map(|id| last.saturating_sub(id.index)),
            };
            let heard_ago = heard.filter(|_| !is_me).map(|at| ttl(self.clock.age(at.into_inner())));
            let member = MemberView {
                id: *id,
                address: peer.address.clone(),
                is_voter: voters.contains(id),
                leads: metrics.current_leader == Some(*id),
                drains: peer.drains,
                lacks,
                heard_ago,
            };
            (*id, member)
        };
        (membership.nodes().map(view).collect(), membership.get_joint_config().len() > 1)
    }

    /// Executes a change on the leader, and returns the resulting members.
    pub(super) async fn change_members(
        self,
        change: MemberChange,
    ) -> Result<Vec<MemberView>, MemberChangeError> {
        // A deposed leader could still list itself as leader, and a new leader may not have applied
        // the last removal. The barrier rules out both. Other changes need a quorum to commit
        // anyway.
        let needs_barrier = matches!(
            change,
            MemberChange::List
                | MemberChange::Add { .. }
                | MemberChange::Join { .. }
                | MemberChange::AddSuccessor { .. }
        );
        if needs_barrier && !self.read_barrier().await {
            return Err(MemberChangeError::NoLeader);
        }
        let removed = self.shared.state().removed.clone();
        let mut step = self.plan(&change, &removed)?;
        if let MemberChange::Knows(version) = change {
            self.check_all_know(version).await?;
        }
        if let Step::Change { promote, .. } = &step
            && !promote.is_empty()
        {
            self.check_begun(promote).await?;
            // The membership may have changed during the check.
            step = self.plan(&change, &removed)?;
        }
        if let Step::Move(id, address) = &step
            // A leader cannot verify its own address. `plan` allows that change only if no other
            // voter could be elected.
            && Some(*id) != self.leader_here()
        {
            self.check_address(*id, address).await?;
            step = self.plan(&change, &removed)?;
        }
        self.take(step).await?;
        Ok(self.members().0.into_values().collect())
    }

    /// Plans a change against the current membership.
    fn plan(&self, change: &MemberChange, removed: &BTreeSet<u64>) -> Result<Step, MemberChangeError> {
        let (mut members, joint) = self.members();
        for member in members.values_mut() {
            member.heard_ago = member.heard_ago.map(|ago| ttl(self.silence(member.id, duration(ago))));
        }
        if !members.values().any(|member| member.leads && Some(member.id) == self.leader_here()) {
            return Err(MemberChangeError::NoLeader);
        }
        let changing = joint || self.changing.load(Ordering::Acquire);
        plan(&MembershipState { members, removed: removed.clone(), changing }, change)
    }

    /// Checks that each observer to be promoted has its mark: see [`crate::membership::bootstrap`].
    async fn check_begun(&self, promote: &BTreeSet<u64>) -> Result<(), MemberChangeError> {
        let (members, _) = self.members();
        for member in promote.iter().filter_map(|id| members.get(id)).filter(|member| !member.is_voter) {
            let mut stage = None;
            let asks = async {
                while stage != Some(BootstrapStage::Begun) {
                    stage = request_stage(self, member.id, &member.address).await;
                    W::Runtime::sleep(POLL_INTERVAL).await;
                }
            };
            // After a timeout, the last response decides.
            let _ = <W::Runtime as AsyncRuntime>::timeout(BEGINS_WITHIN, asks).await;
            match stage {
                Some(BootstrapStage::Begun) => {}
                Some(_) => {
                    return Err(MemberChangeError::Refused(format!(
                        "member {} has not caught up yet: check its progress with `tenure members \
                         list`, then retry",
                        member.id
                    )));
                }
                None => {
                    return Err(MemberChangeError::Refused(format!(
                        "member {} at {} does not answer the leader's bootstrap check: make sure that \
                         it is running, and is reachable there",
                        member.id, member.address
                    )));
                }
            }
        }
        Ok(())
    }

    pub(super) fn leader_here(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.state == ServerState::Leader).then_some(metrics.id)
    }

    async fn take(&self, step: Step) -> Result<(), MemberChangeError> {
        match step {
            Step::Nothing => Ok(()),
            Step::Add(id, address) => {
                self.change(ChangeMembers::AddNodes(BTreeMap::from([(id, Peer::at(address))]))).await
            }
            Step::Move(id, address) => self.set(id, |peer| peer.address = address).await,
            Step::Drain(id, on) => self.drain(id, on).await,
            Step::Change { promote, remove } => {
                let (members, _) = self.members();
                let is_voter = |id: &u64| members.get(id).is_some_and(|member| member.is_voter);
                let (voters, observers): (BTreeSet<u64>, BTreeSet<u64>) =
                    remove.into_iter().partition(is_voter);
                let changes = [
                    (!promote.is_empty()).then_some(ChangeMembers::AddVoterIds(promote)),
                    (!voters.is_empty()).then_some(ChangeMembers::RemoveVoters(voters)),
                    (!observers.is_empty()).then_some(ChangeMembers::RemoveNodes(observers)),
                ];
                self.change(ChangeMembers::Batch(changes.into_iter().flatten().collect())).await
            }
            Step::Lead(to) => self.transfer_leadership_to(to).await,
        }
    }

    /// Starts or ends draining. When starting, waits until the member no longer leads, because the
    /// operator may stop the member next.
    async fn drain(&self, id: u64, on: bool) -> Result<(), MemberChangeError> {
        if self.peer(id).is_none_or(|peer| peer.drains != on) {
            self.set(id, |peer| peer.drains = on).await?;
        }
        if !on || self.leader_here() != Some(id) {
            return Ok(());
        }
        // The driver starts the leadership transfer.
        let has_moved = || self.members().0.values().any(|member| member.leads && member.id != id);
        let Err(timeout) = self.await_transfer_step(has_moved).await else { return Ok(()) };
        Err(MemberChangeError::Refused(format!(
            "member {id} is draining but still leads: no other voter took over within \
             {timeout:.0?}. It keeps trying. Check with `tenure members list` that another voter \
             is reachable and caught up, and wait until that voter leads before you stop member {id}"
        )))
    }

    /// Checks that all members support a cluster version. An older member could not decode its
    /// entries and would stop.
    async fn check_all_know(&self, version: u32) -> Result<(), MemberChangeError> {
        let me = self.leader_here();
        let refused = |why: String| Err(MemberChangeError::Refused(why));
        if version > CLUSTER_VERSION_KNOWN {
            return refused(format!(
                "the leader supports cluster version {CLUSTER_VERSION_KNOWN}, not {version}: upgrade \
                 it first"
            ));
        }
        for member in self.members().0.into_values().filter(|member| Some(member.id) != me) {
            match request_version(self, member.id, &member.address).await {
                Some(known) if known >= version => {}
                _ => {
                    return refused(format!(
                        "member {} did not confirm that it supports cluster version {version}: it is \
                         down, or runs an older version that would crash. Nothing was changed: start \
                         it, or upgrade it, then retry",
                        member.id
                    ));
                }
            }
        }
        Ok(())
    }

    async fn set(&self, id: u64, set: impl FnOnce(&mut Peer)) -> Result<(), MemberChangeError> {
        let gone =
            || MemberChangeError::Refused(format!("member {id} no longer exists: see `tenure members list`"));
        let mut peer = self.peer(id).ok_or_else(gone)?;
        set(&mut peer);
        self.change(ChangeMembers::SetNodes(BTreeMap::from([(id, peer)]))).await
    }

    async fn change(&self, changes: ChangeMembers<u64, Peer>) -> Result<(), MemberChangeError> {
        let _changing = ChangeGuard::begin(&self.changing);
        let changed = self.raft.change_membership(changes, false).await;
        changed.map(drop).map_err(|error| unchanged::<W>(&error))
    }

    async fn transfer_leadership_to(&self, to: Option<u64>) -> Result<(), MemberChangeError> {
        let Some(to) = to.or_else(|| self.fit_to_lead()) else {
            let why = "no other voter is reachable and caught up: see `tenure members list`";
            return Err(MemberChangeError::Refused(why.to_owned()));
        };
        self.until_caught_up(to).await?;
        self.clock.expect_leader(to, self.log.usual_sync_time());
        self.raft.trigger().transfer_leader(to).await.map_err(|_| MemberChangeError::NoLeader)?;
        let has_moved = || self.members().0.get(&to).is_some_and(|member| member.leads);
        let Err(timeout) = self.await_transfer_step(has_moved).await else { return Ok(()) };
        Err(MemberChangeError::Refused(format!(
            "member {to} did not become leader within {timeout:.0?}: `tenure members list` shows \
             the current leader"
        )))
    }

    /// Waits until a member has all current entries. A leader accepts no commands during a
    /// transfer, so a lagging target would stall the cluster until it caught up or another voter
    /// was elected.
    async fn until_caught_up(&self, to: u64) -> Result<(), MemberChangeError> {
        let last = self.raft.metrics().borrow_watched().last_log_index;
        let is_over = || self.leader_here().is_none() || self.matched(to) >= last;
        let Err(timeout) = self.await_transfer_step(is_over).await else {
            return self.leader_here().map(drop).ok_or(MemberChangeError::NoLeader);
        };
        Err(MemberChangeError::Refused(format!(
            "member {to} has not caught up within {timeout:.0?}: wait until `tenure members \
             list` shows that it lacks no entries, or name another voter"
        )))
    }

    /// Waits until `is_done`, or returns the time waited. The timeout can grow meanwhile, because an
    /// idle member notices a slow disk only with the writes of the transfer.
    async fn await_transfer_step(&self, is_done: impl Fn() -> bool) -> Result<(), Duration> {
        let mut waited = Duration::ZERO;
        while !is_done() {
            if waited >= self.shared.timing.transfer_timeout() {
                return Err(waited);
            }
            W::Runtime::sleep(POLL_INTERVAL).await;
            waited += POLL_INTERVAL;
        }
        Ok(())
    }

    /// The leader's match index for a member.
    pub(super) fn matched(&self, id: u64) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.replication.as_ref()?.get(&id)?.map(|id| id.index)
    }

    /// Completes a joint configuration that an earlier leader left.
    pub(super) async fn finish_change(&self) {
        let voters = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            let configs = metrics.membership_config.membership().get_joint_config().clone();
            let open = configs.len() > 1 && metrics.state == ServerState::Leader;
            configs.last().cloned().filter(|_| open)
        };
        let Some(voters) = voters else { return };
        if self.changing.swap(true, Ordering::AcqRel) {
            return;
        }
        tracing::info!(?voters, "completing a membership change that an earlier leader started");
        let _changing = ChangeGuard(&self.changing);
        let changed = self.raft.change_membership(ChangeMembers::ReplaceAllVoters(voters), false).await;
        if let Err(error) = changed {
            tracing::warn!(%error, "the membership change is not complete yet");
        }
    }
}

/// Marks a membership change as in progress. Dropping the guard clears the flag, even if the caller
/// cancels the change.
struct ChangeGuard<'a>(&'a AtomicBool);

impl<'a> ChangeGuard<'a> {
    fn begin(flag: &'a AtomicBool) -> ChangeGuard<'a> {
        flag.store(true, Ordering::Release);
        ChangeGuard(flag)
    }
}

impl Drop for ChangeGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

type WriteError<W> = RaftError<Types<<W as World>::Runtime>, ClientWriteError<Types<<W as World>::Runtime>>>;

fn unchanged<W: World>(error: &WriteError<W>) -> MemberChangeError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => MemberChangeError::NoLeader,
        // The leader is not established yet. The driver retries.
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::UncommittedLeaderLog(_),
        )) => MemberChangeError::NoLeader,
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => MemberChangeError::Unknown,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(
            _,
        ))) => MemberChangeError::Refused(UNDER_WAY.to_owned()),
        RaftError::APIError(error) => MemberChangeError::Refused(error.to_string()),
        RaftError::Fatal(_) => MemberChangeError::Unknown,
    }
}

// Verifies a member's new address before the cluster uses it. A voter with a wrong address is as
// unavailable as a stopped one.

/// The timeout of one attempt, including connection and handshake.
const TIMEOUT: Duration = Duration::from_millis(2_500);
/// The number of attempts if the connection closes early. That can happen because connections to
/// the old and the new address close each other.
const TRIES: u32 = 3;

impl<W: World> Raft<W> {
    /// Checks that `member` responds at `address`. The handshake proves its id and cluster.
    pub(super) async fn check_address(&self, member: u64, address: &str) -> Result<(), MemberChangeError> {
        let link = self.links.temporary_link(member, address);
        let mut why = String::new();
        for _ in 0..TRIES {
            // All versions understand this request.
            let asked = link.ask(encode_request(&PeerRequest::ReadIndex));
            match <W::Runtime as AsyncRuntime>::timeout(TIMEOUT, asked).await {
                Ok(Ok(bytes)) if decode_response(&bytes).is_ok() => return Ok(()),
                Ok(Ok(_)) => why = format!("member {member} at {address}: unexpected response"),
                Ok(Err(error)) => {
                    why = error.why;
                    if !error.may_have_arrived {
                        break;
                    }
                }
                Err(_) => {
                    why = format!("member {member} at {address}: no answer within {TIMEOUT:?}");
                    break;
                }
            }
        }
        Err(MemberChangeError::Refused(format!(
            "{why}. Nothing was changed: a member must respond at its new address first. Start member \
             {member} so that the others reach it at {address}, then retry. If it is permanently gone, \
             run `tenure members invite`, then `tenure members replace {member}` (or `remove` for an \
             observer)"
        )))
    }
}
