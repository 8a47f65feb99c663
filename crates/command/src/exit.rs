//! Exit codes, and the error type of all commands.
//!
//! | code | name | meaning |
//! |---|---|---|
//! | 0 | done | the request succeeded |
//! | 1 | refused | the cluster rejected it; a retry gives the same result |
//! | 2 | usage | the command line is invalid |
//! | 3 | unavailable | nothing was done; a retry may succeed |
//! | 4 | unknown | the request may have taken effect |
//!
//! `tenure run` passes on its command's exit code, which can be any number. To tell a failure of
//! `tenure run` from a failure of the command, read stderr or the report.
//!
//! An interrupted command dies of the signal: a shell reports 130 for SIGINT and 143 for SIGTERM.

use std::fmt;
use std::process::ExitCode;

use api::rules::{EscapedText, Quoted};
use api::wire::Kind;
use member::error::{ExitKind, ServeError};
use member::setup::init::InitError;
use member::setup::join::JoinError;
use member::setup::restore::{RebuildError, RestoreError};
use nix::sys::signal::{SigSet, Signal, raise};
use serde::{Serialize, Serializer};
use serde_json::json;

/// How the process exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// The request succeeded.
    Done,
    /// The cluster rejected the request.
    Refused,
    /// The command line is invalid.
    Usage,
    /// Nothing was done; a retry may succeed.
    Unavailable,
    /// The request may have taken effect. Never report this as "not done".
    Unknown,
    /// The exit code of the command under `tenure run`, or the one from `--conflict-exit-code`.
    Command(u8),
    /// The command was interrupted by this signal.
    Signal(Signal),
}

impl Exit {
    /// Returns the exit code. For [`Exit::Signal`], raises the signal and does not return.
    pub fn code(self) -> u8 {
        if let Exit::Signal(signal) = self { exit_by_signal(signal) } else { self.shell_code() }
    }

    /// The exit code as a shell reports it.
    pub fn shell_code(self) -> u8 {
        match self {
            Exit::Done => 0,
            Exit::Refused => 1,
            Exit::Usage => 2,
            Exit::Unavailable => 3,
            Exit::Unknown => 4,
            Exit::Command(code) => code,
            Exit::Signal(signal) => 128 + signal as u8,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit.code())
    }
}

impl From<Kind> for Exit {
    fn from(kind: Kind) -> Exit {
        match kind {
            Kind::Refused => Exit::Refused,
            Kind::Usage => Exit::Usage,
            Kind::Unavailable => Exit::Unavailable,
            Kind::Unknown => Exit::Unknown,
        }
    }
}

/// A command's error, printed as `error[CODE]: what is wrong; what to do`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// How the process exits.
    pub exit: Exit,
    /// The stable error code for scripts.
    pub code: String,
    /// What is wrong, with the value, and what to do.
    pub message: String,
    /// The server's problem with its details, for `--json`.
    pub problem: Option<Box<api::wire::Problem>>,
    /// In a request for several leases: the lease that caused the failure.
    pub lease: Option<String>,
}

impl Failure {
    /// A failure that did not come from a server's problem.
    pub fn new(exit: Exit, code: &str, message: impl Into<String>) -> Failure {
        Failure { exit, code: code.to_owned(), message: message.into(), problem: None, lease: None }
    }

    /// An error of the `member` crate.
    pub fn of_kind(kind: ExitKind, error: impl fmt::Display) -> Failure {
        match kind {
            ExitKind::Refused => Failure::new(Exit::Refused, "refused", error.to_string()),
            ExitKind::Usage => Failure::usage(error.to_string()),
            ExitKind::Unavailable => Failure::unavailable(error.to_string()),
        }
    }

    /// A request that may have taken effect.
    pub fn unknown(message: impl Into<String>) -> Failure {
        Failure::new(Exit::Unknown, "unknown", message)
    }

    /// An invalid command line.
    pub fn usage(message: impl Into<String>) -> Failure {
        Failure::new(Exit::Usage, "usage", message)
    }

    /// An interruption by a signal.
    pub fn interrupted(signal: Signal, message: String) -> Failure {
        Failure::new(Exit::Signal(signal), "interrupted", message)
    }

    /// An unreachable cluster, or a local system error.
    pub fn unavailable(message: impl Into<String>) -> Failure {
        Failure::new(Exit::Unavailable, "unavailable", message)
    }

