//! The target for Tenure's session protocol. Each holder has its own client session.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use api::wire::{Code, Kind, Problem};
use tenure_client::{Claim, Error, Grant, Options, Tls, Unavailable};

use crate::connector::Connector;
use crate::history::Nanos;
use crate::target::{Attempt, CallError, DEADLINE, GrantInfo, HolderSpec, Session, Target};
use crate::workload::Access;
use crate::{RunError, clock};

/// Sessions at the endpoints of a share.
pub(crate) struct TenureTarget {
    connector: Connector,
    namespace: String,
    /// The TLS configuration of each holder that has connected. It contains the session ticket.
    connected: RefCell<BTreeMap<u32, Option<Tls>>>,
}

impl TenureTarget {
    /// The endpoints have already been validated.
    pub(crate) fn new(access: &Access) -> Result<TenureTarget, RunError> {
        let endpoints = access.endpoints.iter().filter_map(|endpoint| endpoint.parse().ok()).collect();
        let connector = Connector::new(endpoints, access.trust.clone(), access.token.clone())?;
        Ok(TenureTarget { connector, namespace: access.namespace.clone(), connected: RefCell::default() })
    }
}

impl Target for TenureTarget {
    type Session = TenureSession;

    async fn connect(&self, spec: &HolderSpec) -> Result<TenureSession, String> {
        let number = spec.number as usize;
        let options = match self.connected.borrow().get(&spec.number) {
            None => self.connector.options(number, DEADLINE),
            // A returning holder prefers the next member, which did not issue its ticket.
            Some(tls) => Options { tls: tls.clone(), ..self.connector.options(number + 1, DEADLINE) },
        };
        let tls = options.tls.clone();
        let session =
            tenure_client::Session::connect(options).await.map_err(|failure| failure.to_string())?;
        self.connected.borrow_mut().insert(spec.number, tls);
        let claim = Claim {
            namespace: self.namespace.clone(),
            ttl: Duration::from_millis(spec.ttl_ms),
            ..Claim::new(spec.lease.as_str(), spec.holder.as_str())
        };
        Ok(TenureSession { session, claim, grant: None })
    }
}

/// One holder's session, and the grant that it has.
pub(crate) struct TenureSession {
    session: tenure_client::Session,
    claim: Claim,
    grant: Option<Grant>,
}

impl TenureSession {
    fn take(&mut self, grant: Grant) -> GrantInfo {
        let granted = GrantInfo { token: grant.token(), until: until(&grant) };
        self.grant = Some(grant);
        granted
    }
}

impl Session for TenureSession {
    // The session numbers its claims, and resolves an unknown outcome before it sends another
    // claim.
    async fn claim(&mut self, _: Attempt) -> Result<GrantInfo, CallError> {
        let claimed = self.session.claim(self.claim.clone()).await;
        claimed.map(|grant| self.take(grant)).map_err(classify)
    }

    async fn extend(&mut self, _: u64) -> Result<GrantInfo, CallError> {
        let Some(grant) = &self.grant else { return Err(CallError::Lost) };
        let extended = self.session.extend(grant, self.claim.ttl).await;
        extended.map(|grant| self.take(grant)).map_err(classify)
    }

    async fn wait(&mut self, after: Option<u64>) -> Result<(), CallError> {
        let Claim { namespace, name, .. } = &self.claim;
        self.session.wait(namespace, name, after, None).await.map(drop).map_err(classify)
    }
}

/// Converts the end of a belief from the session's clock to the run's clock. If the thread is
/// interrupted between the two readings, they are repeated. Any remaining error makes the result
/// later, never earlier.
fn until(grant: &Grant) -> Nanos {
    const BETWEEN_MAX: Duration = Duration::from_micros(20);
    let read = || {
        let before = clock::now();
        let remaining = grant.remaining();
        let after = clock::now();
        (after.plus(remaining), after.since(before))
    };
    let mut best = read();
    for _ in 0..5 {
        if best.1 <= BETWEEN_MAX {
            break;
        }
        let next = read();
        best = if next.1 < best.1 { next } else { best };
    }
    best.0
}

fn classify(failure: Error) -> CallError {
    match failure {
        Error::Refused(problem) => refused(&problem),
        Error::Unavailable(Unavailable::Answered(problem)) => again(&problem),
        Error::Unavailable(cause) => CallError::Retry { after: None, why: cause.to_string() },
        Error::Unknown(doubt) => CallError::Unknown { why: doubt.to_string() },
    }
}

fn refused(problem: &Problem) -> CallError {
    match problem.code {
        Code::Held | Code::Cooldown => CallError::Held { after: problem.revision },
        // A revoked grant lasts until its deadline, but cannot be extended.
        Code::Lost | Code::StaleToken | Code::NotYours | Code::Ending => CallError::Lost,
        code if code.kind() == Kind::Usage => CallError::Invalid { why: problem.to_string() },
        _ => again(problem),
    }
}

fn again(problem: &Problem) -> CallError {
    CallError::Retry { after: problem.retry_after_ms.map(Duration::from_millis), why: problem.to_string() }
}

#[cfg(test)]
mod tests {
    use api::wire::Code;
    use api::wire::Problem;

    use super::refused;
    use crate::target::CallError;

    #[test]
    fn every_code_maps_to_a_holder_action() {
        for code in Code::ALL {
            let problem = Problem { revision: Some(9), ..Problem::new(*code, "why") };
            let expected = match code {
                Code::Held | Code::Cooldown => "wait",
                Code::Lost | Code::StaleToken | Code::NotYours | Code::Ending => "claim",
                Code::BadRequest
                | Code::BadName
                | Code::BadTtl
                | Code::TooLarge
                | Code::NotFound
                | Code::IndexAhead => "stop",
                _ => "again",
            };
            let found = match refused(&problem) {
                CallError::Held { after } => {
                    assert_eq!(after, Some(9));
                    "wait"
                }
                CallError::Lost => "claim",
                CallError::Invalid { .. } => "stop",
                CallError::Retry { .. } => "again",
                CallError::Unknown { .. } | CallError::Disconnected { .. } => "unknown",
            };
            assert_eq!(found, expected, "{code}");
        }
    }
}
