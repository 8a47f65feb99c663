//! `tenure run -c`.

use support::{Server, said};

#[test]
fn whole_line_runs_once_and_any_part_can_fail_it() {
    let node = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let run =
        |line| said(node.command(&["run", "--once-for", "k", "job", "-c", line]).current_dir(&folder)).0;
    assert_eq!(run("(exit 7) | cat > out"), Some(7));
    assert_eq!(run("echo $TENURE_OCCURRENCE | cat > out"), Some(0));
    assert_eq!(run("true > out"), Some(0));
    assert_eq!(std::fs::read_to_string(folder.path().join("out")).unwrap(), "k\n");
}

#[test]
fn pipe_without_pipefail_causes_a_warning() {
    let node = Server::start();
    for (line, warns) in [("false | true", true), ("false || true", false)] {
        let (code, stderr) = said(node.command(&["run", "job", "-c", line]).env("PATH", "/nonexistent"));
        assert_eq!((code, stderr.contains("pipefail")), (Some(0), warns), "{stderr}");
    }
}

#[test]
fn flag_of_a_command_is_not_taken_for_a_line() {
    let node = Server::start();
    assert!(node.fails(&["run", "job", "gzip", "-c", "true"], 2).contains("-- is missing"));
    node.fails(&["run", "job", "-c", "true", "--", "true"], 2);
}

#[test]
fn scheduler_reports_a_syntax_error_at_its_start() {
    let node = Server::start();
    for (line, warns) in [("echo 'a", true), ("echo a", false)] {
        // The unknown zone ends the scheduler.
        let run = ["run", "job", "--repeat", "--cron", "@daily", "--zone", "Nowhere", "-c", line];
        assert_eq!(node.fails(&run, 2).contains("syntax error"), warns);
    }
}
