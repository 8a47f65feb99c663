//! Databases with unusual or wrong settings: each works, or gives an error with the remedy.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use loadtest::postgres::temporary::{Options, Replication};
use support::Database;
use support::folder::{Folder, exits, until};

use super::leader_and_follower;

/// Expects that a server does not start, and that its error mentions `remedy`.
#[track_caller]
fn refuses(flags: &str, code: i32, remedy: &str) -> String {
    let message = exits(code, Folder::new().serve_command(&format!("--dev --store {flags}")));
    assert!(message.contains(remedy), "{message}");
    message
}

#[test]
fn role_needs_its_password_and_a_schema() {
    let hba = vec!["host all app 127.0.0.1/32 scram-sha-256".to_owned()];
    let (folder, database) =
        (Folder::new(), Database::start_with(&Options { hba, ..Options::default() }).unwrap());
    database.psql("CREATE ROLE app LOGIN PASSWORD 'hunter2'").unwrap();
    assert!(!refuses(&database.url_for("app:hunter3"), 2, "PGPASSWORD").contains("hunter"));
    refuses(&database.url_for("app"), 2, "PGPASSWORD");
    let mut service = folder.serve_command(&format!("--dev --store {}", database.url_for("app:stale")));
    service.env("NOTIFY_SOCKET", folder.path("notify"));
    assert!(exits(3, service).contains("PGPASSWORD"));
    let url = database.url_for("app:hunter2");
    refuses(&url, 2, "GRANT");

    database.psql("CREATE SCHEMA tenure AUTHORIZATION app").unwrap();
    let verbose = folder.serve(&format!("--dev --log-level trace --store {url}"));
    let held = verbose.claim("a");
    assert!(!verbose.log().contains("hunter"));

    fs::create_dir(folder.path("etc")).unwrap();
    fs::write(folder.path("etc/pgpass"), "*:*:*:app:hunter2\n").unwrap();
    fs::set_permissions(folder.path("etc/pgpass"), fs::Permissions::from_mode(0o600)).unwrap();
    let settings = format!("store.url = \"{}?passfile=pgpass\"\n", database.url_for("app"));
    fs::write(folder.path("etc/tenure.toml"), settings).unwrap();
    assert_eq!(folder.serve("--dev --config etc/tenure.toml").held("a"), Some(held));

    database.psql("CREATE ROLE reader LOGIN IN ROLE pg_read_all_data").unwrap();
    refuses(&database.url_for("reader"), 2, "GRANT");
}

#[test]
fn unusable_database_is_reported_at_startup() {
    let mut database = Database::start().unwrap();
    let url = database.url();
    Folder::new().serve_store(&url).stop();
    refuses(&format!("{url}_missing"), 2, "CREATE DATABASE");
    refuses(&format!("{url} --cluster {:032x}", 7), 1, "?schema=");
    refuses(&database.standby(Replication::Asynchronous).unwrap().url(), 3, "primary");

    database.psql("UPDATE tenure.about SET version = 99").unwrap();
    Folder::new().serve_store(&url).stop();
    database.psql("UPDATE tenure.about SET schema_version_min = 99").unwrap();
    refuses(&url, 1, "upgrade");
    database.stop().unwrap();
    refuses(&url, 3, "check that PostgreSQL runs");
}

#[test]
fn pgbouncer_in_transaction_mode_works() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let pgbouncer = database.pgbouncer().unwrap();
    let (leader, follower) = leader_and_follower(&folder, &pgbouncer.url());
    let held = follower.claim("a");
    drop(leader);
    assert!(follower.claim("b") > held);
    assert_eq!(follower.held("a"), Some(held));
    until("both leases are listed", || {
        database.psql("SELECT count(*) FROM tenure.leaseholders").unwrap() == "2"
    });
}

#[test]
fn role_with_asynchronous_commits_loses_no_lease() {
    // With this delay, a crash loses the asynchronous commits of the last seconds.
    let options = Options { settings: vec!["wal_writer_delay = 10s".to_owned()], ..Options::default() };
    let (folder, mut database) = (Folder::new(), Database::start_with(&options).unwrap());
    database.psql("ALTER ROLE postgres SET synchronous_commit = off").unwrap();
    let server = folder.serve_store(&database.url());
    let held = server.claim("a");
    drop(server);
    database.crash().unwrap();
    database.restart().unwrap();
    assert_eq!(folder.serve_store(&database.url()).held("a"), Some(held));
}

#[test]
fn schemas_are_separate_clusters() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let first = folder.serve(&format!("--dev --store {} --peer-advertise localhost:1", database.url()));
    let second = folder.serve_store(&format!("{}?schema=other", database.url()));
    first.claim("a");
    assert_eq!(second.held("a"), None);
    assert_eq!(database.psql("SELECT address FROM tenure.servers").unwrap(), "localhost:1");
}

#[test]
fn key_value_form_works_and_its_password_is_never_shown() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let pairs = format!("host=127.0.0.1 port={} user=postgres password='hunter 2hunter'", database.port());
    fs::write(folder.path("store.toml"), format!("store.url = {pairs:?}\n")).unwrap();
    let server = folder.serve("--dev --config store.toml --log-level trace");
    server.claim("a");
    assert!(!server.log().contains("hunter"));

    fs::write(folder.path("misplaced.toml"), format!("data = {pairs:?}\nlisten = {pairs:?}\n")).unwrap();
    let malformed = format!("{pairs} hunter=3");
    for (line, last) in [
        ("serve --print-config --store", pairs.as_str()),
        ("serve --print-config --store", &malformed),
        ("init --store", &malformed),
        ("serve --print-config --store host=db", "password=hunter2"),
        ("serve --print-config", &pairs),
        ("serve --print-config --dev --listen", &pairs),
        ("serve --config", &pairs),
        ("config check", "misplaced.toml"),
    ] {
        let output = folder.command(line).arg(last).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(!text.is_empty() && !text.contains("hunter"), "{line}: {text}");
    }
}

/// Aurora permits the function, and raises this error.
#[test]
fn server_works_if_the_timeline_cannot_be_read() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let sql = "ALTER FUNCTION pg_current_wal_lsn RENAME TO original;
        CREATE FUNCTION pg_catalog.pg_current_wal_lsn() RETURNS pg_lsn LANGUAGE plpgsql
        AS $$ BEGIN RAISE 'wal_level must be set to logical' USING ERRCODE = '55000'; END $$";
    database.psql(sql).unwrap();
    let url = database.url() + "?lossless=true";
    let (leader, follower) = leader_and_follower(&folder, &url);
    let held = follower.claim("a");
    drop(leader);
    assert!(follower.claim("b") > held);
    assert_eq!(follower.held("a"), Some(held));
}
