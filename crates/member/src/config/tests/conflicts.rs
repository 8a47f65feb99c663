//! Tests of settings that contradict each other.

use super::*;

#[test]
fn conflict_shows_both_values() {
    let error = Folder::new().load("data = \"d\"\nsession.ping_every = \"30s\"\n").unwrap_err().to_string();
    assert!(error.contains("at least twice"), "{error}");
    assert!(error.contains("session.dead_after is 40s (the default)"), "{error}");
    assert!(error.contains("session.ping_every is 30s (") && error.contains("tenure.toml:2:9)"), "{error}");
}

#[test]
fn audit_log_and_lease_log_must_differ() {
    let logs =
        |lease_log: &str| format!("data = \"d\"\n[audit]\nfile = \"a\"\nlease_log = \"{lease_log}\"\n");
    let error = Folder::new().load(&logs("a")).unwrap_err().to_string();
    for word in ["must differ", "tenure.toml:3:1)", "tenure.toml:4:1)"] {
        assert!(error.contains(word), "{word}: {error}");
    }
    assert!(Folder::new().load(&logs("b")).is_ok());
}

#[test]
fn etcd_port_needs_its_own_address() {
    let load = |port: u16, etcd_port: u16| {
        let ports = format!("listen = \"[::1]:{port}\"\netcd.listen = \"[::1]:{etcd_port}\"\n");
        Folder::new().load(&format!("data = \"d\"\n{ports}"))
    };
    let error = load(7400, 7400).unwrap_err().to_string();
    assert!(error.contains("etcd.listen must differ from listen") && error.contains("[::1]:7400"), "{error}");
    assert!(load(7400, 2379).is_ok() && load(0, 0).is_ok());
    let wildcard = "data = \"d\"\ninsecure_plain_listener = true\netcd.listen = \"0.0.0.0:7400\"\n";
    let error = Folder::new().load(wildcard).unwrap_err().to_string();
    assert!(error.contains("0.0.0.0:7400 and 127.0.0.1:7400"), "{error}");
}