    /// Replaces the message, both on stderr and in JSON.
    pub fn with_message(mut self, message: impl Into<String>) -> Failure {
        self.message = message.into();
        if let Some(problem) = &mut self.problem {
            problem.message.clone_from(&self.message);
        }
        self
    }

    /// The output for `--json`, in the format of an HTTP error body.
    pub fn body(&self) -> serde_json::Result<String> {
        Ok(format!("{{\"error\":{}}}", serde_json::to_string(self).map(input::json::escape)?))
    }
}

/// Writes the server's problem if there is one, and otherwise the code and message.
impl Serialize for Failure {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match (self.problem.as_deref(), self.lease.clone()) {
            (Some(problem), Some(name)) => {
                api::wire::Blocked { name, problem: problem.clone() }.serialize(serializer)
            }
            (Some(problem), None) => problem.serialize(serializer),
            (None, _) => json!({ "code": self.code, "message": input::secret::hidden(&self.message) })
                .serialize(serializer),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error[{}]: {}", self.code, escaped(&self.message))
    }
}

impl From<api::wire::Problem> for Failure {
    fn from(problem: api::wire::Problem) -> Failure {
        Failure {
            exit: problem.code.kind().into(),
            code: problem.code.as_str().to_owned(),
            message: problem.message.clone(),
            problem: Some(Box::new(problem)),
            lease: None,
        }
    }
}

impl From<ServeError> for Failure {
    fn from(error: ServeError) -> Failure {
        Failure::of_kind(error.exit_kind(), error)
    }
}

impl From<RestoreError> for Failure {
    fn from(error: RestoreError) -> Failure {
        Failure::of_kind(error.exit_kind(), error)
    }
}

impl From<RebuildError> for Failure {
    fn from(error: RebuildError) -> Failure {
        Failure::of_kind(error.exit_kind(), error)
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

impl From<InitError> for Failure {
    fn from(error: InitError) -> Failure {
        Failure::of_kind(error.exit_kind(), error)
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Failure {
        Failure::unavailable(format!("cannot write the result: {error}"))
    }
}

/// Quotes, escapes and truncates a value for a message.
pub fn quoted(value: &str) -> String {
    Quoted(value).to_string()
}

/// Names leases in a message: `lease "a"`, or `leases "a", "b"`.
pub fn lease_names(names: &[impl AsRef<str>]) -> String {
    let noun = if names.len() == 1 { "lease" } else { "leases" };
    format!("{noun} {}", quoted_list(names))
}

/// Quotes values, and separates them with commas.
pub fn quoted_list(values: &[impl AsRef<str>]) -> String {
    values.iter().map(|value| quoted(value.as_ref())).collect::<Vec<_>>().join(", ")
}

/// Escapes control characters except newlines, so that the text cannot control the terminal.
pub fn escaped(text: &str) -> String {
    text.split('\n').map(|line| EscapedText(line).to_string()).collect::<Vec<_>>().join("\n")
}

/// Terminates the process with `signal`.
pub fn exit_by_signal(signal: Signal) -> ! {
    let mut alone = SigSet::empty();
    alone.add(signal);
    let _ = alone.thread_unblock();
    let _ = raise(signal);
    // The signal is ignored, as in a script's background job. Exit with the code that a shell
    // reports for this signal.
    std::process::exit(128 + signal as i32)
}

#[cfg(test)]
mod tests {
    use super::{Exit, Failure, escaped};

    #[test]
    fn exit_codes_match_the_contract() {
        let codes =
            [Exit::Done, Exit::Refused, Exit::Usage, Exit::Unavailable, Exit::Unknown].map(Exit::code);
        assert_eq!(codes, [0, 1, 2, 3, 4]);
    }

    #[test]
    fn every_problem_has_the_exit_code_of_its_kind() {
        for code in api::wire::Code::ALL {
            let failure = Failure::from(api::wire::Problem::new(*code, "why"));
            assert_eq!(failure.exit, Exit::from(code.kind()));
            assert_eq!(failure.to_string(), format!("error[{code}]: why"));
        }
    }

    #[test]
    fn a_message_is_escaped_and_keeps_its_lines() {
        assert_eq!(escaped("a\u{1b}[2J\u{202e}\nb \"c\""), "a\\u{1b}[2J\\u{202e}\nb \"c\"");
    }
}
