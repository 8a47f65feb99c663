//! Invitations and `join`. tests/system/install has the system service and the renewals.
// promise:access-control

use std::fs;

use nix::sys::signal::Signal;
use support::folder::{exits, until};
use support::{Process, Server, done, serve};

use crate::common::managed::{Managed, refuses};
use crate::common::steps::killed_at_each_step;

#[test]
fn cluster_grows_and_replaces_voters() {
    let cluster = Managed::init("");
    let _first = cluster.start(0);
    cluster.invite("--voters 3");
    done(cluster.join(1));
    let second = cluster.start(1);
    assert!(cluster.json("status").to_string().contains("voters_missing"));
    // A new invitation counts the observer of the old one.
    cluster.invite("--voters 3");
    done(cluster.join(2));
    refuses(1, cluster.join(3), "used up");
    let mut create =
        Process::spawn(&mut cluster.operator("token create app --role app -n prod --access-file app.json"));
    assert!(cluster.json("status").to_string().contains("unreachable"));
    let third = cluster.start(2);
    assert!(create.wait().success());
    cluster.await_voters(&["1", "2", "3"]);
    until("the invitation is deleted", || done(cluster.operator("members invite --list")).is_empty());
    for event in ["as member 2", "Promote({2, 3})"] {
        until(event, || cluster.read("0/audit.jsonl").contains(event));
    }
    assert_eq!(cluster.read("app.json").matches("https://").count(), 3);

    drop(second);
    fs::remove_dir_all(cluster.folder.path("1")).unwrap();
    cluster.invite("--servers 1");
    refuses(1, cluster.join(1), "address of member 2");
    cluster.invite("--replace 2");
    done(cluster.join(1));
    let _successor = cluster.start(1);
    cluster.await_voters(&["1", "3", "4"]);

    done(cluster.operator("members transfer-leadership 3"));
    cluster.invite("--replace 3");
    done(cluster.join(3));
    let _successor = cluster.start(3);
    cluster.await_voters(&["1", "4", "5"]);

    drop(third);
    let [removed, first] = [2, 0].map(|machine| format!("https://{}", cluster.addresses(machine)[0]));
    let mut create = cluster.operator("token create late --role auditor --access-file late.json");
    let mut admin: serde_json::Value = serde_json::from_str(&cluster.read("0/operator/admin.json")).unwrap();
    admin["endpoints"] = serde_json::json!([removed, first]);
    fs::write(cluster.folder.path("0/operator/admin.json"), admin.to_string()).unwrap();
    done(&mut create);
    assert!(!cluster.read("late.json").contains(&removed));
    for goal in ["--voters 3", "--replace 3"] {
        assert_eq!(done(cluster.operator(&format!("members invite {goal} --if-needed"))), "");
    }
}

#[test]
fn racing_machines_get_only_the_stated_uses() {
    let cluster = Managed::init("");
    let _first = cluster.start(0);
    cluster.invite("--voters 3");
    let joins = [1, 2, 3].map(|machine| Process::spawn(&mut cluster.join(machine)));
    let mut codes = joins.map(|mut join| join.wait().code());
    codes.sort();
    assert_eq!(codes, [0, 0, 1].map(Some));
    assert_eq!(done(cluster.operator("members list")).lines().count(), 3);
}

