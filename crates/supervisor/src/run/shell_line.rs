//! Prepares a line of `-c` or of a crontab, so that no shell hides a failure in it.
//!
//! * `dump | gzip` has only the status of `gzip`, unless the shell has the option `pipefail`. Debian
//!   12's `sh` lacks that option, so bash runs such a line.
//! * With that option, `ps ax | grep -q app || restart` would restart a running program, because `ps`
//!   dies of SIGPIPE. So such a *condition* keeps the status of its last program.
//! * `sh` takes `job &> log` for `job &` and `> log`, which succeeds whatever the job does. So that
//!   becomes `job > log 2>&1`.
//! * `job &` succeeds whatever the job does. So a failure there looks like a killed process to the reaper.
//!
//! A line is changed as little as possible. Each subshell has its shell's arguments, where `pgrep -f`
//! would find the line once more than under cron. So a line with further subshells comes from a variable.

use std::collections::BTreeMap;
use std::env;
use std::ffi::{OsStr, OsString};
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use command::output::say;

use super::shell_syntax::{self, Output, Pipe, Step};

/// The shells whose syntax [`shell_syntax`] knows.
const SHELLS: [&str; 7] = ["sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"];
/// With these flags, bash reads a line as Debian's `sh` does: without `BASH_ENV` and `{a,b}`, and with
/// escapes in `echo`. Its POSIX mode would make `echo -n` print the `-n`.
const BASH_AS_SH: [&str; 6] = ["-p", "+B", "-O", "xpg_echo", "-O", "inherit_errexit"];
/// A pipe that begins with one of these only asks about processes.
const PROCESS_LISTS: [&str; 3] = ["pgrep", "pidof", "ps"];
/// These exit with 1 if nothing matches.
const SEARCHES: [&str; 5] = ["grep", "egrep", "fgrep", "zgrep", "rg"];
/// The other programs that answer a question about their input.
const TESTS: [&str; 5] = ["[", "cmp", "diff", "read", "test"];
/// These, and the searches, may stop reading once they have their answer.
const EARLY_READERS: [&str; 4] = ["awk", "head", "jq", "sed"];
/// The reaper ignores a process that dies right after the line's shell.
const FAIL_AS_KILLED: &str = "; case $? in (0) ;; (*) command -p sleep 1; exit 137;; esac; }";
const ENV: &str = "/usr/bin/env";
const LINE_VARIABLE: &str = "LEASE_GUARD_LINE";

const NO_PIPEFAIL: &str = "a failure in its pipe would go unnoticed, because no shell has the option pipefail; \
     install bash, or wrap the line in sh -c '…' to accept that";

/// The command that runs a line of `-c`. `SHELL` counts only if it is bash: it may also be fish or nologin.
pub(super) fn command(line: &str) -> Result<Vec<OsString>, &'static str> {
    let line = PreparedLine::of(line);
    let shells = match env::var_os("SHELL").filter(|shell| Path::new(shell).ends_with("bash")) {
        // A container may have inherited the variable, and have its bash elsewhere.
        Some(bash) => vec![bash, "bash".into(), "sh".into()],
        None if line.needs_bash => vec!["bash".into(), "sh".into()],
        None => vec!["sh".into(), "bash".into()],
    };
    match shells.iter().find(|shell| has_pipefail(shell)) {
        // A file that the line reads with `.` may have pipes too.
        Some(shell) => Ok(line.command(shell, &[], line.needs_pipefail || !line.has_bare_condition)),
        None => line.without_pipefail("/bin/sh".as_ref()),
    }
}

/// The command that runs a line of a crontab whose `SHELL` is `shell`.
pub(crate) fn crontab_command(line: &str, shell: &str) -> Result<Vec<OsString>, &'static str> {
    if !SHELLS.iter().any(|name| Path::new(shell).ends_with(name)) {
        return Ok([shell, "-c", line].map(OsString::from).to_vec());
    }
    let line = PreparedLine::of(line);
    let misreads = line.needs_bash && Path::new(shell).ends_with("sh");
    if !line.needs_pipefail || (has_pipefail(shell.as_ref()) && !misreads) {
        return Ok(line.command(shell.as_ref(), &[], line.needs_pipefail));
    }
    // The file's own PATH may lack bash.
    let path = env::var_os("PATH").unwrap_or_default();
    let mut bashes = env::split_paths(&path).map(|folder| folder.join("bash")).filter(|it| it.is_absolute());
    match bashes.find(|bash| has_pipefail(bash.as_ref())) {
        Some(bash) => Ok(line.command(bash.as_ref(), &BASH_AS_SH, true)),
        None => line.without_pipefail(shell.as_ref()),
    }
}

