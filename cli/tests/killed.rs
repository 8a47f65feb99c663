//! Kills `init`, `restore`, `recover` and a first start before each of their steps. The resulting
//! folder must either work or be rejected with a reason. Repeating the command must then succeed.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::common::steps::{
    assert_synced_before_commit, begins, killed_at_each_step, killed_server, try_serve,
};
use support::{Server, tenure};
use tempfile::TempDir;

const CLUSTER: &str = "000102030405060708090a0b0c0d0e0f";

fn temporary() -> TempDir {
    TempDir::new().expect("a temporary folder")
}

fn text(path: &Path) -> String {
    path.to_str().expect("UTF-8").to_owned()
}

/// The exit code of a claim that waits for the server to become ready.
fn claim(server: &Server, name: &str) -> Option<i32> {
    server.tenure(&["claim", name, "--holder", "h2", "--patience", "20s"]).status.code()
}

/// Returns true if the server rejects the folder as incomplete. Otherwise checks that the lease
/// `held` is still protected.
fn is_refused(data: &str, step: u32) -> bool {
    match try_serve(&["serve", "--data", data]) {
        Ok(server) => {
            assert_eq!(claim(&server, "held"), Some(1), "step {step}: the cluster started empty");
            false
        }
        Err((code, stderr)) => {
            assert_eq!(code, Some(1), "step {step}: {stderr}");
            assert!(stderr.contains("is incomplete"), "step {step}: {stderr}");
            true
        }
    }
}

/// Returns a backup and the data folder of a stopped node with the lease `held`.
fn ended(folder: &Path) -> (String, String) {
    let mut node = Server::start_in(TempDir::new_in(folder).expect("a temporary folder"));
    node.done(&["claim", "held", "--holder", "h1", "--ttl", "1h"]);
    let backup = text(&folder.join("backup"));
    node.done(&["backup", &backup]);
    node.kill();
    // Dropping the node deletes its folder.
    let data = folder.join("old");
    fs::rename(node.path("data"), &data).expect("it exists");
    (backup, text(&data))
}

/// Kills `command` at each of its steps. Its argument is the folder to fill.
fn is_whole_or_refused(command: impl Fn(&str) -> Vec<String>, was_there: bool) {
    let folder = temporary();
    let data = |step: u32| text(&folder.path().join(step.to_string()));
    let words = |data: &str| command(data);
    let run_on = |data: &str| {
        let words = words(data);
        tenure(&words.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let mut refused = 0;
    let steps = killed_at_each_step(
        |step| {
            if was_there {
                fs::create_dir(data(step)).expect("it is not there");
                fs::set_permissions(data(step), fs::Permissions::from_mode(0o700)).expect("it is ours");
            }
            run_on(&data(step))
        },
        |step| {
            let data = data(step);
            let is_untouched =
                fs::read_dir(&data).map_or(true, |mut entries| was_there && entries.next().is_none());
            // An untouched folder is the same as if the command had never run.
            let is_half = is_untouched || is_refused(&data, step);
            refused += u32::from(!is_untouched && is_half);
            let (begins, stderr) = begins(run_on(&data), step % 8 == 0);
            assert_eq!(begins, is_half, "step {step}: {stderr}");
        },
    );
    assert!(refused > 20 && steps > refused, "{refused} of {steps} steps left an incomplete folder");
    assert!(!is_refused(&data(steps + 1), steps + 1), "the last run completed");
}

#[test]
fn killed_restore_is_rejected_or_complete() {
    let folder = temporary();
    let (backup, _) = ended(folder.path());
    let words = |data: &str| {
        ["restore", &backup, "--allow-volatile-data", "--data", data].map(str::to_owned).to_vec()
    };
    is_whole_or_refused(words, true);
}

#[test]
fn killed_recover_is_rejected_or_complete() {
    let folder = temporary();
    let (_, old) = ended(folder.path());
    let words = |data: &str| {
        ["recover", &old, "--allow-volatile-data", "--sole-survivor", "--data", data]
            .map(str::to_owned)
            .to_vec()
    };
    is_whole_or_refused(words, false);
}

#[test]
fn killed_init_leaves_nothing_that_starts() {
    let folder = temporary();
    let target = folder.path().join("tenure");
    let config = text(&target.join("tenure.toml"));
    let steps = killed_at_each_step(
        |_| tenure(&["init", &text(&target)]),
        |step| {
            if !target.exists() {
                let Err((code, stderr)) = try_serve(&["serve", "--config", &config]) else {
                    panic!("step {step}: it serves")
                };
                assert_eq!(code, Some(2), "step {step}: {stderr}");
                return;
            }
            // Only the last sync was missing.
            assert!(try_serve(&["serve", "--config", &config]).is_ok(), "step {step}");
            fs::remove_dir_all(&target).expect("it exists");
        },
    );
    assert!(steps > 40, "{steps}");
    let left: Vec<_> = fs::read_dir(folder.path()).expect("it exists").collect();
    assert_eq!(left.len(), 1, "temporary folders are removed: {left:?}");
}

#[test]
fn interrupted_first_start_resumes_without_the_flag() {
    let folder = temporary();
    for step in 1..1_000 {
        let data = folder.path().join(step.to_string());
        let shown = text(&data);
        let plain = ["serve", "--cluster", CLUSTER, "--member", "1", "--data", &shown];
        let first = [&plain[..], &["--first-start"]].concat();
        if let Some(server) = killed_server(&first, step)
            && server.tenure(&["claim", "a", "--holder", "h1", "--patience", "2s"]).status.success()
        {
            assert!(step > 20, "{} steps", step - 1);
            return;
        }
        let has_identity = data.join("identity.toml").exists();
        match try_serve(&plain) {
            Ok(server) => {
                assert!(has_identity, "step {step}: it bootstrapped without --first-start");
                assert_eq!(claim(&server, "b"), Some(0), "step {step}");
            }
            Err((_, stderr)) => {
                assert!(!has_identity && stderr.contains("--first-start"), "step {step}: {stderr}");
                assert!(try_serve(&first).is_ok(), "step {step}");
            }
        }
    }
    panic!("the first start never completed");
}

#[test]
fn folder_is_synced_before_it_is_marked_complete() {
    let folder = temporary();
    let (backup, old) = ended(folder.path());
    let unmarks = |step: &str, paths: &[&Path]| step == "remove" && paths[0].ends_with("unfinished");
    let data = folder.path().join("a/b/restored");
    let restore = tenure(&["restore", &backup, "--allow-volatile-data", "--data", &text(&data)]);
    assert_synced_before_commit(restore, folder.path(), unmarks);
    let data = folder.path().join("recovered");
    let recover =
        tenure(&["recover", &old, "--allow-volatile-data", "--sole-survivor", "--data", &text(&data)]);
    assert_synced_before_commit(recover, folder.path(), unmarks);
    let target = folder.path().join("c/tenure");
    let is_put = |step: &str, paths: &[&Path]| step == "rename" && paths[1] == target;
    assert_synced_before_commit(tenure(&["init", &text(&target)]), folder.path(), is_put);
}
