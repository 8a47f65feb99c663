//! Tests of CA rotation.

use auth::tls::{TlsFiles, client_port};

use super::*;
use crate::setup::init::{Init, Renew, init_operator};

fn made(parent: &Path) -> PathBuf {
    let folder = parent.join("tenure");
    let init = Init { folder: folder.clone(), hosts: vec!["localhost".parse().unwrap()], listen: None };
    init.cluster("alice", Default::default()).unwrap();
    folder
}

fn cas(folder: &Path, name: &str) -> Vec<String> {
    trusted(&folder.join(format!("ca/{name}.crt"))).unwrap()
}

/// Replaces the member and operator certificates in `folder` with new ones.
fn renew(folder: &Path, parent: &Path) {
    let (node, operator) = (parent.join("node"), parent.join("operator"));
    Renew { folder: node.clone(), member: 1, hosts: Vec::new(), old: None }.make(folder).unwrap();
    init_operator("alice", &operator, folder).unwrap();
    assert_eq!(
        cas(&node, "client"),
        cas(folder, "client"),
        "a folder created during rotation trusts both CAs"
    );
    for (from, name) in [(&node, "node/server"), (&node, "node/peer"), (&operator, "operator/alice")] {
        for end in ["crt", "key"] {
            let file = format!("{name}.{end}");
            fs::copy(from.join(&file), folder.join(&file)).unwrap();
        }
    }
}

#[test]
fn rotation_steps_are_repeatable_and_leave_the_new_cas() {
    let parent = tempfile::tempdir().unwrap();
    let folder = made(parent.path());
    let old = ["client", "peer"].map(|name| cas(&folder, name));
    for _ in 0..2 {
        add_authorities(&folder).unwrap();
        assert_eq!(cas(&folder, "client").len(), 2);
        assert_eq!(cas(&folder, "client")[0], old[0][0], "the old CA stays first");
    }
    let files = TlsFiles {
        binding_cas: Vec::new(),
        cert: folder.join("node/server.crt"),
        key: folder.join("node/server.key"),
        ca: Some(folder.join("ca/client.crt")),
    };
    assert!(client_port(files).is_ok(), "a member accepts a file with both CAs");
    for _ in 0..2 {
        switch_authorities(&folder).unwrap();
    }
    let refused = retire_authorities(&folder).unwrap_err();
    assert!(matches!(refused, InitError::StillOld { .. }), "{refused}");
    renew(&folder, parent.path());
    retire_authorities(&folder).unwrap();
    for (name, old) in ["client", "peer"].into_iter().zip(old) {
        let new = cas(&folder, name);
        assert!(new.len() == 1 && new != old, "{name}");
    }
    assert!(!folder.join(NEXT).exists());
    add_authorities(&folder).unwrap();
}

#[test]
fn out_of_order_step_changes_nothing() {
    let parent = tempfile::tempdir().unwrap();
    let folder = made(parent.path());
    let before = cas(&folder, "client");
    for step in [switch_authorities, retire_authorities] {
        assert!(matches!(step(&folder), Err(InitError::NoRotation { .. })));
    }
    assert_eq!(cas(&folder, "client"), before);
    add_authorities(&folder).unwrap();
    assert!(matches!(retire_authorities(&folder), Err(InitError::NotSwitched { .. })));
    switch_authorities(&folder).unwrap();
    assert!(matches!(add_authorities(&folder), Err(InitError::RotationInProgress { .. })));
}

#[test]
fn rotation_needs_no_old_ca_keys() {
    let parent = tempfile::tempdir().unwrap();
    let folder = made(parent.path());
    for name in ["client", "peer"] {
        fs::remove_file(folder.join(format!("ca/{name}.key"))).unwrap();
    }
    add_authorities(&folder).unwrap();
    switch_authorities(&folder).unwrap();
    renew(&folder, parent.path());
}

#[test]
fn new_ca_keeps_the_cluster_of_the_old_one() {
    let parent = tempfile::tempdir().unwrap();
    let (folder, other) = (made(parent.path()), made(&parent.path().join("other")));
    for end in ["crt", "key"] {
        // As after a recovery, where clients keep their CA.
        fs::copy(other.join(format!("ca/client.{end}")), folder.join(format!("ca/client.{end}"))).unwrap();
    }
    add_authorities(&folder).unwrap();
    for name in ["client", "peer"] {
        let clusters: Vec<_> =
            cas(&folder, name).iter().map(|ca| name_in(ca.as_bytes()).unwrap().cluster).collect();
        assert!(clusters.len() == 2 && clusters[0] == clusters[1], "{name}");
    }
}

#[test]
fn interrupted_step_resumes() {
    let parent = tempfile::tempdir().unwrap();
    let folder = made(parent.path());
    let old = fs::read(folder.join("ca/peer.crt")).unwrap();
    add_authorities(&folder).unwrap();
    // Simulate an interruption before the second file.
    fs::write(folder.join("ca/peer.crt"), old).unwrap();
    switch_authorities(&folder).unwrap();
    assert_eq!(cas(&folder, "peer").len(), 2);
}
