//! The commands that run the load test, and draw its results.

mod claimer;
mod compare;
mod plot;

use std::path::Path;

use clap::Subcommand;
use command::exit::{Exit, Failure};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Claimer(Box<claimer::Claimer>),
    Plot(plot::Plot),
    Compare(compare::Compare),
}

impl Command {
    pub(crate) fn run(&self) -> Result<Exit, Failure> {
        match self {
            Command::Claimer(args) => claimer::run(args),
            Command::Plot(args) => args.run(),
            Command::Compare(args) => args.run(),
        }
    }
}

/// Creates the folder of `--out`, and checks that it is writable.
fn create_out(folder: &Path) -> Result<(), Failure> {
    let created = std::fs::create_dir_all(folder).and_then(|()| tempfile::tempfile_in(folder));
    created.map(drop).map_err(|error| {
        Failure::usage(format!("cannot write to --out {}: {error}; use another folder", folder.display()))
    })
}
