//! A cluster of the previous release finishes its upgrade by itself.

use std::path::Path;
use std::time::{Duration, Instant};

use lease::{CLUSTER_VERSION_KNOWN, CLUSTER_VERSION_SERVED};
use member::config::{Config, Flags};
use server::Server;
use support::{Database, Node, program, until};

fn unpack(name: &str, folder: &Path) {
    let archive = format!("{}/../../tests/released/data/8572b9c2/{name}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    assert!(program("tar").args(["-xf", &archive, "-C"]).arg(folder).status().unwrap().success());
}

/// Starts a member on the data folder of the previous release. It waits for no five minutes.
fn start(postpones_upgrade: bool) -> Node {
    let folder = tempfile::tempdir().unwrap();
    unpack("snapshot", folder.path());
    let listen = Some("127.0.0.1:0".to_owned());
    let flags = Flags { dev: true, data: Some(folder.path().join("data")), listen, ..Flags::default() };
    let mut config = Config::load(&flags).unwrap();
    config.upgrade_after = Duration::from_secs(1);
    config.postpones_upgrade = postpones_upgrade;
    Node { server: Some(Server::start(&config).unwrap()), folder }
}

fn version(node: &Node) -> Option<u64> {
    node.get("/v1/hello").json()["cluster_version"].as_u64()
}

#[test]
fn upgrade_finishes_by_itself_unless_it_is_postponed() {
    let postponed = start(true);
    until("it serves", || postponed.server().status().serving);
    // Each of these takes longer than the postponed member would have needed.
    for _ in 0..2 {
        let node = start(false);
        until("the upgrade is finished", || version(&node) == Some(CLUSTER_VERSION_KNOWN.into()));
    }
    assert_eq!(version(&postponed), Some(CLUSTER_VERSION_SERVED.into()));
    assert!(postponed.get("/v1/status").text.contains("upgrade.postpone"));
    assert_eq!(postponed.post("/v1/upgrade", "{}").json()["cluster_version"], CLUSTER_VERSION_KNOWN);
}

#[test]
fn postponement_outlasts_the_restart_of_a_server_on_postgresql() {
    const AFTER: Duration = Duration::from_secs(6);
    let (database, folder) = (Database::start().unwrap(), tempfile::tempdir().unwrap());
    unpack("postgresql", folder.path());
    let mut restore = program("pg_restore");
    restore.args(["--no-owner", "--no-acl", "--dbname", &database.url()]).arg(folder.path().join("dump"));
    assert!(restore.status().unwrap().success());
    let [postponing, other] = [true, false].map(|postpones| {
        let node = Node::start_with(|config| {
            config.store = Some(database.url().parse().unwrap());
            (config.upgrade_after, config.postpones_upgrade) = (AFTER, postpones);
        });
        until("it serves", || node.server().status().serving);
        node
    });
    let started = Instant::now();
    until("the other server has run for long enough", || started.elapsed() > AFTER);
    assert_eq!(version(&other), Some(CLUSTER_VERSION_SERVED.into()));

    let stopped = Instant::now();
    postponing.stop();
    until("the upgrade is finished", || version(&other) == Some(CLUSTER_VERSION_KNOWN.into()));
    assert!(stopped.elapsed() > AFTER / 2, "{:?}", stopped.elapsed());
}
