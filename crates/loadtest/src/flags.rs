//! The flags and signals that `tenure claimer` and `tenure-bench` share.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::OnceLock;

use command::credentials::CredentialArgs;
use command::exit::{Failure, exit_by_signal};
use command::output::{json_line, say, write_out};
use command::signals::BlockedSignals;
use nix::sys::signal::Signal;
use serde::Serialize;
use tenure_client::Endpoint;

use crate::workload::Trust;
use crate::{RunError, Store};

impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        match error {
            RunError::Invalid(why) => Failure::usage(why),
            other => Failure::unavailable(other.to_string()),
        }
    }
}

/// Parses the value of `--store`. clap would repeat an invalid value, which may have a password.
pub fn parse_store(value: Option<&str>) -> Result<Option<Store>, Failure> {
    let invalid =
        |error| Failure::usage(format!("--store takes the word postgres or a database URL: {error}"));
    value.map(str::parse).transpose().map_err(invalid)
}

/// The destination of `--json FILE`.
pub enum JsonOutput {
    /// The flag is absent.
    Disabled,
    /// Its value is `-`.
    Stdout,
    /// Any other value.
    File(File),
}

impl JsonOutput {
    /// Call this before the run, so that a bad path does not waste a long measurement.
    pub fn open(path: Option<&Path>) -> Result<JsonOutput, Failure> {
        match path {
            None => Ok(JsonOutput::Disabled),
            Some(path) if path.as_os_str() == "-" => Ok(JsonOutput::Stdout),
            Some(path) => File::create(path).map(JsonOutput::File).map_err(|error| {
                Failure::usage(format!("cannot write --json {}: {error}; use another file", path.display()))
            }),
        }
    }

    /// Whether the text must go to stderr instead.
    pub fn is_stdout(&self) -> bool {
        matches!(self, JsonOutput::Stdout)
    }

    /// Writes the report as one line.
    pub fn write(&mut self, report: &impl Serialize) -> io::Result<()> {
        match self {
            JsonOutput::Disabled => Ok(()),
            JsonOutput::Stdout => write_out(json_line(report)?.as_bytes()),
            JsonOutput::File(file) => file.write_all(json_line(report)?.as_bytes()),
        }
    }
}

/// The TLS files for the workers. They are also loaded here, so that a bad file is one usage error
/// instead of an error per holder.
pub fn tls_files(flags: &CredentialArgs, endpoints: &[Endpoint]) -> Result<Option<Trust>, Failure> {
    let files = flags.load(endpoints)?.and(flags.files(endpoints)?);
    Ok(files.map(|files| Trust { ca: files.ca, own: files.own.map(|own| (own.cert, own.key)) }))
}

/// Returns a cell that receives the first SIGINT or SIGTERM, for a graceful stop. A second signal
/// terminates the process.
pub fn first_signal() -> &'static OnceLock<Signal> {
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
