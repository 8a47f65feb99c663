//! End-to-end tests of Juju support: snapshot import and export, the load tool, and reports.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use support::{Server, binary, done, program, said, tenure, until};

const MODEL: &str = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";

/// Has a lease with 30 minutes left, an expired lease, an expired but pinned lease, and a pin
/// without a holder.
const SNAPSHOT: &str = "\
version: 1
entries:
  ? namespace: application-leadership
    model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
    lease: mysql
  : holder: mysql/0
    start: 0001-01-01T00:10:00Z
    duration: 1h0m0s
  ? namespace: application-leadership
    model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
    lease: over
  : holder: over/0
    start: 0001-01-01T00:00:00Z
    duration: 1m0s
  ? namespace: application-leadership
    model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
    lease: pinned
  : holder: pinned/3
    start: 0001-01-01T00:00:00Z
    duration: 1m0s
pinned:
  ? namespace: application-leadership
    model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
    lease: pinned
  : - machine-0
  ? namespace: application-leadership
    model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
    lease: redis
  : - machine-1
global-time: 0001-01-01T00:40:00Z
";

fn namespace() -> String {
    format!("application-leadership:{MODEL}")
}

fn file(folder: &Path, text: &str) -> String {
    let path = folder.join("state.bin");
    fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

fn lease(node: &Server, name: &str) -> Value {
    let text = node.done(&["get", name, "--namespace", &namespace(), "--json"]);
    serde_json::from_str(&text).unwrap()
}

#[test]
fn import_and_export_keep_the_remaining_time() {
    let node = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let snapshot = file(folder.path(), SNAPSHOT);
    assert_eq!(node.done(&["juju", "import", &snapshot]), "2\t2\t1\t0\n");
    let mysql = lease(&node, "mysql");
    assert_eq!(mysql["held"]["holder"], "mysql/0");
    let remaining = mysql["held"]["remaining_ms"].as_u64().unwrap();
    assert!((1_700_000..=1_800_000).contains(&remaining), "30 minutes must remain: {mysql}");
    assert_eq!(lease(&node, "pinned")["held"]["holder"], "pinned/3", "its pin keeps it");
    assert_eq!(lease(&node, "redis")["pins"][0]["entity"], "machine-1");
    assert_eq!(lease(&node, "over")["held"], Value::Null);

    let again = node.done(&["juju", "import", &snapshot, "--json"]);
    assert_eq!(again, "{\"claimed\":2,\"pins\":2,\"over\":1,\"refused\":0}\n");
    assert_eq!(
        lease(&node, "mysql")["held"]["token"],
        mysql["held"]["token"],
        "a second import keeps the token"
    );

    let exported = node.done(&["juju", "export"]);
    let other = Server::start();
    let exported = file(folder.path(), &exported);
    assert_eq!(other.done(&["juju", "import", &exported]), "2\t2\t0\t0\n");
    let there = lease(&other, "mysql")["held"]["remaining_ms"].as_u64().unwrap();
    assert!(there <= remaining && there > remaining - 60_000, "{there} of {remaining}");
    assert_eq!(other.done(&["count", "--all-namespaces"]), "2\n");
}

/// A controller ignores a snapshot with a wrong checksum.
#[test]
fn exported_snapshot_has_a_meta_json_that_a_controller_accepts() {
    let node = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let snapshots = folder.path().join("snapshots");
    let path = snapshots.to_str().unwrap();
    fs::create_dir(&snapshots).unwrap();
    node.done(&["juju", "import", &file(folder.path(), SNAPSHOT)]);
    let refused = node.fails(&["juju", "export", "--snapshots", path], 2);
    assert!(refused.contains("has no snapshot"), "{refused}");
    let servers = serde_json::json!({"Servers": [{"Suffrage": 0, "ID": "0", "Address": "10.0.0.1:17070"}]});
    for (id, term, index) in [("2-20-1", 2, 20), ("1-90-2", 1, 90)] {
        let meta = serde_json::json!({"Version": 1, "ID": id, "Term": term, "Index": index, "Configuration": servers});
        fs::create_dir(snapshots.join(id)).unwrap();
        fs::write(snapshots.join(id).join("meta.json"), meta.to_string()).unwrap();
    }
    let made = node.done(&["juju", "export", "--snapshots", path]);
    let made = Path::new(made.trim_end());
    let meta: Value = serde_json::from_slice(&fs::read(made.join("meta.json")).unwrap()).unwrap();
    assert_eq!(
        (&meta["Term"], &meta["Configuration"]),
        (&2.into(), &servers),
        "copied from the newest snapshot"
    );
    assert!(
        meta["Index"].as_u64().unwrap() > 20 && meta["ID"] == made.file_name().unwrap().to_str().unwrap()
    );
    let state = fs::read(made.join("state.bin")).unwrap();
    assert_eq!(meta["Size"], state.len());
    assert!(meta["CRC"].as_str().is_some_and(|crc| crc.len() == 12), "{meta}");
    let other = Server::start();
    assert_eq!(other.done(&["juju", "import", made.join("state.bin").to_str().unwrap()]), "2\t2\t0\t0\n");
    assert_eq!(fs::read_dir(&snapshots).unwrap().count(), 3, "no temporary folder remains");
}

#[test]
fn import_reports_conflicts_and_continues() {
    let node = Server::start();
    let folder = tempfile::tempdir().unwrap();
    node.done(&["claim", "mysql", "--holder", "mysql/9", "--namespace", &namespace(), "--ttl", "1h"]);
    let output = node.tenure(&["juju", "import", &file(folder.path(), SNAPSHOT)]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert_eq!(String::from_utf8(output.stdout).unwrap(), "1\t2\t1\t1\n");
    assert!(said.contains("\"mysql\" of application-leadership:") && said.contains("mysql/9"), "{said}");
}

#[test]
fn invalid_snapshot_imports_nothing() {
    let node = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let table = [
        (SNAPSHOT.replace("version: 1", "version: 2"), "snapshot version 2 not valid"),
        (
            SNAPSHOT.replace("entries:", "entrees:"),
            "line 2: unknown field \"entrees\"; expected one of version, entries",
        ),
        ("version: 1\nglobal-time: 0001-01-01T00:00:00Z\n".to_owned(), "nil entries not valid"),
        (SNAPSHOT.replace("holder: over/0", "holder: [over/0]"), "line 12: expected a single value"),
    ];
    for (text, words) in table {
        let said = node.fails(&["juju", "import", &file(folder.path(), &text)], 2);
        assert!(said.contains(words) && said.contains("nothing was imported"), "{said}");
    }
    assert_eq!(node.done(&["count", "--all-namespaces"]), "0\n");
    let missing = node.fails(&["juju", "import", "/nowhere/state.bin"], 2);
    assert!(missing.contains("the state.bin of a snapshot"), "{missing}");
}

#[test]
fn the_report_is_jujus_engine_report() {
    let node = Server::start();
    let report = node.done(&["report"]);
    assert!(report.starts_with("Dependency Engine Report\n\nmanifolds:\n"), "{report}");
    assert!(report.contains("\n  raft-leader-flag:\n"), "{report}");
}

/// Starts a node with Juju's API and no login limit, where any agent may claim for any holder.
fn juju_node() -> (Server, String) {
    let node = Server::start_with(
        &["--juju", "--load-test-any-holder"],
        &[("TENURE_JUJU_AGENT_RATELIMIT_MAX", "0")],
    );
    let port = node.port().to_string();
    (node, port)
}

/// A child's stdout, once it has ended.
trait ChildExt {
    fn wait_with_output_within(&mut self) -> Vec<u8>;
}

impl ChildExt for std::process::Child {
    fn wait_with_output_within(&mut self) -> Vec<u8> {
        let mut text = Vec::new();
        std::io::Read::read_to_end(self.stdout.as_mut().unwrap(), &mut text).unwrap();
        self.wait().unwrap();
        text
    }
}

#[test]
fn agent_extends_its_imported_lease() {
    let (node, port) = juju_node();
    let folder = tempfile::tempdir().unwrap();
    node.done(&["juju", "import", &file(folder.path(), SNAPSHOT)]);
    let token = lease(&node, "mysql")["held"]["token"].clone();
    let mut claimer =
        tenure(&["claimer", "--target", "juju", "--no-tls", "--hosts", "127.0.0.1", "--port", &port]);
    claimer.args([
        "--uuid",
        MODEL,
        "--claimtime",
        "10s",
        "--renewtime",
        "1s",
        "--sleep",
        "0s",
        "--duration",
        "3s",
    ]);
    let (code, said) = said(claimer.arg("mysql/0"));
    assert_eq!(code, Some(0), "{said}");
    assert_eq!(lease(&node, "mysql")["held"]["token"], token, "an extend keeps the token");
}

/// Starts a member with TLS, authentication and Juju's API.
fn secured_member() -> Server {
    Server::secured_with(&[("TENURE_JUJU_ENABLED", "true")])
}

/// Creates a token for the unit `mysql/0`, and returns its file.
fn unit_token(member: &Server) -> String {
    let token = member.path("mysql.token");
    let (code, words) = said(
        member
            .operator(&["token", "create", "mysql/0", "--role", "unit", "--namespace", &namespace()])
            .args(["--out", &token]),
    );
    assert_eq!(code, Some(0), "{words}");
    token
}

#[test]
fn blocked_call_describes_a_dead_member_plainly() {
    let member = secured_member();
    let (token, port) = (unit_token(&member), member.port().to_string());
    let claim = ["claim", "mysql", "--holder", "mysql/1", "--ttl", "5m", "--namespace", &namespace()];
    assert_eq!(said(&mut member.operator(&claim)).0, Some(0));
    let mut claimer = tenure(&["claimer", "--target", "juju", "--hosts", "localhost", "--port", &port]);
    claimer.args(["--uuid", MODEL, "--unit", "mysql/0", "--token-file", &token]);
    claimer.args(["--ca", &member.path("ca/client.crt")]);
    claimer.args(["--sleep", "0s", "--duration", "1m", "--json", "-"]);
    let mut claimer = claimer.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(claimer.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("blocking until released")));
    drop(member);
    let line = lines.find(|line| line.contains("blocking of")).unwrap();
    claimer.kill().unwrap();
    claimer.wait().unwrap();
    // The kernel resets the connection if the member had not read the call yet.
    assert!(line.ends_with("closed by the server") || line.ends_with("connection reset"), "{line}");
}

#[test]
fn invalid_load_test_flags_fail_immediately() {
    let fails = |args: &[&str]| {
        let (code, words) = said(tenure(&["claimer", "--target", "juju"]).args(args));
        assert_eq!(code, Some(2), "{words}");
        words
    };
    assert!(fails(&["--uuid", "f00"]).contains("--uuid \"f00\""));
    assert!(fails(&["--uuid", MODEL, "--claimtime", "2s"]).contains("Juju takes claims of 5 s to 300 s"));
    assert!(fails(&["--uuid", MODEL, "--ca", "/nowhere"]).contains("--ca"));
}

mod slow {
    use super::*;

    #[test]
    fn leadershipclaimer_script_runs_unchanged() {
        let (node, port) = juju_node();
        let folder = tempfile::tempdir().unwrap();
        // A wrapper supplies the program name and the port. The loop is from the article on Juju's load
        // test, with two processes instead of 100.
        let (tenure, go_on) = (binary(), "--duration 4s");
        let script =
            format!("#!/bin/sh\nexec {tenure} claimer --target juju --no-tls --port {port} {go_on} \"$@\"\n");
        // If this process wrote the file, another test's child could keep it open, which prevents an exec.
        let install = r#"printf %s "$0" > leadershipclaimer && chmod +x leadershipclaimer"#;
        done(program("sh").args(["-c", install, &script]).current_dir(&folder));
        let article = r#"
for i in `seq -f%02g 0 1`; do
    x="";
    for j in `seq -f%02g 0 1`; do
        for u in `seq 0 2 | shuf`; do
            x="$x a$i$j/$u"
        done
    done
    ./leadershipclaimer --quiet --host=$CONTROLLERS --uuid=$UUID \
	--claimtime=5s --renewtime=4.5s \
	--unit $UNIT --password $PASSWORD \
	$x >> claims.log &
done
wait
"#;
        let mut shell = program("bash");
        shell.args(["-c", article]).current_dir(folder.path());
        shell.envs([
            ("CONTROLLERS", "127.0.0.1,localhost"),
            ("UUID", MODEL),
            ("UNIT", "ul0/0"),
            ("PASSWORD", "sesame"),
        ]);
        let (_, said) = said(&mut shell);
        let log = fs::read_to_string(folder.path().join("claims.log")).unwrap();
        for lease in ["a0000", "a0001", "a0100", "a0101"] {
            assert!(log.contains(&format!("claimed  {lease}/")), "{log}{said}");
        }
        assert_eq!(said.matches("verdict   clean").count(), 2, "{said}");
        let known = lease(&node, "a0101");
        assert!(
            known["held"].is_object() || known["last_end"].is_object(),
            "the lease is visible to other protocols: {known}"
        );
    }

    /// Juju's leadership tracker behaves like this.
    #[test]
    fn holder_renews_at_half_time_and_reclaims_after_loss() {
        let (node, port) = juju_node();
        let mut claimer =
            tenure(&["claimer", "--target", "juju", "--no-tls", "--hosts", "127.0.0.1", "--port", &port])
                .args(["--uuid", MODEL, "--claimtime", "6s", "--sleep", "0s", "--duration", "40s", "mysql/0"])
                .stdout(Stdio::piped())
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
        let mut lines = BufReader::new(claimer.stdout.take().unwrap()).lines();
        // `--duration` ends the output, so this cannot hang.
        let mut next = |wanted: &str| {
            let line = lines.by_ref().map(Result::unwrap).find(|line| line.contains(wanted));
            let line = line.unwrap_or_else(|| panic!("never: {wanted}"));
            let since: f64 = line.trim_start().split("s ").next().unwrap().parse().unwrap();
            (since, line)
        };
        let namespace = namespace();
        let at = ["--namespace", &namespace];
        let take_away = || {
            let held = lease(&node, "mysql")["held"].clone();
            let token = held["token"].as_str().map(str::to_owned);
            token.map(|token| {
                node.tenure(
                    &[&["revoke", "mysql", "--why", "moved", "--now", "--token", &token], &at[..]].concat(),
                )
            })
        };

        let (claimed, line) = next("claimed leadership of");
        assert!(line.ends_with("renewing after 3s"), "{line}");
        let (extended, line) = next("extended leadership of");
        // The printed times are rounded to milliseconds.
        assert!(
            (2.99..6.0).contains(&(extended - claimed)),
            "must renew between half time and expiry: {line}"
        );

        // Give the lease to another holder. Retry, because the first may reclaim it in between.
        let other = [&["claim", "mysql", "--holder", "mysql/9", "--ttl", "1h"], &at[..]].concat();
        until("another has it", || {
            take_away();
            node.tenure(&other).status.success()
        });
        let (lost, _) = next("lost leadership of");
        assert!(lost > extended);
        assert!(next("denied in").1.ends_with("blocking until released"));
        take_away();
        assert!(next("blocking of").1.ends_with("attempting to claim"));
        next("claimed leadership of");
        assert_eq!(lease(&node, "mysql")["held"]["holder"], "mysql/0", "it leads again");
        claimer.kill().unwrap();
        claimer.wait().unwrap();
    }

    #[test]
    fn a_unit_logs_in_by_tls_with_its_token_as_the_password() {
        let member = secured_member();
        let (token, port) = (unit_token(&member), member.port().to_string());
        let flags = [
            "--target",
            "juju",
            "--hosts",
            "localhost",
            "--port",
            &port,
            "--uuid",
            MODEL,
            "--unit",
            "mysql/0",
        ];
        let pace = ["--claimtime", "10s", "--renewtime", "1s", "--sleep", "0s", "--duration", "3s"];
        let claim = |more: &[&str]| said(tenure(&["claimer"]).args(flags).args(pace).args(more));
        let ca = member.path("ca/client.crt");
        let (code, words) = claim(&["--token-file", &token, "--ca", &ca]);
        assert_eq!(code, Some(0), "{words}");
        let (code, words) = claim(&["--token-file", &token, "--ca", &member.path("ca/peer.crt")]);
        assert_eq!(code, Some(3), "the wrong CA must fail: {words}");
        let (code, words) = claim(&["--token-file", &token, "--ca", &ca, "redis/0"]);
        assert_eq!(code, Some(2), "{words}");
        assert!(
            words.contains("the claim of redis for redis/0: permission denied: log in as that"),
            "{words}"
        );
        let (code, words) = claim(&["--password", "sesame"]);
        assert_eq!(code, Some(3), "{words}");
        assert!(words.contains("invalid entity name or password"), "{words}");
    }

    #[test]
    fn holders_survive_a_node_restart() {
        let (mut node, port) = juju_node();
        let mut claimer =
            tenure(&["claimer", "--target", "juju", "--no-tls", "--hosts", "127.0.0.1", "--port", &port])
                .args([
                    "--uuid",
                    MODEL,
                    "--leases",
                    "4",
                    "--units",
                    "2",
                    "--claimtime",
                    "20s",
                    "--renewtime",
                    "1s",
                ])
                .args(["--sleep", "0s", "--duration", "8s", "--quiet", "--json", "-"])
                .stdout(Stdio::piped())
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
        let held = || node.done(&["count", "--namespace", &namespace()]).trim() == "4";
        until("all are held", held);
        node.kill();
        node.start_again();
        let output = claimer.wait_with_output_within();
        let json: Value = serde_json::from_slice(&output).unwrap();
        assert_eq!((&json["verdict"], &json["lost"]), (&"clean".into(), &0.into()), "{json}");
    }

    #[test]
    fn load_test_over_jujus_api_is_clean() {
        let output = tenure(&["claimer", "--embedded", "--target", "juju", "--uuid", MODEL])
            .args([
                "--leases",
                "5",
                "--units",
                "3",
                "--claimtime",
                "5s",
                "--renewtime",
                "1s",
                "--sleep",
                "0s",
            ])
            .args(["--duration", "6s", "--json", "-"])
            .output()
            .unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{said}");
        let json: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(
            (&json["verdict"], &json["held"], &json["lost"]),
            (&"clean".into(), &5.into(), &0.into()),
            "{said}"
        );
        assert_eq!(json["connections"], 15);
        assert!(json["extend_ms"]["max"].as_f64().unwrap() > 0.0, "{json}");
        assert!(said.contains("no tokens"), "{said}");
        for line in ["claimed leadership of \"a0000\" for \"a0000/", "denied in", "blocking until released"] {
            assert!(said.contains(line), "{line:?} not in {said}");
        }
    }
}
