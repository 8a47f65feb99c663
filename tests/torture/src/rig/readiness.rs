//! Polls each member's `/readyz` from the clients' namespace, and keeps every response with its
//! time. Scenarios use this to see when a member caught up, and which reasons it gave before.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use serde_json::Value;
use torture::history::Nanos;

use super::net::{NodeId, address};
use crate::clock;

/// The timeout of a poll.
const ANSWER: Duration = Duration::from_millis(500);

/// A response from `/readyz`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Readiness {
    /// It is ready.
    Ready {
        /// Its id in the cluster.
        member: u64,
        /// The leader that it knows.
        leader: Option<u64>,
        term: u64,
        /// Its applied log index.
        applied: u64,
    },
    /// It is not ready, for this reason.
    NotReady(String),
    /// It did not respond.
    Silent,
}

/// The result of one poll.
#[derive(Clone, Debug)]
pub(crate) struct Sample {
    /// When the request was sent. The response reflects a later state.
    pub(crate) asked: Nanos,
    /// When the response arrived.
    pub(crate) at: Nanos,
    /// The polled member.
    pub(crate) node: NodeId,
    pub(crate) response: Readiness,
}

/// The pollers, one thread per member.
pub(crate) struct ReadinessPoller {
    samples: Arc<Mutex<Vec<Sample>>>,
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<io::Result<()>>>,
}

impl ReadinessPoller {
    /// Starts polling.
    pub(crate) fn start(
        namespace: &str,
        nodes: &[NodeId],
        interval: Duration,
    ) -> io::Result<ReadinessPoller> {
        let (samples, stop) = (Arc::<Mutex<Vec<Sample>>>::default(), Arc::new(AtomicBool::new(false)));
        let ask = |node: &NodeId| {
            let (node, samples, stop) = (*node, samples.clone(), stop.clone());
            let namespace = File::open(format!("/run/netns/{namespace}"))?;
            std::thread::Builder::new().name(format!("readyz {node}")).spawn(move || {
                setns(namespace, CloneFlags::CLONE_NEWNET)?;
                while !stop.load(Ordering::Acquire) {
                    let asked = clock::now();
                    let response = readyz(node).unwrap_or(Readiness::Silent);
                    let sample = Sample { asked, at: clock::now(), node, response };
                    samples.lock().unwrap_or_else(PoisonError::into_inner).push(sample);
                    std::thread::sleep(interval);
                }
                Ok(())
            })
        };
        let threads = nodes.iter().map(ask).collect::<io::Result<Vec<_>>>()?;
        Ok(ReadinessPoller { samples, stop, threads })
    }

    /// The samples requested since `from`, in order of arrival.
    pub(crate) fn since(&self, from: Nanos) -> Vec<Sample> {
        let samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        samples.iter().filter(|sample| sample.asked >= from).cloned().collect()
    }

    /// The term and id of the newest leader in the recent samples.
    pub(crate) fn leader(&self) -> Option<(u64, NodeId)> {
        let samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        samples.iter().rev().take(200).filter_map(leads).max()
    }
}

/// The term and the member, if the sample comes from a leader.
pub(crate) fn leads(sample: &Sample) -> Option<(u64, NodeId)> {
    match sample.response {
        Readiness::Ready { member, leader: Some(leader), term, .. } if member == leader => {
            Some((term, sample.node))
        }
        _ => None,
    }
}

impl Drop for ReadinessPoller {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

fn readyz(node: NodeId) -> io::Result<Readiness> {
    let host = address(node);
    let to: SocketAddr = format!("{host}:7400").parse().map_err(io::Error::other)?;
    let mut socket = TcpStream::connect_timeout(&to, ANSWER)?;
    socket.set_read_timeout(Some(ANSWER))?;
    socket
        .write_all(format!("GET /readyz HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n").as_bytes())?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer)?;
    let (head, body) =
        answer.split_once("\r\n\r\n").ok_or_else(|| io::Error::other("incomplete HTTP response"))?;
    Ok(parse_readiness(head.starts_with("HTTP/1.1 200"), &serde_json::from_str(body)?))
}

fn parse_readiness(ready: bool, body: &Value) -> Readiness {
    let number = |name: &str| body[name].as_str().and_then(|digits| digits.parse().ok());
    if ready {
        let (member, term) = (number("member").unwrap_or(0), number("term").unwrap_or(0));
        return Readiness::Ready {
            member,
            leader: number("leader"),
            term,
            applied: number("applied").unwrap_or(0),
        };
    }
    let word = |name: &str| body["error"][name].as_str().unwrap_or_default();
    Readiness::NotReady(format!("{}: {}", word("code"), word("message")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readyz_responses_are_parsed() {
        let ready =
            serde_json::json!({"ready": true, "member": "2", "leader": "2", "term": "7", "applied": "41"});
        let response = parse_readiness(true, &ready);
        assert_eq!(response, Readiness::Ready { member: 2, leader: Some(2), term: 7, applied: 41 });
        assert_eq!(leads(&Sample { asked: 0, at: 1, node: 3, response }), Some((7, 3)));
        let not = serde_json::json!({"error": {"code": "behind", "message": "not ready: behind"}});
        assert_eq!(parse_readiness(false, &not), Readiness::NotReady("behind: not ready: behind".to_owned()));
    }
}
