//! `tenure join --invitation-file`.

use std::io::{IsTerminal, Read, stdin};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::say;
use command::parse;
use member::config::{Config, Flags, check_file};
use member::error::ServeError;
use member::setup::existing::ExistingMember;
use member::setup::init::{FOLDER_DEFAULT, Host, Init, SYSTEM_FOLDER};
use member::setup::join::{InvitationText, InvitedJoin};

use super::Join;
use crate::commands::setup::service;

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
    /// With --system: also enable and start the service. The cluster first checks that it can reach this
    /// machine. The command then waits until the member is ready, for a minute or a longer --patience.
    #[arg(long, requires = "system", conflicts_with = "folder")]
    start: bool,
    /// If this member exists, succeed without a change, and leave stdout empty. The invitation may then
    /// be empty or used. --start still starts a stopped service.
    #[arg(long)]
    if_needed: bool,
}

pub(super) fn join(args: &Join) -> Result<Exit, Failure> {
    let InvitationArgs { folder, invitation_file, hosts, listen, system, start, if_needed } = &args.invited;
    let folder =
        folder.clone().unwrap_or_else(|| if *system { SYSTEM_FOLDER } else { FOLDER_DEFAULT }.into());
    let source = invitation_file
        .clone()
        .ok_or_else(|| Failure::usage("give --host and --invitation-file, or --token and --address"))?;
    if *if_needed && let Some(member) = ExistingMember::in_folder(&folder) {
        return repeat(args, &member, &folder, &source);
    }
    service::warn_of_underscores(hosts);
    let command = service::start_command(&folder, *system);
    let text = read(&source).map_err(invalid)?;
    let invitation = text.parse::<InvitationText>().map_err(invalid)?;
    let file = folder.join("tenure.toml");
    let init = Init { folder, hosts: hosts.clone(), listen: *listen };
    let join = InvitedJoin { invitation, init, address: args.address.clone(), patience: args.patience };
    if *system {
        join.into_system(*start)?
    } else {
        join.into_folder()?
    }

    say(if *start { "joined".to_owned() } else { format!("joined; start the member with `{command}`") });
    // The cluster's settings may name files that this machine lacks.
    for mistake in check_file(&file) {
        say(format!("warning: {}. Copy a missing file from another member", mistake.error));
    }
    let config = Config::load(&Flags { config: Some(file), ..Flags::default() }).map_err(ServeError::from)?;
    if config.store.is_some() || config.mirror.is_some() {
        say("The settings have no database password. If one is needed, provide it as on the other members.");
    }
    args.print(config.member, config.cluster.unwrap_or_default(), &config.data)?;
    if *start { service::start_and_wait(args.patience) } else { Ok(Exit::Done) }
}

/// `--if-needed` for a machine that has joined.
fn repeat(args: &Join, member: &ExistingMember, folder: &Path, source: &Path) -> Result<Exit, Failure> {
    let config = member.config();
    let would_prompt = source == Path::new("-") && stdin().is_terminal();
    let text = if would_prompt { String::new() } else { read(source).unwrap_or_default() };
    let is_foreign = !text.trim().is_empty() && !member.is_in_cluster_of(&text.parse().map_err(invalid)?);
    let options = [
        ("cluster's invitation", config.managed.is_some() && !is_foreign),
        ("--host", member.has_hosts(&args.invited.hosts)),
        ("--listen", args.invited.listen.is_none_or(|listen| listen == config.listen)),
    ];
    service::check_existing(folder, &options)?;
    if !args.invited.start {
        return Ok(Exit::Done);
    }
    if !service::is_started() {
        args.print(config.member, config.cluster.unwrap_or_default(), &config.data)?;
    }
    service::start_and_wait(args.patience)
}

/// Omits the path, which may be the invitation itself.
fn invalid(why: impl std::fmt::Display) -> Failure {
    Failure::usage(format!("--invitation-file: {why}"))
}

fn read(path: &Path) -> Result<String, Box<dyn std::error::Error>> {
    let mut bytes = Vec::new();
    if path != Path::new("-") {
        bytes = input::file::read_credential(path)?;
    } else if stdin().is_terminal() {
        say("Paste the invitation, and press Enter:");
        bytes = stdin().lines().next().transpose()?.unwrap_or_default().into_bytes();
    } else {
        stdin().take(INPUT_BYTES_MAX).read_to_end(&mut bytes)?;
    }
    Ok(input::text::read(&bytes)?.to_owned())
}
