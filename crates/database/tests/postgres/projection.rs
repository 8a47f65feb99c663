//! The table `leaseholders` follows a replica through every kind of outage.

use database::{Connection, Projection};
use futures_util::future::join_all;
use lease::batches::Command;
use lease::{Claim, Filter, Ttl};
use loadtest::postgres::temporary::{Replication, Server};
use replica::{Handle, Window};
use support::Relay;
use tokio::task::JoinHandle;

use crate::member::{RaftMember, claim, decide, grant, start_stored};
use crate::support::{admin, connect, query, retry, server_with, url, wait_for, wait_for_backends};

fn mirror(text: &str, cluster: u128, handle: &Handle) -> JoinHandle<()> {
    tokio::spawn(Projection::mirror(url(text), cluster, handle.clone()).run())
}

/// Waits until the table has the replica's revision and exactly its grants.
async fn converge(sql: &Connection, handle: &Handle) {
    let (leases, revision) =
        handle.peek(|table, _| (table.list(&Filter::default(), None, usize::MAX), table.revision()));
    wait_for(sql, "SELECT revision FROM tenure.leaseholders_at", &revision.0.to_string()).await;
    let rows = leases.into_iter().filter_map(|lease| {
        lease.grant.map(|grant| format!("{}|{}|{}", lease.key.name, grant.holder, grant.token))
    });
    let all = r#"SELECT name, holder, token FROM tenure.leaseholders ORDER BY name COLLATE "C""#;
    wait_for(sql, all, &Vec::from_iter(rows).join("\n")).await;
}

#[tokio::test]
async fn rows_follow_grants_values_and_ends_through_pgbouncer() {
    let (server, member) = (Server::start().unwrap(), RaftMember::start(Window::default()).await);
    let (pooler, sql, handle) = (server.pgbouncer().unwrap(), admin(&server).await, &member.handle);
    mirror(&pooler.url(), 7, handle);
    let token = grant(handle, claim("a", None)).await;
    let columns = "SELECT namespace, name, holder, token, value, ttl,
        granted_at BETWEEN pg_postmaster_start_time() AND now() FROM tenure.leaseholders";
    wait_for(&sql, columns, &format!("test|a|alice|{token}|NULL|01:00:00|t")).await;
    let granted_at = query(&sql, "SELECT granted_at FROM tenure.leaseholders").await;
    grant(handle, claim("a", Some("new"))).await;
    wait_for(&sql, "SELECT value, granted_at FROM tenure.leaseholders", &format!("new|{granted_at}")).await;

    grant(handle, Claim { ttl: Ttl::from_millis(1_000), ..claim("expires", None) }).await;
    decide(handle, Command::Release { token }).await;
    wait_for(&sql, "SELECT count(*) FROM tenure.leaseholders", "0").await;
}

