//! Invalid command lines, with the real binary and no server. Each must exit with code 2, and name
//! the value, the limit and the remedy on stderr.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::Output;

use support::{binary, closed_pipe, program};

fn tenure<S: AsRef<OsStr>>(args: &[S]) -> Output {
    support::tenure(&[]).args(args).output().expect("the binary runs")
}

/// Runs a command, checks its exit code and that stdout is empty, and returns stderr.
fn fails<S: AsRef<OsStr>>(args: &[S], code: i32) -> String {
    let output = tenure(args);
    let stderr = String::from_utf8(output.stderr).expect("messages are UTF-8");
    assert_eq!(output.status.code(), Some(code), "{stderr}");
    assert!(output.stdout.is_empty(), "stdout is for data: {:?}", String::from_utf8_lossy(&output.stdout));
    assert!(!stderr.contains("panicked"), "{stderr}");
    stderr
}

fn assert_says(stderr: &str, parts: &[&str]) {
    for part in parts {
        assert!(stderr.contains(part), "{part:?} is not in {stderr:?}");
    }
}

#[test]
fn missing_command_prints_help() {
    assert_says(&fails::<&str>(&[], 2), &["claim", "extend", "release", "wait", "serve", "Usage"]);
}

#[test]
fn unknown_command_suggests_the_closest() {
    assert_says(&fails(&["exten"], 2), &["error[usage]: ", "'exten'", "'extend'"]);
    let stderr = fails(&["clam"], 2);
    assert!(
        stderr.find("'claim'") < stderr.find("'claimer'") && stderr.contains("'claim'"),
        "the nearest first: {stderr}"
    );
    let long = "x".repeat(500);
    assert!(fails(&[long.as_str()], 2).len() < 400, "a long command is truncated");
}

#[test]
fn synonym_suggests_our_command() {
    let stderr = fails(&["renew", "db/primary"], 2);
    assert!(stderr.contains("`tenure extend`") && !stderr.contains("revoke"), "{stderr}");
    assert_says(&fails(&["unlock", "a"], 2), &["`tenure release`"]);
}

#[test]
fn unknown_flag_suggests_the_closest() {
    assert_says(&fails(&["claim", "a", "--hodler", "h"], 2), &["error[usage]: ", "--hodler", "--holder"]);
}

#[test]
fn common_mistakes_get_a_remedy() {
    for subcommand in ["revoke", "pin"] {
        let stderr = fails(&[subcommand, "a", "--reason=drill"], 2);
        assert_says(&stderr, &["error[usage]: ", "--reason", "--why"]);
    }
    let stderr = fails(&["run", "x", "echo", "hi"], 2);
    let remedy = "`tenure run NAME -- COMMAND`";
    assert_says(&stderr, &["error[usage]: ", "\"echo\"", remedy]);
    let stderr = fails(&["run", "x", "--jsn", "--", "true"], 2);
    assert_says(&stderr, &["unknown flag '--jsn'"]);
}

#[test]
fn load_test_any_holder_requires_dev() {
    let stderr = fails(&["serve", "--juju", "--load-test-any-holder", "--data", "none"], 2);
    assert_says(&stderr, &["juju.load_test_any_holder", "(--load-test-any-holder)", "--dev"]);
}

#[test]
fn conflicting_flag_values_are_both_named() {
    let stderr = fails(&["claim", "a", "--ttl", "5s", "--ttl=6s"], 2);
    assert_says(&stderr, &["error[usage]: ", "--ttl", "\"5s\"", "\"6s\"", "once"]);
}

#[test]
fn repeated_flag_with_equal_values_is_accepted() {
    let args = ["claim", "a", "--ttl", "5s", "--json", "--ttl=5s", "--json", "--endpoints", "127.0.0.1:1"];
    let output = tenure(&args);
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let stderr = String::from_utf8(output.stderr).expect("UTF-8");
    assert_says(&stderr, &["error[unavailable]: ", "127.0.0.1:1"]);
}

#[test]
fn json_flag_prints_failures_on_stdout() {
    let output = tenure(&["get", "a", "--json", "--endpoints", "127.0.0.1:1"]);
    assert_eq!(output.status.code(), Some(3));
    let body: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(body["error"]["code"], "unavailable");
    let message = body["error"]["message"].as_str().expect("a sentence");
    assert_eq!(String::from_utf8_lossy(&output.stderr), format!("error[unavailable]: {message}\n"));
}

