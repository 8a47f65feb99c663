//! Binds a session to one cluster: the first that responds, or a recovered cluster that continues
//! it.
//!
//! ```text
//!     first connection ──welcome──▶ bound to A
//!     next connection ──hello──▶ welcome: A, or continues A ──▶ in use
//!                                         another cluster  ──▶ closed, and reported once
//! ```
//!
//! Two clusters would grant the same lease to different holders. A bound session therefore sends
//! only a hello on a new connection until the member has identified its cluster.

use api::calls::Reply;
use api::wire::Welcome;

use super::{LinkId, Machine};
use crate::Instant;

/// The session's cluster, and the endpoints that belong to other clusters.
#[derive(Debug, Default)]
pub(super) struct Clusters {
    /// `None` until the session is bound.
    cluster: Option<Box<str>>,
    /// Foreign endpoints that `take_foreign` has not returned yet.
    unreported: Vec<ForeignEndpoint>,
    /// All foreign endpoints found so far.
    foreign: Vec<ForeignEndpoint>,
}

/// An endpoint that belongs to a different cluster than the session.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{endpoint} belongs to cluster {cluster}, and this session to cluster {own}: it is not used; list the \
     endpoints of one cluster only"
)]
pub struct ForeignEndpoint {
    /// The endpoint, as it was given.
    pub endpoint: String,
    /// The id of the cluster that it belongs to.
    pub cluster: String,
    /// The id of the cluster that the session belongs to.
    pub own: String,
}

impl Clusters {
    pub(super) fn is_known(&self) -> bool {
        self.cluster.is_some()
    }

    /// Checks a member's cluster, and updates the binding. Returns `None` if the session may use
    /// the member.
    fn classify(&mut self, endpoint: &str, welcome: &Welcome) -> Option<ForeignEndpoint> {
        let Welcome { cluster, predecessors, .. } = welcome;
        let is_foreign = |own: &&str| *own != cluster && !predecessors.iter().any(|it| it == own);
        let Some(own) = self.cluster.as_deref().filter(is_foreign) else {
            if self.cluster.as_deref() != Some(cluster) {
                self.cluster = Some(cluster.as_str().into());
            }
            return None;
        };
        let foreign =
            ForeignEndpoint { endpoint: endpoint.to_owned(), cluster: cluster.clone(), own: own.to_owned() };
        // The session keeps trying the endpoint, because its server may be replaced. Report it only
        // once.
        if !self.foreign.contains(&foreign) {
            self.foreign.push(foreign.clone());
            self.unreported.push(foreign.clone());
        }
        Some(foreign)
    }
}

impl Machine {
    /// The id of the session's cluster, once it is known.
    pub fn cluster(&self) -> Option<&str> {
        self.clusters.cluster.as_deref()
    }

    /// Binds the session to a cluster. Call this before the session connects.
    pub fn belong_to(&mut self, cluster: &str) {
        self.clusters.cluster = Some(cluster.into());
    }

    /// Returns each endpoint of another cluster once.
    pub fn take_foreign(&mut self) -> Option<ForeignEndpoint> {
        self.clusters.unreported.pop()
    }

    /// Handles the reply to a hello.
    pub(super) fn welcomed(&mut self, now: Instant, link: LinkId, endpoint: usize, reply: Reply) {
        match reply {
            Reply::Welcome(welcome) => {
                match self.clusters.classify(&self.config.endpoints[endpoint], &welcome) {
                    None => self.accept(now, link),
                    Some(foreign) => self.break_link(now, link, &foreign.to_string()),
                }
            }
            // A connection in use stays open, so that its calls receive the error themselves.
            Reply::Error(problem) if self.connections.is_candidate(link) => {
                self.break_link(now, link, &problem.to_string());
            }
            _ => {}
        }
        if self.connections.current() == Some(link) {
            self.dispatch_all(now);
        }
    }
}
