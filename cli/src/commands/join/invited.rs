//! `tenure join --invitation-file`.

use std::io::{IsTerminal, Read, stdin};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::Args;
use server::{
    Config, FOLDER_DEFAULT, Flags, Host, Init, InvitationText, InvitedJoin, SYSTEM_FOLDER, ServeError,
};

use super::Join;
use crate::commands::init::{START_SERVICE, start_service};
use crate::exit::{Exit, Failure};
use crate::output::say;
use crate::parse;
use crate::shell::quoted_path;

/// Far more than the longest invitation.
const INPUT_BYTES_MAX: u64 = 64 * 1024;

#[derive(Debug, Args)]
#[group(requires_all = ["invitation_file", "hosts"], conflicts_with_all = ["token", "data", "config", "dev", "allow_volatile_data"])]
pub(super) struct InvitationArgs {
    /// With an invitation: the folder to create [default: tenure].
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
    /// A file with the invitation, or - to read it from stdin.
    #[arg(long, value_name = "FILE")]
    invitation_file: Option<PathBuf>,
    /// This machine's host name or address. Repeat the flag or use commas for all that clients use.
    #[arg(long = "host", value_name = "HOST", value_delimiter = ',', value_parser = parse::host())]
    hosts: Vec<Host>,
    /// The listen address for clients [default: 0.0.0.0:7400 with a non-local --host].
    #[arg(long, value_name = "ADDRESS:PORT", value_parser = parse::listen())]
    listen: Option<SocketAddr>,
    /// Set up this machine's systemd service, like `tenure init --system`. Needs root.
    #[arg(long, conflicts_with = "folder")]
    system: bool,
    /// With --system: also enable and start the service.
    #[arg(long, requires = "system", conflicts_with = "folder")]
    start: bool,
}

pub(super) fn join(args: &Join) -> Result<Exit, Failure> {
    let InvitationArgs { folder, invitation_file, hosts, listen, system, start } = &args.invited;
    let folder =
        folder.clone().unwrap_or_else(|| if *system { SYSTEM_FOLDER } else { FOLDER_DEFAULT }.into());
    let source = invitation_file
        .clone()
        .ok_or_else(|| Failure::usage("give --host and --invitation-file, or --token and --address"))?;
    if [&folder, &source].iter().any(|path| input::secret::is_in(&path.to_string_lossy().to_lowercase())) {
        return Err(Failure::usage(
            "other users can see a secret in an argument: use `--invitation-file -`, and paste it",
        ));
    }
    let invitation = read(&source)
        .map_err(|why| Failure::usage(format!("--invitation-file {}: {why}", source.display())))?;
    let file = folder.join("tenure.toml");
    let init = Init { folder, hosts: hosts.clone(), listen: *listen };
    let join = InvitedJoin { invitation, init, address: args.address.clone(), patience: args.patience };
    if *system {
        join.into_system()?
    } else {
        join.into_folder()?
    }

    let command = if *system {
        START_SERVICE.to_owned()
    } else {
        format!("tenure serve --config {}", quoted_path(&file))
    };
    say(if *start { "joined".to_owned() } else { format!("joined; start the member with `{command}`") });
    // The cluster's settings may name files that this machine lacks.
    for mistake in server::check_file(&file) {
        say(format!("warning: {}. Copy a missing file from another member", mistake.error));
    }
    let config = Config::load(&Flags { config: Some(file), ..Flags::default() }).map_err(ServeError::from)?;
    if config.store.is_some() || config.mirror.is_some() {
        say("The settings have no database password. If one is needed, provide it as on the other members.");
    }
    args.print(config.member, config.cluster.unwrap_or_default(), &config.data)?;
    if *start { start_service() } else { Ok(Exit::Done) }
}

fn read(path: &Path) -> Result<InvitationText, Box<dyn std::error::Error>> {
    let mut bytes = Vec::new();
    if path != Path::new("-") {
        bytes = input::file::read(path)?;
    } else if stdin().is_terminal() {
        say("Paste the invitation, and press Enter:");
        bytes = stdin().lines().next().transpose()?.unwrap_or_default().into_bytes();
    } else {
        stdin().take(INPUT_BYTES_MAX).read_to_end(&mut bytes)?;
    }
    Ok(input::text::read(&bytes)?.parse()?)
}
