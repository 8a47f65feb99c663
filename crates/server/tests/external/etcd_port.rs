//! The etcd port in a cluster of an earlier version.

use server::{Config, Flags, Server};
use support::etcd::{Gateway, code};
use support::{Node, program};

/// A status code of gRPC.
const FAILED_PRECONDITION: u64 = 9;

#[test]
fn old_cluster_names_the_upgrade_and_serves_after_it() {
    let mut node = Node { server: None, folder: tempfile::tempdir().unwrap() };
    let (folder, data) = (node.folder.path(), "../../tests/released/data/6/single.tar.gz");
    let mut unpack = program("tar");
    unpack.current_dir(env!("CARGO_MANIFEST_DIR")).args(["-xf", data, "-C"]).arg(folder);
    assert!(unpack.status().unwrap().success());
    let (config, any) = (Some(folder.join("tenure.toml")), Some("127.0.0.1:0".to_owned()));
    let flags = Flags { dev: true, config, listen: any.clone(), etcd_listen: any, ..Flags::default() };
    node.server = Some(Server::start(&Config::load(&flags).unwrap()).unwrap());
    let gateway = Gateway::of(node.server());
    for refused in [gateway.range("k"), gateway.put("k", "v", 0), gateway.grant(26)] {
        assert_eq!(code(&refused), FAILED_PRECONDITION);
        assert!(refused.text.contains("tenure members upgrade"), "{refused:?}");
    }
    assert_eq!(node.post("/v1/upgrade", "{}").status, 200);
    assert_eq!((code(&gateway.put("k", "v", 0)), gateway.value("k").as_deref()), (0, Some("v")));
}
