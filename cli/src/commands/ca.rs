//! `tenure ca`: rotates the CAs of a running cluster in three steps. The `server` crate changes the
//! files; this module prints what to copy where, and the next step.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use server::{FOLDER_DEFAULT, add_authorities, retire_authorities, switch_authorities};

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
    Retire(Folder),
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
        Command::Retire(Folder { folder }) => {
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
