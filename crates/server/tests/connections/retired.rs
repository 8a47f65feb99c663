//! Connections end when the CA of their certificate is retired.

use member::setup::init::{Renew, add_authorities, init_operator, retire_authorities, switch_authorities};
use rustls::HandshakeKind;
use serde_json::json;
use support::juju::{MODEL, model_path};

use super::*;

/// The connections of one certificate, each with a request that has succeeded or is waiting.
struct Connections {
    keep_alive: Link,
    resumed: Link,
    waiting: Link,
    watching: Link,
    watching_2: Http2,
    session: WebSocket<Link>,
    juju: WebSocket<Link>,
}

/// Opens a connection and makes one request, which also receives the session ticket.
fn used(node: &Node, client: &Arc<ClientConfig>) -> Box<TlsLink> {
    let mut link = tls(node, client);
    link.write_all(get("/v1/whoami").as_bytes()).unwrap();
    assert_eq!(response(&mut link).status, 200);
    link
}

fn ask(socket: &mut WebSocket<Link>, frame: &Value) -> Value {
    socket.send(Message::text(frame.to_string())).unwrap();
    next(socket)
}

fn count() -> Value {
    json!({"id": 1, "call": {"count": {}}})
}

fn ping() -> Value {
    json!({"request-id": 2, "type": "Pinger", "version": 1, "request": "Ping"})
}

impl Connections {
    fn open(node: &Node, client: &Arc<ClientConfig>) -> Connections {
        let waiting = sent(used(node, client), get("/v1/wait?name=a&timeout_ms=600000"));
        let mut watching = sent(used(node, client), get("/v1/watch?name=a"));
        read_through(&mut watching, "\r\n\r\n");
        let mut watching_2 = Http2::open(tls(node, client)).get("/v1/watch?name=a", &[]);
        watching_2.next(Http2::HEADERS).unwrap();
        let mut session = websocket(tls(node, client), "/v1/session");
        assert!(ask(&mut session, &count())["reply"]["counted"].is_object());
        let mut juju = websocket(tls(node, client), &model_path(MODEL));
        let token = std::fs::read_to_string(folder(node).join("operator/admin.token")).unwrap();
        let params = json!({"auth-tag": "user-admin", "credentials": token.trim()});
        let login =
            json!({"request-id": 1, "type": "Admin", "version": 3, "request": "Login", "params": params});
        until("the first token is installed", || ask(&mut juju, &login)["error"].is_null());
        let (keep_alive, resumed) = (used(node, client), used(node, client));
        assert_eq!(resumed.conn.handshake_kind(), Some(HandshakeKind::Resumed));
        Connections { keep_alive, resumed, waiting, watching, watching_2, session, juju }
    }

    /// Checks that the connections without a waiting request still serve.
    fn assert_served(&mut self) {
        for link in [&mut self.keep_alive, &mut self.resumed] {
            link.write_all(get("/v1/whoami").as_bytes()).unwrap();
            assert_eq!(response(link).status, 200);
        }
        assert!(ask(&mut self.session, &count())["reply"]["counted"].is_object());
        assert!(ask(&mut self.juju, &ping())["error"].is_null());
    }
}

#[test]
fn retiring_a_ca_ends_only_the_connections_of_its_certificates() {
    let node = secured();
    let (folder, renewed) = (folder(&node), node.folder.path().join("renewed"));
    let replace = |from: &Path, pair: &str| {
        for file in [format!("{pair}.crt"), format!("{pair}.key")] {
            std::fs::copy(from.join(&file), folder.join(&file)).unwrap();
        }
    };
    // The clients trust both CAs. The member trusts the new one after its next reload.
    add_authorities(&folder).unwrap();
    switch_authorities(&folder).unwrap();
    init_operator("admin", &renewed, &folder).unwrap();
    let (leaked, safe) = (client(&node, Some(&folder)), client(&node, Some(&renewed)));
    let with_ticket = client(&node, Some(&folder));
    let claim = post("/v1/claim", &json!({"name": "a", "holder": "h", "ttl_ms": 600_000}));
    let token = response(&mut sent(tls(&node, &leaked), claim)).json()["token"].clone();
    let mut under_one_ca = Connections::open(&node, &leaked);

    let member = node.folder.path().join("member");
    Renew { folder: member.clone(), member: 1, hosts: Vec::new(), old: None }.make(&folder).unwrap();
    replace(&member, "node/server");
    replace(&member, "node/peer");
    replace(&renewed, "operator/admin");
    node.server().reread_certificates();
    under_one_ca.assert_served();
    let (under_two_cas, mut kept) = (Connections::open(&node, &leaked), Connections::open(&node, &safe));
    drop(used(&node, &with_ticket));

    retire_authorities(&folder).unwrap();
    node.server().reread_certificates();
    kept.assert_served();
    let release = json!({"id": 1, "call": {"release": {"name": "a", "token": token}}});
    assert!(ask(&mut kept.session, &release)["reply"]["released"].is_object());
    assert_eq!(response(&mut kept.waiting).status, 200);
    read_through(&mut kept.watching, "event: ended");
    while !kept.watching_2.next(Http2::DATA).unwrap().contains("event: ended") {}

    for mut ended in [under_one_ca, under_two_cas] {
        for link in [&mut ended.keep_alive, &mut ended.resumed] {
            let _ = link.write_all(get("/v1/whoami").as_bytes());
            assert_eq!(rest(link).as_deref(), Some(""));
        }
        assert_eq!(rest(&mut ended.waiting).as_deref(), Some(""));
        assert!(!rest(&mut ended.watching).unwrap().contains("event: ended"));
        while let Some(data) = ended.watching_2.next(Http2::DATA) {
            assert!(!data.contains("event: ended"));
        }
        // These send nothing, so the member must end them by itself.
        assert!(rest(ended.session.get_mut()).is_some() && rest(ended.juju.get_mut()).is_some());
    }
    let mut again = tls(&node, &with_ticket);
    assert_eq!(again.conn.handshake_kind(), Some(HandshakeKind::Full), "the ticket is declined");
    let _ = again.write_all(get("/v1/whoami").as_bytes());
    assert_eq!(rest(&mut again).as_deref(), Some(""));
}
