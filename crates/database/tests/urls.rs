//! Parsing and printing URLs.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

use std::path::Path;

use database::{InvalidUrl, Url};

fn url(text: impl AsRef<str>) -> Url {
    Url::parse(text.as_ref()).unwrap()
}

#[test]
fn urls_print_without_their_password_and_parse_again() {
    for (text, shown) in [
        ("postgresql://", "postgres:///"),
        ("postgres://u:hunter2@db/app\r\n", "postgres://u@db/app"),
        ("postgres://u:hun@ter%2F:@a:1,[::1]:2,c/app", "postgres://u@a:1,[::1]:2,c/app"),
        ("postgres://db?password=hunter2&user=a%40b&ssl=true", "postgres://a%40b@db/?sslmode=require"),
        ("postgres:///app?host=/run/pg&port=7&schema=s_1", "postgres://%2Frun%2Fpg:7/app?schema=s_1"),
        ("host=a,::1 port=7,8 user=u password='hun ter' schema=s", "postgres://u@a:7,[::1]:8/?schema=s"),
        ("hostaddr=::1,127.0.0.1 port=1,2", "postgres:///?hostaddr=%3A%3A1,127.0.0.1&port=1,2"),
        ("host=db sslpassword=a oauth_client_secret=b", "postgres://db/"),
        ("postgres://db/%C3%A9?options=-c%20a%3Db", "postgres://db/%C3%A9?options=-c%20a%3Db"),
    ] {
        let parsed = url(text);
        assert_eq!(parsed.to_string(), shown);
        assert!(!format!("{parsed:?}").contains("hun"));
        assert_eq!(parsed.has_password(), text.contains("hun"));
        assert_eq!(url(parsed.expose()), parsed);
    }
}

#[test]
fn errors_never_repeat_a_password() {
    for text in [
        "host=db password=a hunter2",
        "host=db password=a hunter2=b",
        "host=db password='hunter2",
        "host=db user= password=hunter2",
        "host=db;Password=hunter2",
        "jdbc:postgresql://u:hunter2@db?ssl=true",
        "postgres://u:12/a?hunter2=x@db",
        "postgres://db?sslpassword=a&hunter2=b",
        "postgres://u:12/hunter2@db",
        "postgres://u:12?hunter2=x@db",
        "postgres://u:hunter2",
        "postgres://u:hunter2%ff@db",
        "postgres://u:hunter2%00@db",
        "postgres://db?password=a&hunter2=b",
        "postgres://u:hunter2@[::1",
    ] {
        let error = Url::parse(text).expect_err(text);
        assert!(!format!("{error} {error:?}").contains("hunter"), "{error}");
    }
}

#[test]
fn invalid_parameters_are_named() {
    let long = format!("schema={}", "x".repeat(64));
    for pair in [
        "sslmode=on",
        "port=0",
        "port=1,2",
        "connect_timeout=5s",
        "target_session_attrs=standby",
        "lossless=perhaps",
        "replication=database",
        "schema=",
        "schema=A",
        "schema=a;b",
        "schema=pg_x",
        &long,
    ] {
        let error = Url::parse(&format!("postgres://db?{pair}")).unwrap_err();
        assert!(matches!(error, InvalidUrl::Value { name, .. } if pair.starts_with(name)), "{pair}: {error}");
    }
    assert_eq!(Url::parse("postgres://db?shema=a"), Err(InvalidUrl::UnknownParameter("shema".to_owned())));
}

#[test]
fn only_relative_files_are_resolved() {
    let resolved =
        url("postgres://db?passfile=p&sslkey=/k&sslrootcert=system").relative_to(Path::new("/etc"));
    assert_eq!(resolved, url("postgres://db?passfile=/etc/p&sslkey=/k&sslrootcert=system"));
}

#[test]
fn one_port_applies_to_all_hosts() {
    assert_eq!(url("postgres://a,%2Frun,b?port=7").tcp_hosts(), [("a".to_owned(), 7), ("b".to_owned(), 7)]);
}

#[test]
fn hostaddr_selects_the_server() {
    let parsed = url("host=db hostaddr=127.0.0.2 port=7 dbname=app");
    assert_eq!(parsed.tcp_hosts(), [("127.0.0.2".to_owned(), 7)]);
    assert_eq!(parsed.location(), "postgres://db:7/app?hostaddr=127.0.0.2&schema=tenure");
}
