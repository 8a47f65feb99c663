//! Validates a membership change and translates it into a Raft operation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::address::HOST_BYTES_MAX;
use super::{
    HEARD_LATELY, LAG_MAX, MEMBERS_MAX, MemberChange, MemberChangeError, MemberView, MembershipState, Step,
    UNDER_WAY, VOTERS_MAX, is_address,
};

type PlanResult = Result<Step, MemberChangeError>;

/// Returns the Raft operation for `change`.
///
/// # Errors
///
/// [`MemberChangeError::Refused`] if the change would break a rule, or has to wait.
pub(crate) fn plan(state: &MembershipState, change: &MemberChange) -> PlanResult {
    if state.changing
        && !matches!(change, MemberChange::List | MemberChange::Knows(_) | MemberChange::Lead(_))
    {
        return refused(UNDER_WAY.to_owned());
    }
    match change {
        MemberChange::List | MemberChange::Knows(_) => Ok(Step::Nothing),
        MemberChange::Add { id, address } => add(state, *id, address, None),
        MemberChange::Join { id, .. } if state.members.contains_key(id) => refused(format!(
            "the token was already used: member {id} already exists. Create a new token with `tenure members \
             invite {}`",
            unused(state)
        )),
        MemberChange::Join { id, address } => add(state, *id, address, None),
        MemberChange::AddSuccessor { id, address, old } => add(state, *id, address, Some(*old)),
        MemberChange::Promote(ids) => promote(state, ids),
        MemberChange::Remove(ids) => remove(state, ids),
        MemberChange::Replace { old, new } => replace(state, *old, *new),
        MemberChange::Move { id, address } => relocate(state, *id, address),
        MemberChange::Drain { id, on } => drain(state, *id, *on),
        MemberChange::Lead(None) => Ok(Step::Lead(None)),
        MemberChange::Lead(Some(to)) => lead(state, *to),
    }
}

fn add(state: &MembershipState, id: u64, address: &str, predecessor: Option<u64>) -> PlanResult {
    let MembershipState { members, .. } = state;
    check_address(members, id, address, predecessor)?;
    match members.get(&id) {
        // A retry after a lost response.
        Some(member) if member.address == *address => Ok(Step::Nothing),
        Some(member) => refused(format!(
            "member {id} already exists, at {}: give a new member an unused id, or change this \
             member's address with set-address",
            member.address
        )),
        None if was_removed(state, id) => refused(format!(
            "member {id} was removed, and its past votes and acknowledgements still count: give the \
             new member an unused id, such as {}, and its own data folder",
            unused(state)
        )),
        None if id == 0 => refused("a member's id must be a number from 1 upwards".to_owned()),
        None if members.len() >= MEMBERS_MAX => refused(format!(
            "the cluster has reached the limit of {} members: remove one first",
            members.len()
        )),
        None => Ok(Step::Add(id, address.to_owned())),
    }
}

fn was_removed(state: &MembershipState, id: u64) -> bool {
    lease::planted!(RemovedIdTaken => return false);
    state.removed.contains(&id)
}

fn promote(state: &MembershipState, ids: &BTreeSet<u64>) -> PlanResult {
    for id in ids {
        let member = known(state, *id)?;
        if !member.is_voter {
            check_near(member)?;
        }
    }
    check_voters(&state.members, ids, &BTreeSet::new())?;
    Ok(Step::Change { promote: ids.clone(), remove: BTreeSet::new() })
}

fn remove(state: &MembershipState, ids: &BTreeSet<u64>) -> PlanResult {
    // Removal is idempotent.
    let remove = ids - &state.removed;
    remove.iter().try_for_each(|id| known(state, *id).map(drop))?;
    if remove.is_empty() {
        return Ok(Step::Nothing);
    }
    check_voters(&state.members, &BTreeSet::new(), &remove)?;
    Ok(Step::Change { promote: BTreeSet::new(), remove })
}