#[test]
fn json_flag_prints_usage_errors_on_stdout() {
    for (args, code) in [
        (&["claim", "a", "--ttl", "5", "--json"][..], "bad_ttl"),
        (&["get", "--json"][..], "usage"),
        (&["get", "a", "--json", "--nonsense"][..], "usage"),
        (&["list", "--json", "--prefix", "a", "--prefix", "b"][..], "usage"),
        (&["list", "--json", "--all-namespaces", "--namespace", "x"][..], "usage"),
    ] {
        let output = tenure(args);
        assert_eq!(output.status.code(), Some(2));
        let body: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
        assert_eq!(body["error"]["code"], code, "{args:?}");
        assert!(String::from_utf8_lossy(&output.stderr).starts_with(&format!("error[{code}]: ")));
    }
    // For `claimer`, `--json` names a file. For `run`, arguments after `--` belong to the command.
    fails(&["claimer", "--json", "file", "--nonsense"], 2);
    fails(&["run", "--nonsense", "--", "list", "--json"], 2);
}

#[test]
fn all_namespaces_conflicts_with_namespace() {
    for subcommand in ["list", "count"] {
        let stderr = fails(&[subcommand, "--all-namespaces", "--namespace", "x"], 2);
        assert_says(&stderr, &["error[usage]: ", "--all-namespaces", "cannot be used with", "--namespace"]);
    }
}

#[test]
fn duration_errors_state_forms_and_limits() {
    for wrong in ["5", "-5s", "0s", "0", "1e9h", "NaN", "", "25h", "100ms", "99999999999999999h"] {
        let stderr = fails(&["claim", "a", "--ttl", wrong], 2);
        assert_says(
            &stderr,
            &[
                "error[bad_ttl]: --ttl is ",
                wrong,
                "15s, 1m30s or 1500ms",
                "200ms to 24h0m0s",
                "minimum is 1s",
            ],
        );
    }
    assert_says(
        &fails(&["wait", "a", "--timeout", "5"], 2),
        &["--timeout is \"5\"", "no unit", "0s to 24h0m0s"],
    );
}

#[test]
fn invalid_names_are_explained_and_truncated() {
    for empty in ["", " ", "\t "] {
        assert_says(&fails(&["claim", empty], 2), &["error[bad_name]: <NAME> is ", "empty"]);
    }
    let stderr = fails(&["claim", &"n".repeat(300)], 2);
    assert_says(&stderr, &["error[bad_name]: ", "300 bytes", "limit is 256"]);
    assert!(!stderr.contains(&"n".repeat(65)), "cut at 64 characters");
    let stderr = fails(&["claim", "a", "--namespace", &"n".repeat(65)], 2);
    assert_says(&stderr, &["--namespace", "65 bytes", "limit is 64"]);
}

#[test]
fn forbidden_characters_are_reported_with_their_offset() {
    for (name, what) in [
        ("a\nb", "\\u{a} at byte 1"),
        ("ab\u{7f}", "\\u{7f} at byte 2"),
        ("é\u{202e}x", "\\u{202e} at byte 2"),
        ("a/../b", "\"..\" at byte 2"),
    ] {
        let stderr = fails(&["claim", name], 2);
        assert_says(&stderr, &["error[bad_name]: ", what]);
        let invisible = "remove control and invisible characters";
        assert_eq!(stderr.contains(invisible), !name.contains('/'), "{stderr}");
        assert_eq!(stderr.lines().count(), 1, "the name must not add a line: {stderr:?}");
        assert!(!stderr.contains('\u{202e}') && !stderr.contains('\u{7f}'), "escaped: {stderr:?}");
    }
    let stderr = fails(&["get", "a", "b\nc"], 2);
    assert_says(&stderr, &["'b\\nc'"]);
    let stderr = fails(&["claim", "a", "--value", &"v".repeat(5_000)], 2);
    assert_says(&stderr, &["error[too_large]: --value is ", "5000 bytes", "limit is 1024"]);
    let broken = [OsStr::new("claim"), OsStr::from_bytes(b"ab\xff")];
    assert_says(&fails(&broken, 2), &["error[bad_name]: ", "UTF-8 at byte 2"]);
}

