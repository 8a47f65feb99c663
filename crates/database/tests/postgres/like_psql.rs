//! Gives the same connection strings to Tenure and to psql.

use database::Url;
use loadtest::postgres::temporary::Server;

use crate::support::{connect, major_version, query, server_with};

/// Shows what a connection string has selected.
const SESSION: &str = "SELECT current_user, current_database(), current_setting('work_mem'),
    coalesce(host(inet_server_addr()), 'socket')";

fn start() -> Server {
    let server = server_with("", "host all app all scram-sha-256");
    server.psql(r#"CREATE USER app PASSWORD 'a b''\&'; CREATE USER "me@example""#).unwrap();
    server
}

fn psql(server: &Server, text: &str) -> Option<String> {
    server.run("psql", &["-XAtw", "--command", SESSION, "--dbname", text]).ok()
}

async fn tenure(text: &str) -> Option<String> {
    let parsed = Url::parse(text).inspect_err(|error| println!("{error}")).ok()?;
    // `tenure init` writes this form into the configuration file.
    assert_eq!(Url::parse(&parsed.expose()).as_ref(), Ok(&parsed));
    let connection = connect(text, &[]).await.inspect_err(|error| println!("{error}")).ok()?;
    Some(query(&connection, SESSION).await)
}

#[tokio::test]
async fn key_value_form_means_the_same() {
    let server = start();
    let (port, folder) = (server.port(), server.folder().display());
    let base = format!("host=127.0.0.1 port={port} dbname=postgres user=postgres");
    for (text, connects) in [
        (base.clone(), true),
        (format!("\thost = 127.0.0.1\nport= {port} user ='postgres'dbname=template1 "), true),
        (format!("host={folder} port={port} user=postgres dbname=''"), true),
        (format!("{base} user=me@example options='-c work_mem=7MB'"), true),
        (format!(r"{base} options=-c\ work_mem=8MB application_name="), true),
        (format!(r"{base} user=app password='a b\'\\&'"), true),
        (format!(r"{base} user=app password=a\ b'\\&"), true),
        (format!("{base} user=app password=a%20b%27%5C%26"), false),
        (format!("hostaddr=127.0.0.1 port={port} user=postgres"), true),
        (format!("hostaddr=127.0.0.1,127.0.0.1 port={port},{port} user=postgres"), true),
        (format!("{base} host=db.invalid hostaddr=127.0.0.1"), true),
        (format!("{base} host={folder} hostaddr=127.0.0.1"), true),
        (format!("{base} hostaddr=127.0.0.1,127.0.0.1"), false),
        (format!("{base} hostaddr=localhost"), false),
        (format!("{base} application_name='open"), false),
        (format!("{base} sslmode"), false),
        (format!("{base} ssl=true"), false),
        (format!("{base} Port={port}"), false),
    ] {
        let theirs = psql(&server, &text);
        assert_eq!(theirs.is_some(), connects, "psql with {text}");
        assert_eq!(tenure(&text).await, theirs, "{text}");
    }
}

#[tokio::test]
async fn parameters_mean_the_same() {
    let server = start();
    let version = major_version(&server);
    // Each case has the first version of psql that knows its parameters.
    for (since, parameters, connects) in [
        (14, "client_encoding=LATIN1&fallback_application_name=other&sslcompression=1", true),
        (14, "krbsrvname=postgres&gsslib=gssapi&sslpassword=unused&replication=false", true),
        (14, "connect_timeout=%20600&keepalives=-1&tcp_user_timeout=-1", true),
        (14, "user=me@example", true),
        (14, "%75ser=app&password=a%20b'%5C%26", true),
        (14, "hostaddr=127.0.0.1&host=db.invalid", true),
        (14, "requiressl=0", true),
        (14, "requiressl=1", false),
        (14, "connect_timeout=5s", false),
        (14, "pgbouncer=true", false),
        (16, "load_balance_hosts=random&gssdelegation=1", true),
        (17, "sslnegotiation=direct", false),
        (18, "max_protocol_version=latest", true),
        (18, "oauth_issuer=a&oauth_client_id=b&oauth_client_secret=c&oauth_scope=d", true),
    ] {
        let text = format!("{}?{parameters}", server.url());
        let ours = tenure(&text).await;
        assert_eq!(ours.is_some(), connects, "{text}");
        if version >= since {
            assert_eq!(psql(&server, &text), ours, "psql with {text}");
        }
    }
}
