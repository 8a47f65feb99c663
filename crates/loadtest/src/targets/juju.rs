//! The load target for Juju's API. As in Juju's own load tool, each holder has a connection, and
//! all connections log in as the same agent. A repeated claim extends the lease.
//!
//! Unlike that tool, this one recovers from errors. It retries a throttled login on the same
//! connection with backoff, repeats an operation that timed out, and fails over to the next server.
//!
//! Juju has no fencing tokens, so every grant gets `NO_TOKEN` and tokens are not checked. A
//! holder's belief starts before the claim is sent, and is shortened to allow for clock drift.

use std::path::PathBuf;
use std::time::Duration;

use api::rules::{Ttl, surely_within};
use juju::agent::{Connection, Failure, Login, Request, TlsConnector, connector};
use tenure_client::Endpoint;

use crate::clock;
use crate::history::Nanos;
use crate::target::{Attempt, CallError, GrantInfo, HolderSpec, Session, Target};
use crate::workload::Access;

/// The placeholder for a grant's token.
pub(crate) const NO_TOKEN: u64 = 0;
/// The timeout of a claim. It exceeds the retry period of Juju's lease manager, so that slow claims
/// are measured.
const ANSWERED_WITHIN: Duration = Duration::from_secs(90);
/// Login attempts per connection. The pause between them starts at `LOGIN_PAUSE` and doubles.
const LOGINS: u32 = 5;
const LOGIN_PAUSE: Duration = Duration::from_secs(1);

/// Opens the connections of one worker.
pub struct Juju {
    endpoints: Vec<Endpoint>,
    login: Login,
    /// An invalid CA file is reported when connecting.
    connector: Result<TlsConnector, String>,
}

impl Juju {
    /// The endpoints have already been validated.
    pub(crate) fn new(access: &Access, login: Login) -> Juju {
        let ca: Option<PathBuf> = access.trust.clone().map(|trust| trust.ca);
        Juju {
            endpoints: access.endpoints.iter().filter_map(|endpoint| endpoint.parse().ok()).collect(),
            login,
            connector: connector(ca.as_deref()),
        }
    }

    async fn open(&self, spec: &HolderSpec, endpoint: &Endpoint) -> Result<Connection, String> {
        let link = connect(endpoint, self.connector.as_ref()?, &self.login.model).await?;
        for tries in 0..LOGINS {
            match link.log_in(&self.login).await? {
                Ok(()) => return Ok(link),
                Err(fault) if fault.is_try_again() => tokio::time::sleep(login_pause(tries, spec)).await,
                Err(fault) => return Err(fault.to_string()),
            }
        }
        Err(format!(
            "the login was rejected {LOGINS} times with \"try again\": the server limits the rate of logins"
        ))
    }
}

/// Exponential backoff with up to 50% jitter, so that rejected holders do not retry together.
fn login_pause(tries: u32, spec: &HolderSpec) -> Duration {
    // A multiplicative hash: neighbours land far apart.
    let spread = spec.number.wrapping_mul(2_654_435_769) >> 16;
    (LOGIN_PAUSE + LOGIN_PAUSE * spread / 131_072) * (1 << tries)
}

impl Target for Juju {
    type Session = OneAgent;

    async fn connect(&self, spec: &HolderSpec) -> Result<OneAgent, String> {
        let first = spec.number as usize % self.endpoints.len().max(1);
        let (before, from) = self.endpoints.split_at(first);
        let mut why = Vec::new();
        for endpoint in from.iter().chain(before) {
            match self.open(spec, endpoint).await {
                Ok(link) => return Ok(OneAgent { link, spec: spec.clone() }),
                Err(error) => why.push(format!("{endpoint}: {error}")),
            }
        }
        Err(why.join("; "))
    }
}

/// One holder's connection.
pub(crate) struct OneAgent {
    link: Connection,
    spec: HolderSpec,
}

impl OneAgent {
    /// Adds the lease, the holder and a remedy to a fatal error. Juju's message has none of them.
    fn explained(&self, error: CallError) -> CallError {
        let CallError::Invalid { why } = error else { return error };
        let remedy = match why.as_str() {
            "permission denied" => {
                ": log in as that holder's unit (--unit), or start a test server with \
                 --load-test-any-holder"
            }
            _ => "",
        };
        CallError::Invalid {
            why: format!("the claim of {} for {}: {why}{remedy}", self.spec.lease, self.spec.holder),
        }
    }

    async fn ask(&self) -> Result<GrantInfo, CallError> {
        let duration = Duration::from_millis(self.spec.ttl_ms);
        let ask = Request::Claim { unit: self.spec.holder.clone(), duration };
        let sent = clock::now();
        let frame = self.link.call(ask, Some(ANSWERED_WITHIN)).await?;
        frame.granted().map_err(|fault| self.explained(fault.classify().into()))?;
        Ok(GrantInfo { token: NO_TOKEN, until: until(sent, self.spec.ttl_ms) })
    }
}

impl Session for OneAgent {
    // Juju identifies a holder by name, so a retry is the same request.
    async fn claim(&mut self, _: Attempt) -> Result<GrantInfo, CallError> {
        self.ask().await
    }

    async fn extend(&mut self, _: u64) -> Result<GrantInfo, CallError> {
        self.ask().await.map_err(|error| match error {
            CallError::Held { .. } => CallError::Lost,
            other => other,
        })
    }

    async fn wait(&mut self, _: Option<u64>) -> Result<(), CallError> {
        let ask = Request::Block { application: self.spec.lease.clone() };
        self.link.call(ask, None).await?.done().map_err(|fault| fault.classify().into())
    }
}

/// When the belief ends for a claim that was sent at `sent`.
fn until(sent: Nanos, ttl_ms: u64) -> Nanos {
    sent.plus(Duration::from_nanos(surely_within(Ttl::from_millis(ttl_ms)).as_nanos()))
}

/// Connects to a model's API, with TLS if the endpoint asks for it.
pub async fn connect(endpoint: &Endpoint, tls: &TlsConnector, model: &str) -> Result<Connection, String> {
    Connection::open(endpoint.host(), endpoint.port(), endpoint.is_tls().then_some(tls), model).await
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> CallError {
        match failure {
            Failure::Denied => CallError::Held { after: None },
            Failure::TryAgain(why) => CallError::Retry { after: None, why },
            Failure::Invalid(why) => CallError::Invalid { why },
            Failure::Unknown(why) => CallError::Unknown { why },
            Failure::Disconnected(why) => CallError::Disconnected { why },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn belief_allows_for_clock_drift() {
        // The same as `hold_ms` for 15 s: 15,000 * 990 / 1,010.
        assert_eq!(until(Nanos(7), 15_000).since(Nanos(7)).as_millis(), 14_702);
    }

    #[test]
    fn pauses_between_logins_grow_and_differ() {
        let spec = |number| HolderSpec {
            number,
            holder: String::new(),
            endpoint: String::new(),
            lease: String::new(),
            ttl_ms: 0,
        };
        let first = login_pause(0, &spec(1));
        assert!((1_000..1_500).contains(&first.as_millis()), "{first:?}");
        assert_eq!(login_pause(3, &spec(1)), first * 8);
        let all: std::collections::BTreeSet<_> =
            (0..100).map(|number| login_pause(0, &spec(number))).collect();
        assert!(all.len() > 20, "100 holders have only {} distinct pauses", all.len());
    }
}
