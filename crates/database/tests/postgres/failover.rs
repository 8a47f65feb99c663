//! The engine's statements on a primary with a standby.
// promise:database-failover

use std::time::Duration;

use database::{ErrorKind, Postgres};
use loadtest::postgres::temporary::{Replication, Server};
use replica::postgres::AppendOutcome::{Committed, CommittedLocally, Rejected};
use replica::postgres::{Append, Database, DatabaseErrorKind};
use tokio::time::timeout;

use crate::support::{
    WAIT_MAX, admin, commit, connect, entry, id, open, query, server_with, url, wait_for_backends,
    write_snapshot,
};

#[tokio::test]
async fn connections_follow_a_promotion_but_the_old_term_does_not() {
    let primary = Server::start().unwrap();
    let standby = primary.standby(Replication::Synchronous).unwrap();
    assert_eq!(Postgres::open(&url(standby.url()), None).await.unwrap_err().kind(), ErrorKind::ReadOnly);
    let store =
        open(format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}", standby.port(), primary.port())).await;
    commit(&store, 1).await;
    let before = store.look().await.unwrap().identity;

    // An attempt that begins before the promotion does not wait for the silent host.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let hosts = format!("postgres://postgres@127.0.0.1:{},{}", standby.port(), silent.local_addr().unwrap());
    let mut early = Box::pin(connect(&hosts, &[]));
    timeout(Duration::from_millis(500), &mut early).await.unwrap_err();
    standby.promote().unwrap();
    timeout(WAIT_MAX, early).await.expect("before connect_timeout").unwrap();

    // The old primary still answers on its open connections. One new connection moves them all.
    primary.psql("SET synchronous_commit = local; ALTER ROLE postgres NOLOGIN").unwrap();
    store.newest_snapshot().await.unwrap();
    let after = store.look().await.unwrap().identity;
    assert_eq!((after.system, after.table, after.timeline), (before.system, before.table, 2));
    assert_eq!(store.append(entry(2)).await, Ok(Rejected));
    assert_eq!(store.append(Append { timeline: 2, ..entry(2) }).await, Ok(Committed));
}

#[tokio::test]
async fn interrupted_wait_for_the_standby_is_never_reported_as_durable() {
    let primary = server_with("client_min_messages = error\nsynchronous_commit = off", "");
    let mut standby = primary.standby(Replication::Synchronous).unwrap();
    let (store, observer) = (open(primary.url()).await, admin(&primary).await);
    standby.crash().unwrap();
    for (index, verb, expected) in
        [(1, "terminate", Err(DatabaseErrorKind::Connection)), (2, "cancel", Ok(CommittedLocally))]
    {
        let append = tokio::spawn(store.append(entry(index)));
        wait_for_backends(&observer, "SyncRep", 1).await;
        // Other calls wait neither for the append nor for the standby.
        assert_eq!(store.follow(0).await.unwrap().last().unwrap().id, id(index - 1));
        store.register(Default::default()).await.unwrap();
        write_snapshot(&store, index).await;
        query(
            &observer,
            &format!("SELECT pg_{verb}_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"),
        )
        .await;
        assert_eq!(append.await.unwrap().map_err(|error| error.kind), expected);
    }
    standby.restart().unwrap();
    commit(&store, 3).await;
}
