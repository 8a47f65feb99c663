//! Copies of the members' folders run at other addresses, beside the originals.

use support::{Cluster, Port, Server, done, folder_in_memory, program, tenure, until};

/// The output of a command at one member, whatever its exit code.
fn printed(cluster: &Cluster, id: u64, command: &str) -> String {
    let endpoint = cluster.member(id).clients.to_string();
    let output = tenure(&[command, "--endpoints", &endpoint]).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn clones_are_reported_and_cause_no_election() {
    let folder = folder_in_memory();
    let mut cluster = Cluster::start(folder.path(), &[]);
    until("all are ready", || (1..=3).all(|id| cluster.is_ready(id)));
    let copy = |id: u64| folder.path().join(format!("clone-{id}"));
    for id in 1..=3 {
        cluster.stop(id);
        done(program("cp").arg("-a").arg(cluster.data(id)).arg(copy(id)));
        cluster.start_by_hand(id);
        until("all are ready", || (1..=3).all(|id| cluster.is_ready(id)));
    }
    assert!(!printed(&cluster, 1, "status").contains("two processes"), "a restart is no duplicate");
    let term = || cluster.readyz(cluster.leader())["term"].clone();
    let term_before = term();
    assert!(!term_before.is_null());

    let clones = [1, 2, 3].map(|id| {
        let port = Port::reserve();
        let mut serve = tenure(&["serve", "--dev", "--listen", "127.0.0.1:0"]);
        serve.arg("--config").arg(cluster.data(id).with_extension("toml"));
        serve.arg("--peer-listen").arg(port.address.to_string());
        (Server::spawn(serve.arg("--data").arg(copy(id))), port)
    });
    for id in 1..=3 {
        let report = format!("two processes are member {id}");
        until("status reports the clone", || printed(&cluster, 1, "status").contains(&report));
        until("doctor reports the clone", || printed(&cluster, 1, "doctor").contains(&report));
    }
    // This lease outlasts several election timeouts of the clones.
    cluster.done(&["claim", "db", "--ttl", "5s"]);
    cluster.done(&["wait", "db"]);
    assert_eq!(term(), term_before);

    drop(clones);
    until("the report ends", || !printed(&cluster, 1, "status").contains("two processes"));
}
