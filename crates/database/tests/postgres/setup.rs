//! Creating a schema, and refusing the wrong one.

use database::{ErrorKind, Postgres, Url, check_mirror, schema};
use futures_util::future::join_all;
use loadtest::postgres::temporary::Server;
use replica::postgres::{Append, AppendOutcome, Database, DatabaseErrorKind};

use crate::support::{admin, commit, entry, open, query, server_with, url, write_snapshot};

async fn refusal(url: &Url, cluster: Option<u128>) -> ErrorKind {
    Postgres::open(url, cluster).await.unwrap_err().kind()
}

#[tokio::test]
async fn servers_that_start_together_form_one_cluster_and_lock_nothing_later() {
    let server = server_with("default_transaction_isolation = serializable", "");
    let stores = join_all((0..6).map(|_| open(server.url()))).await;
    assert!(stores.iter().all(|store| store.cluster() == stores[0].cluster()));

    let writer = admin(&server).await;
    query(&writer, "BEGIN; LOCK tenure.log, tenure.snapshot_parts, tenure.about IN EXCLUSIVE MODE").await;
    open(server.url()).await;
    server.psql(&format!("SET lock_timeout = '1s'; {}", schema::sql("tenure"))).unwrap();
}

#[tokio::test]
async fn role_needs_only_its_schema() {
    let server = Server::start().unwrap();
    server
        .psql("CREATE USER app; REVOKE ALL ON FUNCTION pg_control_system, pg_walfile_name FROM PUBLIC")
        .unwrap();
    let app = url(server.url_for("app"));
    assert_eq!(refusal(&app, None).await, ErrorKind::Permission);
    server.psql("CREATE SCHEMA tenure AUTHORIZATION app").unwrap();
    // The function may have another owner.
    server.psql(&schema::fence_sql("tenure")).unwrap();
    let store = Postgres::open(&app, None).await.unwrap();
    let identity = store.look().await.unwrap().identity;
    assert_eq!((identity.system, identity.timeline), (0, 0));
    assert_eq!(store.append(Append { timeline: 0, ..entry(1) }).await, Ok(AppendOutcome::Committed));

    let granted = app.with_schema("granted").unwrap();
    server.psql(&schema::sql("granted")).unwrap();
    assert_eq!(refusal(&granted, None).await, ErrorKind::Permission);
    server
        .psql("GRANT USAGE ON SCHEMA granted TO app; GRANT ALL ON ALL TABLES IN SCHEMA granted TO app")
        .unwrap();
    Postgres::open(&granted, None).await.unwrap();
    server.psql("REVOKE DELETE ON granted.log FROM app").unwrap();
    assert_eq!(refusal(&granted, None).await, ErrorKind::Permission);
}

#[tokio::test]
async fn schema_of_another_cluster_or_version_is_refused() {
    let server = Server::start().unwrap();
    // `user` is a keyword.
    let (stored, mirrored) = (url(server.url()), url(server.url() + "?schema=user"));
    let store = Postgres::open(&stored, Some(u128::MAX)).await.unwrap();
    check_mirror(&mirrored, 7).await.unwrap();
    check_mirror(&mirrored, 7).await.unwrap();
    assert_eq!(refusal(&stored, Some(7)).await, ErrorKind::OtherCluster);
    assert_eq!(refusal(&mirrored, None).await, ErrorKind::OtherCluster);
    for url in [&stored, &mirrored] {
        assert_eq!(check_mirror(url, u128::MAX).await.unwrap_err().kind(), ErrorKind::OtherCluster);
    }

    server.psql("UPDATE tenure.about SET version = 99").unwrap();
    open(server.url()).await;
    server.psql("UPDATE tenure.about SET schema_version_min = 99").unwrap();
    assert_eq!(refusal(&stored, None).await, ErrorKind::NewerSchema);
    assert_eq!(Postgres::open_for_restore(&stored, 1).await.unwrap_err().kind(), ErrorKind::NewerSchema);
    assert_eq!(store.append(entry(1)).await.unwrap_err().kind, DatabaseErrorKind::Refused);
    assert_eq!(store.about().await.unwrap().schema_version_min, 99);
}

#[tokio::test]
async fn restore_can_be_repeated_until_a_server_has_led() {
    let server = Server::start().unwrap();
    let url = url(server.url());
    check_mirror(&url, 9).await.unwrap();
    server.psql("SELECT tenure.fence('kept', 5)").unwrap();
    let overtaken = Postgres::open_for_restore(&url, 1).await.unwrap();
    let snapshot = write_snapshot(&overtaken, 1).await;
    for cluster in [2, 3] {
        let store = Postgres::open_for_restore(&url, cluster).await.unwrap();
        assert_eq!(refusal(&url, None).await, ErrorKind::OtherCluster);
        assert_eq!(store.restore(snapshot).await, Ok(false), "a part is missing");
        write_snapshot(&store, 1).await;
        assert_eq!(overtaken.restore(snapshot).await, Ok(false));
        assert_eq!(store.restore(snapshot).await, Ok(true));
    }
    let store = Postgres::open(&url, Some(3)).await.unwrap();
    commit(&store, 2).await;
    assert_eq!(Postgres::open_for_restore(&url, 4).await.unwrap_err().kind(), ErrorKind::OtherCluster);
    assert_eq!(store.newest_snapshot().await, Ok(Some(snapshot)));
    assert_eq!(server.psql("TABLE tenure.fences").unwrap(), "kept|5");
}
