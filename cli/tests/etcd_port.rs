//! The commands that start the etcd port, and those that show or restore its keys.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Output, Stdio};

use serde_json::{Value, json};
use support::etcd::{Gateway, code};

use crate::cluster::dev::tenure;

/// A process that serves until this is dropped.
struct Running {
    child: Child,
    /// The first line of its stdout.
    first_line: String,
    /// The rest of the line of its stderr that names the etcd port.
    urls: String,
}

impl Running {
    fn start(words: &[&str], data: &Path, prefix: &str) -> Running {
        let mut command = tenure(words, &["--data", data.to_str().unwrap(), "--until-stdin-ends"]);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let first_line = BufReader::new(child.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines().map(Result::unwrap);
        let urls = lines.find_map(|line| line.strip_prefix(prefix).map(str::to_owned)).unwrap();
        Running { child, first_line, urls }
    }

    fn serve(data: &Path) -> Running {
        let words = ["serve", "--dev", "--listen", "127.0.0.1:0", "--etcd-listen", "127.0.0.1:0"];
        Running::start(&words, data, "etcd API on ")
    }

    fn gateways(&self) -> Vec<Gateway> {
        let gateway = |url: &str| Gateway::at(url.strip_prefix("http://").unwrap().parse().unwrap());
        self.urls.split(',').map(gateway).collect()
    }

    fn run(&self, words: &[&str]) -> Output {
        done(words, &["--endpoints", self.first_line.strip_prefix("listening on ").unwrap()])
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // This closes its stdin first.
        let _ = self.child.wait();
    }
}

fn done(words: &[&str], more: &[&str]) -> Output {
    let output = tenure(words, more).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    output
}

#[test]
fn dev_cluster_announces_its_etcd_ports_and_keeps_them() {
    let folder = tempfile::tempdir().unwrap();
    let start = || Running::start(&["dev-cluster", "--etcd"], folder.path(), "export ETCDCTL_ENDPOINTS=");
    let cluster = start();
    let (urls, gateways) = (cluster.urls.clone(), cluster.gateways());
    assert_eq!(gateways.len(), 3);
    let list = gateways[2].done("cluster/member/list", &json!({}));
    assert_eq!(list["members"][0]["clientURLs"], json!(urls.split(',').collect::<Vec<_>>()));
    drop(cluster);
    assert_eq!(start().urls, urls);
}

#[test]
fn restore_keeps_a_lock_and_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name).to_str().unwrap().to_owned();
    let old = Running::serve(&folder.path().join("old"));
    let gateway = &old.gateways()[0];
    let answers =
        [gateway.grant(1), gateway.grant(2), gateway.put("lock", "a", 1), gateway.put("plain", "b", 0)];
    assert_eq!(answers.each_ref().map(code), [0; 4]);
    let shown = old.run(&["get", "etcd/0000000000000001", "--namespace", "etcd", "--json"]).stdout;
    assert_eq!(
        serde_json::from_slice::<Value>(&shown).unwrap()["keys"],
        json!({"count": 1, "first": ["lock"]})
    );
    old.run(&["backup", &path("backup")]);

    for (name, flags, kept) in [("kept", &[][..], 1), ("discarded", &["--discard-grants"], 0)] {
        let words = ["restore", &path("backup"), "--data", &path(name), "--allow-volatile-data", "--json"];
        let output = done(&words, flags);
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!((&summary["ended"], &summary["kept"]), (&json!(2 - kept), &json!(kept)));
        assert_eq!(String::from_utf8(output.stderr).unwrap().contains("have keys"), kept > 0);
        let new = Running::serve(&folder.path().join(name));
        let gateway = &new.gateways()[0];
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
        tenure(&["config", "check", file.to_str().unwrap()], &[]).output().unwrap()
    };
    let refused = check("");
    let text = String::from_utf8([refused.stdout, refused.stderr].concat()).unwrap();
    assert!(refused.status.code() == Some(2) && text.contains("Set tls.cert"), "{text}");
    assert!(check("insecure_plain_listener = true").status.success());
}
