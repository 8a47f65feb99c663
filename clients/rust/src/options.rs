//! The settings and callbacks with which a session is opened.

use std::sync::Arc;
use std::time::Duration;

use crate::machine::ForeignEndpoint;
use crate::{Bearer, Clock, Endpoint, Tls};

/// The settings of a session.
#[derive(Clone)]
pub struct Options {
    /// The members' addresses, tried in this order. A program with many sessions should rotate the
    /// list to spread the load.
    pub endpoints: Vec<Endpoint>,
    /// How long a session stays at another endpoint before it tries the first one again. The actual
    /// time is random, between this value and twice this value. Default 30 s.
    pub home_after: Duration,
    /// The CA and client certificate for `https://` endpoints. Load them once per process.
    pub tls: Option<Tls>,
    /// The bearer token, if the program does not authenticate with a certificate.
    pub token: Option<Bearer>,
    /// The program's name and version, for the servers' logs.
    pub agent: Option<String>,
    /// The timeout for calls that have none of their own. Default 5 s; the server allows at most 60
    /// s.
    pub deadline: Duration,
    /// The timeout for connecting to one endpoint. Default 2 s.
    pub connect_timeout: Duration,
    /// Called when the session connects, and when it loses its last connection. It runs on the
    /// session's task, so it must not block.
    pub on_link: Option<OnLink>,
    /// The source of holder time. By default, each session starts its own [`crate::HolderClock`].
    /// Sessions must share a clock if you compare their instants.
    pub clock: Option<Arc<dyn Clock>>,
}

impl Options {
    /// The defaults, with these endpoints.
    pub fn new(endpoints: Vec<Endpoint>) -> Options {
        Options {
            endpoints,
            home_after: Duration::from_secs(30),
            tls: None,
            token: None,
            agent: Some(concat!("tenure-client/", env!("CARGO_PKG_VERSION")).to_owned()),
            deadline: Duration::from_secs(5),
            connect_timeout: Duration::from_secs(2),
            on_link: None,
            clock: None,
        }
    }
}

impl std::fmt::Debug for Options {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let endpoints: Vec<_> = self.endpoints.iter().map(ToString::to_string).collect();
        write!(f, "Options({})", endpoints.join(", "))
    }
}

/// A callback for connection events.
pub type OnLink = Arc<dyn Fn(ConnectionEvent<'_>) + Send + Sync>;

/// Binds a session to one cluster.
#[derive(Clone, Default)]
pub struct ClusterBinding {
    /// The cluster's id, as [`Session::cluster`](crate::Session::cluster) returns it. With `None`,
    /// the session binds to the first cluster that responds.
    pub cluster: Option<String>,
    /// Called for each endpoint that is skipped because it belongs to another cluster. It runs on
    /// the session's task, so it must not block.
    pub on_foreign: Option<OnForeign>,
}

impl std::fmt::Debug for ClusterBinding {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ClusterBinding({:?})", self.cluster)
    }
}

/// A callback for endpoints of other clusters.
pub type OnForeign = Arc<dyn Fn(&ForeignEndpoint) + Send + Sync>;

/// A change in a session's connectivity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionEvent<'a> {
    /// The session has connected to a member.
    Reached {
        /// The member's endpoint.
        endpoint: &'a str,
    },
    /// The session has lost its last connection, or has failed to connect while it had none. It
    /// will retry.
    Lost {
        /// The member's endpoint.
        endpoint: &'a str,
        /// A human-readable reason.
        cause: &'a str,
    },
}
