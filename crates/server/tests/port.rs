//! The client port: invalid input, the connection limit, the end of connections, and bind errors.

use std::io::{Read, Write};

use support::guarded::Guarded;
use support::{Node, connect, until};

#[test]
fn non_http_input_closes_only_its_connection() {
    let node = Node::start();
    let tls_hello = [0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03];
    let random: Vec<u8> =
        (0..4_096_u32).map(|number| (number.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
    let long_head = [b"GET / HTTP/1.1\r\nx: ".as_slice(), &[b'a'; 100_000]].concat();
    for bytes in [
        tls_hello.as_slice(),
        &random,
        b"\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\r\n\r\n",
        &long_head,
    ] {
        let mut stream = connect(node.address());
        // The server may close the connection before the write completes.
        let _ = stream.write_all(bytes);
        let mut answered = Vec::new();
        let ended = stream.read_to_end(&mut answered);
        let said = String::from_utf8_lossy(&answered).into_owned();
        assert!(ended.is_err() || said.is_empty() || said.starts_with("HTTP/1.1 4"), "{said}");
    }
    until("all connections are closed", || node.server().connections() == 0);
    assert_eq!(node.get("/healthz").status, 200);
}

#[test]
fn connection_over_the_limit_gets_a_retry_time() {
    let node = Node::start_with(|config| config.connections = 2);
    until("it is ready", || node.get("/readyz").status == 200);
    until("all connections are closed", || node.server().connections() == 0);
    let (first, _second) = (node.session(), node.session());
    let refused = node.get("/v1/leases");
    let (status, code, message) = refused.problem();
    assert_eq!((status, code.as_str()), (503, "overloaded"));
    assert!(message.contains("2 connections"), "{message}");
    assert!(refused.head.contains("retry-after: "), "{refused:?}");
    assert_eq!((node.get("/healthz").status, node.get("/readyz").status), (200, 200), "probes are served");
    drop(first);
    until("one connection is closed", || node.server().connections() == 1);
    assert_eq!(node.get("/v1/leases").status, 200);
}

#[test]
fn operators_are_served_at_the_connection_limit() {
    let guarded = Guarded::start_with("[limits]\nconnections = 1\n");
    let (_, reader) = guarded.token("r", "reader", &serde_json::json!({}));
    until("all connections are closed", || guarded.server().connections() == 0);
    let _held = guarded.session(&reader);
    assert_eq!(guarded.get(Some(&reader), "/v1/leases").problem().1, "overloaded");
    assert_eq!(guarded.get(Some(&guarded.admin), "/v1/members").status, 200);
    let mut session = guarded.session(&guarded.admin);
    assert!(support::ask(&mut session, 1, "count", serde_json::json!({}))["counted"].is_object());
}

#[test]
fn sessions_beyond_the_limit_leave_room_for_probes() {
    let node = Node::start_with(|config| config.connections = 1);
    until("all connections are closed", || node.server().connections() == 0);
    let _held = node.session();
    let url = format!("ws://{}/v1/session", node.address());
    let open = |_| tokio_tungstenite::tungstenite::client(&url, connect(node.address())).ok();
    let sessions: Vec<_> = (0..25).filter_map(open).collect();
    assert_eq!(sessions.len(), 24);
    assert_eq!(sessions[0].1.headers()["tenure-short-session"], "1");
    assert_eq!(node.get("/healthz").status, 200);
    until("the sessions are closed", || node.server().connections() == 1);
}

#[test]
fn idle_connections_beyond_the_limit_are_closed() {
    let node = Node::start_with(|config| config.connections = 1);
    let _held = node.session();
    let idle: Vec<_> = (0..40).map(|_| connect(node.address())).collect();
    until("the idle connections are closed", || node.server().connections() == 1);
    drop(idle);
    until("it is ready", || node.get("/readyz").status == 200);
}

#[test]
fn an_address_in_use_names_the_listener() {
    let node = Node::start();
    let folder = tempfile::tempdir().unwrap();
    let mut config = support::config(&folder.path().join("data"));
    config.listen = node.address();
    let error = server::Server::start(&config).err().unwrap();
    let expected = format!("the client listener (listen) cannot bind {}: ", node.address());
    assert!(error.to_string().starts_with(&expected), "{error}");
    assert!(error.to_string().contains("another process uses it"), "{error}");
    config.listen = "127.0.0.1:0".parse().unwrap();
    config.peer_listen = Some(node.address());
    let error = server::Server::start(&config).err().unwrap();
    let expected = format!("the peer listener (peer.listen) cannot bind {}: ", node.address());
    assert!(error.to_string().starts_with(&expected), "{error}");
    assert!(!folder.path().join("data").exists(), "a failed bind creates no data folder");
    config.listen = "192.0.2.1:7400".parse().unwrap();
    let error = server::Server::start(&config).err().unwrap();
    assert!(error.to_string().contains("this machine has no such address"), "{error}");
}