#[test]
fn invalid_holder_names_flag_and_variable() {
    let stderr = fails(&["claim", "a", "--holder", ""], 2);
    assert_says(&stderr, &["--holder", "empty", "--holder or TENURE_HOLDER"]);
}

#[test]
fn invalid_holder_in_another_flag_names_that_flag() {
    for (args, flag) in [
        (&["transfer", "a", "--token", "1", "--instance", "1", "--to", ""][..], "--to"),
        (&["revoke", "a", "--heir", ""][..], "--heir"),
        (&["pin", "a", "--entity", ""][..], "--entity"),
        (&["unpin", "a", "--entity", ""][..], "--entity"),
    ] {
        let stderr = fails(args, 2);
        assert_says(
            &stderr,
            &[&format!("error[bad_name]: {flag} is \"\""), "empty", &format!("with {flag}")],
        );
        assert!(!stderr.contains("--holder"), "{stderr}");
    }
    let stderr = fails(&["list", "--holder", ""], 2);
    assert!(stderr.contains("give a holder with --holder") && !stderr.contains("TENURE_HOLDER"), "{stderr}");
}

#[test]
fn invalid_and_oversized_reasons_have_different_codes() {
    let stderr = fails(&["revoke", "a", "--why", "a\nb"], 2);
    assert_says(&stderr, &["error[bad_request]: --why is ", "at byte 1", "use one line"]);
    let long = "x".repeat(257);
    assert_says(&fails(&["pin", "a", "--why", &long], 2), &["error[too_large]: --why", "at most 256 bytes"]);
}

#[test]
fn malformed_endpoints_are_named_with_an_example() {
    for wrong in ["", "h:0", "h:70000", ":7400", "ftp://h:1", "a b:1", "127.0.0.1:7400,h:0"] {
        let stderr = fails(&["get", "a", "--endpoints", wrong], 2);
        assert_says(&stderr, &["error[bad_endpoint]: --endpoints is ", "127.0.0.1:7400"]);
    }
}

#[test]
fn invalid_or_misspelt_variables_are_named() {
    let run = |args: &[&str], name: &str, value: &str| {
        let mut command = support::tenure(&[]);
        command.env(name, value);
        let output = command.args(args).output().expect("the binary runs");
        (output.status.code(), String::from_utf8(output.stderr).expect("UTF-8"))
    };
    let (code, stderr) = run(&["get", "a"], "TENURE_ENDPOINTS", "bad:x");
    assert_eq!(code, Some(2));
    assert_says(&stderr, &["error[bad_endpoint]: TENURE_ENDPOINTS is \"bad:x\": "]);
    let (code, stderr) = run(&["get", "a", "--endpoints", "127.0.0.1:1"], "TENURE_NAMESPCE", "x");
    assert_eq!(code, Some(2));
    assert_says(&stderr, &["\"TENURE_NAMESPCE\"", "TENURE_NAMESPACE"]);
    let (code, stderr) = run(&["serve", "--dev"], "TENURE_LISTN", "127.0.0.1:0");
    assert_eq!(code, Some(2));
    assert_says(&stderr, &["error[usage]: ", "\"TENURE_LISTN\"", "TENURE_LISTEN"]);
}

#[test]
fn usage_line_omits_flags_set_by_variables() {
    let mut command = support::tenure(&[]);
    command.env("TENURE_ENDPOINTS", "127.0.0.1:1").env("TENURE_NAMESPACE", "n");
    let output = command.args(["release", "a"]).output().expect("the binary runs");
    assert_says(
        &String::from_utf8_lossy(&output.stderr),
        &["Usage: tenure release --token <TOKEN> <NAME>\n"],
    );
}

#[test]
fn tokens_are_decimal() {
    for wrong in ["x", "-1", "1.5", "0x10", "+1", "18446744073709551616", ""] {
        let stderr = fails(&["release", "a", "--token", wrong], 2);
        assert_says(&stderr, &["error[bad_number]: --token is ", "decimal"]);
    }
    assert_says(&fails(&["release", "a"], 2), &["--token"]);
    for subcommand in ["release", "extend"] {
        assert_says(
            &fails(&[subcommand, "a", "--token", "0"], 2),
            &["error[bad_number]: --token is \"0\"", "from 1 to ", "`claim` printed"],
        );
    }
    assert_says(&fails(&["check", "a", "0"], 2), &["<TOKEN> is \"0\"", "from 1 to "]);
}

