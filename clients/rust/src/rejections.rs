//! Detects that waiting for the cluster cannot help, because every endpoint rejects the session.
//!
//! After a restore, the endpoints belong to another cluster, or no longer know the credential. An
//! endpoint that fails in any other way may still be a member of the session's cluster.

use std::collections::BTreeMap;

use api::wire::Problem;

use crate::error::{authentication_failed, other_cluster};
use crate::{Endpoint, EndpointError};

/// Why a server that responded cannot serve the session.
#[derive(Debug)]
pub(crate) enum Rejection {
    /// The handshake failed with HTTP 401, for this reason.
    Unauthenticated(String),
    /// The server belongs to the cluster with this id.
    Foreign(String),
}

/// The endpoints at which the latest attempt was rejected, since the session was last connected.
#[derive(Debug, Default)]
pub(crate) struct Rejections(BTreeMap<Endpoint, Rejection>);

impl Rejections {
    /// Records a failed attempt. `None` stands for any other failure.
    pub(crate) fn record(&mut self, endpoint: &Endpoint, rejection: Option<Rejection>) {
        match rejection {
            Some(rejection) => self.0.insert(endpoint.clone(), rejection),
            None => self.0.remove(endpoint),
        };
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// The error of calls, if all `endpoints` have rejected the session in the same way.
    /// `own` is the id of the session's cluster.
    pub(crate) fn problem(&self, endpoints: &[Endpoint], own: Option<&str>) -> Option<Problem> {
        let (mut tries, mut clusters) = (Vec::new(), Vec::new());
        for endpoint in endpoints {
            match self.0.get(endpoint)? {
                Rejection::Unauthenticated(cause) => {
                    tries.push(EndpointError { endpoint: endpoint.to_string(), cause: cause.clone() });
                }
                Rejection::Foreign(cluster) if clusters.contains(&cluster.as_str()) => {}
                Rejection::Foreign(cluster) => clusters.push(cluster.as_str()),
            }
        }
        match (tries.is_empty(), clusters.is_empty()) {
            (true, false) => Some(other_cluster(own?, &clusters.join(", "))),
            (false, true) => Some(authentication_failed(&tries)),
            _ => None,
        }
    }
}
