//! `pg_restore` under open connections. It loads the rows first, and adds the primary keys last.
// promise:database-failover

use database::{Postgres, Projection, check_mirror, schema};
use loadtest::postgres::temporary::Server;
use replica::Window;
use replica::postgres::AppendOutcome::{Committed, Rejected};
use replica::postgres::{self, Database, DatabaseErrorKind};

use crate::member::{RaftMember, claim, grant};
use crate::support::{admin, commit, entry, open, query, retry, url, wait_for, write_snapshot};

const STORE_TABLES: [&str; 5] = ["about", "log", "servers", "snapshots", "snapshot_parts"];

fn dump(server: &Server) {
    server.run("pg_dump", &["--dbname", &server.url(), "--format=custom", "--file=dump"]).unwrap();
}

fn drop_schema(server: &Server) {
    server.psql("DROP SCHEMA tenure CASCADE").unwrap();
}

fn restore(server: &Server, sections: &[&str]) {
    for section in sections {
        server.run("pg_restore", &["--dbname", &server.url(), "--section", section, "dump"]).unwrap();
    }
}

fn rows(server: &Server) -> String {
    server.psql(&STORE_TABLES.map(|table| format!("TABLE tenure.{table};")).concat()).unwrap()
}

#[tokio::test]
async fn open_connection_runs_no_statement_while_a_key_is_missing() {
    let server = Server::start().unwrap();
    let (pooler, sql) = (server.pgbouncer().unwrap(), admin(&server).await);
    let (direct, pooled) = (open(server.url()).await, open(pooler.url()).await);
    commit(&direct, 1).await;
    let snapshot = write_snapshot(&direct, 1).await;
    direct.register(postgres::Server { id: 1, ..Default::default() }).await.unwrap();
    let before = rows(&server);
    let statement = async |store: &Postgres, number| match number {
        0 => store.append(entry(2)).await.map(drop),
        1 => store.register(postgres::Server { id: 2, ..Default::default() }).await,
        2 => store.unregister(1).await,
        3 => store.write_snapshot_part(snapshot.id, 1, vec![1]).await,
        4 => store.publish_snapshot(snapshot).await.map(drop),
        5 => store.delete_old_snapshots().await,
        6 => store.delete_entries(1).await.map(drop),
        7 => store.restore(snapshot).await.map(drop),
        8 => store.follow(0).await.map(drop),
        9 => store.newest_snapshot().await.map(drop),
        _ => store.read_snapshot_part(snapshot.id, 0).await.map(drop),
    };
    let each_statement = (0..=10).map(|number| (&direct, "log", number));
    let each_key = STORE_TABLES.into_iter().flat_map(|table| [(&direct, table, 0), (&pooled, table, 0)]);
    for (store, table, number) in each_statement.chain(each_key) {
        // Open all three connections, and prepare their statements, while the schema is complete.
        for _ in 0..2 {
            assert_eq!(store.append(entry(1)).await, Ok(Rejected));
        }
        store.follow(0).await.unwrap();
        store.newest_snapshot().await.unwrap();
        let key =
            format!("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = '{table}_pkey'");
        let key = query(&sql, &key).await;
        query(&sql, &format!("ALTER TABLE tenure.{table} DROP CONSTRAINT {table}_pkey")).await;
        let error = statement(store, number).await.expect_err(&format!("statement {number}, {table}"));
        assert_eq!(error.kind, DatabaseErrorKind::Refused, "{error}");
        assert!(error.message.contains("pg_restore") && error.message.contains(table), "{error}");
        query(&sql, &format!("ALTER TABLE tenure.{table} ADD {key}")).await;
    }
    assert_eq!(rows(&server), before);
    commit(&pooled, 2).await;
}

#[tokio::test]
async fn no_program_starts_on_a_half_restored_schema() {
    let server = Server::start().unwrap();
    let (url, cluster) = (url(server.url()), open(server.url()).await.cluster());
    server.psql("SELECT tenure.fence('a', 5)").unwrap();
    dump(&server);
    drop_schema(&server);
    for section in ["pre-data", "data"] {
        restore(&server, &[section]);
        let before = rows(&server);
        for result in [
            Postgres::open(&url, None).await.map(drop),
            Postgres::open(&url, Some(cluster)).await.map(drop),
            Postgres::open_for_restore(&url, 1).await.map(drop),
            check_mirror(&url, 7).await,
        ] {
            let error = result.expect_err(section).to_string();
            assert!(error.contains("pg_restore"), "{section}: {error}");
        }
        server.psql(&schema::sql("tenure")).unwrap();
        assert_eq!(rows(&server), before, "{section}");
        let error = server.psql("SELECT tenure.fence('a', 6)").unwrap_err().to_string();
        assert!(error.contains("fences_pkey"), "{error}");
    }
    restore(&server, &["post-data"]);
    assert_eq!(open(server.url()).await.cluster(), cluster);
    assert_eq!(server.psql("TABLE tenure.fences").unwrap(), "a|5");
}

