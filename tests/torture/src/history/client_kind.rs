//! The kinds of client. A client's name starts with the word of its kind, except for Rust.

use std::fmt;
use std::str::FromStr;

/// The library or program through which a client holds its leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClientKind {
    /// The Rust library.
    Rust,
    /// The command `tenure run`.
    Run,
    /// The Python library for asyncio.
    Python,
    /// Python's blocking API, with short locks and random interrupts.
    Sync,
    /// The Go library.
    Go,
    /// The Node.js library.
    Node,
    /// The Java library.
    Java,
}

impl ClientKind {
    /// All kinds.
    pub const ALL: [ClientKind; 7] = [
        ClientKind::Rust,
        ClientKind::Run,
        ClientKind::Python,
        ClientKind::Sync,
        ClientKind::Go,
        ClientKind::Node,
        ClientKind::Java,
    ];

    /// The kind of the client with this name, such as `go-1-0`.
    pub fn of(client: &str) -> ClientKind {
        client.split_once('-').and_then(|(word, _)| ClientKind::named(word)).unwrap_or(ClientKind::Rust)
    }

    /// Whether its workload takes slots of a pool, and several leases in one call.
    pub fn has_pools_and_sets(self) -> bool {
        !matches!(self, ClientKind::Java | ClientKind::Sync)
    }

    fn named(word: &str) -> Option<ClientKind> {
        ClientKind::ALL.into_iter().find(|kind| kind.word() == word)
    }

    fn word(self) -> &'static str {
        match self {
            ClientKind::Rust => "rust",
            ClientKind::Run => "run",
            ClientKind::Python => "python",
            ClientKind::Sync => "sync",
            ClientKind::Go => "go",
            ClientKind::Node => "node",
            ClientKind::Java => "java",
        }
    }
}

impl fmt::Display for ClientKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl FromStr for ClientKind {
    type Err = String;

    fn from_str(text: &str) -> Result<ClientKind, String> {
        let known = ClientKind::ALL.map(ClientKind::word).join(", ");
        ClientKind::named(text).ok_or_else(|| format!("there is no client {text:?}: name some of {known}"))
    }
}
