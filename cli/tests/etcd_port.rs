//! The commands that start the etcd port, and those that show or restore its keys.

use std::path::Path;

use serde_json::{Value, json};
use support::etcd::{Gateway, code};
use support::{Cluster, Process, Server, tenure};

/// The rest of the log's line that starts with `prefix`.
fn urls(process: &Process, prefix: &str) -> String {
    process.logged(prefix, 1).strip_prefix(prefix).unwrap().to_owned()
}

fn gateway(url: &str) -> Gateway {
    Gateway::at(url.strip_prefix("http://").unwrap().parse().unwrap())
}

fn serve(data: &Path) -> (Server, Gateway) {
    let server = Server::start_on(data, &["--etcd-listen", "127.0.0.1:0"]);
    let gateway = gateway(&urls(&server, "etcd API on "));
    (server, gateway)
}

#[test]
fn dev_cluster_announces_its_etcd_ports_and_keeps_them() {
    let folder = tempfile::tempdir().unwrap();
    let start = || Cluster::start(folder.path(), &["--etcd"]);
    let announced = |cluster: &Cluster| urls(&cluster.process, "export ETCDCTL_ENDPOINTS=");
    let cluster = start();
    let urls = announced(&cluster);
    let gateways: Vec<_> = urls.split(',').map(gateway).collect();
    assert_eq!(gateways.len(), 3);
    let list = gateways[2].done("cluster/member/list", &json!({}));
    assert_eq!(list["members"][0]["clientURLs"], json!(urls.split(',').collect::<Vec<_>>()));
    drop(cluster);
    assert_eq!(announced(&start()), urls);
}

#[test]
fn restore_keeps_a_lock_and_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name).to_str().unwrap().to_owned();
    let (old, gateway) = serve(&folder.path().join("old"));
    let answers =
        [gateway.grant(1), gateway.grant(2), gateway.put("lock", "a", 1), gateway.put("plain", "b", 0)];
    assert_eq!(answers.each_ref().map(code), [0; 4]);
    let shown = old.done(&["get", "etcd/0000000000000001", "--namespace", "etcd", "--json"]);
    assert_eq!(
        serde_json::from_str::<Value>(&shown).unwrap()["keys"],
        json!({"count": 1, "first": ["lock"]})
    );
    old.done(&["backup", &path("backup")]);

    for (name, flags, kept) in [("kept", &[][..], 1), ("discarded", &["--discard-grants"], 0)] {
        let words = ["restore", &path("backup"), "--data", &path(name), "--allow-volatile-data", "--json"];
        let output = tenure(&words).args(flags).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!((&summary["ended"], &summary["kept"]), (&json!(2 - kept), &json!(kept)));
        assert_eq!(String::from_utf8(output.stderr).unwrap().contains("have keys"), kept > 0);
        let (_new, gateway) = serve(&folder.path().join(name));
        assert_eq!((gateway.value("lock").is_some(), gateway.keep_alive(1)), (kept > 0, false));
        assert_eq!(gateway.value("plain").as_deref(), Some("b"));
    }
}

#[test]
fn etcd_port_beyond_loopback_needs_tls() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("tenure.toml");
    let check = |more: &str| {
        std::fs::write(&file, format!("data = \"d\"\netcd.listen = \"0.0.0.0:2379\"\n{more}")).unwrap();
        tenure(&["config", "check", file.to_str().unwrap()]).output().unwrap()
    };
    let refused = check("");
    let text = String::from_utf8([refused.stdout, refused.stderr].concat()).unwrap();
    assert!(refused.status.code() == Some(2) && text.contains("Set tls.cert"), "{text}");
    assert!(check("insecure_plain_listener = true").status.success());
}
