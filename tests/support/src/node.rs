//! A server in the test's own process, on a free port.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use member::config::{Config, Flags};
use server::Server;

use crate::port::Port;
use crate::request::{Answer, get, http};
use crate::session::Session;

/// A server in this process, and its folder.
pub struct Node {
    pub server: Option<Server>,
    pub folder: tempfile::TempDir,
}

impl Node {
    pub fn start() -> Node {
        Node::start_with(|_| {})
    }

    pub fn start_with(change: impl FnOnce(&mut Config)) -> Node {
        let folder = tempfile::tempdir().unwrap();
        let mut config = config(&folder.path().join("data"));
        change(&mut config);
        Node { server: Some(Server::start(&config).unwrap()), folder }
    }

    pub fn server(&self) -> &Server {
        self.server.as_ref().unwrap()
    }

    pub fn address(&self) -> SocketAddr {
        self.server().address()
    }

    pub fn get(&self, path: &str) -> Answer {
        get(self.address(), path)
    }

    pub fn post(&self, path: &str, body: &str) -> Answer {
        self.post_as("application/json", path, body)
    }

    pub fn post_as(&self, content_type: &str, path: &str, body: &str) -> Answer {
        let length = body.len();
        http(
            self.address(),
            &format!(
                "POST {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: {content_type}\r\n\
                 content-length: {length}\r\n\r\n{body}"
            ),
        )
    }

    pub fn session(&self) -> Session {
        Session::open(self.address())
    }

    /// Whether it leads, and serves.
    pub fn leads(&self) -> bool {
        let status = self.server().status();
        status.leader == Some(status.member) && status.trouble.is_none()
    }

    pub fn stop(mut self) {
        self.server.take().unwrap().stop();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(server) = self.server.take() {
            server.stop();
        }
    }
}

pub fn config(data: &Path) -> Config {
    let flags = Flags {
        dev: true,
        data: Some(data.to_owned()),
        listen: Some("127.0.0.1:0".to_owned()),
        ..Flags::default()
    };
    Config::load(&flags).unwrap()
}

/// Starts all three voters, which bootstrap requires. Also returns their port reservations.
pub fn three_with(change: impl Fn(&mut Config)) -> ([Port; 3], Vec<Node>) {
    let (ports, _) = Port::of_voters();
    let voters: BTreeMap<u64, String> =
        (1..).zip(&ports).map(|(id, port)| (id, port.address.to_string())).collect();
    let start = |member: u64| {
        Node::start_with(|config| {
            config.cluster = Some(7);
            config.member = Some(member);
            config.peer_listen = Some(ports[member as usize - 1].address);
            config.peer_voters = voters.clone();
            change(config);
        })
    };
    let nodes = vec![start(1), start(2), start(3)];
    (ports, nodes)
}
