//! A cluster of the previous release finishes its upgrade by itself.

use std::time::Duration;

use lease::{CLUSTER_VERSION_KNOWN, CLUSTER_VERSION_SERVED};
use server::{Config, Flags, Server};
use support::{Node, program, until};

/// Starts a member on the data folder of the previous release. It waits for no five minutes.
fn start(postpones_upgrade: bool) -> Node {
    let folder = tempfile::tempdir().unwrap();
    let data = "../../tests/released/data/8572b9c2/snapshot.tar.gz";
    let mut unpack = program("tar");
    unpack.current_dir(env!("CARGO_MANIFEST_DIR")).args(["-xf", data, "-C"]).arg(folder.path());
    assert!(unpack.status().unwrap().success());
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
