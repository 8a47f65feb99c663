//! `tenure members invite`: creates a join token for one new member.
//!
//! The token is built locally from the member list, and the cluster stores nothing. It works only
//! once because it contains a member id, and ids are never reused.

use std::time::Duration;

use api::wire::{Call, ChangeMembers, ClusterStatus, Members, Reply};
use input::duration::GoDuration;
use serde::Serialize;
use server::JoinToken;

use crate::connect::{ClusterArgs, runtime, unexpected_reply};
use crate::exit::{Exit, Failure};
use crate::output::{JsonFlag, print, say};

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct InviteOutput {
    member: String,
    token: String,
    expires_in_ms: u64,
}

/// Creates and prints a join token for member `id`.
pub(crate) fn invite(
    id: u64,
    lifetime: Duration,
    cluster: &ClusterArgs,
    json: JsonFlag,
) -> Result<Exit, Failure> {
    let call = Call::Members(ChangeMembers::default());
    let Reply::Members(members) = cluster.call(call)? else { return Err(unexpected_reply()) };
    if uses_database(cluster)? {
        let message = "this cluster keeps its log in PostgreSQL, so a new server needs no invitation: \
             start it with the same store.url";
        return Err(refused(message.to_owned()));
    }
    check(id, &members)?;
    let cluster = u128::from_str_radix(&members.cluster, 16).map_err(|_| unexpected_reply())?;
    let until = server::wall_seconds() + lifetime.as_secs();
    let voters = members.members.iter().filter(|member| member.voter);
    let voters = voters.map(|member| (member.id, member.address.clone())).collect();
    let token = JoinToken::new(cluster, id, until, &members.peer_ca, voters)
        .map_err(|error| refused(error.to_string()))?;
    let output = InviteOutput {
        member: id.to_string(),
        token: token.to_string(),
        expires_in_ms: lifetime.as_millis() as u64,
    };
    print(json.format(), &["TOKEN"], &[vec![output.token.clone()]], &output)?;
    say(format!(
        "The token lets member {id} join once, within {}. Run this on the new machine:",
        GoDuration::from(lifetime)
    ));
    let at = if members.peer_ca.is_empty() { "--data DIR" } else { "--config tenure.toml" };
    say(format!("  tenure join {at} --address HOST:PORT --token TOKEN"));
    Ok(Exit::Done)
}

/// Whether the cluster reports the PostgreSQL store. Versions that lack the status call support
/// only Raft.
fn uses_database(cluster: &ClusterArgs) -> Result<bool, Failure> {
    let body = runtime()?.block_on(cluster.download("/v1/status")).unwrap_or_default();
    Ok(serde_json::from_slice(&body).is_ok_and(|status: ClusterStatus| status.store == "postgresql"))
}

fn check(id: u64, members: &Members) -> Result<(), Failure> {
    let last = members.members.iter().map(|member| &member.id).chain(&members.removed).max();
    let free = last.map_or(1, |id| id.saturating_add(1));
    if let Some(member) = members.members.iter().find(|member| member.id == id) {
        return Err(refused(format!(
            "member {id} already exists, at {}; choose an id that was never used, such as {free}",
            member.address
        )));
    }
    if members.removed.contains(&id) {
        Err(refused(format!(
            "member {id} was removed, and member ids cannot be reused; choose an \
             id that was never used, such as {free}"
        )))
    } else {
        Ok(())
    }
}

fn refused(message: String) -> Failure {
    Failure::new(Exit::Refused, "members", message)
}
