//! Describes the build, the machine and the servers of a measurement.

use std::fmt;

use serde::Serialize;
use tenure_client::Endpoint;

use crate::embedded::Protocol;
use crate::process;

/// The environment of a benchmark, which a reader needs to interpret its results.
#[derive(Clone, Debug, Serialize)]
pub struct Environment {
    /// The version of the `tenure` that temporary servers run.
    version: &'static str,
    /// The build of this program, which generates the load.
    pub(crate) build: &'static str,
    /// The processors that this process may use.
    pub processors: usize,
    pub(crate) own_node: bool,
    tls: bool,
    /// The protocol that the clients use.
    #[serde(rename = "door")]
    pub protocol: Protocol,
    endpoints: Vec<String>,
    /// The version of PostgreSQL, if it is the store of the temporary servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store: Option<String>,
    /// The version of the service that Tenure was compared with.
    #[serde(skip_serializing_if = "Option::is_none")]
    beside: Option<String>,
}

impl Environment {
    /// Describes this build and machine, with temporary servers at `endpoints`.
    pub(crate) fn of(endpoints: &[Endpoint]) -> Environment {
        Environment {
            version: process::version(),
            build: if cfg!(debug_assertions) { "debug" } else { "release" },
            processors: std::thread::available_parallelism().map_or(0, usize::from),
            own_node: true,
            tls: endpoints.iter().any(Endpoint::is_tls),
            protocol: Protocol::Session,
            endpoints: endpoints.iter().map(ToString::to_string).collect(),
            store: None,
            beside: None,
        }
    }

    /// The versions of Tenure and of its store.
    pub fn software(&self) -> String {
        let store = self.store.as_ref().map(|store| format!(" on {store}")).unwrap_or_default();
        format!("tenure {}{store}", self.version)
    }

    /// A placeholder for a run without rounds.
    pub fn unknown() -> Environment {
        Environment::of(&[])
    }

    /// Adds the version of the compared service.
    pub fn beside(self, other: Option<String>) -> Environment {
        Environment { beside: other, ..self }
    }
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = match (self.own_node, self.endpoints.len()) {
            (false, _) => self.endpoints.join(", "),
            (true, 1) => "a temporary server".to_owned(),
            (true, members) => format!("a temporary cluster of {members}"),
        };
        let protocol = match self.protocol {
            Protocol::Session => "",
            Protocol::Juju => ", Juju protocol",
            Protocol::Etcd => ", etcd API",
        };
        let tls = if self.tls && self.own_node { ", TLS" } else { "" };
        write!(
            f,
            "{node}{protocol}{tls}; {}, {} build, {} processors",
            self.software(),
            self.build,
            self.processors
        )?;
        self.beside.as_ref().map_or(Ok(()), |other| write!(f, "; compared with {other}"))
    }
}
