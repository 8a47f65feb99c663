//! The protocols with an unresponsive replica: every call still gets a response.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use auth::identity::AccessControl;
use member::connection_limit::ConcurrencyLimit;
use tokio::runtime::Runtime;
use tokio_tungstenite::tungstenite::{self, Message};

use super::listener::connection_admission::ConnectionAdmission;
use super::*;
use crate::service::fake::Fake;

const PATIENCE: Duration = Duration::from_secs(20);

struct SilentServer {
    _runtime: Runtime,
    _stop: tokio::sync::watch::Sender<bool>,
    address: SocketAddr,
    fake: Arc<Fake>,
}

impl SilentServer {
    fn start() -> SilentServer {
        SilentServer::with_access_control(AccessControl::open(7))
    }

    fn with_access_control(access_control: AccessControl) -> SilentServer {
        let fake = Arc::new(Fake::new());
        fake.fall_silent();
        let (stop, stopping) = tokio::sync::watch::channel(false);
        let second = Duration::from_secs(1);
        let service =
            Arc::new(Service::new(Arc::clone(&fake) as _, 7, 1).with_access_control(access_control));
        let protocols = Arc::new(Protocols {
            managed: None,
            monitor: Arc::new(Monitor::new(Arc::clone(&service), Default::default(), None)),
            service,
            sessions: Arc::new(Registry::default()),
            times: SessionTimeouts {
                ping_every: 20 * second,
                dead_after: 40 * second,
                stall_after: 10 * second,
                going_for: second,
            },
            juju: None,
            stop: stopping.clone(),
        });
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime
            .block_on(async { listener::listen::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap() });
        let address = listener.local_addr().unwrap();
        let connection_admission = ConnectionAdmission::new(
            ConcurrencyLimit::new(10),
            None,
            Arc::clone(&protocols.service),
            &protocols.times,
        );
        runtime.spawn(listener::listen::accept(
            listener,
            router(protocols, origin::AllowedHosts::Loopback),
            connection_admission,
            stopping,
        ));
        SilentServer { _runtime: runtime, _stop: stop, address, fake }
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream
    }

    fn http(&self, request: &str) -> String {
        let mut stream = self.connect();
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    }
}

#[test]
fn unauthenticated_readiness_probe_omits_the_reason() {
    let get = "GET /readyz HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    for (is_open, expected) in [(false, "{\"ready\":false}"), (true, "\"no_leader\"")] {
        let answer = SilentServer::with_access_control(AccessControl::new(7, is_open, None)).http(get);
        assert!(answer.starts_with("HTTP/1.1 503") && answer.contains(expected), "{answer}");
        assert!(answer.contains("retry-after: "), "{answer}");
    }
}

#[test]
fn unanswered_http_command_is_unknown() {
    let server = SilentServer::start();
    let body = r#"{"name":"a","holder":"h","deadline_ms":1}"#;
    let head = "POST /v1/claim HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/json\r\n";
    let answer = server.http(&format!("{head}content-length: {}\r\n\r\n{body}", body.len()));
    assert!(answer.starts_with("HTTP/1.1 504") && answer.contains("\"code\":\"unknown\""), "{answer}");
    let answer = server.http("GET /readyz HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
    assert!(answer.starts_with("HTTP/1.1 503") && answer.contains("not ready: no leader"), "{answer}");
}

#[test]
fn unanswered_session_command_is_unknown_and_late_result_is_dropped() {
    let server = SilentServer::start();
    let url = format!("ws://{}/v1/session", server.address);
    let (mut session, _) = tungstenite::client::client(url, server.connect()).unwrap();
    let claim = r#"{"id":1,"call":{"claim":{"name":"a","holder":"h","deadline_ms":1}}}"#;
    session.send(Message::text(claim)).unwrap();
    let answer = text(session.read().unwrap());
    assert!(answer.starts_with(r#"{"id":1,"reply":{"error":{"code":"unknown""#), "{answer}");
    for proposal in server.fake.kept() {
        (proposal.reply)(replica::Answer::Unknown);
    }
    session.send(Message::text(r#"{"id":2,"call":{"hello":{"version":1,"agent":"t"}}}"#)).unwrap();
    let answer = text(session.read().unwrap());
    assert!(answer.starts_with(r#"{"id":2,"reply":{"welcome""#), "the late answer was dropped: {answer}");
}

fn text(message: Message) -> String {
    match message {
        Message::Text(text) => text.as_str().to_owned(),
        other => panic!("no text frame: {other:?}"),
    }
}
