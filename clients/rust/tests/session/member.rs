//! A mock member. The test supplies each of its responses.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use api::calls::{Call, ClientFrame, Reply, ServerFrame};
use api::wire::{self, Problem, Push};
use futures_util::{SinkExt, StreamExt};
use tenure_client::{Claim, Clock, Endpoint, Instant, Options, Session};
use tokio::net::{TcpListener, TcpStream};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response};

pub(crate) struct Member {
    listener: TcpListener,
}

impl Member {
    pub(crate) async fn start() -> Member {
        Member { listener: TcpListener::bind("127.0.0.1:0").await.unwrap() }
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        self.listener.local_addr().unwrap().to_string().parse().unwrap()
    }

    pub(crate) async fn accept(&self) -> Peer {
        let (tcp, _) = self.listener.accept().await.unwrap();
        Peer(tokio_tungstenite::accept_async(tcp).await.unwrap())
    }

    /// Accepts a session as a full member does.
    pub(crate) async fn accept_short(&self) -> Peer {
        let mark = |_: &Request, mut response: Response| {
            response.headers_mut().insert(wire::SHORT_SESSION_HEADER, 1.into());
            Ok(response)
        };
        Peer(tokio_tungstenite::accept_hdr_async(self.accept_raw().await, mark).await.unwrap())
    }

    pub(crate) async fn accept_raw(&self) -> TcpStream {
        self.listener.accept().await.unwrap().0
    }
}

/// An endpoint with no listener.
pub(crate) async fn nowhere() -> Endpoint {
    Member::start().await.endpoint()
}

/// One session, seen from the member.
pub(crate) struct Peer(pub(crate) WebSocketStream<TcpStream>);

impl Peer {
    /// The next frame, or `None` if the connection has closed.
    pub(crate) async fn frame(&mut self) -> Option<ClientFrame> {
        loop {
            match self.0.next().await {
                Some(Ok(Message::Text(text))) => return Some(serde_json::from_str(&text).unwrap()),
                Some(Ok(Message::Close(_)) | Err(_)) | None => return None,
                Some(Ok(_)) => {}
            }
        }
    }

    /// The next call other than a hello.
    pub(crate) async fn call(&mut self) -> (u64, Call) {
        loop {
            let ClientFrame { id, call, .. } = self.frame().await.expect("the session ended");
            if !matches!(call, Call::Hello(_)) {
                return (id, call);
            }
        }
    }

    pub(crate) async fn reply(&mut self, id: u64, reply: Reply) {
        let text = serde_json::to_string(&ServerFrame::reply(id, reply)).unwrap();
        self.text(text).await;
    }

    /// Answers the next frame, which must be a hello.
    pub(crate) async fn welcome(&mut self, cluster: &str, holder: Option<&str>) {
        let Some(ClientFrame { id, call: Call::Hello(_), .. }) = self.frame().await else {
            panic!("no hello")
        };
        let fields = serde_json::json!({"version": 1, "server": "mock", "cluster": cluster, "member": "1", "holder": holder});
        self.reply(id, Reply::Welcome(serde_json::from_value(fields).unwrap())).await;
    }

    /// Returns when the session has read all earlier frames.
    pub(crate) async fn ping(&mut self) {
        self.0.send(Message::Ping(Vec::new().into())).await.unwrap();
        loop {
            match self.0.next().await {
                Some(Ok(Message::Pong(_))) => return,
                // The session probes a member that is slow to answer.
                Some(Ok(Message::Ping(_))) => {}
                other => panic!("no pong: {other:?}"),
            }
        }
    }

    pub(crate) async fn push(&mut self, push: Push) {
        let text = serde_json::to_string(&ServerFrame::push(push)).unwrap();
        self.text(text).await;
    }

    pub(crate) async fn text(&mut self, text: String) {
        self.0.send(Message::text(text)).await.unwrap();
    }

