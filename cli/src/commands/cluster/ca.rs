//! `tenure ca`: rotates the CAs of a running cluster in three steps. The `member` crate changes the
//! files; this module prints what to copy where, and the next step.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use command::connect::{ClusterArgs, runtime};
use command::exit::{Exit, Failure};
use command::output::{say, write_out};
use command::shell::quoted_path;
use member::setup::init::{
    FOLDER_DEFAULT, Retirement, add_authorities, plan_retirement, retire_authorities, switch_authorities,
};

use super::status;
use crate::commands::setup::destination::is_managed;

/// Rotate the CAs of a running cluster: add, switch, retire.
///
/// Rotate a CA before it expires, or if its key was lost or exposed. No lease is lost. Members
/// reload their certificate files within a minute, or at once on SIGHUP. Clients reload theirs when
/// they next connect.
#[derive(Debug, Args)]
pub(crate) struct Ca {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Step 1: create new CAs, and trust them in addition to the old ones.
    Add(Folder),
    /// Step 2: sign new certificates with the new CAs.
    Switch(Folder),
    /// Step 3: stop trusting the old CAs.
    ///
    /// It fails unless every member reports certificates from the new CAs. By default, it
    /// connects with the endpoints and the operator's certificate in DIR.
    Retire {
        #[command(flatten)]
        folder: Folder,
        /// Do not check the members, as on a machine without a network.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}

#[derive(Debug, Args)]
struct Folder {
    /// The folder with the CA keys, created by the first `tenure init`.
    #[arg(value_name = "DIR", default_value = FOLDER_DEFAULT)]
    folder: PathBuf,
}

pub(crate) fn ca(args: &Ca) -> Result<Exit, Failure> {
    match &args.command {
        Command::Add(Folder { folder }) => {
            add_authorities(folder)?;
            let dir = quoted_path(folder);
            say(format!(
                "{dir}/ca/client.crt and {dir}/ca/peer.crt now contain the old and the new CAs. \
                 Replace both files on every member, and client.crt on every client (TENURE_CA). Wait \
                 a minute, or send SIGHUP to each member. Only then run:"
            ));
            write_out(format!("  tenure ca switch {dir}\n").as_bytes())?;
        }
        Command::Switch(Folder { folder }) => {
            switch_authorities(folder)?;
            let dir = quoted_path(folder);
            if is_managed(folder) {
                say(format!(
                    "Copy {dir}/ca/*.key over the keys of every other member. Each renews its certificates \
                     within a minute, or at once on SIGHUP. Then run:"
                ));
                write_out(format!("  tenure ca retire {dir}\n").as_bytes())?;
                return Ok(Exit::Done);
            }
            say("The new CAs now sign certificates. Replace the certificates of every member and \
                 operator, using the first two commands below. A member reloads them within a minute, \
                 or at once on SIGHUP. When no old certificate is in use, run the third command:");
            write_out(
                format!(
                    "  tenure init --from {dir} --node N --renew --old CERT\n  tenure init --from {dir} --operator NAME\n  tenure ca retire \
                     {dir}\n"
                )
                .as_bytes(),
            )?;
        }
        Command::Retire { folder: Folder { folder }, force, cluster } => {
            if !force {
                check_members(
                    &cluster.clone().or_of_folder(folder),
                    &plan_retirement(folder)?,
                    is_managed(folder),
                )?;
            }
            retire_authorities(folder)?;
            let dir = quoted_path(folder);
            say(format!(
                "{dir}/ca/client.crt and {dir}/ca/peer.crt now contain only the new CAs. Replace both \
                 files on every member, and client.crt on every client. New connections with an old \
                 certificate are then rejected. This completes the rotation."
            ));
        }
    }
    Ok(Exit::Done)
}

/// Fails unless every member has new certificates. The others would lock out a member with old ones.
fn check_members(cluster: &ClusterArgs, plan: &Retirement, is_managed: bool) -> Result<(), Failure> {
    if !cluster.credentials.has_identity() {
        return Err(Failure::usage(
            "checking the members needs a credential: set TENURE_ACCESS_FILE, or add --force",
        ));
    }
    let began = Instant::now();
    let (old, unknown, has_leader) = loop {
        let overview = runtime()?.block_on(status::fetch(cluster)).inspect_err(|_| {
            say("Nothing was changed, because the members could not be checked; --force skips that check.");
        })?;
        let has = |id: &String, keys: &[String]| {
            overview.issuers.get(id).into_iter().flatten().any(|key| keys.contains(key))
        };
        let ids = overview.status.members.iter().map(|member| member.id.to_string());
        let (old, mut unknown): (Vec<_>, Vec<_>) = ids.partition(|id| has(id, &plan.old_key_ids));
        unknown.retain(|id| !has(id, &plan.new_key_ids));
        // The others need a moment to reach a member that has just started.
        let has_leader = overview.status.leader.is_some();
        if (unknown.is_empty() && has_leader) || !old.is_empty() || began.elapsed() >= cluster.patience {
            break (old, unknown, has_leader);
        }
        std::thread::sleep(Duration::from_millis(200));
    };
    let message = if !old.is_empty() {
        let remedy = if is_managed {
            "copy ca/*.key to them"
        } else {
            "renew their certificates with `tenure init --renew`"
        };
        format!(
            "these members still use a certificate from an old CA: {}. Nothing was changed; {remedy}, \
             or add --force to lock them out",
            old.join(", ")
        )
    } else if !unknown.is_empty() {
        format!(
            "these members did not report a certificate from the new CAs: {}. Nothing was changed; start \
             or remove them, or add --force if you know that they have one",
            unknown.join(", ")
        )
    } else if has_leader {
        return Ok(());
    } else {
        return Err(Failure::unavailable(
            "the cluster has no leader, so its list of members may be incomplete. Nothing was changed; start \
             all members, or add --force",
        ));
    };
    Err(Failure::new(Exit::Refused, "members", message))
}
