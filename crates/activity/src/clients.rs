//! The languages and versions of an application's clients.
//!
//! Any client chooses its agent, so no text of it is kept: only a known language and three numbers.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The most kinds of clients that are kept for one application.
const CLIENTS_MAX: usize = 6;
/// A client is forgotten this long after its last connection.
const KEPT_MS: u64 = 48 * 3_600_000;

/// The first word of each known agent, and its language.
const LANGUAGES: [(&str, &str); 6] = [
    ("tenure", "command"),
    ("tenure-client", "rust"),
    ("tenure-go", "go"),
    ("tenure-java", "java"),
    ("tenure-node", "node"),
    ("tenure-python", "python"),
];
/// The language of any other agent, such as curl or a browser.
const OTHER: &str = "other";

type Version = [u16; 3];

/// One kind of client.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ClientVersion {
    /// `command`, `go`, `java`, `node`, `python`, `rust` or `other`.
    pub language: String,
    /// Absent for `other`, and for a client that does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Whether it is older than the member.
    pub old: bool,
    /// When it was last connected.
    pub last_seen_ms: u64,
}

/// One kind of client in use. Each of its connections has a reference.
#[derive(Debug)]
pub struct ClientUse {
    language: &'static str,
    version: Option<Version>,
    last_seen_ms: AtomicU64,
}

#[derive(Debug, Default)]
pub(super) struct Clients(Vec<Arc<ClientUse>>);

fn parse(agent: &str) -> (&'static str, Option<Version>) {
    let (product, rest) = agent.split_once(['/', ' ']).unwrap_or((agent, ""));
    match LANGUAGES.iter().find(|(known, _)| known.eq_ignore_ascii_case(product)) {
        Some((_, language)) => (language, parse_version(rest)),
        None => (OTHER, None),
    }
}

fn parse_version(text: &str) -> Option<Version> {
    let mut numbers = text.split(|c: char| !c.is_ascii_digit()).map(|digits| digits.parse().ok());
    Some([numbers.next()??, numbers.next()??, numbers.next()??])
}

impl Clients {
    /// Records a connection. It counts as connected while the result exists.
    pub(super) fn connect(&mut self, agent: &str, now_ms: u64) -> Arc<ClientUse> {
        let (language, version) = parse(agent);
        if let Some(known) = self.0.iter().find(|it| (it.language, it.version) == (language, version)) {
            known.last_seen_ms.store(now_ms, Relaxed);
            return Arc::clone(known);
        }
        if self.0.len() == CLIENTS_MAX {
            self.0.sort_by_key(|it| Reverse((Arc::strong_count(it) > 1, it.last_seen_ms.load(Relaxed))));
            self.0.pop();
        }
        let client = Arc::new(ClientUse { language, version, last_seen_ms: now_ms.into() });
        self.0.push(Arc::clone(&client));
        client
    }

    /// A connected client counts as seen, because a standby may make no call for days.
    pub(super) fn run_upkeep(&mut self, now_ms: u64) {
        for client in self.0.iter().filter(|it| Arc::strong_count(it) > 1) {
            client.last_seen_ms.store(now_ms, Relaxed);
        }
        self.0.retain(|it| it.last_seen_ms.load(Relaxed).abs_diff(now_ms) <= KEPT_MS);
    }

    pub(super) fn report(&self) -> Vec<ClientVersion> {
        let own = parse_version(env!("CARGO_PKG_VERSION"));
        let versions = self.0.iter().map(|it| ClientVersion {
            language: it.language.to_owned(),
            version: it.version.map(|[major, minor, patch]| format!("{major}.{minor}.{patch}")),
            old: it.language != OTHER && it.version < own,
            last_seen_ms: it.last_seen_ms.load(Relaxed),
        });
        versions.collect()
    }
}

/// Adds `more`, and keeps the kinds that were seen last.
pub(super) fn merge(clients: &mut Vec<ClientVersion>, more: Vec<ClientVersion>) {
    for client in more {
        match clients.iter_mut().find(|it| it.language == client.language && it.version == client.version) {
            Some(known) => {
                known.old |= client.old;
                known.last_seen_ms = known.last_seen_ms.max(client.last_seen_ms);
            }
            None => clients.push(client),
        }
    }
    clients.sort_by_key(|it| Reverse(it.last_seen_ms));
    clients.truncate(CLIENTS_MAX);
}
