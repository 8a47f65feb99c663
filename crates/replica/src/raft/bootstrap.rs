//! Runs the bootstrap protocol that [`crate::membership::bootstrap`] describes.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::AsyncRuntime;

use super::{CatchUpState, Raft};
use crate::membership::bootstrap::{BootstrapStage, WriteMark, lost, lost_vote};
use crate::peer::peer_messages::{PeerRequest, PeerResponse, decode_response, encode_request};
use crate::raft_types::Peer;
use crate::shared::Shared;
use crate::{BootstrapMode, StartError, World};

/// The interval for polling the other voters, and for checking whether this member has caught up.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The number of polls between two log lines that say what bootstrap is waiting for.
const POLLS_PER_LOG_LINE: u32 = 100;

/// Starts bootstrap, or resumes it after a restart.
pub(crate) async fn begin<W: World>(
    raft: &Raft<W>,
    (me, begun): (u64, bool),
    first: BootstrapMode,
    mark: WriteMark,
) -> Result<(), StartError> {
    let has_members = raft.has_members().await?;
    let shared = raft.shared();
    let at_once = |why: String| StartError::Engine(why);
    match (has_members, begun, first) {
        (true, true, _) => {}
        // An initial voter writes the mark before its first entry. A membership without a mark
        // therefore came from a leader, whatever the configuration says now.
        (true, false, _) | (false, _, BootstrapMode::Added) => {
            shared.set_bootstrap_stage(BootstrapStage::Waiting);
            spawn::<W>(&shared, wait_until_caught_up(raft.clone(), me, mark));
            return Ok(());
        }
        (false, _, BootstrapMode::Alone) => {
            write_mark::<W>(mark).await.map_err(at_once)?;
            shared.state().begin_cluster::<W>(W::first_cluster_version());
            raft.form(BTreeMap::from([(me, Peer::default())])).await?;
        }
        (false, _, BootstrapMode::With(voters)) => {
            shared.set_bootstrap_stage(if begun { BootstrapStage::Ready } else { BootstrapStage::Forming });
            spawn::<W>(&shared, form(raft.clone(), me, voters, mark));
            return Ok(());
        }
    }
    raft.enable_voting();
    Ok(())
}

/// Runs a bootstrap task in the background. If it fails, the member stops with its error.
fn spawn<W: World>(shared: &Arc<Shared>, goes_on: impl Future<Output = Result<(), String>> + Send + 'static) {
    let shared = Arc::clone(shared);
    drop(W::Runtime::spawn(async move {
        if let Err(why) = goes_on.await {
            shared.end_because(why);
        }
    }));
}

fn write_mark<W: World>(mark: WriteMark) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send>> {
    let made = <W::Runtime as AsyncRuntime>::spawn_blocking(move || mark());
    Box::pin(async move {
        made.await.and_then(|made| made).map_err(|error| {
            format!(
                "cannot write this member's bootstrap mark: {error}; free space on the disk or repair \
                 it, then start again"
            )
        })
    })
}

/// Forms a cluster of `voters` once all have the mark. Fails if this member cannot be one of them.
async fn form<W: World>(
    raft: Raft<W>,
    me: u64,
    voters: BTreeMap<u64, Peer>,
    mark: WriteMark,
) -> Result<(), String> {
    let shared = raft.shared();
    let others: BTreeMap<u64, Peer> =
        voters.iter().filter(|(id, _)| **id != me).map(|(id, at)| (*id, at.clone())).collect();
    if shared.bootstrap_stage() == BootstrapStage::Forming {
        poll_voters(&raft, &others, |other, stage| match stage {
            BootstrapStage::Begun => Err(lost(me, other, "is already in a running cluster")),
            // That initial voter is configured as an added member. The periodic warning will list
            // it as missing.
            BootstrapStage::Waiting => Ok(Polling::Retry),
            BootstrapStage::Forming | BootstrapStage::Ready => Ok(Polling::Others),
        })
        .await?;
        let version = first_version(&raft, &others).await;
        shared.state().begin_cluster::<W>(version);
        write_mark::<W>(mark).await?;
        shared.set_bootstrap_stage(BootstrapStage::Ready);
    }
    poll_voters(&raft, &others, |_, stage| match stage {
        // No member starts voting before all other initial voters have the bootstrap mark.
        BootstrapStage::Begun => Ok(Polling::Stop),
        BootstrapStage::Ready => Ok(Polling::Others),
        BootstrapStage::Forming | BootstrapStage::Waiting => Ok(Polling::Retry),
    })
    .await?;
    raft.form(voters).await.map_err(|error| error.to_string())?;
    raft.enable_voting();
    shared.poke();
    Ok(())
}

