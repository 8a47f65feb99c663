//! The id and addresses of a member of a development cluster.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// A member's entry in `cluster.json`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) id: u64,
    /// Where clients connect.
    pub(super) clients: SocketAddr,
    /// Where the other members connect.
    pub(super) peers: SocketAddr,
    /// Where etcd's clients connect. Chosen at the first start with `--etcd`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) etcd_clients: Option<SocketAddr>,
    /// An observer is added once the voters are running. It has no vote until an operator promotes
    /// it.
    #[serde(default)]
    pub(super) observer: bool,
}
