//! `tenure join`: adds this machine to a cluster with a token from `members invite`. The `server`
//! crate does the work and the checks.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use server::{Config, Flags, JoinError, JoinOutcome, ServeError};

use crate::exit::{Exit, Failure};
use crate::output::{JsonFlag, print, say};
use crate::parse;
use crate::shell::quoted_path;

const TITLES: &[&str] = &["MEMBER", "CLUSTER", "DATA"];

/// Add this machine to a running cluster.
///
/// First get a join token with `tenure members invite`. If the cluster uses TLS, also create this
/// member's certificates with `tenure init --join`. This command creates the data folder and adds
/// the member as an observer. Then start it with `tenure serve`.
///
/// A token admits one member. If the response is lost, it is safe to repeat the same command.
///
/// Columns: MEMBER (id); CLUSTER (id); DATA (folder). Piped output is tab-separated, without a
/// header.
#[derive(Debug, Args)]
pub(crate) struct Join {
    /// The join token from `tenure members invite`.
    #[arg(long, value_parser = parse::join_token())]
    token: server::JoinToken,
    /// The address at which other members will reach this member's peer.listen.
    #[arg(long, value_name = "HOST:PORT")]
    address: String,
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
    member: String,
    cluster: String,
    data: String,
}

pub(crate) fn join(args: &Join) -> Result<Exit, Failure> {
    let flags = Flags {
        dev: args.dev,
        config: args.config.clone(),
        data: args.data.clone(),
        allow_volatile_data: args.allow_volatile_data,
        ..Flags::default()
    };
    let config = Config::load(&flags).map_err(ServeError::from)?;
    let listen = config.peer_listen;
    let JoinOutcome { cluster, member, data, is_running, needs_forwarding } = server::join(server::Join {
        token: args.token.clone(),
        address: args.address.clone(),
        config,
        patience: args.patience,
    })?;
    let output = JoinOutput {
        member: member.to_string(),
        cluster: format!("{cluster:032x}"),
        data: data.display().to_string(),
    };
    let row = vec![output.member.clone(), output.cluster.clone(), output.data.clone()];
    print(args.json.format(), TITLES, &[row], &output)?;
    if is_running {
        say("joined as an observer; the server is already running and needs no restart")
    } else {
        say(format!(
            "joined as an observer; start the member with `{}` and any other flags that it needs",
            args.serve(listen.is_some())
        ))
    }
    if let Some(listen) = listen.filter(|_| needs_forwarding) {
        say(format!(
            "other members will connect to {}, but this member listens on {listen}: forward the \
             connections, or correct one of the addresses",
            args.address
        ));
    }
    Ok(Exit::Done)
}

impl Join {
    /// The command line that starts the new member.
    fn serve(&self, listens: bool) -> String {
        let mut line = "tenure serve".to_owned();
        line += if self.dev { " --dev" } else { "" };
        line +=
            &self.config.as_ref().map_or(String::new(), |file| format!(" --config {}", quoted_path(file)));
        line +=
            &self.data.as_ref().map_or(String::new(), |folder| format!(" --data {}", quoted_path(folder)));
        if !listens {
            let is_literal = self.address.parse::<SocketAddr>().is_ok();
            line += " --peer-listen ";
            line += if is_literal { &self.address } else { "ADDRESS:PORT" };
        }
        line
    }
}

impl From<JoinError> for Failure {
    fn from(error: JoinError) -> Failure {
        match error.exit_kind() {
            Some(kind) => Failure::of_kind(kind, error),
            None => Failure::unknown(error.to_string()),
        }
    }
}
