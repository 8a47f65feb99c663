//! A tenure binary that the user has named.

use std::fmt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use loadtest::{RunError, broken, on_one_thread};
use serde::Serialize;
use tokio::process::Command;

/// The timeout for a program to print its version.
const VERSION_WITHIN: Duration = Duration::from_secs(30);

/// A program that has identified itself as `tenure`.
#[derive(Debug, Serialize)]
pub(super) struct Binary {
    /// The name of its argument, such as OLD.
    #[serde(skip)]
    pub(super) role: &'static str,
    /// An absolute path, so that a bare file name is not looked up in the PATH.
    pub(super) path: String,
    pub(super) version: String,
}

impl Binary {
    pub(super) fn open(role: &'static str, path: &Path) -> Result<Binary, RunError> {
        let invalid = |why: &dyn fmt::Display| {
            RunError::Invalid(format!(
                "{role} {} is not a usable tenure binary: {why}. Give a path such as target/release/tenure",
                path.display()
            ))
        };
        let path = std::path::absolute(path).map_err(|error| invalid(&error))?;
        let path = path.to_str().ok_or_else(|| invalid(&"the path is not UTF-8"))?.to_owned();
        let version = version(&path).map_err(|error| invalid(&error))?;
        if !version.starts_with("tenure ") {
            return Err(invalid(&"--version does not print \"tenure VERSION\""));
        }
        Ok(Binary { role, path, version })
    }
}

impl fmt::Display for Binary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ({})", self.role, self.path, self.version)
    }
}

/// Returns the first line of a program's `--version`.
pub(super) fn version(program: &str) -> Result<String, RunError> {
    let text = on_one_thread(output(Command::new(program).arg("--version"), VERSION_WITHIN))?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

/// Runs a command, and returns its stdout if it succeeds. Kills it at the timeout.
pub(super) async fn output(command: &mut Command, timeout: Duration) -> Result<String, RunError> {
    let output = tokio::time::timeout(timeout, command.stdin(Stdio::null()).kill_on_drop(true).output());
    let output = output.await.map_err(|_| broken(format!("it did not end within {timeout:?}")))??;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(broken(format!("it failed ({})\n{stderr}", output.status).trim_end()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