    /// Grants and returns the next call, which must be a claim, an extend or an acquire.
    pub(crate) async fn grant(&mut self, token: u64) -> Call {
        let (id, call) = self.call().await;
        let (name, ttl_ms) = match &call {
            Call::Claim(claim) => (claim.name.clone(), claim.ttl_ms),
            Call::Extend(extend) => (extend.name.clone(), extend.ttl_ms),
            Call::Acquire(acquire) => (acquire.name.clone(), acquire.ttl_ms),
            other => panic!("nothing to grant: {other:?}"),
        };
        self.reply(id, granted(&name, token, ttl_ms.unwrap())).await;
        call
    }
}

/// Fails the test if `future` hangs.
pub(crate) async fn in_time<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(30), future).await.expect("timed out")
}

pub(crate) fn granted(name: &str, token: u64, ttl_ms: u64) -> Reply {
    Reply::Granted(wire::Grant {
        namespace: "default".to_owned(),
        name: name.to_owned(),
        token,
        ttl_ms,
        hold_ms: ttl_ms * 990 / 1_010,
        extend_after_ms: ttl_ms / 3,
        confirmed: true,
        slot: None,
    })
}

/// A grant from the queue.
pub(crate) fn unconfirmed(name: &str, token: u64, ttl_ms: u64) -> Reply {
    match granted(name, token, ttl_ms) {
        Reply::Granted(grant) => {
            Reply::Granted(wire::Grant { confirmed: false, hold_ms: 1_960, extend_after_ms: 0, ..grant })
        }
        other => other,
    }
}

pub(crate) fn lost(token: u64, why: &str, reason: Option<&str>) -> Reply {
    let end = wire::End {
        token,
        holder: "h".to_owned(),
        why: why.to_owned(),
        reason: reason.map(str::to_owned),
        ago_ms: 10,
        remained_ms: 100,
    };
    Reply::Error(Problem { end: Some(Box::new(end)), ..Problem::new(wire::Code::Lost, "simulated error") })
}

pub(crate) fn lease(name: &str) -> Reply {
    Reply::Lease(Box::new(wire::Lease {
        namespace: "default".to_owned(),
        name: name.to_owned(),
        held: None,
        cooldown: None,
        pins: Vec::new(),
        last_end: None,
        revision: 1,
        ..Default::default()
    }))
}

pub(crate) fn no(code: wire::Code) -> Reply {
    Reply::Error(Problem::new(code, "simulated error"))
}

/// Options with a deadline that no test reaches by accident.
pub(crate) fn options(endpoints: Vec<Endpoint>) -> Options {
    Options { deadline: Duration::from_secs(60), ..Options::new(endpoints) }
}

pub(crate) async fn connected() -> (Member, Peer, Session) {
    let member = Member::start().await;
    let (peer, session) = tokio::join!(member.accept(), Session::connect(options(vec![member.endpoint()])));
    (member, peer, session.unwrap())
}

/// A clock that the test advances.
#[derive(Default)]
pub(crate) struct ManualClock(AtomicU64);

impl ManualClock {
    pub(crate) fn pass(&self, length: Duration) {
        self.0.fetch_add(u64::try_from(length.as_nanos()).unwrap(), Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Instant {
        Instant::from_nanos(self.0.load(Ordering::SeqCst))
    }
}

/// A connected session with a manual clock.
pub(crate) async fn connected_with_manual_clock() -> (Arc<ManualClock>, Member, Peer, Session) {
    let (member, clock) = (Member::start().await, Arc::new(ManualClock(AtomicU64::new(0))));
    let options = Options { clock: Some(clock.clone()), ..options(vec![member.endpoint()]) };
    let (peer, session) = tokio::join!(member.accept(), Session::connect(options));
    (clock, member, peer, session.unwrap())
}

pub(crate) fn claim(name: &str) -> Claim {
    Claim { ttl: Duration::from_secs(30), ..Claim::new(name, "h") }
}