fn replace(state: &MembershipState, old: u64, new: u64) -> PlanResult {
    if old == new {
        return refused(format!(
            "member {old} cannot replace itself: name the voter to remove and the observer to promote"
        ));
    }
    if !known(state, old)?.is_voter {
        return refused(format!("member {old} is not a voter: remove it, and add the new member"));
    }
    let new = known(state, new)?;
    if new.is_voter {
        return refused(format!(
            "member {} is a voter already: name an observer, or remove two voters at a time",
            new.id
        ));
    }
    check_near(new)?;
    // A sole voter is the leader, and has no other voter to transfer leadership to before its
    // removal.
    if state.members.values().filter(|it| it.is_voter).count() == 1 {
        return refused(format!(
            "member {old} is the only voter, so no other member can lead before it is removed. Add a \
             second observer besides member {0} and promote both at once; run transfer-leadership to \
             member {0}; then remove member {old} and the extra member at once",
            new.id
        ));
    }
    let (promote, remove) = (BTreeSet::from([new.id]), BTreeSet::from([old]));
    check_voters(&state.members, &promote, &remove)?;
    Ok(Step::Change { promote, remove })
}

fn relocate(state: &MembershipState, id: u64, address: &str) -> PlanResult {
    let MembershipState { members, .. } = state;
    check_address(members, id, address, None)?;
    let member = known(state, id)?;
    if member.address == *address {
        return Ok(Step::Nothing);
    }
    if member.leads && others_could_lead(members, id) {
        return refused(format!(
            "member {id} leads, and cannot verify its own address: run transfer-leadership first, so \
             that the new leader can contact member {id} at {address}"
        ));
    }
    Ok(Step::Move(id, address.to_owned()))
}

fn drain(state: &MembershipState, id: u64, on: bool) -> PlanResult {
    let member = known(state, id)?;
    if member.drains == on && !(on && member.leads) {
        return Ok(Step::Nothing);
    }
    let voters = || state.members.values().filter(|it| it.is_voter);
    if on && voters().all(|it| it.id == id || it.drains) {
        return refused(match voters().count() {
            ..=1 => "it is the only voter, and one voter must be able to lead: add voters first".to_owned(),
            _ => "all other voters are draining, and one must be able to lead: add voters, or stop \
                 draining one with `tenure members drain ID --end`"
                .to_owned(),
        });
    }
    Ok(Step::Drain(id, on))
}

fn lead(state: &MembershipState, to: u64) -> PlanResult {
    let member = known(state, to)?;
    if !member.is_voter {
        return refused(format!("member {to} is an observer, and cannot lead: promote it first"));
    }
    if member.leads {
        return Ok(Step::Nothing);
    }
    if member.drains {
        return refused(format!(
            "member {to} is draining: end that first, with `tenure members drain {to} --end`"
        ));
    }
    check_near(member)?;
    match member.heard_ago {
        Some(ago) if !is_heard(member) => refused(format!(
            "member {to} was last heard {ago} ago, so the transfer could leave the cluster without a \
             leader: check that it is running and reachable, or name another voter"
        )),
        _ => Ok(Step::Lead(Some(to))),
    }
}

fn refused(why: String) -> PlanResult {
    Err(MemberChangeError::Refused(why))
}

/// An id that was never used.
fn unused(state: &MembershipState) -> u64 {
    let last = [state.members.keys().next_back(), state.removed.last()];
    last.into_iter().flatten().max().map_or(1, |id| id.saturating_add(1))
}

fn known(state: &MembershipState, id: u64) -> Result<&MemberView, MemberChangeError> {
    let MembershipState { members, removed, .. } = state;
    members.get(&id).ok_or_else(|| {
        let ids: Vec<String> = members.keys().map(u64::to_string).collect();
        let was = if removed.contains(&id) { ", it was removed" } else { "" };
        MemberChangeError::Refused(format!(
            "there is no member {id}{was}: the members are {}",
            ids.join(", ")
        ))
    })
}

