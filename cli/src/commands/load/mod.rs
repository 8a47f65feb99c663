//! The commands that measure the service, and the code that they share. Only these commands use the
//! crate `loadtest`.

mod bench;
mod claimer;
mod compare;
mod plot;

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::OnceLock;

use clap::Subcommand;
use loadtest::{RunError, Store, workload};
use nix::sys::signal::Signal;
use serde::Serialize;
use tenure_client::Endpoint;

use crate::credentials::CredentialArgs;
use crate::exit::{Exit, Failure, exit_by_signal};
use crate::output::{json_line, say, write_out};
use crate::signals::BlockedSignals;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Claimer(Box<claimer::Claimer>),
    Bench(Box<bench::Bench>),
    Plot(plot::Plot),
    Compare(compare::Compare),
}

impl Command {
    pub(crate) fn run(&self) -> Result<Exit, Failure> {
        match self {
            Command::Claimer(args) => claimer::run(args),
            Command::Bench(args) => bench::bench(args),
            Command::Plot(args) => args.run(),
            Command::Compare(args) => args.run(),
        }
    }
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        match error {
            RunError::Invalid(why) => Failure::usage(why),
            other => Failure::unavailable(other.to_string()),
        }
    }
}

/// Parses the value of `--store`. clap would repeat an invalid value, which may have a password.
fn parse_store(value: Option<&str>) -> Result<Option<Store>, Failure> {
    let invalid =
        |error| Failure::usage(format!("--store takes the word postgres or a database URL: {error}"));
    value.map(str::parse).transpose().map_err(invalid)
}

/// The destination of `--json FILE`.
enum JsonOutput {
    Disabled,
    Stdout,
    File(File),
}

impl JsonOutput {
    /// Call this before the run, so that a bad path does not waste a long measurement.
    fn open(path: Option<&Path>) -> Result<JsonOutput, Failure> {
        match path {
            None => Ok(JsonOutput::Disabled),
            Some(path) if path.as_os_str() == "-" => Ok(JsonOutput::Stdout),
            Some(path) => File::create(path).map(JsonOutput::File).map_err(|error| {
                Failure::usage(format!("cannot write --json {}: {error}; use another file", path.display()))
            }),
        }
    }

    fn is_stdout(&self) -> bool {
        matches!(self, JsonOutput::Stdout)
    }

    fn write(&mut self, report: &impl Serialize) -> io::Result<()> {
        match self {
            JsonOutput::Disabled => Ok(()),
            JsonOutput::Stdout => write_out(json_line(report)?.as_bytes()),
            JsonOutput::File(file) => file.write_all(json_line(report)?.as_bytes()),
        }
    }
}

/// The TLS files for the workers. They are also loaded here, so that a bad file is one usage error
/// instead of an error per holder.
fn tls_files(flags: &CredentialArgs, endpoints: &[Endpoint]) -> Result<Option<workload::Trust>, Failure> {
    let files = flags.load(endpoints)?.and(flags.files(endpoints)?);
    Ok(files.map(|files| workload::Trust { ca: files.ca, own: files.own.map(|own| (own.cert, own.key)) }))
}

/// Returns a cell that receives the first SIGINT or SIGTERM, for a graceful stop. A second signal
/// terminates the process.
fn first_signal() -> &'static OnceLock<Signal> {
    static FIRST: OnceLock<Signal> = OnceLock::new();
    let signals = BlockedSignals::block();
    std::thread::spawn(move || {
        let signal = signals.wait();
        say("stopping; press Ctrl-C again to stop at once");
        let _ = FIRST.set(signal);
        exit_by_signal(signals.wait())
    });
    &FIRST
}

/// Creates the folder of `--out`, and checks that it is writable.
fn create_out(folder: &Path) -> Result<(), Failure> {
    let created = std::fs::create_dir_all(folder).and_then(|()| tempfile::tempfile_in(folder));
    created.map(drop).map_err(|error| {
        Failure::usage(format!("cannot write to --out {}: {error}; use another folder", folder.display()))
    })
}