#[test]
fn invalid_run_is_rejected_before_waiting() {
    assert_says(&fails(&["run", "j", "--", ""], 2), &["error[usage]: ", "empty", "nothing was claimed"]);
    for empty in ["", " "] {
        let stderr = fails(&["run", "j", "--health", empty, "--", "true"], 2);
        assert_says(&stderr, &["error[bad_request]: --health is ", "it is empty; give a shell command"]);
    }
    let slow = ["run", "j", "--ttl", "10s", "--health", "true", "--health-every", "1m", "--", "true"];
    assert_says(&fails(&slow, 2), &["error[bad_duration]: --health-every is 1m0s", "--ttl is 10s"]);
    for wrong in ["500ms", "5", "25h"] {
        let stderr = fails(&["run", "j", "--ttl", wrong, "--", "true"], 2);
        assert_says(&stderr, &["error[bad_ttl]: --ttl is ", wrong, "from 1s to 24h0m0s (1s: "]);
        assert!(!stderr.contains("200ms"), "{stderr}");
    }
}

#[test]
fn number_errors_state_the_range() {
    for (args, named, range) in [
        (&["watch", "--after", "-1"][..], "--after is \"-1\"", "from 0 to "),
        (&["wait", "a", "--after", "-1"][..], "--after is \"-1\"", "from 0 to "),
        (
            &["claim", "a", "--instance", "-1", "--seq", "1"][..],
            "--instance is invalid (value hidden)",
            "from 1 to ",
        ),
        (
            &["acquire", "a", "--instance", "0", "--seq", "1"][..],
            "--instance is invalid (value hidden)",
            "from 1 to ",
        ),
        (&["claim", "a", "--instance", "1", "--seq", "-1"][..], "--seq is \"-1\"", "from 0 to "),
        (
            &["release", "a", "--token", "1", "--instance", "-1"][..],
            "--instance is invalid (value hidden)",
            "from 1 to ",
        ),
        (&["check", "a", "-1"][..], "<TOKEN> is \"-1\"", "from 1 to "),
        (&["history", "--limit", "abc"][..], "--limit is \"abc\"", "from 1 to 1000,"),
        (&["history", "--limit", "-1"][..], "--limit is \"-1\"", "from 1 to 1000,"),
        (&["history", "--limit", "1001"][..], "--limit is \"1001\"", "from 1 to 1000,"),
    ] {
        assert_says(&fails(args, 2), &["error[bad_number]: ", named, range]);
    }
    assert_says(&fails(&["check", "a", "--jsn"], 2), &["error[usage]: unknown flag '--jsn'\n", "'--json'"]);
    assert_says(&fails(&["check", "a"], 2), &["<TOKEN>"]);
    assert_says(&fails(&["check", "a", "1", "--token", "2"], 2), &["--token", "cannot be used with"]);
}

#[test]
fn each_unreachable_endpoint_is_listed_with_its_cause() {
    let stderr = fails(&["get", "a", "--endpoints", "127.0.0.1:1,no-such-host.invalid:7400"], 3);
    assert_says(&stderr, &["error[unavailable]: ", "127.0.0.1:1 (", "no-such-host.invalid:7400 ("]);
}

#[test]
fn a_closed_pipe_ends_quietly() {
    let output = support::tenure(&["completions", "bash"]).stdout(closed_pipe()).output().expect("it runs");
    assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stderr).as_ref()), (Some(0), ""));
}

#[test]
fn completions_and_the_manual_come_from_the_same_definitions() {
    for shell in ["bash", "zsh", "fish"] {
        let output = tenure(&["completions", shell]);
        let script = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(
            output.status.success() && script.contains("claimer") && script.contains("endpoints"),
            "{shell}"
        );
    }
    let page = tenure(&["man"]);
    assert!(String::from_utf8_lossy(&page.stdout).contains(".TH"));
    let page = String::from_utf8_lossy(&tenure(&["man", "claim"]).stdout).into_owned();
    assert!(page.contains("TENURE_HOLDER"), "{page}");
    assert_says(&fails(&["man", "nothing"], 2), &["unknown command \"nothing\""]);
    assert_says(&fails(&["completions", "tcsh"], 2), &["bash"]);
}

