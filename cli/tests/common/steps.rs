//! Crash injection: kills a command before each of its file operations in turn.
//! `crates/os/src/failpoints.rs` counts these steps.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use support::{Server, tenure};

const KILLED_AT: &str = "TENURE_TEST_KILLED_AT";
const STEPS: &str = "TENURE_TEST_STEPS";

/// More steps than any command has, to bound the loop.
const STEPS_MAX: u32 = 1_000;

/// Kills a command before step 1, then before step 2, and so on until it completes. Calls `look`
/// after each kill. Returns the number of steps.
pub(crate) fn killed_at_each_step(mut command: impl FnMut(u32) -> Command, mut look: impl FnMut(u32)) -> u32 {
    for step in 1..STEPS_MAX {
        let output = command(step).env(KILLED_AT, step.to_string()).output().expect("the binary runs");
        if output.status.success() {
            return step - 1;
        }
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.signal(), Some(9), "step {step}: {said}");
        look(step);
    }
    panic!("the command did not complete in {STEPS_MAX} steps");
}

/// Whether a command accepts its input. Unless `is_whole` is set, it is killed before step 10 to
/// save time.
pub(crate) fn begins(mut command: Command, is_whole: bool) -> (bool, String) {
    if !is_whole {
        command.env(KILLED_AT, "10");
    }
    let Output { status, stderr, .. } = command.output().expect("the binary runs");
    let has_begun = status.success() || status.signal() == Some(9);
    (has_begun, String::from_utf8_lossy(&stderr).into_owned())
}

/// Starts a server on a free port. If it exits instead, returns its exit code and stderr.
pub(crate) fn try_serve(args: &[&str]) -> Result<Server, (Option<i32>, String)> {
    Server::try_spawn(serve(args))
}

/// Starts a server that is killed before one of its steps. Returns it if it listens by then.
pub(crate) fn killed_server(args: &[&str], step: u32) -> Option<Server> {
    Server::try_spawn(serve(args).env(KILLED_AT, step.to_string())).ok()
}

fn serve(args: &[&str]) -> Command {
    let mut command = tenure(args);
    command.args(["--listen", "127.0.0.1:0", "--log-level", "error", "--allow-volatile-data"]);
    if !args.contains(&"--config") {
        command.arg("--insecure-no-authentication");
    }
    command
}

/// The paths that a command has changed but not synced, according to its recorded steps.
#[derive(Default)]
struct DirtyPaths {
    files: BTreeSet<PathBuf>,
    /// Folders with changed entries.
    folders: BTreeSet<PathBuf>,
}

impl DirtyPaths {
    fn take(&mut self, step: &str, paths: &[&Path]) {
        let above = |path: &Path| path.parent().expect("an absolute path").to_owned();
        match (step, paths) {
            // Losing a temporary file is harmless.
            ("create", [path]) if path.extension().is_some_and(|end| end == "tmp") => {}
            ("create", [path]) => drop(self.folders.insert(above(path))),
            ("write", [path]) => drop(self.files.insert(path.to_path_buf())),
            ("sync", [path]) => {
                self.files.remove(*path);
                self.folders.remove(*path);
            }
            ("remove", [path]) => {
                self.files.retain(|file| !file.starts_with(path));
                self.folders.retain(|folder| !folder.starts_with(path));
                self.folders.insert(above(path));
            }
            ("rename", [from, to]) => {
                let renamed = |path: &PathBuf| match path.strip_prefix(from) {
                    Ok(rest) if rest.as_os_str().is_empty() => to.to_path_buf(),
                    Ok(rest) => to.join(rest),
                    Err(_) => path.clone(),
                };
                self.files = self.files.iter().map(renamed).collect();
                self.folders = self.folders.iter().map(renamed).collect();
                self.folders.extend([above(from), above(to)]);
            }
            _ => {}
        }
    }

    fn below(&self, root: &Path) -> Vec<&PathBuf> {
        self.files.iter().chain(&self.folders).filter(|path| path.starts_with(root)).collect()
    }
}

/// Runs a command, and checks that everything below `root` is synced both before the commit step
/// (identified by `is_last`) and at exit. A power loss then leaves either a complete folder or one
/// marked as incomplete.
pub(crate) fn assert_synced_before_commit(
    mut command: Command,
    root: &Path,
    is_last: impl Fn(&str, &[&Path]) -> bool,
) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let noted = folder.path().join("steps");
    let output = command.env(STEPS, &noted).output().expect("the binary runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let (mut unsynced, mut was_last) = (DirtyPaths::default(), false);
    for line in fs::read_to_string(&noted).expect("steps were noted").lines() {
        let mut words = line.split('\t');
        let (step, paths) = (words.next().unwrap_or_default(), words.map(Path::new).collect::<Vec<_>>());
        if is_last(step, &paths) {
            was_last = true;
            let left = unsynced.below(paths[0].parent().filter(|_| paths.len() == 1).unwrap_or(paths[0]));
            assert!(left.is_empty(), "not synced before {line:?}: {left:?}");
        }
        unsynced.take(step, &paths);
    }
    assert!(was_last, "the last step was not seen");
    assert!(unsynced.below(root).is_empty(), "not synced at the end: {:?}", unsynced.below(root));
}
