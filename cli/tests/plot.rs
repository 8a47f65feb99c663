//! `tenure plot` and `tenure compare`, with real servers. Speed is not tested.

use serde_json::{Value, json};

use crate::common::plots::Folder;

const LOG: &str = r#"Some text, in which a lease was claimed in 5s.
   1.250s claimed  a0001/0 in 1.2s
   2.500s claimed  a0002/1 in 800µs
  31.300s extended a0001/0 held for 30s in 40ms
...
 125.000s lost     a0002/1 after 2m2s in 1m32.5s
 130.000s claim of "a0002" for "a0002/2" failed in 5s: lease operation timed out
"#;

#[test]
fn log_lines_are_counted_however_the_file_was_saved() {
    let folder = Folder::new();
    for log in [
        LOG.to_owned(),
        LOG.replace("claimed", "\x1b[01;31m\x1b[Kclaimed\x1b[m"),
        format!("\u{feff}{}", LOG.replace('\n', "\r\n")),
        LOG.replace('\n', "\r"),
        LOG.replace(' ', "\u{a0}"),
    ] {
        folder.write("log", log);
        assert_eq!(
            folder.json("plot --counts log"),
            json!({"claimed": 2, "extended": 1, "lost": 1, "failed": 1})
        );
    }
}

#[test]
fn figures_mark_faults_and_omit_missing_data() {
    let folder = Folder::new();
    folder.write("log", LOG);
    let files = ["plots/claims.svg", "plots/latency.svg"];
    assert_eq!(folder.json("plot log --name <b> --mark 1m=restart --json"), json!({"files": files}));
    let latency = folder.read("plots/latency.svg");
    for text in ["&lt;b&gt;: leases lost", "calls failed", "restart", "\n10 ms\n", "(s)"] {
        assert!(latency.contains(text), "{text}");
    }
    assert!(folder.run("plot log --out figure.png", 2).contains("SVG"));
}

#[test]
fn small_run_gets_the_articles_points_or_a_reason() {
    let folder = Folder::new();
    for (leases, has_points) in [(100, true), (99, false)] {
        let lines = (0..leases).map(|lease| format!("1.000s claimed a{lease}/0 in 2ms\n"));
        folder.write("log", lines.collect::<String>());
        let output = folder.command("plot log --article --out claims.svg").output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(folder.read("claims.svg").contains("Juju 2.5.1"), has_points, "{leases} leases");
        let is_explained = String::from_utf8_lossy(&output.stderr).contains("at least 100 leases");
        assert_eq!(is_explained, !has_points, "{output:?}");
    }
}

#[test]
fn axes_have_units_that_suit_their_values() {
    let folder = Folder::new();
    let sample = |seconds: u32, millis: u32| {
        json!({"seconds": seconds, "claimed": 1, "extended": 0, "lost": 0, "failed": 0,
            "claim_mean_ms": millis, "rss_bytes": 1_700_000_000})
    };
    let timeline =
        json!({"system": "a", "claim_times": [], "samples": [sample(1, 400), sample(3_600, 20_000)]});
    folder.write("run.json", json!({"timeline": timeline}).to_string());
    folder.run("plot run.json", 0);
    let figures = folder.read("plots/latency.svg") + &folder.read("plots/memory.svg");
    for text in ["\n500 ms\n", "\n20 s\n", "(min)", "(GB)"] {
        assert!(figures.contains(text), "{text}");
    }
    assert!(!figures.contains("k\n"), "{figures}");
}

#[test]
fn separate_runs_in_one_log_are_reported_and_not_joined() {
    let folder = Folder::new();
    let plot = |log: String| {
        folder.write("log", log);
        let output = folder.command("plot log --name x --out claims.svg").output().unwrap();
        assert!(output.status.success(), "{output:?}");
        (String::from_utf8(output.stderr).unwrap(), folder.read("claims.svg").matches("x, run ").count())
    };
    assert_eq!(plot(LOG.to_owned()), (String::new(), 0));
    let (warning, runs) = plot(LOG.repeat(2));
    assert!(warning.contains("2 separate runs") && warning.contains("line 9") && runs == 2, "{warning}");
    let (warning, runs) = plot(LOG.to_owned() + &LOG.replace("a000", "b000"));
    assert!(warning.contains("processes of one run") && runs == 0, "{warning}");
}

#[test]
fn unusable_input_is_a_usage_error() {
    let folder = Folder::new();
    let inputs: [(&[u8], &str); 4] = [
        (b"", "no calls"),
        (b"{\"timeline\":", "line 1"),
        (b"{\"bench\":\"claim\"}", "timeline"),
        (b"\xff\xfe1\0", "not UTF-8"),
    ];
    for (bytes, cause) in inputs {
        folder.write("input.txt", bytes);
        let stderr = folder.run("plot input.txt", 2);
        assert!(stderr.contains("input.txt") && stderr.contains(cause), "{stderr}");
    }
    folder.write("log", LOG);
    for line in ["plot missing", "plot log --mark soon", "plot log log --name one", "plot log --out log"] {
        folder.run(line, 2);
    }
    assert!(!folder.0.path().join("plots").exists());
}

#[test]
fn missing_peer_is_reported_before_any_run() {
    let folder = Folder::new();
    let output =
        folder.command("compare --systems raft-1,etcd").env("PATH", folder.0.path()).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{stderr}");
    assert!(
        stderr.contains("apt-get install etcd-server") && stderr.contains("--systems raft-1\n"),
        "{stderr}"
    );
}

mod slow {
    use super::*;

    #[test]
    fn ramp_stops_when_calls_fail() {
        let folder = Folder::new();
        let mut compare = folder.command("compare --systems raft-1 --leases 5000 --processes 2 --out .");
        let output = compare.env("TENURE_LIMITS_CONNECTIONS", "64").output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        let data: Value = serde_json::from_str(&folder.read("data.json")).unwrap();
        let result = &data["systems"][0];
        assert!(result["stopped"].is_string() && result["errors"].as_u64() >= Some(10), "{result}");
        assert!(folder.read("latency.svg").contains("calls failed"));
    }

    #[test]
    fn log_and_json_of_one_run_have_equal_counts() {
        let folder = Folder::new();
        folder.write(
            "log",
            folder.run("claimer --embedded --leases 5 --renewtime 500ms --duration 4s --json run.json", 0),
        );
        let counts = folder.json("plot --counts run.json");
        assert!(counts["claimed"] == 5 && counts["extended"].as_u64() > Some(0), "{counts}");
        assert_eq!(folder.json("plot --counts log"), counts);
    }
}
