//! Opens client sessions to the servers under test.

use std::sync::Arc;
use std::time::Duration;

use tenure_client::{Bearer, ClientCertFiles, Clock, Endpoint, HolderClock, Options, Session, Tls, TlsFiles};

use crate::credential::Credential;
use crate::workload::Trust;
use crate::{RunError, broken};

/// Endpoints and credentials, for this process and its children.
#[derive(Clone)]
pub struct Connector {
    /// The servers' client ports.
    pub endpoints: Vec<Endpoint>,
    /// TLS file paths for child processes.
    pub trust: Option<Trust>,
    /// The bearer token for child processes.
    pub token: Option<Credential>,
    tls: Option<Tls>,
    bearer: Option<Bearer>,
    /// All sessions share one clock, because each clock has a fixed cost.
    clock: Arc<dyn Clock>,
}

impl Connector {
    /// Loads the TLS files and parses the token.
    ///
    /// # Errors
    /// A file or the token is unusable.
    pub fn new(
        endpoints: Vec<Endpoint>,
        trust: Option<Trust>,
        token: Option<Credential>,
    ) -> Result<Connector, RunError> {
        let tls = trust.clone().map(load_tls).transpose().map_err(RunError::Invalid)?;
        let bearer = token.as_ref().map(Credential::bearer).transpose();
        let bearer = bearer.map_err(|error| RunError::Invalid(error.to_string()))?;
        Ok(Connector { endpoints, trust, token, tls, bearer, clock: Arc::new(HolderClock::start()?) })
    }

    /// The TLS configuration, if any.
    pub(crate) fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    /// The TLS configuration of a new client. Real clients cannot share session tickets, so its
    /// first handshake is a full one.
    pub(crate) fn new_client_tls(&self) -> Option<Tls> {
        self.tls.as_ref().map(Tls::with_own_tickets)
    }

    /// Fetches a text from one member over HTTP.
    ///
    /// # Errors
    /// The member is unreachable, or refuses the request.
    pub async fn page(&self, member: &Endpoint, path: &str, timeout: Duration) -> Result<String, RunError> {
        let tls = self.new_client_tls();
        let request = tenure_client::fetch(
            std::slice::from_ref(member),
            (tls.as_ref(), self.bearer.as_ref()),
            path,
            timeout,
        );
        let (mut download, mut bytes) = (request.await.map_err(broken)?, Vec::new());
        while let Some(piece) = download.piece(timeout).await.map_err(broken)? {
            bytes.extend_from_slice(&piece);
        }
        String::from_utf8(bytes).map_err(broken)
    }

    /// Options for session `number`. Consecutive sessions prefer different members, which spreads
    /// the load.
    pub fn options(&self, number: usize, deadline: Duration) -> Options {
        let mut endpoints = self.endpoints.clone();
        let nearest = number % endpoints.len().max(1);
        endpoints.rotate_left(nearest);
        Options {
            deadline,
            tls: self.new_client_tls(),
            token: self.bearer.clone(),
            clock: Some(Arc::clone(&self.clock)),
            agent: None,
            ..Options::new(endpoints)
        }
    }

    /// Like [`Connector::options`], but a connection may take as long as a call. A benchmark opens
    /// hundreds at once, and the last handshake waits for all others.
    pub fn options_with_deadline(&self, number: usize, deadline: Duration) -> Options {
        let options = self.options(number, deadline);
        Options { connect_timeout: options.connect_timeout.max(deadline), ..options }
    }

    /// Opens session `number`.
    ///
    /// # Errors
    /// No member can be reached.
    pub async fn session(&self, number: usize, deadline: Duration) -> Result<Session, RunError> {
        Session::connect(self.options_with_deadline(number, deadline)).await.map_err(broken)
    }
}

fn load_tls(trust: Trust) -> Result<Tls, String> {
    let own = trust.own.map(|(cert, key)| ClientCertFiles { cert, key });
    Tls::load(TlsFiles { ca: trust.ca, own }).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn session_waits_for_a_busy_member() {
        let busy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = busy.local_addr().unwrap().to_string().parse().unwrap();
        let connector = Connector::new(vec![endpoint], None, None).unwrap();
        let started = tokio::time::Instant::now();
        assert!(connector.session(0, Duration::from_secs(30)).await.is_err());
        assert!(started.elapsed() >= Duration::from_secs(30), "gave up after {:?}", started.elapsed());
    }
}
