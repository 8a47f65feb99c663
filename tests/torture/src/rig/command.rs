//! Runs system tools to completion, and captures their stderr for error messages.

use std::fmt;
use std::io::Write as _;
use std::process::{Command, Stdio};

/// Runs a tool and returns its stdout.
pub(crate) fn run(words: &[&str]) -> Result<String, CommandError> {
    run_with(words, "")
}

/// Like [`run`], with `input` on stdin.
pub(crate) fn run_with(words: &[&str], input: &str) -> Result<String, CommandError> {
    let failed = |why: String| CommandError { command: words.join(" "), why };
    let (program, args) = words.split_first().ok_or_else(|| failed("there is no program".to_owned()))?;
    let mut child = Command::new(program)
        .args(args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| failed(error.to_string()))?;
    if let Some(mut stdin) = child.stdin.take() {
        // If the tool exits without reading, its status reports the problem.
        let _ = stdin.write_all(input.as_bytes());
    }
    let output = child.wait_with_output().map_err(|error| failed(error.to_string()))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(failed(format!("{}: {}", output.status, said.trim())))
}

/// Runs a tool and ignores failure, for example to remove something that may not exist.
pub(crate) fn try_run(words: &[&str]) {
    let _ = run(words);
}

/// A tool that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommandError {
    pub(crate) command: String,
    pub(crate) why: String,
}

impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` failed: {}", self.command, self.why)
    }
}

impl std::error::Error for CommandError {}
