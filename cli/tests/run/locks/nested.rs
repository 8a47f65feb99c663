//! A `tenure run` inside another.

use support::{Server, until};

use crate::common::locks::{JOB, finish, holder, is_free, json, next_token, start, waiter, words};
use crate::common::runs::{Journal, RunProcess};

#[test]
fn nested_run_is_refused_at_once() {
    let node = Server::start();
    for (outer, inner) in [
        ("a", "-E 75 a"),
        ("a", "b -- $T run a"),
        ("a b", "b c"),
        ("--slots 2 gpu", "--slots 2 gpu"),
        ("caf\u{e9}", "cafe\u{301}"),
    ] {
        let ended = start(&node, outer, &format!("$T run {inner} -- echo ran")).ends_as("failed", 2);
        assert!(
            ended.stderr.contains("error[held]: ") && ended.stderr.contains("--reuse"),
            "{}",
            ended.stderr
        );
        assert_eq!(ended.output(), "");
    }
}

#[test]
fn same_name_in_another_namespace_or_cluster_is_not_nested() {
    let (node, other) = (Server::start(), Server::start());
    let script = format!("$T run --namespace n a -- true && $T run --endpoints {} a -- true", other.address);
    start(&node, "a", &script).ends_as("succeeded", 0);
}

#[test]
fn reuse_goes_on_under_the_same_token_and_releases_nothing() {
    let node = Server::start();
    let script = "$T run b -- $T run --reuse a -- sh -c 'echo $TENURE_LEASE $TENURE_TOKEN; exit 7'; \
                  echo $?; $T check a $TENURE_TOKEN >/dev/null";
    let token = next_token(&node);
    assert_eq!(start(&node, "--reuse a", script).ends_as("succeeded", 0).output(), format!("a {token}\n7"));
    assert!(is_free(&node, "a"));
}

#[test]
fn reuse_acquires_only_the_missing_leases() {
    let node = Server::start();
    let script = "$T run --reuse c a b -- sh -c 'echo $TENURE_TOKENS'; $T list | cut -f1";
    let a = next_token(&node);
    let output = format!("{} {a} {}\na", a + 1, a + 2);
    assert_eq!(start(&node, "a", script).ends_as("succeeded", 0).output(), output);
    let script = "$T run --reuse --slots 2 gpu -- printenv TENURE_SLOT; $T run x -- printenv TENURE_SLOT";
    assert_eq!(start(&node, "--slots 2 gpu", script).ends_as("failed", 1).output(), "0");
}

#[test]
fn reuse_checks_the_token() {
    let node = Server::start();
    let script =
        "TENURE_HELD=\"${TENURE_HELD%%\ta\t*}\tb\t${TENURE_HELD#*\ta\t}\" $T run --reuse b -- echo ran";
    assert_eq!(start(&node, "a", script).ends_as("failed", 1).output(), "");
}

#[test]
fn reusing_command_ends_with_the_outer_lease() {
    let (node, journal) = (Server::start(), Journal::new());
    let run = start(&node, "a", &format!("$T run --reuse a -- sh -c '{}'", journal.script()));
    until("it runs", || !journal.tokens().is_empty());
    json(&node, "revoke a --now", 0);
    run.ends_as("terminated", 1);
    assert!(journal.writers().is_empty());
}

#[test]
fn inherited_environment_outside_the_tree_waits_in_line() {
    let node = Server::start();
    let token = next_token(&node);
    let outer = start(&node, "--holder outer a", &JOB.replace("$TENURE_LEASE", "\"$TENURE_HELD\""));
    until("it runs", || outer.stdout().contains(&format!("\ta\t{token}\t")));
    let mut command = node.command(&words("run --json --reuse a -- printenv TENURE_TOKEN"));
    let outsider = RunProcess::of(command.env("TENURE_HELD", outer.stdout()));
    until("it waits", || outsider.stderr().contains(&format!("held by \"outer\" under token {token} for ")));
    finish(outer);
    assert_eq!(outsider.ends_as("succeeded", 0).output(), (token + 1).to_string());
}

#[test]
fn only_a_wait_for_a_lower_name_warns() {
    let node = Server::start();
    let _middle = holder(&node, "m");
    for (outer, warns) in [("a", false), ("z", true)] {
        let stderr = waiter(&node, outer, "$T run m -- true").stderr();
        assert_eq!(stderr.contains("deadlock"), warns, "{stderr}");
    }
}