#[tokio::test]
async fn any_text_is_stored_in_any_encoding() {
    let server = server_with("standard_conforming_strings = off", "");
    server.psql("CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0").unwrap();
    let member = RaftMember::start(Window::default()).await;
    grant(&member.handle, claim(r#"'tenure'.tenure."\日"#, Some("a\0\u{1}🦀"))).await;
    for (database, expected) in [
        ("postgres", "'tenure'.tenure.\"\\日|a\u{fffd}\u{1}🦀"),
        ("latin", "'tenure'.tenure.\"\\u{5c}\\u{65e5}|a\\u{0}\u{1}\\u{1f980}"),
    ] {
        let text = format!("{}?dbname={database}&schema=other", server.url());
        mirror(&text, 7, &member.handle);
        let compared = "SELECT name, value FROM other.leaseholders, other.leaseholders_at WHERE revision > 0";
        wait_for(&connect(&text, &[]).await.unwrap(), compared, expected).await;
    }
}

#[tokio::test]
async fn comparison_repairs_the_table_and_leaves_correct_rows_alone() {
    let (server, member) = (Server::start().unwrap(), RaftMember::start(Window::default()).await);
    let (sql, handle) = (admin(&server).await, &member.handle);
    // This collation orders the names differently from the replica.
    query(&sql, &database::schema::sql("tenure")).await;
    query(&sql, r#"ALTER TABLE tenure.leaseholders ALTER name TYPE text COLLATE "en-x-icu""#).await;
    let tokens =
        join_all((0..2_500).map(|n| grant(handle, claim(&format!("{}{n}", ["a", "B"][n % 2]), None)))).await;
    mirror(&server.url(), 7, handle);
    converge(&sql, handle).await;
    let version = "SELECT xmin, xmax, granted_at FROM tenure.leaseholders WHERE name = 'a2000'";
    let before = query(&sql, version).await;
    let damage = "INSERT INTO tenure.leaseholders SELECT namespace, name || '''x', holder, token, value, granted_at, ttl FROM tenure.leaseholders;
        DELETE FROM tenure.leaseholders WHERE name LIKE '%1';
        UPDATE tenure.leaseholders SET holder = 'bob', token = 0 WHERE name LIKE '%2';
        UPDATE tenure.leaseholders_at SET term = 99";
    query(&sql, damage).await;
    // Leases keep changing until the comparison is over.
    for (n, token) in tokens.into_iter().enumerate().take(1_999) {
        decide(handle, Command::Release { token }).await;
        grant(handle, claim(&format!("A{n}"), None)).await;
        if query(&sql, "SELECT term <> 99 AND revision > 0 FROM tenure.leaseholders_at").await == "t" {
            break;
        }
    }
    converge(&sql, handle).await;
    assert_eq!(query(&sql, version).await, before);
}

#[tokio::test]
async fn outages_delay_only_the_table() {
    let mut server = Server::start().unwrap();
    let member = RaftMember::start(Window { events: 8, age: Ttl::ZERO, ..Window::default() }).await;
    let (proxy, handle) = (Relay::start(server.port()), &member.handle);
    mirror(&format!("postgres://postgres@{}/postgres", proxy.address), 7, handle);
    // The database is down at the start. Later it is down for more events than the replica keeps.
    let mut token = grant(handle, claim("first", None)).await;
    for round in 0..2 {
        server.crash().unwrap();
        decide(handle, Command::Release { token }).await;
        for n in 0..20 {
            token = grant(handle, claim(&format!("{round}-{n}"), None)).await;
        }
        server.restart().unwrap();
        converge(&admin(&server).await, handle).await;
    }

    let (sql, locker) = (admin(&server).await, admin(&server).await);
    query(&locker, "BEGIN; LOCK tenure.leaseholders").await;
    grant(handle, claim("locked", None)).await;
    wait_for_backends(&sql, "relation", 1).await;
    grant(handle, claim("still locked", None)).await;
    query(&locker, "COMMIT").await;
    converge(&sql, handle).await;

    proxy.black_hole();
    grant(handle, claim("silent", None)).await;
    converge(&sql, handle).await;

    query(&sql, "DROP SCHEMA tenure CASCADE").await;
    converge(&sql, handle).await;
}

#[tokio::test]
async fn only_the_cluster_that_owns_the_schema_writes() {
    let server = Server::start().unwrap();
    let (first, second) =
        (RaftMember::start(Window::default()).await, RaftMember::start(Window::default()).await);
    let sql = admin(&server).await;
    grant(&first.handle, claim("first", None)).await;
    grant(&second.handle, claim("second", None)).await;
    mirror(&server.url(), 1, &first.handle);
    converge(&sql, &first.handle).await;

    // The first cluster keeps its connection, and both have the same term and revision.
    query(&sql, &format!("UPDATE tenure.about SET cluster = '{:032x}'", 2)).await;
    mirror(&server.url(), 2, &second.handle);
    converge(&sql, &second.handle).await;
    grant(&first.handle, claim("intruder", None)).await;
    // Each refused attempt is a new session.
    let sessions = "SELECT sessions FROM pg_stat_database WHERE datname = 'postgres'";
    wait_for(&sql, &format!("SELECT ({sessions}) > {} + 3", query(&sql, sessions).await), "t").await;
    assert_eq!(query(&sql, "SELECT name FROM tenure.leaseholders").await, "second");
}

#[tokio::test]
async fn stored_cluster_keeps_the_table_through_a_leader_change_and_lost_history() {
    let mut primary = Server::start().unwrap();
    let mut standby = primary.standby(Replication::Asynchronous).unwrap();
    let both = url(format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}", primary.port(), standby.port()));
    let first = start_stored(&both, 1).await;
    let token = grant(&first.handle(), claim("revived", None)).await;
    converge(&admin(&primary).await, &first.handle()).await;
    retry(async || standby.psql("SELECT 1 / count(*) FROM tenure.leaseholders")).await;
    standby.stop().unwrap();

    let second = start_stored(&both, 2).await;
    let handle = &second.handle();
    first.stop().await;
    decide(handle, Command::Release { token }).await;
    grant(handle, claim("lost", None)).await;
    converge(&admin(&primary).await, handle).await;

    primary.crash().unwrap();
    standby.restart().unwrap();
    standby.promote().unwrap();
    grant(handle, claim("new", None)).await;
    let sql = admin(&standby).await;
    converge(&sql, handle).await;
    assert_eq!(query(&sql, "SELECT name FROM tenure.leaseholders ORDER BY name").await, "new\nrevived");
}
