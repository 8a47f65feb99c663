//! The servers of a benchmark: external, or started for the run.

use std::path::Path;

use super::cluster::Cluster;
use super::reach::Reach;
use super::{At, Setting, broken};
use crate::RunError;
use crate::embedded::{Door, Embedded};

/// The running servers of a benchmark.
pub(crate) struct Place {
    pub(crate) reach: Reach,
    /// The protocol that clients use.
    pub(crate) door: Door,
    own: Own,
}

/// The processes started for a benchmark. Dropping this stops them.
enum Own {
    Nothing,
    Node(Embedded),
    Cluster(Box<Cluster>),
}

impl Place {
    /// Uses the given endpoints. If there are none, starts a server or cluster from `program`.
    pub(crate) fn find(at: &At, program: &Path, members: u64) -> Result<Place, RunError> {
        if !at.endpoints.is_empty() {
            let reach = Reach::new(at.endpoints.clone(), at.trust.clone(), at.token.clone())?;
            return Ok(Place { reach, door: at.door, own: Own::Nothing });
        }
        let (reach, own) = if members > 1 || at.tls || at.observers > 0 {
            let cluster = Cluster::start(program, members, at)?;
            (cluster.reach().clone(), Own::Cluster(Box::new(cluster)))
        } else {
            let node = Embedded::start(program, at.door)?;
            let endpoint = node.endpoint.parse().map_err(|_| broken("the node has no address"))?;
            (Reach::new(vec![endpoint], None, None)?, Own::Node(node))
        };
        Ok(Place { reach, door: at.door, own })
    }

    /// Waits until every member of a temporary cluster is ready.
    pub(crate) fn until_in_step(&self) -> Result<(), RunError> {
        match &self.own {
            Own::Cluster(cluster) => cluster.until_in_step(),
            Own::Nothing | Own::Node(_) => Ok(()),
        }
    }

    /// Whether the servers are external.
    pub(crate) fn is_theirs(&self) -> bool {
        matches!(self.own, Own::Nothing)
    }

    /// The server processes. Empty for external servers.
    pub(crate) fn pids(&self) -> Vec<u32> {
        match &self.own {
            Own::Nothing => Vec::new(),
            Own::Node(node) => vec![node.pid()],
            Own::Cluster(cluster) => cluster.pids(),
        }
    }

    pub(crate) fn setting(&self) -> Setting {
        let mut setting = Setting::of(&self.reach.endpoints);
        setting.door = self.door;
        setting.own_node = !self.is_theirs();
        setting
    }
}
