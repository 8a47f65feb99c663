//! A silent connection is closed at every stage. The timeouts are real, so all stages run at once.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};

use serde_json::json;

use crate::connections::*;

/// A connection in each stage in which a client can fall silent.
fn stages(connect: &dyn Fn() -> Link, operator: &dyn Fn() -> Link) -> Vec<(&'static str, Link)> {
    let half_body = |path| post(path, &json!({"name": "a"})).trim_end_matches('}').to_owned();
    vec![
        ("no byte", connect()),
        ("half a preface", sent(connect(), "P")),
        ("half a head", sent(connect(), "GET /healthz HTTP/1.1\r\n")),
        ("after a response", sent(connect(), get("/healthz"))),
        ("after a public request that followed another", sent(served(operator()), get("/healthz"))),
        ("HTTP/2 after an authenticated request", Http2::open(operator()).get("/v1/whoami", &[]).0),
        ("half a body", sent(operator(), half_body("/v1/claim"))),
        ("half a form", sent(operator(), half_body("/leases/revoke"))),
        ("half a body without a credential", sent(connect(), half_body("/v1/claim"))),
        ("a preface", sent(connect(), Http2::PREFACE)),
        ("a response that HTTP/2 may not send", Http2::with_window(connect(), 0).get("/healthz", &[]).0),
        ("Juju's WebSocket", websocket_link(connect())),
    ]
}

/// Makes a request that needs authentication.
fn served(link: Link) -> Link {
    let mut link = sent(link, get("/v1/whoami"));
    assert_eq!(response(&mut link).status, 200);
    link
}

fn websocket_link(link: Link) -> Link {
    let upgrade = "GET /api HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
                   sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
    let mut link = sent(link, upgrade);
    assert!(read_through(&mut link, "\r\n\r\n").starts_with("HTTP/1.1 101"));
    link
}

/// Downloads the OpenAPI document at 2 KB/s while `is_slow`, and then at full speed.
fn download(link: Link, is_slow: &AtomicBool) -> Value {
    let mut client = Http2::with_window(link, 1_000).get("/v1/openapi.json", &[]);
    let mut body = Vec::new();
    loop {
        let (Http2::DATA, flags, data) = client.frame().expect("the download continues") else { continue };
        body.extend(&data);
        if flags == Http2::END_OR_ACK {
            return serde_json::from_slice(&body).unwrap();
        }
        if is_slow.load(Ordering::Relaxed) {
            sleep(Duration::from_millis(500));
        }
        client.send(Http2::WINDOW_UPDATE, 0, 1, &(data.len() as u32).to_be_bytes());
    }
}

#[test]
fn silent_connections_are_closed_and_waiting_ones_stay() {
    let (node, plain) = (secured(), Node::start_with(|config| config.juju.enabled = true));
    let (nobody, admin) = (client(&node, None), client(&node, Some(&folder(&node))));
    let operator = || tls(&node, &admin) as Link;
    let claim = post("/v1/claim", &json!({"name": "a", "holder": "h", "ttl_ms": 600_000}));
    let token = response(&mut sent(operator(), claim)).json()["token"].clone();

    // These are older than the silent connections, so they would be closed first.
    let wait = "/v1/wait?name=a&timeout_ms=600000";
    let mut waiting = sent(operator(), get(wait));
    let mut waiting_2 = Http2::open(operator()).get(wait, &[]);
    let mut watching = sent(operator(), get("/v1/watch?name=a"));
    let mut watching_2 = Http2::open(operator()).get("/v1/watch?name=a", &[]);
    read_through(&mut watching, "\r\n\r\n");
    watching_2.next(Http2::HEADERS).unwrap();
    let mut session = websocket(operator(), "/v1/session");
    let authenticated = [served(operator()), served(Box::new(tcp(&plain)))];
    let (slow, is_slow) = (operator(), AtomicBool::new(true));

    let mut silent = stages(&|| tls(&node, &nobody), &operator);
    silent.extend(stages(&|| Box::new(tcp(&plain)), &|| Box::new(tcp(&plain))));
    silent.push(("no TLS hello", Box::new(tcp(&node))));
    let refused = "GET /v1/whoami HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer revoked\r\n\r\n";
    silent.push(("after a refused token", sent(served(operator()), refused)));
    let full = Node::start_with(|config| config.connections = 1);
    silent.push(("authenticated, at the connection limit", served(Box::new(tcp(&full)))));
    let mut pinged = Http2::open(tls(&node, &nobody));
    scope(|threads| {
        let downloaded = threads.spawn(|| download(slow, &is_slow));
        let told = threads.spawn(|| {
            let mut frames = std::iter::from_fn(|| pinged.frame().map(|(kind, ..)| kind));
            frames.find(|kind| matches!(*kind, Http2::GO_AWAY | Http2::PING))
        });
        let readers: Vec<_> =
            silent.iter_mut().map(|(stage, link)| (*stage, threads.spawn(|| rest(link)))).collect();
        let open =
            readers.into_iter().filter_map(|(stage, it)| it.join().unwrap().is_none().then_some(stage));
        let open: Vec<_> = open.collect();
        is_slow.store(false, Ordering::Relaxed);
        assert_eq!(open, [""; 0], "these stay open");
        assert_eq!(told.join().unwrap(), Some(Http2::GO_AWAY), "idle HTTP/2 ends gracefully");
        assert!(downloaded.join().unwrap()["paths"].is_object());
    });

    for link in authenticated {
        served(link);
    }
    let release = json!({"id": 1, "call": {"release": {"name": "a", "token": token}}});
    session.send(Message::text(release.to_string())).unwrap();
    assert!(next(&mut session)["reply"]["released"].is_object());
    assert_eq!(response(&mut waiting).status, 200);
    assert!(waiting_2.next(Http2::DATA).unwrap().starts_with(r#"{"revision":"#));
    read_through(&mut watching, "event: ended");
    while !watching_2.next(Http2::DATA).unwrap().contains("event: ended") {}
}

#[test]
fn silent_http2_connection_beyond_the_limit_is_closed() {
    let node = Node::start_with(|config| config.connections = 1);
    let _held = node.session();
    let mut beyond = sent(Box::new(tcp(&node)), Http2::PREFACE);
    assert!(rest(&mut beyond).is_some());
}
