//! The engine's statements on one database server.

use std::time::Duration;

use database::Postgres;
use futures_util::future::join_all;
use loadtest::postgres::temporary::Server;
use replica::postgres::AppendOutcome::{Committed, Rejected};
use replica::postgres::{self, Append, Database, DatabaseErrorKind, EntryId, FOLLOW_ENTRIES_MAX, Snapshot};
use support::Relay;
use tokio::time::timeout;

use crate::support::{
    WAIT_MAX, admin, commit, entry, id, open, query, retry, server_with, wait_for, wait_for_backends,
    write_snapshot,
};

async fn check_appends(store: &Postgres) {
    for index in (1..1_100).step_by(2) {
        join_all([commit(store, index), commit(store, index + 1)]).await;
    }
    let last = id(1_100);
    for after in [id(5), id(1_101), EntryId { term: 2, ..last }, EntryId { leader: 2, ..last }] {
        assert_eq!(store.append(Append { after, ..entry(1) }).await, Ok(Rejected), "{after:?}");
    }
    let entries = store.follow(7).await.unwrap();
    assert_eq!(entries.len(), FOLLOW_ENTRIES_MAX);
    assert!(
        entries
            .iter()
            .zip(7..)
            .all(|(found, index)| found.id == id(index) && *found.body == *entry(index).body)
    );
}

async fn check_snapshots(store: &Postgres) {
    assert_eq!(store.delete_entries(u64::MAX).await, Ok(0), "no snapshot covers them");
    let oldest = write_snapshot(store, 10).await;
    store.delete_old_snapshots().await.unwrap();
    assert_eq!(store.publish_snapshot(Snapshot { parts: 2, ..oldest }).await, Ok(false));
    assert_eq!(
        store.publish_snapshot(Snapshot { last: EntryId { term: 2, ..id(10) }, ..oldest }).await,
        Ok(false)
    );
    assert_eq!(store.newest_snapshot().await, Ok(None));
    let (older, newest) = (write_snapshot(store, 1_050).await, write_snapshot(store, 1_090).await);
    for snapshot in [oldest, older, newest] {
        assert_eq!(store.publish_snapshot(snapshot).await, Ok(true));
    }
    assert_eq!(store.publish_snapshot(newest).await, Ok(false));
    store.delete_old_snapshots().await.unwrap();
    assert_eq!(store.newest_snapshot().await, Ok(Some(newest)));
    assert_eq!(store.read_snapshot_part(oldest.id, 0).await, Ok(None));
    assert_eq!(store.read_snapshot_part(older.id, 0).await, Ok(Some(vec![0, 255])));
    for (below, deleted) in [(3, 3), (u64::MAX, 1_000), (u64::MAX, 47), (u64::MAX, 0)] {
        assert_eq!(store.delete_entries(below).await, Ok(deleted));
    }
    store.vacuum().await.unwrap();
    assert_eq!(store.follow(0).await.unwrap()[0].id, older.last);
}

async fn check_servers(store: &Postgres) {
    let first = postgres::Server { id: (1 << 53) - 1, address: "a:1".to_owned(), ..Default::default() };
    let changed = postgres::Server { certificate: Some(vec![1]), drains: true, ..first.clone() };
    for server in [&first, &changed] {
        store.register(server.clone()).await.unwrap();
        assert_eq!(store.servers().await.unwrap()[0].server, *server);
    }
    store.unregister(first.id).await.unwrap();
    assert_eq!(store.servers().await, Ok(vec![]));
}

#[tokio::test]
async fn statements_work_directly_and_through_pgbouncer() {
    let server = server_with("fsync = off", "");
    let pooler = server.pgbouncer().unwrap();
    for url in [server.url(), pooler.url() + "?schema=order"] {
        let store = open(url).await;
        check_appends(&store).await;
        check_snapshots(&store).await;
        check_servers(&store).await;
        let status = store.look().await.unwrap();
        assert!(!status.in_recovery && status.seconds_since_2020 > 0 && status.identity.system > 0);
        assert_eq!(store.about().await.unwrap().cluster, store.cluster());
        assert_eq!(store.unblock().await, Ok(0));
    }
}