#[test]
fn ended_invitation_is_refused() {
    let cluster = Managed::init("");
    let first = cluster.start(0);
    cluster.invite("--voters 3 --expires 1s");
    until("it expires", || done(cluster.operator("members invite --list")).contains("expired"));
    refuses(1, cluster.join(1), "the invitation has expired");
    let token = done(cluster.operator("token create bob --role operator --out bob"));
    cluster.invite("--voters 3 --token-file bob");
    done(cluster.operator(&format!("token revoke {token}")));
    refuses(1, cluster.join(1), "the token that created");
    let id = cluster.invite("--voters 3");
    done(cluster.operator("backup backup"));
    done(cluster.operator(&format!("members invite --revoke {id}")));
    refuses(1, cluster.join(1), "revoked");
    for event in ["create invitation", "revoke invitation", "there is no invitation"] {
        until(event, || cluster.read("0/audit.jsonl").contains(&format!("{event} {id}")));
    }

    drop(first);
    done(cluster.folder.command(&format!(
        "restore backup --from 0 --folder 2 --allow-volatile-data --address {}",
        cluster.addresses(0)[1]
    )));
    let _restored = cluster.start(2);
    refuses(1, cluster.join(1), "revoked");
    cluster.invite("--voters 3");
    let _others = [1, 3].map(|machine| {
        done(cluster.join(machine));
        cluster.start(machine)
    });
    cluster.await_voters(&["1", "2", "3"]);
}

#[test]
fn secret_goes_only_to_the_cluster() {
    let cluster = Managed::init("");
    let first = cluster.start(0);
    done(cluster.operator("token create team --role operator -n prod --out team"));
    refuses(1, cluster.operator("members invite --voters 3 --token-file team"), "forbidden");
    cluster.invite("--voters 3");
    let text = cluster.read("invitation");
    for (flags, cause) in
        [("--address a:1 --token", "secret"), ("--host a --invitation-file", "a file's path")]
    {
        let output = exits(2, cluster.folder.command(&format!("join {flags} {text}")));
        assert!(output.contains(cause) && !output.contains(&text[18..50]), "{output}");
    }

    drop(first);
    done(cluster.folder.command(&format!("init 2 --host 127.0.0.1 --listen {}", cluster.addresses(0)[0])));
    // The real CA's certificate is public, so a chain may end with it.
    for (extra, cause) in [(String::new(), "another CA"), (cluster.read("0/ca/client.crt"), "UnknownIssuer")]
    {
        fs::write(cluster.folder.path("2/node/server.crt"), cluster.read("2/node/server.crt") + &extra)
            .unwrap();
        let _other = cluster.start(2);
        let mut join = cluster.join(1);
        join.args(["--patience", "100ms"]);
        refuses(3, join, cause);
    }

    let _open = Server::spawn(serve(&cluster.folder.path("0")).arg("--insecure-no-authentication"));
    refuses(1, cluster.operator("members invite --voters 3"), "authentication");
}

#[test]
fn interrupted_join_keeps_its_use_and_its_id() {
    let cluster = Managed::init("");
    let _first = cluster.start(0);
    cluster.invite("--voters 3");
    assert!(killed_at_each_step(|_| cluster.join(1), |_| ()) > 30);
    done(cluster.join(2));
    let _others = [1, 2].map(|machine| cluster.start(machine));
    cluster.await_voters(&["1", "2", "3"]);
}

#[test]
fn existing_cluster_gets_a_name() {
    let cluster = Managed::init("");
    let first = cluster.start(0);
    let output = exits(0, cluster.operator("token create early --role auditor --access-file early.json"));
    assert!(output.contains("join later"), "{output}");
    drop(first);
    let settings = cluster.read("0/tenure.toml").replace("[tls]", "[tls]\ncluster_name = \"localhost\"");
    fs::write(cluster.folder.path("0/tenure.toml"), settings).unwrap();
    let _first = cluster.start(0);
    cluster.invite("--servers 1");
    let misnamed = cluster.folder.command("join 2 --host LOCALHOST,127.0.0.1 --invitation-file invitation");
    refuses(1, misnamed, "the whole cluster");
    done(cluster.join(1));
    let _second = cluster.start(1);
    let named = [0, 1].map(|machine| cluster.addresses(machine)[0].replace("127.0.0.1", "https://localhost"));
    for endpoint in &named {
        done(cluster.operator(&format!("list --endpoints {endpoint}")));
    }
    done(cluster.operator("token create late --role auditor --access-file late.json"));
    let endpoints = input::access::AccessFile::parse(cluster.read("late.json").as_bytes()).unwrap().endpoints;
    assert_eq!(endpoints.len(), 3);
    assert_eq!(endpoints[0], named[0]);
}