#[derive(Debug, PartialEq, Eq)]
struct PreparedLine {
    text: String,
    needs_pipefail: bool,
    /// Whether it has a condition that `pipefail` would change.
    has_bare_condition: bool,
    /// Whether it may have an `&>` that only bash reads.
    needs_bash: bool,
    /// Whether it has more subshells than the original.
    is_wrapped: bool,
}

impl PreparedLine {
    fn of(line: &str) -> PreparedLine {
        let mut text = line.to_owned();
        let Some(syntax) = shell_syntax::read(line) else {
            let needs_bash = line.contains("&>");
            let needs_pipefail = needs_bash || line.replace("||", "").contains('|');
            return PreparedLine {
                text,
                needs_pipefail,
                has_bare_condition: false,
                needs_bash,
                is_wrapped: false,
            };
        };
        let needs_pipefail = syntax.pipes.iter().any(|pipe| !is_condition(pipe));
        let mut edits: Vec<(Range<usize>, String)> = Vec::new();
        for Range { start, end } in syntax.joint_redirections {
            edits.push((start..start + 1, " ".to_owned()));
            edits.push((end..end, " 2>&1".to_owned()));
        }
        let redirection_edits = edits.len();
        // A line that names the option decides about its pipes by itself.
        for pipe in syntax.pipes.iter().filter(|_| needs_pipefail && !line.contains("o pipefail")) {
            for (step, codes) in pipe.steps.iter().zip(harmless_codes(pipe)).filter(|it| !it.1.is_empty()) {
                let Range { start, end } = step.span;
                edits.push((start..start, "{ ".to_owned()));
                // Before `||`, a group would ignore its own `set -e`.
                let joint = if step.words.is_empty() { ";" } else { " ||" };
                edits.push((end..end, format!("{joint} case $? in (0|{codes}) ;; (*) exit;; esac; }}")));
            }
        }
        // The subshell would stay in the session, and so make the run wait for a daemon.
        if let Some(Range { start, end }) = syntax.background.filter(|_| !line.contains("setsid")) {
            edits.push((start..start, "{ ".to_owned()));
            edits.push((end..end, FAIL_AS_KILLED.to_owned()));
        }
        let is_wrapped = edits.len() > redirection_edits;
        edits.sort_by_key(|(range, _)| (range.start, range.end));
        for (range, new) in edits.into_iter().rev() {
            text.replace_range(range, &new);
        }
        let has_bare_condition = !needs_pipefail && !syntax.pipes.is_empty();
        PreparedLine { text, needs_pipefail, has_bare_condition, needs_bash: false, is_wrapped }
    }

    fn command(&self, shell: &OsStr, flags: &[&str], pipefail: bool) -> Vec<OsString> {
        let option: &[&str] = if pipefail { &["-o", "pipefail"] } else { &[] };
        let assignment = format!("{LINE_VARIABLE}={}", self.text);
        let evaluation = format!("eval \"unset {LINE_VARIABLE}; ${LINE_VARIABLE}\"");
        let (launcher, text): (&[&str], _) =
            if self.is_wrapped { (&[ENV, &assignment], &evaluation) } else { (&[], &self.text) };
        let mut argv = Vec::from_iter(launcher.iter().map(OsString::from));
        argv.push(shell.to_owned());
        argv.extend([flags, option, &["-c", text]].concat().into_iter().map(OsString::from));
        argv
    }

    fn without_pipefail(&self, shell: &OsStr) -> Result<Vec<OsString>, &'static str> {
        if self.needs_pipefail {
            return Err(NO_PIPEFAIL);
        }
        Ok(self.command(shell, &[], false))
    }
}

