//! `-c`: chooses the shell for a line.
//!
//! Without the option `pipefail`, `dump | gzip` succeeds although the dump has failed. Debian 12's
//! `sh` lacks that option. Debian 13's has it, but takes bash's `job &> log` for `job &` and `> log`,
//! which succeeds whatever the job does. A crontab with such lines has `SHELL=/bin/bash`.

use std::env;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::Command;

use crate::output::say;

/// The command that runs `line`.
pub(super) fn command(line: &str) -> Vec<OsString> {
    let mut argv = match candidates().into_iter().find(|shell| has_pipefail(shell)) {
        Some(shell) => vec![shell, "-o".into(), "pipefail".into()],
        None => {
            if line.replace("||", "").contains('|') {
                say(
                    "warning: PATH has no sh or bash with the option pipefail, so only the last command of a \
                     pipeline can fail this run; install bash",
                );
            }
            vec!["/bin/sh".into()]
        }
    };
    if line.contains("&>") && succeeds(&argv[0], &["-c", "false &>/dev/null"]) {
        say("warning: sh runs a command before &> in the background, so its failure cannot fail this run; \
             set SHELL to the path of bash, or write >FILE 2>&1");
    }
    argv.extend(["-c".into(), line.into()]);
    argv
}

/// The shells to try, best first. `SHELL` counts only if it is bash: it may also be fish or nologin.
fn candidates() -> Vec<OsString> {
    match env::var_os("SHELL").filter(|shell| Path::new(shell).ends_with("bash")) {
        // A container may have inherited the variable, and have its bash elsewhere.
        Some(bash) => vec![bash, "bash".into(), "sh".into()],
        None => vec!["sh".into(), "bash".into()],
    }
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

fn has_pipefail(shell: &OsStr) -> bool {
    succeeds(shell, &["-o", "pipefail", "-c", ":"])
}

fn succeeds(shell: &OsStr, args: &[&str]) -> bool {
    // bash would run the script in BASH_ENV, although no lease is held yet.
    let probe = Command::new(shell).args(args).env_remove("BASH_ENV").output();
    probe.is_ok_and(|output| output.status.success())
}
