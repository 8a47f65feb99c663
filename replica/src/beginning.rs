//! Bootstrap: how a member gets from an empty data folder to its first vote.
//!
//! A voter that has lost its data folder has forgotten its votes and the entries it acknowledged.
//! If it took part again, committed entries could be lost, or one term could have two leaders. A
//! member therefore writes a *mark* to its folder before its first vote, and only if it cannot have
//! voted before. Without the mark it neither votes nor asks for votes. With the mark it refuses to
//! start without its log.
//!
//! ```text
//!  initial  forming ──no other has begun──▶ ready ──all others ready, or one begun──▶ begun
//!  voter       │       (writes the mark)                                                ▲
//!              └─ another has begun: data lost                                          │
//!  added    waiting ──caught up as an observer (writes the mark)────────────────────────┘
//!  member      └─ it is already a voter: data lost
//! ```
//!
//! * An initial voter writes the mark once every other initial voter has reported, since this
//!   process started, that it has not begun. No voter begins before all others have the mark. An
//!   unmarked member that finds a begun one has therefore lost its folder. The loss of two folders
//!   at once during formation cannot be detected.
//! * An added member writes the mark once it has applied all committed entries, including one of
//!   the current leader's term, and they show it as an observer. The leader checks for the mark
//!   before a promotion. An unmarked voter has therefore lost its folder.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::AsyncRuntime;

use crate::peer_messages::{Ask, Said, frame_of, said_of};
use crate::raft::{Place, Raft};
use crate::raft_types::Peer;
use crate::shared::Shared;
use crate::{First, StartError, World};

/// The interval for polling the other voters, and for checking whether this member has caught up.
const ASK_EVERY: Duration = Duration::from_millis(50);
/// The timeout of one request.
const PATIENCE: Duration = Duration::from_millis(500);
/// The number of polls between two log lines that say what bootstrap is waiting for.
const SAY_EVERY: u32 = 100;

/// Writes the bootstrap mark durably, and may block. Afterwards this member may vote and must have
/// its log.
pub type OnBegun = Arc<dyn Fn() -> io::Result<()> + Send + Sync>;

/// The progress of a member's bootstrap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Far {
    /// The member votes.
    #[default]
    Begun,
    /// The member has the mark, and waits until all initial voters have it.
    Ready,
    /// The member waits for the other initial voters.
    Forming,
    /// The member was added, or will be, and has not caught up yet.
    Waiting,
}

impl Far {
    const NUMBERED: [Far; 4] = [Far::Waiting, Far::Forming, Far::Ready, Far::Begun];

    /// The stage's number on the wire.
    pub(crate) fn number(self) -> u8 {
        Far::NUMBERED.iter().zip(0..).find_map(|(far, at)| (*far == self).then_some(at)).unwrap_or_default()
    }

    /// The stage with this number on the wire.
    pub(crate) fn numbered(number: u8) -> Option<Far> {
        Far::NUMBERED.get(usize::from(number)).copied()
    }
}

