//! `tenure restore --host`: the flags and messages for a restore on a new machine.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use command::exit::{Exit, Failure, escaped};
use command::output::say;
use command::parse;
use command::shell::quoted_path;
use member::config::{Config, check_file};
use member::setup::init::{FOLDER_DEFAULT, Host, Init, SYSTEM_FOLDER};
use member::setup::restore::{Rebuild, Rebuilt};

use super::Restore;
use crate::commands::setup::serve::store_url;
use crate::commands::setup::{destination, service};

#[derive(Debug, Args)]
#[group(requires = "hosts", conflicts_with_all = ["data", "config", "member"])]
pub(super) struct MachineArgs {
    /// Restore a managed cluster on this machine, which has this host name or address. Repeat the flag
    /// or use commas for all that clients use. --address then defaults to the first, with port 7401.
    #[arg(long = "host", value_name = "HOST", value_delimiter = ',', value_parser = parse::host())]
    pub(super) hosts: Vec<Host>,
    /// With --host: the listen address for clients [default: 0.0.0.0 with a non-local --host, and the old port].
    #[arg(long, value_name = "ADDRESS:PORT", value_parser = parse::listen())]
    listen: Option<SocketAddr>,
    /// With --host: set up this machine's systemd service, like `tenure init --system`. Needs root.
    #[arg(long, conflicts_with = "folder")]
    system: bool,
    /// With --system: also enable and start the service, and wait until it is ready.
    #[arg(long, requires = "system", conflicts_with = "folder")]
    start: bool,
}

pub(super) fn restore(args: &Restore, file: &Path) -> Result<Exit, Failure> {
    let MachineArgs { hosts, listen, system, start } = &args.machine;
    service::warn_of_underscores(hosts);
    let default = if *system { SYSTEM_FOLDER.to_owned() } else { format!("{FOLDER_DEFAULT}-restored") };
    let folder = args.destination.folder.clone().unwrap_or(default.into());
    let mut new = Rebuild::new(Init { folder: folder.clone(), hosts: hosts.clone(), listen: *listen });
    new.store = args.store.as_deref().filter(|store| *store != "raft").map(store_url).transpose()?;
    if new.store.is_some() {
        args.destination.check_no_address()?;
    }
    new.is_store_chosen = args.store.is_some();
    new.address.clone_from(&args.destination.address);
    new.secrets.clone_from(&args.from);
    new.is_system = *system;
    new.allow_volatile_data = args.destination.allow_volatile_data;
    let made = args.options(file, new).rebuild()?;

    let settings = folder.join("tenure.toml");
    let config = destination::load(&settings)?;
    let data = config.store.as_ref().map_or_else(|| config.data.display().to_string(), ToString::to_string);
    args.print(data, config.cluster.unwrap_or_default(), config.member, made.restored)?;
    for line in &made.to_review {
        say(format!("installed {}", escaped(line)));
    }
    for mistake in check_file(&settings) {
        say(format!("warning: {}", mistake.error));
    }
    describe_clients(&made, &config);
    if *start {
        service::start_and_wait(Duration::ZERO)?;
    } else {
        say(format!("restored; start the member with `{}`", service::start_command(&folder, *system)));
    }
    let invitees = if config.store.is_some() { "--servers 1" } else { "--voters 3" };
    say("Add the other members with these commands:");
    say(format!("  export TENURE_ACCESS_FILE={}", quoted_path(&folder.join("operator/admin.json"))));
    say(format!("  tenure members invite {invitees}"));
    Ok(Exit::Done)
}

/// Says what the old cluster's clients need.
fn describe_clients(made: &Rebuilt, config: &Config) {
    if !made.has_settings {
        say(
            "warning: the backup has no settings beside it, so the member has those in --from, or the defaults: \
             check its bindings, tls.cluster_name and backup.folder",
        );
    }
    if !made.keeps_ca {
        say("warning: without --from, the cluster has new CAs, so all access files and client certificates \
             must be replaced. Save the new ca/client.key for the next restore");
    }
    if made.restored.forgotten > 0 {
        say(format!(
            "the backup's bearer tokens ({}) were not restored, because --keep-tokens was not given: create new \
             ones with `tenure token create`",
            made.restored.forgotten
        ));
    }
    match &config.cluster_name {
        Some(name) => {
            say(format!("Point {name} to this machine, and restart the programs that use the cluster."))
        }
        None => {
            say("Add this machine to the endpoints of the programs that use the cluster, and restart them.")
        }
    }
}
