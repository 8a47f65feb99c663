//! Failures of a server and of the database.
// promise:postgresql promise:database-failover

use std::net::TcpListener;

use loadtest::postgres::temporary::Replication;
use support::folder::{Folder, Member, exits, token, until};
use support::{Database, Process, done};

use super::{leader_and_follower, url_of_both};

/// The quick start of docs/reference/postgresql.md.
#[test]
fn killed_leader_loses_no_lease_and_no_waiter() {
    let (folder, primary) = (Folder::new(), Database::start().unwrap());
    let _standby = primary.standby(Replication::Synchronous).unwrap();
    let (leader, follower) = leader_and_follower(&folder, &primary.url());
    let (held, forwarded) = (leader.claim("db/primary"), follower.claim("db/other"));
    let mut waiter = Process::spawn(follower.command("acquire db/primary --holder second --ttl 10m"));
    until("the waiter is queued", || follower.has_one_acquire());

    drop(leader);
    until("the follower leads", || follower.leads());
    assert_eq!((follower.held("db/primary"), follower.held("db/other")), (Some(held), Some(forwarded)));
    done(follower.command(&format!("extend db/primary --token {held}")));
    done(follower.command(&format!("release db/primary --token {held}")));
    let granted = token(&waiter.line());
    assert!(granted > forwarded);

    drop(follower);
    assert_eq!(folder.serve_store(&primary.url()).held("db/primary"), Some(granted));
    assert_eq!(folder.path("").read_dir().unwrap().count(), 0, "a server writes no file");
}

/// Starts a server that no other server reaches, because it advertises the port of `silent`.
fn serve_unreachable(folder: &Folder, database: &Database, silent: &TcpListener) -> Member {
    folder.serve(&format!(
        "--dev --store {} --peer-advertise {}",
        database.url(),
        silent.local_addr().unwrap()
    ))
}

#[test]
fn idle_leader_that_no_server_reaches_hands_over() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let first = serve_unreachable(&folder, &database, &silent);
    let held = first.claim("a");
    let second = folder.serve_store(&database.url());
    until("the reachable server leads", || second.leads());
    assert_eq!(second.held("a"), Some(held));
}

/// A load balancer sends the first request only to a server that is ready.
#[test]
fn idle_follower_without_peers_is_ready_and_leads_on_request() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let first = serve_unreachable(&folder, &database, &silent);
    let second = serve_unreachable(&folder, &database, &silent);
    until("both servers are isolated and ready", || {
        database.psql("SELECT count(*) FROM tenure.servers WHERE drains").unwrap() == "2"
            && [&first, &second].iter().all(|it| it.readiness()["ready"] == true)
    });
    let follower = if first.leads() { &second } else { &first };
    follower.claim("a");
    assert!(follower.leads());
}

#[test]
fn servers_outlive_a_crash_of_the_database() {
    let (folder, mut database) = (Folder::new(), Database::start().unwrap());
    let (first, second) = leader_and_follower(&folder, &database.url());
    let held = first.claim("a");

    database.crash().unwrap();
    until("no server is ready", || [&first, &second].iter().all(|it| it.readiness()["ready"] == false));
    assert!(first.get("/readyz").contains("database"), "{}", first.get("/readyz"));
    // The outcome is unknown if the server closes its sessions while the claim waits for a leader.
    let status = second.command("claim during --patience 1s").output().unwrap().status;
    assert!(matches!(status.code(), Some(3 | 4)), "{status}");
    first.stop();

    database.restart().unwrap();
    second.wait_until_ready();
    assert_eq!(second.held("a"), Some(held));
    assert!(second.claim("b") > held);
}

#[test]
fn promotion_of_a_synchronous_standby_loses_no_lease() {
    let (folder, mut primary) = (Folder::new(), Database::start().unwrap());
    let standby = primary.standby(Replication::Synchronous).unwrap();
    let (first, second) = leader_and_follower(&folder, &url_of_both(&primary, &standby));
    let held = second.claim("a");

    primary.crash().unwrap();
    standby.promote().unwrap();
    second.resume_grants();
    assert!(second.claim("b") > held);
    assert_eq!((first.held("a"), second.held("a")), (Some(held), Some(held)));
    until("the new primary lists both leases", || {
        standby.psql("SELECT count(*) FROM tenure.leaseholders").unwrap() == "2"
    });
}

#[test]
fn promotion_that_loses_commits_keeps_fencing_and_revocation() {
    let (folder, mut primary) = (Folder::new(), Database::start().unwrap());
    let mut standby = primary.standby(Replication::Asynchronous).unwrap();
    done(folder.command(&format!("init --store {}", url_of_both(&primary, &standby))));
    let mut server = folder.serve_secured("tenure");
    let create =
        |name| done(server.command(&format!("token create {name} --role reader --out {name}.token")));
    let id = create("app");
    let kept = server.claim("kept");
    until("the standby has the lease", || {
        standby.psql("SELECT name FROM tenure.leaseholders").is_ok_and(|rows| rows == "kept")
    });
    standby.stop().unwrap();
    // Lose more settings changes in the failover than the test makes after it.
    drop(["x", "y", "z"].map(create));
    let lost = server.claim("lost");

    primary.crash().unwrap();
    standby.restart().unwrap();
    standby.promote().unwrap();
    server.resume_grants();
    assert!(server.claim("new") > lost);
    assert_eq!((server.held("kept"), server.held("lost")), (Some(kept), None));
    done(server.command(&format!("token revoke {id}")));
    server.credential = "--token-file app.token";
    until("the token is rejected", || server.command("get kept").output().unwrap().status.code() == Some(1));
}

#[test]
fn members_are_the_running_servers() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let (leader, follower) = leader_and_follower(&folder, &database.url());
    let count = || follower.json("members list")["members"].as_array().unwrap().len();
    until("both servers are listed", || count() == 2);
    let id = follower.wait_until_ready();
    for change in ["add 5 127.0.0.1:1", "invite 5", &format!("remove {id}"), &format!("promote {id}")] {
        let message = exits(1, follower.command(&format!("members {change}")));
        assert!(message.contains("error[members]") && message.contains("PostgreSQL"), "{message}");
    }

    done(follower.command(&format!("members drain {}", leader.wait_until_ready())));
    until("the follower leads", || follower.leads());
    leader.stop();
    assert_eq!(database.psql("SELECT id FROM tenure.servers").unwrap(), id);
    until("one server is listed", || count() == 1);
}
