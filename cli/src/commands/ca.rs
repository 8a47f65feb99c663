//! `tenure ca`: rotates the CAs of a running cluster in three steps. The `server` crate changes the
//! files; this module prints what to copy where, and the next step.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use server::{
    FOLDER_DEFAULT, Retirement, add_authorities, plan_retirement, retire_authorities, switch_authorities,
};

use super::destination::is_managed;
use super::status;
use crate::connect::{ClusterArgs, runtime};
use crate::exit::{Exit, Failure};
use crate::output::{say, write_out};
use crate::shell::quoted_path;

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
    /// It fails while a member that it can reach uses a certificate from an old CA. By default, it
    /// connects with the endpoints and the operator's certificate in DIR.
    Retire {
        #[command(flatten)]
        folder: Folder,
        /// Do not check the members.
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

/// Fails if a member uses an old CA. An unreachable member only causes a warning, because the
/// folder with the CA keys may be on a machine without a network.
fn check_members(cluster: &ClusterArgs, plan: &Retirement, is_managed: bool) -> Result<(), Failure> {
    const ADVICE: &str = "Before you copy the CA files, check that each member has new certificates";
    if is_managed && !cluster.credentials.has_identity() {
        return Err(Failure::usage(
            "checking the members needs a credential: set TENURE_ACCESS_FILE, or add --force",
        ));
    }
    if !cluster.credentials.has_identity() {
        say(format!(
            "warning: no member was checked, because the folder has no operator's certificate. {ADVICE}"
        ));
        return Ok(());
    }
    let overview = match runtime()?.block_on(status::fetch(cluster)) {
        Ok(overview) => overview,
        Err(failure) if failure.exit != Exit::Unavailable => {
            say("Nothing was changed, because the members could not be checked; --force skips that check.");
            return Err(failure);
        }
        Err(failure) => {
            say(format!("warning: no member was checked ({failure}). {ADVICE}"));
            return Ok(());
        }
    };
    let mut old = Vec::new();
    for id in overview.status.members.iter().map(|member| member.id.to_string()) {
        let issuers = || overview.issuers.get(&id).into_iter().flatten();
        if issuers().any(|key| plan.old_key_ids.contains(key)) {
            old.push(id);
        } else if !issuers().any(|key| plan.new_key_ids.contains(key)) {
            say(format!("warning: member {id} did not report a certificate from the new CAs. {ADVICE}"));
        }
    }
    if old.is_empty() {
        return Ok(());
    }
    let remedy = if is_managed {
        "copy ca/*.key to them"
    } else {
        "renew their certificates with `tenure init --renew`"
    };
    let message = format!(
        "these members still use a certificate from an old CA: {}. Nothing was changed; {remedy}, \
         or add --force to lock them out",
        old.join(", ")
    );
    Err(Failure::new(Exit::Refused, "members", message))
}
