//! Idle Juju agents. Each logs in on its own connection and pings once a minute, as most agents of
//! a real model do most of the time.

use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use juju::agent::{Connection, Request, TlsConnector};
use loadtest::connector::Connector;
use loadtest::servers::login;
use loadtest::targets::juju::connect;
use loadtest::{RunError, broken};

use super::CONCURRENCY;

/// Timeout of a ping. It is long because thousands of pings are sent together.
const PONG_WITHIN: Duration = Duration::from_secs(60);

/// Agents that are logged in.
pub(super) struct Agents {
    tls: TlsConnector,
    connections: Vec<Connection>,
}

impl Agents {
    /// Creates an empty set of agents.
    ///
    /// # Errors
    /// The CA file is unusable.
    pub(super) fn new(connector: &Connector) -> Result<Agents, RunError> {
        let ca = connector.trust.as_ref().map(|trust| trust.ca.as_path());
        let tls = juju::agent::connector(ca).map_err(RunError::Invalid)?;
        Ok(Agents { tls, connections: Vec::new() })
    }

    /// Logs in `count` more agents, spread over the members. Must run in a `LocalSet`.
    pub(super) async fn add(&mut self, connector: &Connector, count: usize) -> Result<(), RunError> {
        let numbers = self.connections.len()..self.connections.len() + count;
        let connecting =
            stream::iter(numbers).map(|number| self.log_in(connector, number)).buffer_unordered(CONCURRENCY);
        let connected: Vec<Connection> = connecting.try_collect().await?;
        self.connections.extend(connected);
        Ok(())
    }

    async fn log_in(&self, connector: &Connector, number: usize) -> Result<Connection, RunError> {
        let endpoint = &connector.endpoints[number % connector.endpoints.len()];
        let login = login();
        let connection = connect(endpoint, &self.tls, &login.model).await.map_err(broken)?;
        connection.log_in(&login).await.map_err(broken)?.map_err(broken)?;
        Ok(connection)
    }

    /// Checks that every agent is still logged in. A server answers pings only after a login.
    pub(super) async fn check(&self) -> Result<(), RunError> {
        let pings = stream::iter(&self.connections)
            .map(|connection| connection.call(Request::Ping, Some(PONG_WITHIN)));
        let mut pings = pings.buffer_unordered(CONCURRENCY);
        while let Some(pong) = pings.next().await {
            let gone = |why: String| RunError::Broken(format!("an agent is no longer logged in: {why}"));
            pong.map_err(|error| gone(format!("{error:?}")))?
                .done()
                .map_err(|fault| gone(fault.to_string()))?;
        }
        Ok(())
    }
}