#[test]
fn claimer_rejects_invalid_workloads() {
    for (args, parts) in [
        (vec!["claimer", "nothing"], vec!["\"nothing\"", "app/N"]),
        (vec!["claimer", "--leases", "0"], vec!["--leases 0", "1 to 1000000"]),
        (vec!["claimer", "--leases", "2", "a/0"], vec!["--leases", "cannot be used with"]),
        (vec!["claimer", "--scale-time", "0"], vec!["0.001 to 1000"]),
        (vec!["claimer", "--claimtime", "60"], vec!["--claimtime is \"60\"", "no unit"]),
        (vec!["claimer", "--hosts", "h h"], vec!["--hosts", "h h"]),
        (
            vec!["claimer", "--json", "/no/such/folder/x.json"],
            vec!["--json /no/such/folder/x.json", "cannot write"],
        ),
    ] {
        assert_says(&fails(&args, 2), &parts);
    }
}

#[test]
fn claimer_rejects_more_connections_than_open_files() {
    let script = r#"ulimit -n 500; exec "$0" claimer --leases 8000 --processes 1"#;
    let output = program("sh").args(["-c", script, binary()]).output().expect("it runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert_says(&stderr, &["24000 connections", "the limit is 500", "ulimit -n", "--processes"]);
}

#[test]
fn a_node_prints_its_settings() {
    let output = tenure(&["serve", "--print-config"]);
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success() && printed.contains("\nlog.level = \"info\"\n"), "{printed}");
    let output = tenure(&["serve", "--print-config", "--log-level", "warn", "--dev"]);
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(printed.contains("\nlog.level = \"warn\"\n"), "{printed}");
    assert!(printed.contains("\nallow_volatile_data = true\n"), "{printed}");
}

#[test]
fn config_check_lists_every_mistake_with_its_line() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("tenure.toml");
    let check = |text: &str| {
        std::fs::write(&file, text).expect("a file");
        let output = tenure(&["config".as_ref(), "check".as_ref(), file.as_os_str(), "--json".as_ref()]);
        let found: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
        let mistakes = found["mistakes"].as_array().expect("a list");
        (output.status.code(), mistakes.iter().map(|it| it["line"].as_u64()).collect::<Vec<_>>())
    };
    assert_eq!(check("data = \"d\"\nlog.level = \"warn\"\n"), (Some(0), vec![]));
    let wrong = "data = \"d\"\nlsten = 1\nlog.level = loud\nmember = 0\n\nstop.within = \"5\"\n";
    assert_eq!(check(wrong), (Some(2), vec![Some(2), Some(3), Some(4), Some(6)]));
}

#[test]
fn serve_explains_invalid_settings() {
    assert_says(&fails(&["serve"], 2), &["error[usage]: ", "--data"]);
    assert_says(&fails(&["serve", "--dev", "--listen", "0.0.0.0:0"], 2), &["error[usage]: ", "0.0.0.0:0"]);
    assert_says(
        &fails(&["serve", "--dev", "--config", "/no/such/file"], 2),
        &["error[usage]: ", "/no/such/file", "--config", "`tenure serve --print-config`"],
    );
    assert_says(&fails(&["serve", "--dev", "--log", "xml"], 2), &["error[usage]: ", "xml", "json"]);
}

#[test]
fn help_names_the_output_columns() {
    for (subcommand, columns) in [
        ("get", &["NAME", "TOKEN", "HOLDER", "REMAINING", "STATE", "VALUE"][..]),
        ("list", &["NAMESPACE", "NAME", "TOKEN", "HOLDER", "REMAINING", "STATE", "VALUE"]),
        ("history", &["NAME", "TOKEN", "HOLDER", "WHY", "REASON", "AGO", "REMAINED", "HELD"]),
        ("watch", &["REVISION", "NAME", "EVENT", "TOKEN", "DETAIL"]),
    ] {
        let help = String::from_utf8(tenure(&[subcommand, "--help"]).stdout).expect("UTF-8");
        let (_, text) = help.split_once("Columns: ").expect(&help);
        let (text, _) = text.split_once("Usage:").expect(&help);
        assert_says(text, columns);
    }
    let help = String::from_utf8(tenure(&["run", "--help"]).stdout).expect("UTF-8");
    assert_says(&help, &["TENURE_ENDPOINTS", "--timeout", "[alias: --wait]"]);
}
