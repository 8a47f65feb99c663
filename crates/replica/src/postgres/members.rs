//! Executes an operator's membership requests on the leader.
//!
//! The members are the servers that have registered recently. All of them count as voters, because
//! each may lead. They join by starting and leave by stopping, so most changes are refused.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use lease::Ttl;
use openraft_rt::AsyncRuntime;

use super::registry;
use super::remotes::Remotes;
use super::wire::{Request, ServerStatus};
use crate::World;
use crate::membership::members::MemberChangeError::{self, NoLeader, Refused, Unknown};
use crate::membership::members::{ChangeResult, MemberChange, MemberView};

/// The polling interval during a transfer.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The members that responded to a probe, by id.
type Statuses = BTreeMap<u64, ServerStatus>;

/// Executes `change`, and returns the members after it.
pub(super) async fn change<W: World>(remotes: Arc<Remotes<W>>, change: MemberChange) -> ChangeResult {
    registry::read::<W::Runtime>(&remotes.context).await.map_err(|_| NoLeader)?;
    let mut statuses = remotes.probe_all().await;
    let me = remotes.context.me.id;
    match change {
        MemberChange::List => {}
        MemberChange::Knows(version) => {
            remotes.member_ids().into_iter().try_for_each(|id| check_version(&statuses, id, version))?;
        }
        MemberChange::Drain { id, on } => {
            responsive(&statuses, id)?;
            let successor = on.then(|| successor(&statuses, id)).transpose()?;
            statuses.insert(id, remotes.status(id, Request::Drain(on)).await.ok_or(Unknown)?);
            if let Some(successor) = successor.filter(|_| id == me) {
                transfer(&remotes, successor).await?;
            }
        }
        MemberChange::Lead(Some(to)) if to == me => {}
        MemberChange::Lead(to) => {
            let to = to.map_or_else(|| successor(&statuses, me), Ok)?;
            if responsive(&statuses, to)?.drains {
                return Err(Refused(format!(
                    "server {to} is draining: run `tenure members drain {to} --end` first"
                )));
            }
            if transfer(&remotes, to).await? != to {
                return Err(Unknown);
            }
        }
        MemberChange::Add { .. }
        | MemberChange::Join { .. }
        | MemberChange::AddSuccessor { .. }
        | MemberChange::Promote(_)
        | MemberChange::Remove(_)
        | MemberChange::Replace { .. }
        | MemberChange::Move { .. } => {
            return Err(Refused(
                "this cluster keeps its log in PostgreSQL, and has no membership to change: add a server \
                 by starting it with the same --store, and remove one by stopping it"
                    .to_owned(),
            ));
        }
    }
    Ok(views(&remotes, &statuses))
}

fn responsive(statuses: &Statuses, id: u64) -> Result<&ServerStatus, MemberChangeError> {
    statuses.get(&id).ok_or_else(|| {
        Refused(format!(
            "server {id} does not respond to the leader, so nothing was changed: see `tenure members \
             list`; a server that has ended leaves the list within seconds"
        ))
    })
}

fn check_version(statuses: &Statuses, id: u64, version: u32) -> Result<(), MemberChangeError> {
    let known = responsive(statuses, id)?.cluster_version;
    if known < version {
        return Err(Refused(format!(
            "server {id} supports cluster version {known}, not {version}. Nothing was changed: upgrade \
             it, then retry"
        )));
    }
    Ok(())
}

/// The most up-to-date server other than `except` that is not draining.
fn successor(statuses: &Statuses, except: u64) -> Result<u64, MemberChangeError> {
    let eligible = statuses.iter().filter(|(id, status)| **id != except && !status.drains);
    eligible.max_by_key(|(_, status)| status.applied).map(|(id, _)| *id).ok_or_else(|| {
        Refused(format!(
            "no server other than {except} can lead: start another one, or stop draining one with \
             `tenure members drain ID --end`"
        ))
    })
}

/// Ends the term in favour of `successor`. Returns the next leader.
async fn transfer<W: World>(remotes: &Remotes<W>, successor: u64) -> Result<u64, MemberChangeError> {
    let context = &remotes.context;
    let term = context.leadership().term;
    if !context.request_transfer(Some(successor)) {
        return Err(NoLeader);
    }
    let next_leader = async {
        loop {
            W::Runtime::sleep(POLL_INTERVAL).await;
            let leadership = context.leadership();
            if let Some(leader) = leadership.leader.filter(|_| leadership.term > term) {
                return leader;
            }
        }
    };
    W::Runtime::timeout(context.shared.timing.transfer_timeout(), next_leader).await.map_err(|_| Unknown)
}

fn views<W: World>(remotes: &Remotes<W>, statuses: &Statuses) -> Vec<MemberView> {
    let leader = remotes.context.leadership().leader;
    let newest = statuses.get(&remotes.context.me.id).map_or(0, |status| status.applied);
    let mut members = remotes.context.shared.members();
    for member in &mut members {
        member.leads = leader == Some(member.id);
        if let Some(status) = statuses.get(&member.id) {
            member.drains = status.drains;
            member.lacks = Some(newest.saturating_sub(status.applied));
            member.heard_ago = (!member.leads).then_some(Ttl::ZERO);
        }
    }
    members
}