/// Whether the pipe only answers a question. A pipe that writes a file does work, even before `&&`.
fn is_condition(pipe: &Pipe<'_>) -> bool {
    let [first, .., last] = &pipe.steps[..] else { return false };
    let is_quiet = has_flag(last, 'q', &["quiet", "silent"]);
    // `dump | grep -v noise` is a filter, whatever follows it.
    let is_filter = last.output == Output::File || has_flag(last, 'v', &["invert-match"]);
    let asks = (runs(last, &SEARCHES) && (is_quiet || !is_filter))
        || (runs(last, &TESTS) && last.output != Output::File)
        || (runs(last, &["awk"]) && last.output != Output::File && last.words.concat().contains("exit"));
    runs(first, &PROCESS_LISTS) || (pipe.is_tested && asks && !pipe.steps.iter().any(|it| runs(it, &["tee"])))
}

fn has_flag(step: &Step<'_>, letter: char, names: &[&str]) -> bool {
    step.words.iter().any(|word| match word.strip_prefix("--") {
        Some(name) => names.contains(&name),
        None => word.starts_with('-') && word.contains(letter),
    })
}

/// For each step but the last, the pattern of the exit codes that are no failure, besides 0.
fn harmless_codes(pipe: &Pipe<'_>) -> impl Iterator<Item = &'static str> {
    let stops_early = |step| runs(step, &EARLY_READERS) || runs(step, &SEARCHES);
    let early_reader = pipe.steps.iter().rposition(stops_early).unwrap_or(0);
    let is_condition = is_condition(pipe);
    // 141 is the code after SIGPIPE.
    (0..pipe.steps.len() - 1).map(move |at| {
        match (runs(&pipe.steps[at], &SEARCHES), at < early_reader || runs(&pipe.steps[at], &["yes"])) {
            _ if is_condition => "*",
            (true, true) => "1|141",
            (true, false) => "1",
            (false, true) => "141",
            (false, false) => "",
        }
    })
}

fn runs(step: &Step<'_>, programs: &[&str]) -> bool {
    step.words.first().and_then(|word| word.rsplit('/').next()).is_some_and(|name| programs.contains(&name))
}

/// Whether a failure of this command may come from inside a pipe.
pub(super) fn has_strict_pipe(argv: &[OsString]) -> bool {
    let has_pipe = |it: &OsString| it.to_string_lossy().replace("||", "").contains('|');
    argv.iter().any(|it| it == "pipefail") && argv.iter().any(has_pipe)
}

/// Warns of a syntax error in a line, which a scheduler would otherwise find at night. `argv` is its [`command`].
/// This only warns, because a line can change the syntax as it runs, with `shopt -s extglob`.
pub(super) fn check_syntax(line: &str, argv: &[OsString]) {
    let shell = &argv[if argv[0] == ENV { 2 } else { 0 }];
    let check = Command::new(shell).args(["-n", "-c", line]).env_remove("BASH_ENV").output();
    if let Some(output) = check.ok().filter(|output| !output.status.success()) {
        let cause = input::message::clean(String::from_utf8_lossy(&output.stderr).trim());
        say(format!("warning: the line after -c has a syntax error, so its runs may fail: {cause}"));
    }
}

/// A crontab asks for each of its lines, so the answers are kept. A shell that is missing may still come.
fn has_pipefail(shell: &OsStr) -> bool {
    static ANSWERS: Mutex<BTreeMap<OsString, bool>> = Mutex::new(BTreeMap::new());
    let mut answers = ANSWERS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(answer) = answers.get(shell) {
        return *answer;
    }
    if Path::new(shell).is_absolute() && !Path::new(shell).exists() {
        return false;
    }
    // bash would run the script in BASH_ENV, although no lease is held yet.
    let probe = Command::new(shell).args(["-o", "pipefail", "-c", ":"]).env_remove("BASH_ENV").output();
    probe.is_ok_and(|output| *answers.entry(shell.to_owned()).or_insert(output.status.success()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The exit code and the output of a crontab's line.
    fn result(line: &str) -> (i32, String) {
        let argv = crontab_command(line, "/bin/sh").unwrap();
        let folder = tempfile::tempdir().unwrap();
        let output = Command::new(&argv[0]).args(&argv[1..]).current_dir(&folder).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    }

    #[test]
    fn failure_in_a_pipe_or_before_a_joint_redirection_counts() {
        for line in [
            "(exit 7) | cat > out",
            "(exit 7) | cat > out && echo moved",
            "(exit 7) | grep -v x | cat",
            "(exit 7) | head -n 1 # a | grep -q b",
            "{ echo a; exit 7; } | grep a > out && echo moved",
            "{ { echo a; exit 7; } | grep a; } > out && echo moved",
            "rows=$( (exit 7) | cat) && echo used",
            "for a in 1; do case $a in 1|2) (exit 7) | cat;; esac; done",
            "((exit 7) | cat > out && echo moved) 2>&1",
            "rows=`(exit 7) | cat` && echo used",
            "{ (echo a; exit 7) | grep -v x && echo done; } > out",
            "(set -e; (exit 7); echo continued) | head -n 5",
            "(echo a; exit 7) | tee out | grep -q a && echo ok",
            "{ (echo a; exit 7) | grep -v noise && echo ok; } >&2",
            "(echo a; exit 7) | grep -q a",
            "eval '(exit 7) | cat'",
            "f() { (exit 7) | cat; }; f",
            "sh -c 'exit 7' &>> log",
            "yes | grep -q y && sh -c 'exit 7'&>log | cat",
        ] {
            assert_eq!(result(line), (7, String::new()), "{line}");
        }
        assert_eq!(result("echo 1&>log; ls missing &>>log; wc -l <log").1, "2\n");
    }

    #[test]
    fn conditions_and_filters_act_as_in_sh() {
        for line in [
            "yes | grep -q y || echo restart",
            "yes | grep -q y",
            "(yes | /bin/grep -q y) || echo restart; echo a | cat",
            "if { echo a; false; } | grep a >/dev/null; then echo found | cat; fi",
            "! yes | grep -q y && echo absent | cat; :",
            "echo -n a | od -c",
            "yes | sh -c 'read a' && echo next",
            "yes | grep -q y >> /dev/stderr || echo restart",
            "(yes | grep -m 1 y >/dev/null || echo restart) >&2",
            "n=$(pgrep -x no-such-app | wc -l) && echo $n",
            "if (echo a; false) | awk '{ exit 0 }'; then echo up; fi",
            "seq 100000 | sed 1q",
            "n=`echo a | grep b | wc -l` && echo $n # pipefail",
            "echo a && echo b & ",
            "yes | awk '{ exit }' && echo present",
            "echo a | grep b | wc -l && echo counted",
            "first=$(yes | grep y | head -n 1) && echo \"$first $(false | cat) `echo a | cat`\"",
            "echo {a,b} 'c\\td' $((1|2)) ${A:-|} '|' \\| \"&>\" ü | cat",
        ] {
            let output = Command::new("/bin/sh").args(["-c", line]).output().unwrap();
            assert_eq!(result(line), (0, String::from_utf8(output.stdout).unwrap()), "{line}");
        }
    }

    #[test]
    fn line_without_work_in_a_pipe_is_left_alone() {
        for line in ["a && b", "ps ax | grep -q a || b", "[ $(ps ax | grep a | wc -l) -gt 2 ] || b"] {
            assert_eq!(crontab_command(line, "/bin/sh").unwrap(), ["/bin/sh", "-c", line]);
        }
        assert_eq!(crontab_command("a | b", "/bin/fish").unwrap(), ["/bin/fish", "-c", "a | b"]);
    }

    proptest! {
        #[test]
        fn preparation_only_adds_to_any_line(
            line in r#"(grep |head |case | in |esac |if |fi |\[\[ | \]\]|&>|[ü1a=$|&;<>(){}'"`#\\ \n]){0,24}"#
        ) {
            let text = PreparedLine::of(&line).text;
            let mut rest = text.chars();
            prop_assert!(line.chars().filter(|it| *it != '&').all(|old| rest.any(|new| new == old)));
        }
    }
}
