//! `restore --host`. tests/system/install has the system service, JWTs and PostgreSQL.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use support::done;
use support::folder::{exits, until};

use crate::common::managed::{Managed, refuses};
use crate::common::steps::killed_at_each_step;

const SETTINGS: &str = r#"
[backup]
folder = "../backups"
every = "1s"

[[auth.bindings]]
ca = "site.crt"
common_name = "patroni"
role = "reader"
namespace = "db"
name = "patroni"
"#;

/// A cluster whose only member has stopped. `saved` has just its client CA's key.
fn lost_cluster() -> Managed {
    let cluster = Managed::init("--cluster-name localhost");
    let path = |name| cluster.folder.path(name);
    let first = cluster.start(0);
    done(cluster.operator("token create app --role app -n prod --access-file app.json"));
    drop(first);
    done(cluster.folder.command("init other"));
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    fs::write(path("0/site.crt"), params.self_signed(&key).unwrap().pem() + &key.serialize_pem()).unwrap();
    fs::write(path("0/tenure.toml"), cluster.read("0/tenure.toml") + SETTINGS).unwrap();
    let _first = cluster.start(0);
    until("a backup", || !backups(&cluster).is_empty());
    fs::create_dir(path("saved")).unwrap();
    fs::copy(path("0/ca/client.key"), path("saved/client.key")).unwrap();
    cluster
}

fn backups(cluster: &Managed) -> Vec<PathBuf> {
    let entries = fs::read_dir(cluster.folder.path("backups")).into_iter().flatten();
    entries
        .map(|it| it.unwrap().path())
        .filter(|it| it.extension().is_some_and(|end| end == "backup"))
        .collect()
}

/// The new member takes the old one's client port, so the cluster's name leads to it.
fn restore(cluster: &Managed, machine: usize, flags: &str) -> Command {
    let [_, peer] = cluster.addresses(machine);
    cluster.folder.command(&format!(
        "restore backups --host 127.0.0.1 --address {peer} --folder {machine} --allow-volatile-data {flags}"
    ))
}

fn with_file(cluster: &Managed, file: &str, line: &str) -> Command {
    let mut command = cluster.operator(line);
    command.env("TENURE_ACCESS_FILE", file);
    command
}

#[test]
fn access_files_outlast_two_restores() {
    let cluster = lost_cluster();
    let saved = fs::read_to_string(backups(&cluster)[0].with_extension("toml")).unwrap();
    assert!(!saved.contains("PRIVATE KEY") && !saved.contains("first_token"), "{saved}");
    for machine in [1, 2] {
        let output = exits(0, restore(&cluster, machine, "--from saved --keep-tokens"));
        assert!(output.contains("patroni") && !output.contains("warning"), "{output}");
        let _member = cluster.start(machine);
        done(with_file(&cluster, &format!("{machine}/operator/admin.json"), "members resume-grants"));
        done(with_file(&cluster, "app.json", &format!("claim app/{machine}")));
        done(with_file(&cluster, &format!("{machine}/operator/admin.json"), "token list"));
        let id = cluster.json("status")["cluster"].as_str().unwrap().to_owned();
        until("backups resume", || {
            backups(&cluster).iter().filter(|it| it.to_string_lossy().contains(&id)).count() > 1
        });
        if machine == 2 {
            cluster.invite("--servers 1");
            let mut old_member = cluster.join(0);
            old_member.arg("--if-needed");
            refuses(1, old_member, "another cluster");
            done(cluster.join(3));
            assert!(cluster.read("3/tenure.toml").contains("patroni"));
        }
    }
}

#[test]
fn restore_without_keys_gives_a_working_operator() {
    let cluster = lost_cluster();
    assert!(exits(0, restore(&cluster, 1, "")).contains("must be replaced"));
    assert_ne!(cluster.read("1/ca/client.crt"), cluster.read("0/ca/client.crt"));
    let _member = cluster.start(1);
    assert_eq!(done(with_file(&cluster, "1/operator/admin.json", "token list")).lines().count(), 1);
    let repeat = "token create app --role app -n prod --access-file app.json --if-needed";
    refuses(1, with_file(&cluster, "1/operator/admin.json", repeat), "another CA");
}

#[test]
fn doubtful_restore_is_refused() {
    let cluster = lost_cluster();
    refuses(2, restore(&cluster, 1, "--from other"), "not the key of the backup's CA");
    refuses(2, restore(&cluster, 1, "--from typo"), "has no ca/client.key");
    refuses(2, cluster.folder.command("restore backups --host localhost"), "the whole cluster");
    refuses(2, cluster.folder.command("restore saved --host 127.0.0.1"), "no automatic backup");
    for (time, cause) in [(1_i64, "different clusters"), (9_999_999_999, "clock")] {
        fs::write(cluster.folder.path(&format!("backups/tenure-{:032x}-{time}.backup", 7)), "").unwrap();
        refuses(2, restore(&cluster, 1, ""), cause);
    }
    assert!(!cluster.folder.path("1").exists());
}

#[test]
fn misspelt_setting_is_not_saved() {
    let cluster = lost_cluster();
    let _member = cluster.start(0);
    let edit = "[miror]\npostgres = \"postgres://u:sesame@db/a\"\n[limits]\ncommands = 77\n";
    fs::write(cluster.folder.path("0/tenure.toml"), cluster.read("0/tenure.toml") + edit).unwrap();
    let saved =
        || fs::read_to_string(backups(&cluster).iter().max().unwrap().with_extension("toml")).unwrap();
    until("the edit is saved", || saved().contains("commands = 77"));
    assert!(!saved().contains("sesame"));
}

#[test]
fn interrupted_restore_can_be_repeated() {
    let cluster = lost_cluster();
    let command = |_| {
        if cluster.folder.path("1").exists() {
            // The kill came after the rename, so the folder must be complete.
            let _member = cluster.start(1);
            done(with_file(&cluster, "1/operator/admin.json", "members resume-grants"));
            done(with_file(&cluster, "app.json", "claim app"));
            return cluster.folder.command("--version");
        }
        restore(&cluster, 1, "--from saved --keep-tokens")
    };
    assert!(killed_at_each_step(command, |_| ()) > 30);
}
