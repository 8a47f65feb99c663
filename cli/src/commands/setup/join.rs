//! `tenure join`: adds this machine to a cluster with a join token or an invitation. The `member`
//! crate does the work and the checks.

mod invited;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, cell, print, say};
use command::parse;
use command::shell::quoted_path;
use member::config::{Config, Flags};
use member::error::ServeError;
use member::setup::join::{JoinOutcome, JoinToken};
use serde::Serialize;

const TITLES: &[&str] = &["MEMBER", "CLUSTER", "DATA"];

/// Add this machine to a running cluster.
///
/// A managed cluster needs --host, and an invitation from `tenure members invite`. The command then
/// creates the member's whole folder, with certificates and settings.
///
/// Otherwise get a join token with `tenure members invite ID`. If the cluster uses TLS, create this
/// member's certificates with `tenure init --join`. This command creates the data folder and adds
/// the member as an observer. Then start it with `tenure serve`.
///
/// If it is interrupted, it is safe to repeat the same command.
///
/// Columns: MEMBER (id); CLUSTER (id); DATA (folder). Piped output is tab-separated, without a
/// header.
#[derive(Debug, Args)]
pub(crate) struct Join {
    #[command(flatten)]
    invited: invited::InvitationArgs,
    /// The join token from `tenure members invite`.
    #[arg(long, requires = "address", value_parser = parse::join_token())]
    token: Option<JoinToken>,
    /// The address at which other members will reach this member's peer.listen [default with an
    /// invitation: the first --host, with port 7401].
    #[arg(long, value_name = "HOST:PORT")]
    address: Option<String>,
    /// The data folder. It must be empty or not exist.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// The TOML configuration file that `tenure serve` will use.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Use development defaults, like `tenure serve --dev`.
    #[arg(long)]
    dev: bool,
    /// Allow a data folder on a file system that is volatile or cannot guarantee syncs.
    #[arg(long)]
    allow_volatile_data: bool,
    /// How long to keep trying before giving up.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse::patience())]
    patience: Duration,
    #[command(flatten)]
    json: JsonFlag,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct JoinOutput {
    member: Option<String>,
    cluster: String,
    data: Option<String>,
}

pub(crate) fn join(args: &Join) -> Result<Exit, Failure> {
    let (Some(token), Some(address)) = (&args.token, &args.address) else { return invited::join(args) };
    let flags = Flags {
        dev: args.dev,
        config: args.config.clone(),
        data: args.data.clone(),
        allow_volatile_data: args.allow_volatile_data,
        ..Flags::default()
    };
    let config = Config::load(&flags).map_err(ServeError::from)?;
    let listen = config.peer_listen;
    let JoinOutcome { cluster, member, data, is_running, needs_forwarding } =
        member::setup::join::join(member::setup::join::Join {
            token: token.clone(),
            address: address.clone(),
            config,
            patience: args.patience,
        })?;
    args.print(Some(member), cluster, &data)?;
    if is_running {
        say("joined as an observer; the server is already running and needs no restart")
    } else {
        say(format!(
            "joined as an observer; start the member with `{}` and any other flags that it needs",
            args.serve(address, listen.is_some())
        ))
    }
    if let Some(listen) = listen.filter(|_| needs_forwarding) {
        say(format!(
            "other members will connect to {}, but this member listens on {listen}: forward the \
             connections, or correct one of the addresses",
            address
        ));
    }
    Ok(Exit::Done)
}

impl Join {
    /// A server of the PostgreSQL store has no lasting id, and no data folder.
    fn print(&self, member: Option<u64>, cluster: u128, data: &Path) -> Result<(), Failure> {
        let output = JoinOutput {
            member: member.map(|id| id.to_string()),
            cluster: format!("{cluster:032x}"),
            data: member.map(|_| data.display().to_string()),
        };
        let row = vec![cell(output.member.as_ref()), output.cluster.clone(), cell(output.data.as_ref())];
        Ok(print(self.json.format(), TITLES, &[row], &output)?)
    }

    /// The command line that starts the new member.
    fn serve(&self, address: &str, listens: bool) -> String {
        let mut line = "tenure serve".to_owned();
        line += if self.dev { " --dev" } else { "" };
        line +=
            &self.config.as_ref().map_or(String::new(), |file| format!(" --config {}", quoted_path(file)));
        line +=
            &self.data.as_ref().map_or(String::new(), |folder| format!(" --data {}", quoted_path(folder)));
        if !listens {
            let is_literal = address.parse::<SocketAddr>().is_ok();
            line += " --peer-listen ";
            line += if is_literal { address } else { "ADDRESS:PORT" };
        }
        line
    }
}
