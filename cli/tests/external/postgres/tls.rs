//! Only connections to the database may use TLS 1.2.

use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use rustls::version::TLS12;
use rustls::{
    AlertDescription, ClientConfig, ClientConnection, PeerIncompatible, RootCertStore, ServerConfig,
    ServerConnection,
};
use support::folder::{Folder, exits};
use support::{Database, Process, done};

use super::finding;

/// The error of a handshake that must fail.
fn tls_error(result: std::io::Result<(usize, usize)>) -> rustls::Error {
    result.unwrap_err().downcast().unwrap()
}

#[test]
fn service_file_keeps_a_server_from_starting() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    fs::write(folder.path(".pg_service.conf"), "[app]\ndbname=template1\n").unwrap();
    let mut command =
        folder.serve_command(&format!("--dev --store postgres://postgres@127.0.0.1:{}", database.port()));
    command.env("PGSERVICE", "app");
    assert!(exits(2, command).contains("PGSERVICE"));
    assert_eq!(database.psql("SELECT to_regnamespace('tenure')").unwrap(), "");
}

/// Cargo compiles TLS 1.2 into every crate of the binary, because the database needs it.
#[test]
fn client_and_peer_ports_refuse_tls_1_2() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    done(folder.command("init raft"));
    done(folder.command(&format!("init stored --store {}", database.url())));
    let config = ClientConfig::builder_with_provider(pki::provider().into())
        .with_protocol_versions(&[&TLS12])
        .unwrap();
    let config = Arc::new(config.with_root_certificates(RootCertStore::empty()).with_no_client_auth());
    for name in ["raft", "stored"] {
        let server = folder.serve_secured(name);
        let log = server.log();
        let serving = log.lines().find(|line| line.contains(" peers=")).unwrap();
        for field in ["address=", "peers="] {
            let address = serving.split(' ').find_map(|word| word.strip_prefix(field)).unwrap();
            let mut client =
                ClientConnection::new(Arc::clone(&config), "localhost".try_into().unwrap()).unwrap();
            let error = tls_error(client.complete_io(&mut TcpStream::connect(address).unwrap()));
            assert_eq!(
                error,
                rustls::Error::AlertReceived(AlertDescription::ProtocolVersion),
                "{name} {field}"
            );
        }
    }
}

/// Creates the folder `tenure`, and the TLS 1.2 side of a server with its certificate.
fn tls_1_2_server(folder: &Folder) -> ServerConnection {
    done(folder.command("init"));
    let read = |name| fs::read(folder.path("tenure/node").join(name)).unwrap();
    let chain = input::pem::certificates(&read("server.crt")).unwrap();
    let key = input::pem::private_key(&read("server.key")).unwrap();
    let config = ServerConfig::builder_with_provider(pki::provider().into())
        .with_protocol_versions(&[&TLS12])
        .unwrap()
        .with_no_client_auth();
    ServerConnection::new(Arc::new(config.with_single_cert(chain, key).unwrap())).unwrap()
}

#[test]
fn database_that_dies_during_the_login_is_described_plainly() {
    let (folder, listener) = (Folder::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    let mut server = tls_1_2_server(&folder);
    let url = format!("postgres://postgres@{}?sslmode=require", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let mut socket = listener.accept().unwrap().0;
        // The request for TLS, its acceptance, and the whole startup message.
        socket.read_exact(&mut [0; 8]).unwrap();
        socket.write_all(b"S").unwrap();
        rustls::Stream::new(&mut server, &mut socket).read_exact(&mut [0; 8]).unwrap();
    });
    fs::write(folder.path("stored.toml"), format!("store.url = {url:?}")).unwrap();
    let (_, message) = finding(folder.command("doctor --config stored.toml"), "database");
    assert!(message.contains("closed by the server") && !message.contains("rustls"), "{message}");
}

#[test]
fn rust_client_does_not_offer_tls_1_2() {
    let (folder, listener) = (Folder::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    let mut server = tls_1_2_server(&folder);
    let address = listener.local_addr().unwrap();
    let line = format!("get a --patience 60s --endpoints https://{address} --ca tenure/ca/client.crt");
    let _client = Process::spawn(folder.command(&line));
    let error = tls_error(server.complete_io(&mut listener.accept().unwrap().0));
    assert_eq!(error, PeerIncompatible::Tls12NotOfferedOrEnabled.into());
}
