//! `tenure restore`: creates the first member of a new cluster from a backup. It works offline.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use server::RestoreError;

use crate::destination::{Destination, find_config};
use crate::exit::{Exit, Failure};
use crate::output::{JsonFlag, print, say};
use crate::parse;

const TITLES: &[&str] = &["DATA", "CLUSTER", "MEMBER", "ENDED", "UNCLAIMABLE", "NEXT TOKEN"];

/// Create a new cluster from a backup.
///
/// First stop all members of the old cluster permanently. With --from, the new member takes over
/// the settings of an old one, and clients keep their CA and certificates.
///
/// The new cluster has a new id, and its fencing tokens are higher than all earlier ones. Every
/// grant in the backup ends with the cause "restored". Its holder may still be acting, so the lease
/// cannot be claimed until the grant's full ttl has passed on the new cluster. Leases claimed after
/// the backup have no such protection. Pins, settings and history are kept.
///
/// Bearer tokens are deleted, because a token revoked after the backup would become valid again.
/// Create new ones with `tenure token create`, or use --keep-tokens.
///
/// Columns: DATA (the folder); CLUSTER (the new id); MEMBER; ENDED (number of grants); UNCLAIMABLE
/// (number of leases that must wait for their ttl); NEXT TOKEN. Piped output is tab-separated,
/// without a header.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The backup file.
    file: PathBuf,
    /// Take over the tenure.toml and certificates in this folder of an old member.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["data", "config"])]
    from: Option<PathBuf>,
    #[command(flatten)]
    destination: Destination,
    /// The id of the new cluster's first member [default: 1, or the id in --config].
    #[arg(long, value_name = "N", conflicts_with_all = ["config", "from"], value_parser = parse::member())]
    member: Option<u64>,
    /// Make all leases claimable at once. Use this only if all earlier holders have stopped.
    #[arg(long)]
    discard_grants: bool,
    /// Keep the bearer tokens. Any that were revoked after the backup become valid, and must be
    /// revoked again.
    #[arg(long)]
    keep_tokens: bool,
    #[command(flatten)]
    json: JsonFlag,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct RestoreOutput {
    data: String,
    cluster: String,
    member: String,
    ended: u64,
    unclaimable: u64,
    next_token: String,
    forgotten_tokens: u64,
}

pub(crate) fn restore(args: &Restore) -> Result<Exit, Failure> {
    let old = args.from.as_ref().map(|from| find_config(from).unwrap_or_else(|| from.join("tenure.toml")));
    let new = args.destination.beginning(args.member, old.as_deref().map(|old| (old, "restored")))?;
    let cluster = server::restore(&server::Restore {
        file: args.file.clone(),
        new: new.clone(),
        discard_grants: args.discard_grants,
        keep_tokens: args.keep_tokens,
    })?;
    let restored = cluster.restored;
    let output = RestoreOutput {
        data: cluster.data.display().to_string(),
        cluster: format!("{:032x}", cluster.cluster),
        member: cluster.member.to_string(),
        ended: restored.ended,
        unclaimable: restored.unclaimable,
        next_token: restored.next_token.as_u64().to_string(),
        forgotten_tokens: restored.forgotten as u64,
    };
    let counts = [output.ended, output.unclaimable].map(|count| count.to_string());
    let [ended, unclaimable] = counts;
    let row = vec![
        output.data.clone(),
        output.cluster.clone(),
        output.member.clone(),
        ended,
        unclaimable,
        output.next_token.clone(),
    ];
    print(args.json.format(), TITLES, &[row], &output)?;
    say(format!("restored; start the member with `{}`", args.destination.start_command(&new)));
    args.destination.print_next_steps(&new, &cluster);
    if restored.forgotten > 0 {
        say(format!(
            "the backup's bearer tokens ({}) were not restored: create new ones with `tenure token \
             create`, or restore again with --keep-tokens",
            restored.forgotten
        ));
    }
    Ok(Exit::Done)
}

impl From<RestoreError> for Failure {
    fn from(error: RestoreError) -> Failure {
        Failure::of_kind(error.exit_kind(), error)
    }
}
