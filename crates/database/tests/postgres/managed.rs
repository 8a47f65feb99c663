//! The peculiarities of managed services, reproduced on an ordinary PostgreSQL.

use std::fs;

use database::check_durability;
use loadtest::postgres::temporary::Server;
use replica::postgres::{Append, AppendOutcome, Database};

use crate::support::{commit, entry, open, server_with, url};

/// Makes a built-in function raise an error. `CREATE OR REPLACE` would have no effect, because
/// PostgreSQL finds built-in functions by their object id.
fn break_function(server: &Server, function: &str, result: &str, code: &str) {
    let sql = format!(
        "ALTER FUNCTION {function} RENAME TO original_{code};
         CREATE FUNCTION pg_catalog.{function} RETURNS {result} LANGUAGE plpgsql
         AS $$ BEGIN RAISE 'not on this service' USING ERRCODE = '{code}'; END $$"
    );
    server.psql(&sql).unwrap();
}

#[tokio::test]
async fn function_that_raises_an_error_is_left_out_and_reported() {
    let server = Server::start().unwrap();
    break_function(&server, "pg_current_wal_lsn()", "pg_lsn", "55000");
    let store = open(server.url()).await;
    for _ in 0..3 {
        let identity = store.look().await.unwrap().identity;
        assert!(identity.timeline == 0 && identity.system > 0, "{identity:?}");
    }
    let log = fs::read_to_string(server.folder().join("log")).unwrap();
    assert_eq!(log.matches("ERROR:  not on this service").count(), 2, "only the first look fails: {log}");
    assert_eq!(store.append(Append { timeline: 0, ..entry(1) }).await, Ok(AppendOutcome::Committed));

    // A function can also begin to fail while a server runs.
    break_function(&server, "pg_control_system()", "TABLE (system_identifier bigint)", "0A000");
    assert_eq!(store.look().await.unwrap().identity.system, 0);

    let refusal = check_durability(&url(server.url())).await.unwrap_err().to_string();
    assert!(refusal.contains("0A000") && refusal.contains("55000"), "{refusal}");
    assert!(check_durability(&url(server.url() + "?lossless=storage")).await.is_err());
    assert_eq!(check_durability(&url(server.url() + "?lossless=true")).await, Ok(()));
}

/// Otherwise one cancelled statement would turn off the detection of failovers.
#[tokio::test]
async fn transient_error_does_not_hide_the_timeline() {
    let server = Server::start().unwrap();
    let store = open(server.url()).await;
    break_function(&server, "pg_current_wal_lsn()", "pg_lsn", "57014");
    store.look().await.unwrap_err();
    server
        .psql("DROP FUNCTION pg_current_wal_lsn; ALTER FUNCTION original_57014 RENAME TO pg_current_wal_lsn")
        .unwrap();
    assert_eq!(store.look().await.unwrap().identity.timeline, 1);
}

/// A leader calls it during each slow commit, and would resign after an error.
#[tokio::test]
async fn role_that_may_end_no_session_gets_no_error() {
    let server = Server::start().unwrap();
    let sql = "CREATE ROLE app LOGIN; GRANT CREATE ON DATABASE postgres TO app;
        REVOKE EXECUTE ON FUNCTION pg_terminate_backend FROM PUBLIC";
    server.psql(sql).unwrap();
    let store = open(server.url_for("app")).await;
    for _ in 0..2 {
        assert_eq!(store.unblock().await, Ok(0));
    }
    let log = fs::read_to_string(server.folder().join("log")).unwrap();
    assert_eq!(log.matches("permission denied for function pg_terminate_backend").count(), 1, "{log}");
}

#[tokio::test]
async fn each_unsafe_setting_is_refused_unless_the_database_is_declared_lossless() {
    for setting in ["fsync = off", "full_page_writes = off"] {
        let server = server_with(setting, "");
        let refusal = check_durability(&url(server.url())).await.unwrap_err().to_string();
        assert!(refusal.contains(setting) && refusal.contains("lossless=true"), "{refusal}");
        let storage = url(server.url() + "?lossless=storage");
        assert_eq!((check_durability(&storage).await, storage.is_lossless()), (Ok(()), false));
        assert_eq!(check_durability(&url(server.url() + "?lossless=true")).await, Ok(()));
    }
}

/// The pooler discards prepared statements after each transaction.
#[tokio::test]
async fn pgbouncer_that_sets_the_application_name_is_detected() {
    let server = Server::start().unwrap();
    let pooler = server.pgbouncer().unwrap();
    let store = open(pooler.url() + "_named").await;
    for index in 1..=3 {
        commit(&store, index).await;
    }
}
