//! `-c`: chooses the shell for a line.
//!
//! Without the option `pipefail`, `dump | gzip` succeeds although the dump has failed. Debian 12's
//! `sh` lacks that option.

use std::ffi::OsString;
use std::process::Command;

use crate::output::say;

/// The command that runs `line`.
pub(super) fn command(line: &str) -> Vec<OsString> {
    if let Some(shell) = ["sh", "bash"].into_iter().find(|shell| has_pipefail(shell)) {
        return [shell, "-o", "pipefail", "-c", line].map(OsString::from).into();
    }
    if line.replace("||", "").contains('|') {
        say("warning: PATH has no sh or bash with the option pipefail, so only the last command of a \
             pipeline can fail this run; install bash");
    }
    ["/bin/sh", "-c", line].map(OsString::from).into()
}

/// Warns of a syntax error in the result of [`command`], which a scheduler would otherwise find at night.
/// This only warns, because a line can change the syntax as it runs, with `shopt -s extglob`.
pub(super) fn check_syntax(argv: &[OsString]) {
    let check = Command::new(&argv[0]).arg("-n").args(&argv[1..]).env_remove("BASH_ENV").output();
    if let Some(output) = check.ok().filter(|output| !output.status.success()) {
        let cause = input::message::clean(String::from_utf8_lossy(&output.stderr).trim());
        say(format!("warning: the line after -c has a syntax error, so its runs may fail: {cause}"));
    }
}

fn has_pipefail(shell: &str) -> bool {
    // bash would run the script in BASH_ENV, although no lease is held yet.
    let probe = Command::new(shell).args(["-o", "pipefail", "-c", ":"]).env_remove("BASH_ENV").output();
    probe.is_ok_and(|output| output.status.success())
}
