//! `tenure members invite`: its arguments, and the join token for one new member.
//!
//! The token is built locally from the member list, and the cluster stores nothing. It works only
//! once because it contains a member id, and ids are never reused.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::rules::JOIN_TOKEN_LIFE_DEFAULT;
use api::wire::{ChangeMembers, Invitees, Members};
use clap::{ArgGroup, Args};
use command::connect::{AdminArgs, ClusterArgs, runtime, unexpected_reply};
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, print, say};
use command::parse;
use input::duration::GoDuration;
use member::setup::join::{JoinToken, wall_seconds};
use serde::Serialize;

use super::invitation;
use crate::commands::cluster::status;

/// The default of `--expires`.
const LIFE_DEFAULT: &str = "1h";
const _: () =
    assert!(JOIN_TOKEN_LIFE_DEFAULT.as_millis() == 60 * 60 * 1_000, "must match the default of --expires");

/// Let new members join with `tenure join`.
///
/// In a cluster from `tenure init --managed`, --voters, --replace and --servers print an invitation.
/// It is a secret, because a joining machine gets the keys of the CAs. In other clusters, give an ID
/// to get a single-use join token.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("what").required(true))]
pub(super) struct Invite {
    /// For a join token: the new member's id, 1 or higher, and never used before.
    #[arg(group = "what", value_parser = parse::member())]
    id: Option<u64>,
    /// Admit and promote members, until the cluster has N voters: 3, 5 or 7.
    #[arg(long, group = "what", value_name = "N")]
    voters: Option<u8>,
    /// Admit one member, which may have this voter's address, and replaces it when it has caught up.
    #[arg(long, group = "what", value_name = "MEMBER", value_parser = parse::member())]
    replace: Option<u64>,
    /// Admit N more servers of the PostgreSQL store, or N observers.
    #[arg(long, group = "what", value_name = "N")]
    servers: Option<u8>,
    /// List the invitations. Columns: ID; FOR; USES LEFT; EXPIRES IN.
    #[arg(long, group = "what")]
    list: bool,
    /// End the invitation with this id.
    #[arg(long, group = "what", value_name = "ID", value_parser = parse::any_text())]
    revoke: Option<String>,
    /// If the cluster has these members already, succeed without an invitation, and leave stdout empty.
    /// --servers then counts all observers, or all running servers but the first.
    #[arg(long, conflicts_with_all = ["id", "list", "revoke"])]
    if_needed: bool,
    /// How long the invitation or token is valid.
    #[arg(long, value_name = "TIME", default_value = LIFE_DEFAULT, value_parser = parse::join_token_lifetime())]
    expires: Duration,
    #[command(flatten)]
    pub(super) admin: AdminArgs,
}

pub(super) fn invite(args: &Invite) -> Result<Exit, Failure> {
    let invitees = args
        .voters
        .map(Invitees::Voters)
        .or(args.replace.map(Invitees::Replace))
        .or(args.servers.map(Invitees::Servers));
    match (args.id, invitees, &args.revoke) {
        (Some(id), ..) => join_token(id, args.expires, &args.admin.cluster, args.admin.json),
        (_, Some(invitees), _) if args.if_needed => match missing(invitees, &args.admin.cluster)? {
            Some(invitees) => invitation::create(invitees, args.expires, &args.admin),
            None => {
                say("the cluster has these members already");
                Ok(Exit::Done)
            }
        },
        (_, Some(invitees), _) => invitation::create(invitees, args.expires, &args.admin),
        (.., Some(id)) => invitation::revoke(id, &args.admin),
        _ => invitation::list(&args.admin),
    }
}

/// The invitees that the cluster still lacks.
fn missing(invitees: Invitees, cluster: &ClusterArgs) -> Result<Option<Invitees>, Failure> {
    let Members { members, removed, .. } = members(cluster)?;
    let voters = members.iter().filter(|member| member.voter).count();
    let has_database = uses_database(cluster)?;
    Ok(match invitees {
        Invitees::Voters(count) if voters >= count.into() && !has_database => None,
        Invitees::Replace(old) if removed.contains(&old) => None,
        Invitees::Servers(count) => {
            let present = members.len().saturating_sub(if has_database { 1 } else { voters });
            Some(count.saturating_sub(present as u8)).filter(|left| *left > 0).map(Invitees::Servers)
        }
        invitees => Some(invitees),
    })
}

fn members(cluster: &ClusterArgs) -> Result<Members, Failure> {
    match cluster.call(Call::Members(ChangeMembers::default()))? {
        Reply::Members(members) => Ok(members),
        _ => Err(unexpected_reply()),
    }
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct InviteOutput {
    member: String,
    token: String,
    expires_in_ms: u64,
}

/// Creates and prints a join token for member `id`.
fn join_token(id: u64, lifetime: Duration, cluster: &ClusterArgs, json: JsonFlag) -> Result<Exit, Failure> {
    let members = members(cluster)?;
    if uses_database(cluster)? {
        let message = "this cluster keeps its log in PostgreSQL, so a new server needs no invitation: \
             start it with the same store.url. With managed certificates, use --servers";
        return Err(refused(message.to_owned()));
    }
    check(id, &members)?;
    let cluster = u128::from_str_radix(&members.cluster, 16).map_err(|_| unexpected_reply())?;
    let until = wall_seconds() + lifetime.as_secs();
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

/// Whether the cluster has the PostgreSQL store.
fn uses_database(cluster: &ClusterArgs) -> Result<bool, Failure> {
    Ok(runtime()?.block_on(status::fetch(cluster))?.status.store == "postgresql")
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
