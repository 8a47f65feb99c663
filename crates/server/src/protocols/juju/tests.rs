//! Tests the Juju front end with a fake replica that refuses, times out or never responds.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use lease::{Outcome, Refusal};
use member::config::Config;
use member::connection_limit::ConcurrencyLimit;
use replica::{Answer, Reading, Unavailable};
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio_tungstenite::tungstenite::{self, Message, WebSocket};

use super::*;
use crate::protocols::listener::connection_admission::ConnectionAdmission;
use crate::protocols::listener::listen;
use crate::protocols::{GoAway, Registry, SessionTimeouts, origin, router};
use crate::service::fake::Fake;
use crate::service::{Monitor, Service};

const MODEL: &str = "a9b1c2d3-0000-4000-8000-00000000000a";
const PATIENCE: Duration = Duration::from_secs(20);

struct Member {
    _runtime: Runtime,
    _stop: tokio::sync::watch::Sender<bool>,
    address: SocketAddr,
    fake: Arc<Fake>,
    sessions: Arc<Registry>,
}

impl Member {
    fn start() -> Member {
        Member::with_patience(PATIENCE / 2)
    }

    fn with_patience(patience: Duration) -> Member {
        let fake = Arc::new(Fake::new());
        let (stop, stopping) = tokio::sync::watch::channel(false);
        let second = Duration::from_secs(1);
        let times = SessionTimeouts {
            ping_every: 20 * second,
            dead_after: 40 * second,
            stall_after: 10 * second,
            going_for: second,
        };
        let config = Config::of_text("juju.enabled = true\njuju.agent_ratelimit_max = 0\n").unwrap();
        let listeners = Listeners { clients: config.listen, dedicated: None };
        let sessions = Arc::new(Registry::default());
        let service = Arc::new(Service::new(Arc::clone(&fake) as _, 7, 1));
        let protocols = Arc::new(crate::protocols::Protocols {
            managed: None,
            monitor: Arc::new(Monitor::new(Arc::clone(&service), Default::default(), None)),
            service,
            sessions: Arc::clone(&sessions),
            times,
            juju: Some(Arc::new(JujuState::new(&config.juju, listeners, patience))),
            stop: stopping.clone(),
        });
        let runtime = Runtime::new().unwrap();
        let listener =
            runtime.block_on(async { listen::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap() });
        let address = listener.local_addr().unwrap();
        let connection_admission = ConnectionAdmission::new(
            ConcurrencyLimit::new(10),
            None,
            Arc::clone(&protocols.service),
            &protocols.times,
        );
        runtime.spawn(listen::accept(
            listener,
            router(protocols, origin::AllowedHosts::Loopback),
            connection_admission,
            stopping,
        ));
        Member { _runtime: runtime, _stop: stop, address, fake, sessions }
    }

    /// A unit's agent.
    fn unit(&self, unit: &str) -> Agent {
        self.agent(&format!("unit-{}", unit.replace('/', "-")))
    }

    fn agent(&self, tag: &str) -> Agent {
        let stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let url = format!("ws://{}/model/{MODEL}/api", self.address);
        let mut agent = Agent(tungstenite::client::client(url, stream).unwrap().0);
        agent.send(1, "Admin", 3, "Login", &json!({"auth-tag": tag}));
        assert!(agent.next()["error"].is_null());
        agent
    }
}

struct Agent(WebSocket<TcpStream>);

impl Agent {
    fn send(&mut self, id: u64, facade: &str, version: u64, method: &str, params: &Value) {
        let request = json!({"request-id": id, "type": facade, "version": version, "request": method, "params": params});
        self.0.send(Message::text(request.to_string())).unwrap();
    }

    fn next(&mut self) -> Value {
        serde_json::from_str(self.0.read().unwrap().to_text().unwrap()).unwrap()
    }

    /// The code that the connection is closed with.
    fn close_code(&mut self) -> u16 {
        match self.0.read().unwrap() {
            Message::Close(Some(close)) => close.code.into(),
            other => panic!("expected a close frame: {other:?}"),
        }
    }

    fn send_claim(&mut self, id: u64, unit: &str) {
        let application = unit.split_once('/').unwrap().0;
        let params = json!({"params": [{
            "application-tag": format!("application-{application}"),
            "unit-tag": format!("unit-{}", unit.replace('/', "-")),
            "duration": 60,
        }]});
        self.send(id, "LeadershipService", 2, "ClaimLeadership", &params);
    }

    /// Claims, and returns the error's message and code. Both are empty on success.
    fn claim(&mut self, unit: &str) -> (String, String) {
        self.send_claim(2, unit);
        failure(&self.next())
    }
}

/// Bounds the two allocations that a connection needs besides its socket. With 2,000 TLS
/// connections, each uses 7.5 KiB in total, or 9.5 KiB with a wait.
#[test]
fn an_idle_connection_is_small() {
    let sizes = (size_of::<task::Task>(), size_of::<Connection<JujuService>>());
    assert!(sizes.0 <= 1_024 && sizes.1 <= 512, "{sizes:?}");
}

