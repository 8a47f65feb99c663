//! The embedded server of a run: a child process on a loopback port, with a temporary data folder
//! or a PostgreSQL store.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::Child;
use std::time::Duration;

use database::Url;
use serde::Serialize;
use tempfile::TempDir;

use crate::etcd::servers::EtcdPort;

/// The flag that stops `tenure serve` when its stdin closes, so that a server cannot outlive its
/// parent.
pub const TIED_FLAG: &str = "--until-stdin-ends";

/// Time allowed for a graceful stop before the server is killed.
const STOP_MAX: Duration = Duration::from_secs(5);

/// The protocol over which Tenure is measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// Tenure's session protocol.
    #[default]
    Session,
    /// Juju's protocol.
    Juju,
    /// etcd's gRPC API, on a port of its own.
    Etcd,
}

impl Protocol {
    /// The flags that enable the protocol in `dev-cluster`.
    pub(crate) fn cluster_flags(self) -> &'static [&'static str] {
        match self {
            Protocol::Session => &[],
            Protocol::Juju => &["--juju", "--load-test-any-holder"],
            Protocol::Etcd => &["--etcd"],
        }
    }

    /// The flags that enable the protocol in `serve`.
    fn serve_flags(self) -> &'static [&'static str] {
        if self == Protocol::Etcd { &["--etcd-listen", "127.0.0.1:0"] } else { self.cluster_flags() }
    }

    fn settings(self) -> Option<(&'static str, &'static str)> {
        (self == Protocol::Juju).then_some(("TENURE_JUJU_AGENT_RATELIMIT_MAX", "0"))
    }
}

/// A server that runs until this is dropped.
pub(crate) struct EmbeddedServer {
    child: Child,
    /// Where it listens.
    pub endpoint: String,
    folder: TempDir,
}

impl EmbeddedServer {
    /// Starts `tenure serve --dev` and waits until it listens. With the Juju protocol, any agent
    /// may claim for any holder, and logins have no rate limit. Port 0 selects a free port.
    ///
    /// # Errors
    /// The server cannot be started, or exits before it listens. The error includes the end of its
    /// log.
    pub(crate) fn start(protocol: Protocol, store: Option<&Url>, port: u16) -> io::Result<EmbeddedServer> {
        let folder = TempDir::with_prefix("tenure-claimer-")?;
        let log = folder.path().join("log");
        let mut command = crate::process::tenure()?;
        command.args(["serve", "--dev", "--listen", &format!("127.0.0.1:{port}"), TIED_FLAG]);
        match store {
            // Other users could read a password on the command line.
            Some(url) => command.env("TENURE_STORE_URL", url.expose()),
            None => command.arg("--data").arg(folder.path().join("data")),
        };
        let mut child = command
            .args(protocol.serve_flags())
            .envs(protocol.settings())
            .stderr(File::create(&log)?)
            .spawn()?;
        let stdout = child.stdout.take().ok_or_else(|| io::Error::other("the node has no stdout"))?;
        match BufReader::new(stdout).lines().map_while(Result::ok).find_map(|line| listening(&line)) {
            Some(endpoint) => Ok(EmbeddedServer { child, endpoint, folder }),
            None => {
                let status = child.wait()?;
                let tail = crate::process::log_tail(&log);
                Err(io::Error::other(format!(
                    "the embedded server exited before it listened ({status}):\n{tail}"
                )))
            }
        }
    }

    /// The end of the server's log.
    pub(crate) fn log_tail(&self) -> String {
        crate::process::log_tail(&self.folder.path().join("log"))
    }

    /// The server's etcd port.
    pub(crate) fn etcd_port(&self) -> io::Result<EtcdPort> {
        etcd_port(&self.folder.path().join("log"), self.pid())
    }

    /// The server's process id.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for EmbeddedServer {
    fn drop(&mut self) {
        crate::process::stop(&mut self.child, STOP_MAX);
    }
}

/// Parses the address from a server's startup line.
fn listening(line: &str) -> Option<String> {
    line.strip_prefix("listening on ").map(str::to_owned)
}

/// Finds the etcd port in the log of a server that has printed its startup line.
pub(crate) fn etcd_port(log: &Path, pid: u32) -> io::Result<EtcdPort> {
    let text = std::fs::read_to_string(log)?;
    match text.lines().find_map(|line| line.strip_prefix("etcd API on ")) {
        Some(url) => Ok(EtcdPort { url: url.to_owned(), pid }),
        None => {
            let tail = crate::process::log_tail(log);
            Err(io::Error::other(format!("the server has no etcd port; its log:\n{tail}")))
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn address_is_parsed_from_the_startup_line() {
        assert_eq!(super::listening("listening on 127.0.0.1:41234").as_deref(), Some("127.0.0.1:41234"));
        assert_eq!(super::listening("hello"), None);
    }
}
