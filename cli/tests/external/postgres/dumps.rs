//! `pg_dump` and `pg_restore` under running servers.
// promise:database-failover

use std::fs;

use support::Database;
use support::folder::{Folder, exits, until};

use super::{finding, leader_and_follower};

#[test]
fn servers_write_nothing_until_a_restore_has_finished() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    database.psql("CREATE DATABASE app").unwrap();
    let url = format!("postgres://postgres@127.0.0.1:{}/app", database.port());
    let restore = |section| database.run("pg_restore", &["-d", &url, "--section", section, "dump"]).unwrap();
    let tables = "TABLE tenure.about; TABLE tenure.log; TABLE tenure.servers; TABLE tenure.leaseholders_at";
    let rows = || database.run("psql", &["-XAt", "-d", &url, "-c", tables]).unwrap();
    let servers = <[_; 2]>::from(leader_and_follower(&folder, &url));
    let kept = servers[0].claim("kept");
    database.run("pg_dump", &["-d", &url, "--format=custom", "--file=dump"]).unwrap();
    let lost = servers[0].claim("lost");

    database.psql("DROP DATABASE app WITH (FORCE)").unwrap();
    database.psql("CREATE DATABASE app").unwrap();
    until("no server is ready", || servers.iter().all(|it| it.readiness()["ready"] == false));
    assert_eq!(
        database.run("psql", &["-XAt", "-d", &url, "-c", "SELECT to_regnamespace('tenure')"]).unwrap(),
        ""
    );
    restore("pre-data");
    restore("data");
    let dumped = rows();
    until("both servers log the reason", || {
        assert_eq!(rows(), dumped);
        servers.iter().all(|it| it.log().contains("pg_restore"))
    });
    for server in &servers {
        assert_eq!(server.readiness()["ready"], false);
        until("/readyz names the key", || server.get("/readyz").contains("log_pkey"));
    }
    fs::write(folder.path("tenure.toml"), format!("store.url = \"{url}\"")).unwrap();
    let doctors = || [servers[0].command("doctor"), folder.command("doctor --config tenure.toml")];
    for (severity, message) in doctors().map(|doctor| finding(doctor, "database")) {
        assert!(severity == "critical" && message.contains("log_pkey"), "{severity}: {message}");
    }
    assert!(exits(3, folder.serve_command(&format!("--dev --store {url}"))).contains("log_pkey"));
    assert_eq!(rows(), dumped);

    restore("post-data");
    servers[1].resume_grants();
    assert!(servers[1].claim("new") > lost);
    for server in &servers {
        assert_eq!((server.held("kept"), server.held("lost")), (Some(kept), None));
    }
    assert!(servers.iter().any(|it| it.log().contains("may have lost commits")));
    assert_eq!(doctors().map(|doctor| finding(doctor, "database").0), ["ok", "ok"]);
}