/// For a log of one entry, a scan is the cheapest plan. A prepared statement would keep it.
#[tokio::test]
async fn statements_prepared_on_a_short_log_use_the_index() {
    let server = server_with("fsync = off\nautovacuum = off", "");
    let store = open(server.url()).await;
    server.psql("ANALYZE tenure.log").unwrap();
    for index in 1..=50 {
        commit(&store, index).await;
        store.follow(index).await.unwrap();
    }
    // A backend reports its statistics when it exits.
    drop(store);
    let sql = "SELECT idx_scan >= 100 FROM pg_stat_user_tables WHERE relname = 'log'";
    wait_for(&admin(&server).await, sql, "t").await;
}

#[tokio::test]
async fn acknowledged_entries_survive_crashes_despite_synchronous_commit_off() {
    let mut server = server_with("wal_writer_delay = 10s", "");
    server.psql("ALTER ROLE postgres SET synchronous_commit = off").unwrap();
    let store = open(server.url()).await;
    for last in [10, 20, 30] {
        for index in last - 9..=last {
            assert_eq!(retry(async || store.append(entry(index)).await).await, Committed);
        }
        server.crash().unwrap();
        assert_eq!(store.follow(0).await.unwrap_err().kind, DatabaseErrorKind::Connection);
        server.restart().unwrap();
        assert_eq!(store.follow(0).await.unwrap().last().unwrap().id, id(last));
    }
}

#[tokio::test]
async fn deposed_leader_cannot_append_during_a_clean_up() {
    let server = Server::start().unwrap();
    let (store, cleaner, observer) = (open(server.url()).await, admin(&server).await, admin(&server).await);
    commit(&store, 1).await;
    query(&cleaner, "INSERT INTO tenure.log VALUES (2, 2, 2, ''), (3, 2, 2, '')").await;
    query(&cleaner, "BEGIN; DELETE FROM tenure.log WHERE index < 3").await;
    let (outcome, _) = tokio::join!(retry(async || store.append(entry(2)).await), async {
        wait_for_backends(&observer, "transactionid", 1).await;
        query(&cleaner, "COMMIT").await
    });
    assert_eq!(outcome, Rejected);
}

#[tokio::test]
async fn stuck_connections_are_replaced_or_ended() {
    let server = Server::start().unwrap();
    let proxy = Relay::start(server.port());
    let (store, other, observer) = (
        open(&format!("postgres://postgres@{}/postgres", proxy.address)).await,
        admin(&server).await,
        admin(&server).await,
    );
    commit(&store, 1).await;

    proxy.black_hole();
    timeout(Duration::from_millis(100), store.append(entry(2))).await.unwrap_err();
    timeout(WAIT_MAX, commit(&store, 2)).await.expect("a new connection");

    // The backend of an abandoned call does not keep waiting for a table lock.
    query(&other, "BEGIN; LOCK tenure.log").await;
    let blocked = tokio::spawn(store.follow(0));
    wait_for_backends(&observer, "relation", 1).await;
    blocked.abort();
    wait_for_backends(&observer, "relation", 0).await;

    // Another leader was cut off before its commit.
    query(&other, "ROLLBACK; BEGIN; INSERT INTO tenure.log VALUES (3, 2, 2, '')").await;
    assert_eq!(store.append(entry(3)).await.unwrap_err().kind, DatabaseErrorKind::LockTimeout);
    assert_eq!(store.unblock().await, Ok(1));
    assert_eq!(retry(async || store.append(entry(3)).await).await, Committed);
}

/// A pooler may release its server after one response, while the next statement is half forwarded.
#[tokio::test]
async fn large_pipelined_appends_pass_through_pgbouncer() {
    let server = server_with("fsync = off", "");
    let pooler = server.pgbouncer().unwrap();
    let store = open(pooler.url()).await;
    for index in (1..100).step_by(2) {
        let large = Append { body: vec![7; 5_000 * index as usize].into(), ..entry(index + 1) };
        let pair = join_all([store.append(entry(index)), store.append(large)]);
        assert_eq!(timeout(WAIT_MAX, pair).await, Ok(vec![Ok(Committed); 2]), "entry {index}");
    }
}