fn failure(reply: &Value) -> (String, String) {
    let error = &reply["response"]["results"][0]["error"];
    let of = |field: &str| error[field].as_str().unwrap_or_default().to_owned();
    (of("message"), of("code"))
}

fn error(message: &str, code: &str) -> (String, String) {
    (message.to_owned(), code.to_owned())
}

fn refused(refusal: Refusal) -> Answer {
    Answer::Decided { outcome: Outcome::Refused(refusal), at: Reading::default() }
}

#[test]
fn replica_errors_map_to_juju_errors() {
    let member = Member::start();
    let mut agent = member.unit("mysql/0");
    let granted = error("", "");
    let denied = error("leadership claim denied", "leadership claim denied");
    let cases = [
        (Answer::Unknown, &granted),
        (Answer::Unavailable(Unavailable::NoLeader), &granted),
        (Answer::Unavailable(Unavailable::Behind), &granted),
        (Answer::Unavailable(Unavailable::DiskStalled), &granted),
        (Answer::Unavailable(Unavailable::Stopping), &error("lease manager stopped", "")),
        (
            Answer::Unavailable(Unavailable::Overloaded { retry_after: lease::Ttl::from_millis(9) }),
            &error("try again", "try again"),
        ),
        (Answer::Queued { at: Reading::default() }, &denied),
        (refused(Refusal::Cooldown { holder: None, remaining: lease::Ttl::from_millis(9) }), &denied),
        (refused(Refusal::Ending { deadline: lease::Time::from_nanos(1) }), &denied),
        (
            refused(Refusal::Ttl { ttl: lease::TTL_MAX, min: lease::TTL_MIN, max: lease::TTL_MIN }),
            &error("invalid duration", ""),
        ),
    ];
    for (answer, expected) in cases {
        member.fake.answer_next(answer);
        assert_eq!(&agent.claim("mysql/0"), expected);
    }
    // Repeated errors do not affect the connection.
    for (answer, expected) in
        [(Answer::Unknown, &granted), (Answer::Queued { at: Reading::default() }, &denied)]
    {
        for _ in 0..10 {
            member.fake.answer_next(answer.clone());
            assert_eq!(&agent.claim("mysql/0"), expected);
        }
    }
    assert_eq!(agent.claim("mysql/0"), error("", ""));
}

#[test]
fn overtaken_claim_is_retried() {
    let member = Member::start();
    let mut agent = member.unit("mysql/0");
    for refusal in [Refusal::Late, Refusal::Lost { end: None }] {
        member.fake.answer_next(refused(refusal));
        assert_eq!(agent.claim("mysql/0"), error("", ""), "the second try is granted");
    }
}

#[test]
fn repeated_unpin_outlasts_its_unanswered_attempt() {
    let member = Member::start();
    let mut machine = member.agent("machine-0");
    member.fake.answer_next(Answer::Unknown);
    let params = json!({"applications": ["mysql"]});
    machine.send(2, "LeadershipPinning", 1, "UnpinMachineApplications", &params);
    let response = std::thread::spawn(move || machine.next());
    let mut passed = Duration::ZERO;
    while !response.is_finished() {
        std::thread::sleep(Duration::from_millis(20));
        member.fake.pass(lease::Ttl::from_millis(100));
        passed += Duration::from_millis(100);
    }
    assert_eq!(response.join().unwrap()["response"], json!({"results": [{"application-name": "mysql"}]}));
    assert!(passed >= Duration::from_secs(5), "the first attempt could still apply after {passed:?}");
}

// On each connection, one claim stays pending until its timeout.
#[test]
fn slow_claim_times_out_without_delaying_other_calls() {
    let member = Member::with_patience(Duration::from_secs(4));
    let mut agents = ["mysql/0", "mysql/1"].map(|unit| (unit, member.unit(unit)));
    member.fake.fall_silent();
    for (unit, agent) in &mut agents {
        agent.send_claim(7, unit);
        agent.send(8, "Pinger", 1, "Ping", &json!({}));
        assert_eq!(agent.next(), json!({"request-id": 8, "response": {}}));
    }
    for (_, agent) in &mut agents {
        let reply = agent.next();
        assert_eq!(
            (&reply["request-id"], failure(&reply)),
            (&json!(7), error("lease operation timed out", ""))
        );
        agent.send(9, "Pinger", 1, "Ping", &json!({}));
        assert_eq!(agent.next(), json!({"request-id": 9, "response": {}}));
    }
}

#[test]
fn stopping_member_answers_calls_before_closing() {
    let member = Member::start();
    let (mut claims, mut idle) = (member.unit("mysql/0"), member.unit("mysql/1"));
    member.fake.fall_silent();
    claims.send_claim(7, "mysql/0");
    let asked = loop {
        match member.fake.kept().pop() {
            Some(proposal) => break proposal,
            None => std::thread::yield_now(),
        }
    };
    let going = GoAway::Graceful("the test ends".into());
    member.sessions.drain(&going, going.clone());
    assert_eq!(idle.close_code(), 1001, "an idle connection closes immediately");
    (asked.reply)(Answer::Unknown);
    assert_eq!(failure(&claims.next()), error("lease operation timed out", ""));
    assert_eq!(claims.close_code(), 1001);
}
