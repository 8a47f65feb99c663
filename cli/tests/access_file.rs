//! One file gives the command its endpoints, CA, namespace and token.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use serde_json::{Value, json};
use support::{Port, Process, Server, binary, done, init, said, tenure, until};

fn with_file(member: &Server, file: &str, line: &str) -> Command {
    let mut command = tenure(&Vec::from_iter(line.split(' ')));
    command.current_dir(&member.folder).env("TENURE_ACCESS_FILE", file);
    command
}

/// The first operator's file has no usable endpoint, because the test's member listens on port 0.
fn operate(member: &Server, line: &str) -> String {
    let mut command = with_file(member, "operator/admin.json", line);
    done(command.args(["--patience=20s", "--endpoints", &member.endpoint()])).trim().to_owned()
}

#[test]
fn file_serves_a_command_and_its_children_unless_it_is_wrong() {
    let member = Server::secured();
    operate(&member, "token create billing --role app -n prod --access-file app.json");
    let app = |line| with_file(&member, "app.json", line);
    let script = r#"cd / && "$0" check billing "$TENURE_TOKEN" >&2 && echo "$TENURE_NAMESPACE""#;
    assert_eq!(done(app("run billing -- sh -c").args([script, binary()])), "prod\n");
    assert!(done(app("whoami --token-file operator/admin.token")).starts_with("admin"));
    assert!(done(app("whoami --cert operator/admin.crt --key operator/admin.key")).starts_with("admin"));

    let refuses = |command: &mut Command, cause| {
        let (code, stderr) = said(command);
        assert!(code == Some(2) && stderr.contains(cause) && !stderr.contains("tenure-token"), "{stderr}");
    };
    refuses(app("get billing").env("TENURE_NAMESPACE", "test"), "\"prod\"");
    refuses(&mut with_file(&member, "operator/admin.token", "get a"), "JSON");
    refuses(&mut with_file(&member, "missing", "status --patience 1s"), "No such file");
    refuses(&mut with_file(&member, &fs::read_to_string(member.path("app.json")).unwrap(), "get a"), "path");
    fs::set_permissions(member.path("app.json"), fs::Permissions::from_mode(0o666)).unwrap();
    refuses(&mut app("get billing"), "chmod");
}

#[test]
fn holder_follows_a_new_token_but_not_a_new_namespace() {
    let member = Server::secured();
    let old = operate(&member, "token create billing --role app -n prod --access-file app.json");
    let script = "echo held; until [ -e end ]; do sleep 0.1; done";
    let mut run = Process::spawn(with_file(&member, "app.json", "run billing --ttl 1h -- sh -c").arg(script));
    assert_eq!(run.line().trim(), "held");
    let replace = |line: &str| {
        let id = operate(&member, &format!("token {line} --access-file new.json"));
        fs::rename(member.path("new.json"), member.path("app.json")).unwrap();
        id
    };
    replace("create billing --role app -n test");
    run.logged("namespace has changed", 1);
    let new = replace(&format!("rotate {old}"));
    operate(&member, &format!("token revoke {old}"));
    until("the new token is used", || {
        let list: Value = serde_json::from_str(&operate(&member, "token list --json")).unwrap();
        list["tokens"].as_array().unwrap().iter().any(|it| it["id"] == new && it["idle_ms"].is_u64())
    });
    fs::write(member.path("end"), "").unwrap();
    assert!(run.wait().success(), "{}", run.log());
}

#[test]
fn running_commands_follow_new_endpoints() {
    let member = Server::secured();
    operate(&member, "token create viewer --role operator --access-file new.json");
    let retired = Port::reserve();
    let current = fs::read_to_string(member.path("new.json")).unwrap();
    let old = current.replace(&member.endpoint(), &format!("https://{}", retired.address));
    // The copy has the mode of a secret.
    fs::copy(member.path("new.json"), member.path("app.json")).unwrap();
    fs::write(member.path("app.json"), old).unwrap();
    let spawn = |line| Process::spawn(with_file(&member, "app.json", line));
    let mut status = spawn("status --watch --interval 50ms --patience 1s");
    let mut job = spawn("run job --once-for key -- printenv TENURE_LEASE");
    status.logged("no endpoint could be reached", 1);
    job.logged("waiting for the cluster", 1);
    fs::rename(member.path("new.json"), member.path("app.json")).unwrap();
    assert!(job.wait().success(), "{}", job.log());
    assert_eq!(job.line().trim(), "job");
    assert!(status.line().starts_with("1\t"));
}

#[test]
fn offline_commands_do_not_wait_for_the_file() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("jobs"), "# tenure: a\n@daily true\n").unwrap();
    for line in ["version", "get --help", "crontab jobs --check --zone UTC"] {
        let mut command = tenure(&Vec::from_iter(line.split(' ')));
        let (code, stderr) = said(command.current_dir(&folder).env("TENURE_ACCESS_FILE", "missing"));
        assert!(code == Some(0) && !stderr.contains("waiting"), "{line}: {stderr}");
    }
}

#[test]
fn first_operator_gets_the_endpoints_of_all_voters() {
    let parent = tempfile::tempdir().unwrap();
    let endpoints = |host| {
        let folder = init(&parent.path().join(host), &["--host", host, "--voters", "1=a:1,2=b:1,3=c:1"]);
        let file = fs::read(folder.join("operator/admin.json")).unwrap();
        serde_json::from_slice::<Value>(&file).unwrap()["endpoints"].take()
    };
    assert_eq!(endpoints("a"), json!(["https://a:7400", "https://b:7400", "https://c:7400"]));
    assert_eq!(endpoints("public"), json!(["https://public:7400"]), "the peers have a network of their own");
}
