//! A waiter for the lease `a`, whose requests the test opens and closes.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use support::{Session, answer, call, connect, post_request, token, until};

use super::cluster::Cluster;

/// A waiter with an odd number uses a session, and one with an even number uses HTTP.
pub(crate) struct Waiter {
    number: u64,
    /// The member of its last request.
    pub(crate) member: usize,
    request: Option<Request>,
}

enum Request {
    Http(TcpStream),
    Session(Box<Session>),
}

impl Waiter {
    /// Joins the queue at `member`, and waits until the leader has queued the waiter.
    pub(crate) fn join(cluster: &Cluster, number: u64, member: usize) -> Waiter {
        let mut waiter = Waiter { number, member, request: None };
        waiter.acquire(cluster, member);
        waiter.until_listed(cluster, true);
        waiter
    }

    /// Sends the same acquire as before, to `member`.
    pub(crate) fn acquire(&mut self, cluster: &Cluster, member: usize) {
        let (holder, instance) = (format!("w{}", self.number), self.number.to_string());
        let body =
            json!({"name": "a", "holder": holder, "instance": instance, "seq": "1", "timeout_ms": 600_000});
        self.member = member;
        self.request = Some(if self.number.is_multiple_of(2) {
            let mut stream = connect(cluster.address(member));
            stream.write_all(post_request("/v1/acquire", &body).as_bytes()).unwrap();
            Request::Http(stream)
        } else {
            let mut session = Session::open(cluster.address(member));
            call(&mut session, 1, "acquire", body);
            Request::Session(Box::new(session))
        });
    }

    /// Closes the request, as a proxy would.
    pub(crate) fn close(&mut self, cluster: &Cluster) {
        self.request = None;
        self.until_listed(cluster, false);
    }

    /// Waits until the leader lists this waiter as connected, or no longer does.
    pub(crate) fn until_listed(&self, cluster: &Cluster, is_connected: bool) {
        let is_it =
            |waiter: &Value| waiter["holder"] == format!("w{}", self.number) && waiter["connected"] == true;
        until("the queue shows the waiter's state", || {
            let queue = cluster.get(self.member, "/v1/queue?name=a").json();
            queue["waiters"].as_array().is_some_and(|waiters| waiters.iter().any(is_it) == is_connected)
        });
    }

    /// Reads the response, and closes the connection. Returns the grant or the error.
    pub(crate) fn response(&mut self) -> Value {
        match self.request.take().unwrap() {
            Request::Http(mut stream) => {
                let mut text = String::new();
                stream.read_to_string(&mut text).unwrap();
                answer(&text).json()
            }
            Request::Session(mut session) => {
                let frame = std::iter::repeat_with(|| session.next()).find(|frame| frame["id"] == 1).unwrap();
                frame["reply"].get("granted").unwrap_or(&frame["reply"]).clone()
            }
        }
    }

    /// Waits for the grant, releases it, and returns its token.
    pub(crate) fn take_turn(&mut self, cluster: &Cluster) -> u64 {
        let token = token(&self.response());
        let release = json!({"name": "a", "token": token, "instance": self.number.to_string()});
        cluster.post(self.member, "/v1/release", &release);
        token.parse().unwrap()
    }
}
