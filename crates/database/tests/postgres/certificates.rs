//! Certificates that psql accepts and Tenure does not. Each error has the cause, and a remedy that
//! works.

use std::fs;
use std::process::Command;

use loadtest::postgres::temporary::{Options, Server};

use crate::support::{connect, lines, major_version};

/// rcgen makes none of these. OpenSSL makes version 1 by default until 3.1, and with `-x509v1` later.
const SCRIPT: &str = "set -e
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.crt
    openssl req -new -newkey rsa:2048 -nodes -subj /CN=localhost -keyout key -out request
    issue() { openssl x509 -req -in request -CA ca.crt -CAkey ca.key -set_serial 7 \"$@\"; }
    echo basicConstraints=CA:FALSE >unnamed
    echo subjectAltName=DNS:localhost >named
    openssl req -x509v1 -config /dev/null -in request -CA ca.crt -CAkey ca.key -out version-1 || issue -out version-1
    issue -extfile unnamed -out common-name
    issue -extfile named -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest -out pss";

/// Starts a server with one of the script's certificates. All files are also in its data folder.
fn start(certificate: &str) -> Server {
    let folder = tempfile::tempdir().unwrap();
    let made = Command::new("sh").args(["-c", SCRIPT]).current_dir(&folder).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let file = |name: &str| (name.to_owned(), fs::read_to_string(folder.path().join(name)).unwrap());
    let server = Server::start_with(&Options {
        settings: lines(&format!("ssl = on\nssl_cert_file = '{certificate}'\nssl_key_file = 'key'")),
        hba: lines("host all app all scram-sha-256"),
        files: [certificate, "key", "ca.crt"].map(file).into(),
        parent: None,
    })
    .unwrap();
    server.psql("CREATE USER app PASSWORD 'x'").unwrap();
    server
}

/// `DATA` in `parameters` stands for the data folder.
fn url(server: &Server, parameters: &str) -> String {
    let parameters = parameters.replace("DATA", server.folder().join("data").to_str().unwrap());
    format!("postgres://app:x@localhost:{}/postgres?{parameters}", server.port())
}

/// Expects that only psql connects, and that Tenure's error has the `cause` and the `remedy`.
async fn assert_explained(server: &Server, parameters: &str, cause: &str, remedy: &str) {
    let url = url(server, parameters);
    server.run("psql", &["-Xw", "--command", "SELECT", "--dbname", &url]).unwrap();
    let error = connect(&url, &[]).await.unwrap_err();
    assert!(error.description().contains(cause) && error.remedy().contains(remedy), "{error}");
    assert!(!error.is_transient(), "{error}");
}

#[tokio::test]
async fn version_1_is_explained() {
    let server = start("version-1");
    for mode in ["require", "verify-ca", "verify-full"] {
        let parameters = format!("sslmode={mode}&sslrootcert=DATA/ca.crt");
        assert_explained(&server, &parameters, "\"CN=localhost\" has X.509 version 1", "version 3").await;
    }
    let client = "sslmode=require&sslcert=DATA/version-1&sslkey=DATA/key";
    assert_explained(&server, client, "X.509 version 1", "version 3").await;
    connect(&url(&server, "sslmode=verify-ca&sslrootcert=DATA/version-1"), &[]).await.unwrap();
}

#[tokio::test]
async fn common_name_is_explained() {
    let server = start("common-name");
    let parameters = "sslmode=verify-full&sslrootcert=DATA/ca.crt";
    assert_explained(&server, parameters, "common name", "sslmode=verify-ca").await;
    connect(&url(&server, "sslmode=verify-ca&sslrootcert=DATA/ca.crt"), &[]).await.unwrap();
}

#[tokio::test]
async fn rsa_pss_with_channel_binding_is_explained() {
    let server = start("pss");
    for parameters in ["channel_binding=require", "channel_binding=require&sslmode=require"] {
        assert_explained(&server, parameters, "RSA-PSS", "sslmode=verify-full").await;
    }
    connect(&url(&server, "sslmode=verify-full&sslrootcert=DATA/ca.crt"), &[]).await.unwrap();
}

#[tokio::test]
async fn certificate_is_checked_against_host_and_not_hostaddr() {
    let server = start("pss");
    let checked = url(&server, "sslmode=verify-full&sslrootcert=DATA/ca.crt&hostaddr=127.0.0.1");
    connect(&checked, &[]).await.unwrap();
    connect(&format!("{checked}&host=other.invalid"), &[]).await.unwrap_err();

    let direct = connect(&format!("{checked}&sslnegotiation=direct"), &[]).await;
    assert_eq!(direct.is_ok(), major_version(&server) >= 17, "{direct:?}");
}