#[test]
fn invitation_names_the_host_of_a_reloaded_certificate() {
    let cluster = Managed::init("");
    let first = cluster.start(0);
    done(cluster.folder.command("init renewed --renew --node 1 --from 0 --host localhost,127.0.0.1"));
    for file in fs::read_dir(cluster.folder.path("renewed/node")).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), cluster.folder.path("0/node").join(file.file_name())).unwrap();
    }
    first.signal(Signal::SIGHUP);
    first.logged("loaded new certificates", 1);
    cluster.invite("--servers 1");
    let address = cluster.addresses(0)[0].replace("127.0.0.1", "localhost");
    let digits: Vec<_> = address.bytes().map(|byte| format!("{byte:02x}")).collect();
    assert!(cluster.read("invitation").contains(&digits.concat()), "it does not name {address}");
    done(cluster.join(1));
}

#[test]
fn cluster_name_is_never_a_peer_address() {
    let folder = support::folder::Folder::new();
    let init = |hosts: &str| {
        folder.command(&format!("init --managed --cluster-name lease.example:443 --host {hosts}"))
    };
    refuses(2, init("lease.example"), "the whole cluster");
    refuses(2, init("a.example --voters 1=lease.example:7401"), "the whole cluster");
    done(init("lease.example,a.example"));
    assert!(fs::read_to_string(folder.path("tenure/tenure.toml")).unwrap().contains("1=a.example:7401"));
    let admin = input::access::AccessFile::read(&folder.path("tenure/operator/admin.json")).unwrap();
    assert_eq!(admin.endpoints, ["https://lease.example:443", "https://a.example:7400"]);
    assert!(
        exits(0, folder.command("init other --managed --host lease.example,a.example"))
            .contains("--cluster-name")
    );
}

#[test]
fn host_that_java_refuses_causes_a_warning() {
    let output = exits(0, support::folder::Folder::new().command("init --host a_1.example,a-1.example"));
    assert!(output.contains("TLS to a_1.example") && !output.contains("TLS to a-1"), "{output}");
}

#[test]
fn repeat_with_if_needed_changes_nothing() {
    let cluster = Managed::init("--if-needed");
    let _first = cluster.start(0);
    let init = |host| cluster.folder.command(&format!("init 0 --managed --host {host} --if-needed"));
    assert_eq!(done(init("127.0.0.1")), "");
    refuses(1, init("b.example"), "another --host");

    cluster.invite("--servers 1 --if-needed");
    assert_ne!(done(cluster.join(1).arg("--if-needed")), "");
    assert_eq!(done(cluster.operator("members invite --servers 1 --if-needed")), "");
    for invitation in [cluster.read("invitation"), String::new()] {
        fs::write(cluster.folder.path("invitation"), invitation).unwrap();
        assert_eq!(done(cluster.join(1).arg("--if-needed")), "");
    }
    fs::remove_dir_all(cluster.folder.path("1/data")).unwrap();
    let mut without_data = cluster.join(1);
    without_data.arg("--if-needed");
    refuses(2, without_data, "no invitation");

    for flags in [
        "--out token --lease b --lease a --expires 1h",
        "--out one --lease bu\u{308}ro",
        "--access-file app.json",
    ] {
        let create = |namespace| {
            cluster.operator(&format!("token create app --role app -n {namespace} {flags} --if-needed"))
        };
        let id = done(create("prod"));
        assert_eq!(done(create("prod")), "");
        refuses(1, create("test"), "another --namespace");
        done(cluster.operator(&format!("token revoke {id}")));
        refuses(1, create("prod"), "revoked");
    }
    assert_eq!(done(cluster.operator("token list")).lines().count(), 4);
}
