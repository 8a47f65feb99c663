//! `tenure juju`: imports and exports Juju's Raft snapshots.

mod export;
mod import;
pub(crate) mod report;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use command::connect::AdminArgs;
use command::exit::{Exit, Failure};
use command::scope::Scope;

/// Import leases from Juju's controllers, or export them back.
///
/// A Juju lease keeps its name, and is stored in the namespace NAMESPACE:MODEL, for example
/// application-leadership:8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11. As in Juju's API, holders are
/// identified by name only.
#[derive(Debug, Args)]
pub(crate) struct Juju {
    #[command(subcommand)]
    command: JujuCommand,
}

#[derive(Debug, Subcommand)]
enum JujuCommand {
    /// Claim the leases of a Juju snapshot for their remaining time, and restore their pins.
    ///
    /// The file is the state.bin of a snapshot in Juju's raft folder (YAML, version 1). Nothing is
    /// imported unless the whole file is valid. Each lease gets the time that it had left in the
    /// snapshot, but at least one second. Expired leases are skipped unless they are pinned.
    ///
    /// It is safe to import twice. A lease is extended if the same holder has it. If another holder
    /// has it, the refusal is printed and the exit code is 1.
    ///
    /// Columns: CLAIMED and PINS (imported); OVER (expired and skipped); REFUSED.
    Import {
        /// The snapshot, or - for stdin.
        file: PathBuf,
        #[command(flatten)]
        scope: Scope,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Print all Juju leases as a snapshot, or write it to a controller's snapshot folder.
    ///
    /// The export records the time that each lease had left when it was read. Tokens are not
    /// exported, because Juju has none.
    ///
    /// A controller accepts a state.bin only together with a meta.json that contains its checksum.
    /// --snapshots writes both into a new subfolder and prints its path.
    Export {
        /// The raft/snapshots folder of a stopped controller, or a copy of it. It must contain a
        /// snapshot, because the list of controllers is copied from its meta.json.
        #[arg(long, value_name = "FOLDER")]
        snapshots: Option<PathBuf>,
        #[command(flatten)]
        admin: AdminArgs,
    },
}

pub(crate) fn juju(args: &Juju) -> Result<Exit, Failure> {
    match &args.command {
        JujuCommand::Import { file, scope, admin } => import::import(file, scope, admin),
        JujuCommand::Export { snapshots, admin } => export::export(snapshots.as_deref(), admin),
    }
}