/// Starts bootstrap, or resumes it after a restart.
pub(crate) async fn begin<W: World>(
    raft: &Raft<W>,
    (me, begun): (u64, bool),
    first: First,
    mark: OnBegun,
) -> Result<(), StartError> {
    let has_members = raft.has_members().await?;
    let shared = raft.shared();
    let at_once = |why: String| StartError::Engine(why);
    match (has_members, begun, first) {
        (true, true, _) => {}
        // An initial voter writes the mark before its first entry. A membership without a mark
        // therefore came from a leader, whatever the configuration says now.
        (true, false, _) | (false, _, First::Added) => {
            shared.set_far(Far::Waiting);
            spawn::<W>(&shared, wait(raft.clone(), me, mark));
            return Ok(());
        }
        (false, _, First::Alone) => {
            make::<W>(mark).await.map_err(at_once)?;
            raft.form(BTreeMap::from([(me, Peer::default())])).await?;
        }
        (false, _, First::With(voters)) => {
            shared.set_far(if begun { Far::Ready } else { Far::Forming });
            spawn::<W>(&shared, form(raft.clone(), me, voters, mark));
            return Ok(());
        }
    }
    raft.vote_from_now_on();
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

fn make<W: World>(mark: OnBegun) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send>> {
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
    mark: OnBegun,
) -> Result<(), String> {
    let shared = raft.shared();
    let others: BTreeMap<u64, Peer> =
        voters.iter().filter(|(id, _)| **id != me).map(|(id, at)| (*id, at.clone())).collect();
    if shared.far() == Far::Forming {
        until(&raft, &others, |other, far| match far {
            Far::Begun => Err(lost(me, other, "is already in a running cluster")),
            // This initial voter was configured as an added member. The log will list it as
            // missing.
            Far::Waiting => Ok(Next::Ask),
            Far::Forming | Far::Ready => Ok(Next::Others),
        })
        .await?;
        make::<W>(mark).await?;
        shared.set_far(Far::Ready);
    }
    until(&raft, &others, |_, far| match far {
        // No voter begins before all others have the mark.
        Far::Begun => Ok(Next::Nobody),
        Far::Ready => Ok(Next::Others),
        Far::Forming | Far::Waiting => Ok(Next::Ask),
    })
    .await?;
    raft.form(voters).await.map_err(|error| error.to_string())?;
    raft.vote_from_now_on();
    shared.poke();
    Ok(())
}

/// How polling continues after a voter has reported its stage.
enum Next {
    /// Poll this voter again, and the others.
    Ask,
    /// Poll only the others.
    Others,
    /// Stop polling.
    Nobody,
}

/// Polls the other voters in turn, until `next` is satisfied with all of them or stops early.
async fn until<W: World>(
    raft: &Raft<W>,
    others: &BTreeMap<u64, Peer>,
    next: impl Fn(u64, Far) -> Result<Next, String>,
) -> Result<(), String> {
    let mut missing: BTreeSet<u64> = others.keys().copied().collect();
    for round in 0_u32.. {
        for id in missing.clone() {
            let Some(far) = how_far(raft, id, &others[&id].address).await else { continue };
            match next(id, far)? {
                Next::Ask => {}
                Next::Others => drop(missing.remove(&id)),
                Next::Nobody => return Ok(()),
            }
        }
        if missing.is_empty() {
            break;
        }
        if round % SAY_EVERY == SAY_EVERY - 1 {
            tracing::warn!(
                ?missing,
                "a new cluster forms once all its voters respond: start the missing voters, and check \
                 that peer.voters is the same on every voter"
            );
        }
        W::Runtime::sleep(ASK_EVERY).await;
    }
    Ok(())
}

/// Requests another member's bootstrap stage. Returns `None` if it does not respond.
pub(crate) async fn how_far<W: World>(raft: &Raft<W>, member: u64, address: &str) -> Option<Far> {
    let asked = raft.ask_at(member, address, frame_of(&Ask::HowFar), PATIENCE).await;
    match said_of(&asked.ok()?) {
        Ok(Said::HowFar(far)) => Some(far),
        _ => None,
    }
}

/// Requests the highest cluster version that another member supports. Returns `None` if it does not
/// respond.
pub(crate) async fn knows<W: World>(raft: &Raft<W>, member: u64, address: &str) -> Option<u32> {
    let asked = raft.ask_at(member, address, frame_of(&Ask::Knows), PATIENCE).await;
    match said_of(&asked.ok()?) {
        Ok(Said::Knows(version)) => Some(version),
        _ => None,
    }
}

/// Writes the mark once this member has caught up as an observer. Fails if it is already a voter,
/// because it has then lost its data.
async fn wait<W: World>(raft: Raft<W>, me: u64, mark: OnBegun) -> Result<(), String> {
    for round in 0_u32.. {
        match raft.place() {
            Place::Voter => return Err(lost_vote(me)),
            Place::InStep => break,
            Place::Behind => W::Runtime::sleep(ASK_EVERY).await,
        }
        if round % SAY_EVERY == SAY_EVERY - 1 {
            tracing::warn!(
                "member {me} is waiting to be added to its cluster, or to catch up. If `tenure \
                 members list` does not show it, run `tenure join` here with a token from `tenure \
                 members invite {me}`; this server can keep running meanwhile"
            );
        }
    }
    make::<W>(mark).await?;
    raft.vote_from_now_on();
    tracing::info!("caught up for the first time: this member can be promoted to a voter");
    Ok(())
}

fn lost(me: u64, other: u64, what: &str) -> String {
    format!(
        "member {me} has an empty data folder, but member {other} {what}. If member {me} never \
         belonged to that cluster, its peer.voters differ from the cluster's initial voters: join it \
         as a new member. Otherwise its data is lost, {}",
        come_anew(me)
    )
}

/// The fatal error of a forming member that receives Raft traffic from a running cluster.
pub(crate) fn lost_while_forming(me: u64, caller: u64) -> String {
    lost(me, caller, "calls it as a member of a running cluster")
}

/// The fatal error of a member that waits to be added but is already a voter.
pub(crate) fn lost_vote(me: u64) -> String {
    format!(
        "member {me} has a vote in this cluster, but its data folder has no record of voting. Its \
         data is lost, {}",
        come_anew(me)
    )
}

/// The fatal error of a single-member cluster that receives Raft traffic from another member.
pub(crate) fn another_cluster(me: u64, caller: u64) -> String {
    format!(
        "member {caller} of this cluster contacted member {me}, which knows of no member but itself: \
         it was started with an empty data folder and formed a separate cluster. The earlier data of \
         member {me} is lost, {}",
        come_anew(me)
    )
}

/// The fatal error of a member that lacks entries it has acknowledged.
pub(crate) fn lost_entries(me: u64, had: u64) -> String {
    format!(
        "member {me} has acknowledged the log up to entry {had}, but lacks some of those entries: its \
         data folder is an older copy, or was empty. Its data is lost, {}",
        come_anew(me)
    )
}

fn come_anew(me: u64) -> String {
    format!(
        "including its votes, so it must not take part again under this id. Put its original data \
         folder back, or replace it with a member that has a new id: run `tenure members invite`, then \
         `tenure members replace {me}` for a voter or `tenure members remove {me}` for an observer"
    )
}
