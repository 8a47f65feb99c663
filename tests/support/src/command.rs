//! Builds commands with a clean environment, and runs them to their end.

use std::borrow::BorrowMut;
use std::env;
use std::ffi::OsStr;
use std::io::{self, PipeWriter, Write};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use crate::wait::until;

/// The path of the binary under test.
pub fn binary() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        env::var("CARGO_BIN_EXE_tenure").unwrap_or_else(|_| {
            // Cargo sets that variable only for the package's own tests. Others search the folders above.
            let test = env::current_exe().unwrap();
            let found = test.ancestors().map(|folder| folder.join("tenure")).find(|path| path.is_file());
            found.expect("run `cargo build` first").display().to_string()
        })
    });
    &PATH
}

/// Builds a command for any program, without stdin and without the settings of the user's shell.
pub fn program(name: impl AsRef<OsStr>) -> Command {
    let inherited = ["PATH", "TMPDIR", "RUST_BACKTRACE", "LLVM_PROFILE_FILE"];
    let mut command = Command::new(name);
    command.stdin(Stdio::null()).env_clear();
    command.envs(inherited.into_iter().filter_map(|name| Some((name, env::var_os(name)?))));
    command
}

/// Builds a `tenure` command.
pub fn tenure(args: &[&str]) -> Command {
    let mut command = program(binary());
    command.args(args);
    command
}

/// Runs a command that must succeed, and returns its stdout.
#[track_caller]
pub fn done(mut command: impl BorrowMut<Command>) -> String {
    let command = command.borrow_mut();
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs a command, and returns its exit code and stderr.
pub fn said(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

/// A pipe without a reader.
pub fn closed_pipe() -> PipeWriter {
    let mut writer = io::pipe().unwrap().1;
    // Another test's child has a copy of the reader between its fork and its exec.
    until("the pipe is closed", || writer.write(b"\n").is_err());
    writer
}

/// The cells of a row that a command has printed to a pipe.
pub fn columns(line: &str) -> Vec<&str> {
    line.trim_end().split('\t').collect()
}