#[tokio::test]
async fn remedy_for_a_second_row_in_about_works() {
    let server = Server::start().unwrap();
    let cluster = open(server.url()).await.cluster();
    dump(&server);
    drop_schema(&server);
    restore(&server, &["pre-data"]);
    // An earlier version does this if it starts now.
    server.psql("INSERT INTO tenure.about VALUES (true, gen_random_uuid(), 1, 1, 'store')").unwrap();
    restore(&server, &["data"]);
    server.run("pg_restore", &["--dbname", &server.url(), "--section=post-data", "dump"]).unwrap_err();

    let error = Postgres::open(&url(server.url()), None).await.unwrap_err().to_string();
    server.psql(error.split_once("run: ").expect(&error).1).unwrap();
    assert_eq!(open(server.url()).await.cluster(), cluster);
}

/// The dump ends with the last entry of a paused leader, and lacks the term of its successor.
#[tokio::test]
async fn term_does_not_continue_in_a_restored_log() {
    let mut server = Server::start().unwrap();
    let store = open(server.url()).await;
    let before = store.look().await.unwrap().identity;
    commit(&store, 1).await;
    dump(&server);
    drop_schema(&server);
    restore(&server, &["pre-data", "data", "post-data"]);
    assert_eq!(store.append(entry(2)).await, Ok(Rejected));
    let restored = store.look().await.unwrap().identity;
    assert_ne!(restored, before);
    assert_eq!(store.append(entry(2)).await, Ok(Committed));

    // In a new server, the restored table may get its old object id again.
    server.restart().unwrap();
    assert_eq!(retry(async || store.append(entry(3)).await).await, Rejected);
    assert_eq!(retry(async || store.look().await).await.identity, restored, "the term may continue");
    assert_eq!(store.append(entry(3)).await, Ok(Committed));
}

#[tokio::test]
async fn mirror_waits_for_the_end_of_a_restore() {
    let (server, member) = (Server::start().unwrap(), RaftMember::start(Window::default()).await);
    let (sql, names) = (admin(&server).await, "SELECT name FROM tenure.leaseholders ORDER BY name");
    tokio::spawn(Projection::mirror(url(server.url()), 7, member.handle.clone()).run());
    grant(&member.handle, claim("a", None)).await;
    wait_for(&sql, "SELECT name FROM tenure.leaseholders, tenure.leaseholders_at WHERE revision > 0", "a")
        .await;
    dump(&server);
    // This restore keeps the mirror's connection open, and the schema never looks missing.
    let flags = ["--clean", "--single-transaction", "--section=pre-data", "--section=data", "dump"];
    server.run("pg_restore", &[&["--dbname", &server.url()], &flags[..]].concat()).unwrap();
    // A parallel restore adds the keys in any order.
    query(&sql, "ALTER TABLE tenure.leaseholders ADD PRIMARY KEY (namespace, name)").await;
    query(&sql, "ALTER TABLE tenure.leaseholders_at ADD PRIMARY KEY (one)").await;
    let cursor = "TABLE tenure.leaseholders_at";
    let dumped = query(&sql, cursor).await;
    let sessions = "SELECT sessions FROM pg_stat_database WHERE datname = 'postgres'";
    let count = async || query(&sql, sessions).await.parse::<u64>().unwrap();
    let before = count().await;
    grant(&member.handle, claim("b", None)).await;
    // Each failed attempt of the mirror ends its connection.
    retry(async || {
        assert_eq!(query(&sql, names).await, "a");
        if count().await >= before + 3 { Ok(()) } else { Err("the mirror does not retry") }
    })
    .await;
    assert_eq!(query(&sql, cursor).await, dumped);

    query(&sql, "ALTER TABLE tenure.about ADD PRIMARY KEY (one)").await;
    wait_for(&sql, names, "a\nb").await;
}
