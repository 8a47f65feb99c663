//! `tenure-bench guard`: its timed rounds, exit codes and errors. Instruction counts need a release
//! build, so `../guard` tests them.

use std::process::Command;

use serde_json::Value;
use support::binary;

use crate::bench;

fn guard(old: &str, new: &str, flags: &str) -> Command {
    let mut command = bench(&["guard", old, new, "--json", "-"]);
    command.args(flags.split_whitespace());
    command
}

/// Checks the exit code, and returns the text and the JSON report.
fn run(command: &mut Command, code: i32) -> (String, Value) {
    let output = command.output().unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    (text, serde_json::from_slice(&output.stdout).unwrap_or_default())
}

#[test]
fn missing_valgrind_is_reported_with_remedies() {
    let (text, _) = run(guard(binary(), binary(), "").env("PATH", "/nonexistent"), 3);
    assert!(text.contains("install valgrind") && text.contains("--only times"), "{text}");
}

#[test]
fn other_files_are_usage_errors() {
    for path in ["/nonexistent", "Cargo.toml", "src", "/bin/true", "/bin/false"] {
        for (role, old, new) in [("OLD", path, binary()), ("NEW", binary(), path)] {
            let (text, _) = run(&mut guard(old, new, ""), 2);
            assert!(text.contains(&format!("{role} {path} is not a usable tenure binary")), "{text}");
        }
    }
}

mod slow {
    use super::*;

    #[test]
    fn timed_rounds_need_no_valgrind() {
        // The high threshold keeps the verdict independent of the machine's load.
        let mut command = guard(binary(), binary(), "--only times --runs 2 --holders 2 --threshold 1000");
        let (text, report) = run(command.env("PATH", "/nonexistent"), 0);
        let results = report["results"].as_array().unwrap();
        assert!(results.len() == 4 && report["passed"] == true, "{text}");
        for result in results {
            assert!(["old", "new"].iter().all(|side| result[side].as_f64() > Some(0.0)), "{result}");
        }
    }
}
