//! `tenure recover`: creates a new cluster from a surviving member after the quorum is lost. It
//! works offline.

use std::path::PathBuf;

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, print, say};
use member::setup::restore::{NewCluster, RestoreError, Survivor};
use serde::Serialize;

use super::destination::{Destination, data_folder, find_config, uses_database};

const TITLES: &[&str] = &["DATA", "CLUSTER", "MEMBER", "LAST ENTRY", "HELD", "NEXT TOKEN"];

/// Create a new cluster from a surviving member, after the quorum is lost for good.
///
/// Give the survivor's folder. This command creates a new folder next to it with the same settings,
/// certificates and state, and prints how to start it. Clients keep their CA, certificates and
/// bearer tokens, and holders keep their leases.
///
/// Acknowledged changes are lost if this member never received them. If you can
/// bring another member back, do that instead. If several members survive, use the one with the
/// highest last entry. First stop all members of the old cluster permanently.
///
/// The new cluster has a new id, so old members cannot join it. Its fencing tokens are higher than
/// all earlier ones. Every grant known to the survivor lasts at least its full ttl from now. It may
/// not know every holder, so the new cluster makes no new grant in its first minute. The keys of etcd's clients are kept. Their
/// revision jumps ahead, so earlier watches end as compacted.
///
/// Columns: DATA (the new folder); CLUSTER (the new id); MEMBER; LAST ENTRY (TERM/INDEX in the old
/// log); HELD (number of leases); NEXT TOKEN. Piped output is tab-separated, without a header.
#[derive(Debug, Args)]
pub(crate) struct Recover {
    /// The surviving member's folder (with its tenure.toml), or its data folder. It is not
    /// modified.
    survivor: PathBuf,
    #[command(flatten)]
    destination: Destination,
    /// Confirm that the other members are lost for good, and that acknowledged changes may be lost
    /// with them.
    #[arg(long, required = true)]
    sole_survivor: bool,
    #[command(flatten)]
    json: JsonFlag,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct RecoverOutput {
    data: String,
    cluster: String,
    member: String,
    old_cluster: String,
    old_voters: Vec<String>,
    last_term: String,
    last_index: String,
    held: u64,
    next_token: String,
}

pub(crate) fn recover(args: &Recover) -> Result<Exit, Failure> {
    let settings = find_config(&args.survivor);
    if settings.as_deref().is_some_and(uses_database) {
        return Err(RestoreError::NeedsRaft.into());
    }
    let is_data = args.survivor.join("identity.toml").exists();
    let survivor = match &settings {
        Some(settings) if !is_data => data_folder(settings)?,
        _ => args.survivor.clone(),
    };
    let beginning = args.destination.beginning(None, settings.as_deref().map(|old| (old, "recovered")))?;
    let (old, new): (Survivor, NewCluster) =
        member::setup::restore::recover(&member::setup::restore::Recover {
            survivor,
            new: beginning.clone(),
        })?;
    let voters: Vec<String> = old.voters.iter().map(u64::to_string).collect();
    let output = RecoverOutput {
        data: new.data.display().to_string(),
        cluster: format!("{:032x}", new.cluster),
        member: new.member.to_string(),
        old_cluster: format!("{:032x}", old.cluster),
        old_voters: voters.clone(),
        last_term: old.last.0.to_string(),
        last_index: old.last.1.to_string(),
        held: old.held,
        next_token: new.restored.next_token.as_u64().to_string(),
    };
    let row = vec![
        output.data.clone(),
        output.cluster.clone(),
        output.member.clone(),
        format!("{}/{}", output.last_term, output.last_index),
        output.held.to_string(),
        output.next_token.clone(),
    ];
    print(args.json.format(), TITLES, &[row], &output)?;
    say(format!(
        "recovered member {} as a new cluster (old voters: {}; old cluster: {}; last entry: {}/{}). \
         Start it with `{}`. Never start a member of the old cluster again",
        output.member,
        voters.join(", "),
        output.old_cluster,
        output.last_term,
        output.last_index,
        args.destination.start_command(&beginning)
    ));
    say(super::restore::PAUSE_NOTICE);
    if old.has_lost_data {
        say("warning: this member was caught with lost data, so leases that are still held may be free in \
             the new cluster. If another member's folder is left, recover from that one instead");
    }
    args.destination.print_next_steps(&beginning, &new);
    Ok(Exit::Done)
}