fn check_address(
    members: &BTreeMap<u64, MemberView>,
    id: u64,
    address: &str,
    predecessor: Option<u64>,
) -> Result<(), MemberChangeError> {
    if !is_address(address) {
        return Err(MemberChangeError::Refused(format!(
            "{} is not a valid peer address: give HOST:PORT, with a name of at most {HOST_BYTES_MAX} \
             bytes or an IP address (not the wildcards 0.0.0.0 or [::]), and a port from 1 to 65535",
            lease::Quoted(address)
        )));
    }
    // Sharing an address is safe, because the handshake checks a member's id.
    match members.values().find(|it| it.address == address && it.id != id && Some(it.id) != predecessor) {
        Some(other) => Err(MemberChangeError::Refused(format!(
            "{address} is the address of member {0}: give member {id} its own address, or another \
             port on the same machine",
            other.id
        ))),
        None => Ok(()),
    }
}

fn is_heard(member: &MemberView) -> bool {
    member.heard_ago.is_some_and(|ago| Duration::from_nanos(ago.as_nanos()) < HEARD_LATELY)
}

/// Whether the other responsive voters form a quorum.
fn others_could_lead(members: &BTreeMap<u64, MemberView>, leader: u64) -> bool {
    let voters = members.values().filter(|it| it.is_voter);
    let heard = |it: &&MemberView| it.id != leader && is_heard(it);
    2 * voters.clone().filter(heard).count() > voters.count()
}

/// Checks that a member has nearly caught up. A lagging voter could stall the cluster.
fn check_near(member: &MemberView) -> Result<(), MemberChangeError> {
    let id = member.id;
    match member.lacks {
        _ if member.is_voter && member.leads => Ok(()),
        None => Err(MemberChangeError::Refused(format!(
            "member {id} at {} has not responded yet: start it, and check with `tenure members list` \
             that it has caught up",
            member.address
        ))),
        Some(lacks) if lacks > LAG_MAX => Err(MemberChangeError::Refused(format!(
            "member {id} lacks {lacks} log entries, and the limit is {LAG_MAX}: wait until it has caught \
             up"
        ))),
        Some(_) => Ok(()),
    }
}

fn check_voters(
    members: &BTreeMap<u64, MemberView>,
    promote: &BTreeSet<u64>,
    remove: &BTreeSet<u64>,
) -> Result<(), MemberChangeError> {
    let refused = |why: String| Err(MemberChangeError::Refused(why));
    let before: BTreeSet<u64> = members.values().filter(|it| it.is_voter).map(|it| it.id).collect();
    let after: BTreeSet<u64> = before.union(promote).copied().filter(|id| !remove.contains(id)).collect();
    let leaving = before.difference(&after).count();
    let list = |ids: &BTreeSet<u64>| ids.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
    if before == after {
        return Ok(());
    }
    if after.is_empty() {
        return refused(format!(
            "this would remove every voter ({}), and a cluster needs at least one. To shut the cluster \
             down, stop its members",
            list(&before)
        ));
    }
    // Going from three voters to one is allowed, because the number must stay odd and there is no
    // smaller step.
    if 2 * leaving > before.len() && before.len() > 3 {
        return refused(format!(
            "removing {leaving} of the voters {} would remove a majority at once: remove two at a time",
            list(&before)
        ));
    }
    if after.len() > VOTERS_MAX {
        return refused(format!("there would be {} voters, and the limit is {VOTERS_MAX}", after.len()));
    }
    if after.len().is_multiple_of(2) {
        return refused(format!(
            "the voters would be {}: {} voters tolerate no more failures than {}, so their number \
             stays odd. Promote or remove two at a time, or replace one with another",
            list(&after),
            after.len(),
            after.len() - 1
        ));
    }
    if let Some(leader) = members.values().find(|member| member.leads && remove.contains(&member.id)) {
        return refused(format!("member {} leads: run transfer-leadership first", leader.id));
    }
    Ok(())
}
