//! Passwords, sockets, several hosts, and the errors of connecting.

use std::net::TcpListener;

use database::ErrorKind;
use loadtest::postgres::temporary::Server;

use crate::support::{WAIT_MAX, connect, query, server_with, write};

#[tokio::test]
async fn passwords_come_from_the_same_places_as_in_libpq() {
    let server = server_with("", "host all app all scram-sha-256");
    server.psql(r"CREATE ROLE app LOGIN PASSWORD 'a:b\c@'").unwrap();
    let (home, app, port) = (tempfile::tempdir().unwrap(), server.url_for("app"), server.port());
    let text = format!(
        "\u{feff}# comment\r\n*:1:*:*:no\r\n\\*:*:*:*:no\r\n127.0.0.1:{port}:*:app:a\\:b\\\\c@\r\n*:*:*:*:no\r\n"
    );
    let right = write(home.path(), ".pgpass", &text, 0o600);
    let wrong = write(home.path(), "wrong", "*:*:*:*:hunter2", 0o600);

    connect(&server.url_for("app:a%3Ab%5Cc%40"), &[("PGPASSWORD", "hunter2")]).await.unwrap();
    connect(&app, &[("PGPASSWORD", r"a:b\c@"), ("PGPASSFILE", &wrong)]).await.unwrap();
    connect(&format!("{app}?passfile={right}"), &[("PGPASSFILE", &wrong)]).await.unwrap();
    connect(&app, &[("PGPASSFILE", &right)]).await.unwrap();
    connect(&app, &[("HOME", home.path().to_str().unwrap())]).await.unwrap();

    for url in [app.clone(), server.url_for("app:hunter2"), server.url_for("stranger")] {
        let error = connect(&url, &[]).await.unwrap_err();
        assert_eq!((error.kind(), error.is_transient()), (ErrorKind::Authentication, false), "{error}");
        assert!(!format!("{error:?}").contains("hunter2"));
    }
    let public = write(home.path(), "public", &text, 0o644);
    let bare = write(home.path(), "bare", "hunter2\n", 0o600);
    // A path that cannot be read may be the password itself.
    for (file, named) in [(&*public, &*public), (&bare, &bare), ("hunter2", "passfile")] {
        let error = connect(&app, &[("PGPASSFILE", file)]).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Configuration, "{error}");
        assert!(error.to_string().contains(named) && !error.to_string().contains("hunter2"), "{error}");
        connect(&server.url(), &[("PGPASSFILE", file)]).await.expect("this role needs no password");
    }
}

#[tokio::test]
async fn hosts_may_be_sockets_variables_or_silent() {
    let server = Server::start().unwrap();
    let (folder, port) = (server.folder().to_str().unwrap(), server.port().to_string());
    for url in [
        format!("postgresql:///postgres?host={folder}&port={port}&user=postgres&sslmode=verify-full"),
        format!("postgres://postgres@{}:{port}", folder.replace('/', "%2F")),
    ] {
        assert_eq!(query(&connect(&url, &[]).await.unwrap(), "SELECT inet_client_addr()").await, "NULL");
    }
    let variables =
        [("PGHOST", folder), ("PGPORT", &port), ("PGUSER", "postgres"), ("PGDATABASE", "template1")];
    let connection = connect("postgres://?options=-c%20work_mem%3D7MB", &variables).await.unwrap();
    assert_eq!(
        query(&connection, "SELECT current_database(), current_setting('work_mem')").await,
        "template1|7MB"
    );

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = format!("postgres://postgres@{}", listener.local_addr().unwrap());
    let both = format!("{silent},127.0.0.1:{port}");
    tokio::time::timeout(WAIT_MAX, connect(&both, &[])).await.expect("before connect_timeout").unwrap();
    assert!(connect(&format!("{silent}?connect_timeout=1"), &[]).await.unwrap_err().is_transient());
}

#[tokio::test]
async fn failures_to_connect_have_their_kind() {
    let mut server = Server::start().unwrap();
    let pooler = server.pgbouncer().unwrap();
    server.psql("CREATE ROLE reader LOGIN; ALTER ROLE reader SET default_transaction_read_only = on; CREATE ROLE busy LOGIN CONNECTION LIMIT 0").unwrap();
    for (url, kind) in [
        (server.url() + "_missing", ErrorKind::NoDatabase),
        (pooler.url() + "_missing", ErrorKind::NoDatabase),
        (pooler.url() + "?user=app&password=wrong", ErrorKind::Authentication),
        (server.url() + "?sslmode=require", ErrorKind::Tls),
        (server.url() + "?channel_binding=require", ErrorKind::Authentication),
        (server.url_for("reader"), ErrorKind::ReadOnly),
        (server.url_for("busy"), ErrorKind::Unreachable),
    ] {
        let error = connect(&url, &[]).await.unwrap_err();
        assert_eq!(error.kind(), kind, "{url}: {error}");
    }
    assert_eq!(
        connect(&server.url(), &[("PGSSLMODE", "on")]).await.unwrap_err().kind(),
        ErrorKind::Configuration
    );
    server.stop().unwrap();
    assert_eq!(connect(&server.url(), &[]).await.unwrap_err().kind(), ErrorKind::Unreachable);
}

#[tokio::test]
async fn variable_that_cannot_be_honoured_is_refused() {
    let server = Server::start().unwrap();
    let socket = format!("{}?host={}", server.url(), server.folder().display());
    for variable in [
        ("PGSERVICE", "app"),
        ("PGHOSTADDR", "127.0.0.1"),
        ("PGREQUIREAUTH", "scram-sha-256"),
        ("PGREQUIREPEER", "postgres"),
        ("PGGSSENCMODE", "require"),
        ("PGSSLCERTMODE", "require"),
        ("PGMINPROTOCOLVERSION", "3.2"),
        ("PGTARGETSESSIONATTRS", "standby"),
    ] {
        let error = connect(&socket, &[variable]).await.expect_err(variable.0);
        assert_eq!(error.kind(), ErrorKind::Configuration, "{error}");
        assert!(error.to_string().contains(variable.0), "{error}");
    }
    let harmless = [
        ("PGREQUIREPEER", "postgres"),
        ("PGGSSENCMODE", "prefer"),
        ("PGSSLNEGOTIATION", "postgres"),
        ("PGSERVICEFILE", "/nonexistent"),
    ];
    connect(&server.url(), &harmless).await.expect("none restricts a TCP connection");
}