/// The cluster version of the new cluster: the highest that all voters support. Waits for their
/// responses, because the cluster cannot form without them anyway.
async fn first_version<W: World>(raft: &Raft<W>, others: &BTreeMap<u64, Peer>) -> u32 {
    let mut wanted = W::first_cluster_version();
    for (id, peer) in others {
        for round in 0_u32.. {
            match request_version(raft, *id, &peer.address).await {
                Some(known) => {
                    wanted = wanted.min(known);
                    break;
                }
                None => pause::<W>(round, &BTreeSet::from([*id])).await,
            }
        }
    }
    wanted
}

/// How polling continues after a voter has reported its stage.
enum Polling {
    /// Poll this voter again, and the others.
    Retry,
    /// Poll only the others.
    Others,
    /// Stop polling.
    Stop,
}

/// Polls the other voters in turn, until `next` has returned `Others` for each of them or `Stop`
/// for one.
async fn poll_voters<W: World>(
    raft: &Raft<W>,
    others: &BTreeMap<u64, Peer>,
    next: impl Fn(u64, BootstrapStage) -> Result<Polling, String>,
) -> Result<(), String> {
    let mut missing: BTreeSet<u64> = others.keys().copied().collect();
    for round in 0_u32.. {
        for id in missing.clone() {
            let Some(stage) = request_stage(raft, id, &others[&id].address).await else { continue };
            match next(id, stage)? {
                Polling::Retry => {}
                Polling::Others => drop(missing.remove(&id)),
                Polling::Stop => return Ok(()),
            }
        }
        if missing.is_empty() {
            break;
        }
        pause::<W>(round, &missing).await;
    }
    Ok(())
}

/// Sleeps until the next poll, and sometimes logs which voters are `missing`.
async fn pause<W: World>(round: u32, missing: &BTreeSet<u64>) {
    if round % POLLS_PER_LOG_LINE == POLLS_PER_LOG_LINE - 1 {
        tracing::warn!(
            ?missing,
            "a new cluster forms once all its voters respond: start the missing voters, and check \
             that peer.voters is the same on every voter"
        );
    }
    W::Runtime::sleep(POLL_INTERVAL).await;
}

/// Requests another member's bootstrap stage. Returns `None` if it does not respond.
pub(crate) async fn request_stage<W: World>(
    raft: &Raft<W>,
    member: u64,
    address: &str,
) -> Option<BootstrapStage> {
    let asked = raft.ask_at(member, address, encode_request(&PeerRequest::BootstrapStage), TIMEOUT).await;
    match decode_response(&asked.ok()?) {
        Ok(PeerResponse::BootstrapStage(stage)) => Some(stage),
        _ => None,
    }
}

/// Requests the highest cluster version that another member supports. Returns `None` if it does not
/// respond.
pub(crate) async fn request_version<W: World>(raft: &Raft<W>, member: u64, address: &str) -> Option<u32> {
    let asked = raft.ask_at(member, address, encode_request(&PeerRequest::Version), TIMEOUT).await;
    match decode_response(&asked.ok()?) {
        Ok(PeerResponse::Version(version)) => Some(version),
        _ => None,
    }
}

/// Writes the mark once this member has caught up as an observer. Fails if it is already a voter,
/// because it has then lost its data.
async fn wait_until_caught_up<W: World>(raft: Raft<W>, me: u64, mark: WriteMark) -> Result<(), String> {
    for round in 0_u32.. {
        match raft.catch_up_state() {
            CatchUpState::Voter => return Err(lost_vote(me)),
            CatchUpState::CaughtUp => break,
            CatchUpState::Behind => W::Runtime::sleep(POLL_INTERVAL).await,
        }
        if round % POLLS_PER_LOG_LINE == POLLS_PER_LOG_LINE - 1 {
            tracing::warn!(
                "member {me} is waiting to be added to its cluster, or to catch up. If `tenure \
                 members list` does not show it, run `tenure join` here with a token from `tenure \
                 members invite {me}`; this server can keep running meanwhile"
            );
        }
    }
    write_mark::<W>(mark).await?;
    raft.enable_voting();
    tracing::info!("caught up for the first time: this member can be promoted to a voter");
    Ok(())
}
