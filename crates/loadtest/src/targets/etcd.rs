//! The etcd target. Each holder has its own connection. A claim reads the key and, if it is absent,
//! creates it with a new lease. An extend uses a keep-alive stream. A wait watches for the key's
//! deletion.
//!
//! A holder's belief lasts for the requested ttl, counted from before the call was sent. etcd
//! states no bound on clock drift, and its ttls are whole seconds.

use std::time::Duration;

use tokio::time::timeout;
use tonic::{Code, Status};

use crate::clock;
use crate::etcd::client::{ClaimOutcome, Client, KeepAlive};
use crate::history::Nanos;
use crate::target::{Attempt, CallError, DEADLINE, GrantInfo, HolderSpec, Session, Target, within_deadline};

/// Connects each holder to its endpoint.
pub(crate) struct EtcdTarget;

impl Target for EtcdTarget {
    type Session = EtcdSession;

    async fn connect(&self, spec: &HolderSpec) -> Result<EtcdSession, String> {
        let client = timeout(DEADLINE, Client::connect(&spec.endpoint)).await;
        let client = client.map_err(|_| format!("timed out after {DEADLINE:?}"))??;
        Ok(EtcdSession { client, keep_alive: None, spec: spec.clone() })
    }
}

/// One holder's connection.
pub(crate) struct EtcdSession {
    client: Client,
    /// Opened on the first extend, because most holders never get a grant.
    keep_alive: Option<KeepAlive>,
    spec: HolderSpec,
}

impl EtcdSession {
    fn granted(&self, id: i64, sent: Nanos) -> GrantInfo {
        GrantInfo { token: id.cast_unsigned(), until: sent.plus(Duration::from_millis(self.spec.ttl_ms)) }
    }

    async fn take(&mut self, sent: Nanos) -> Result<GrantInfo, CallError> {
        let spec = self.spec.clone();
        if let (Some(_), revision) = self.client.holder_of(&spec.lease).await.map_err(classify)? {
            return Err(CallError::Held { after: u64::try_from(revision).ok() });
        }
        let ttl_s = i64::try_from(spec.ttl_ms.div_ceil(1_000)).unwrap_or(i64::MAX);
        match self.client.claim(&spec.lease, &spec.holder, ttl_s).await.map_err(classify)? {
            ClaimOutcome::Created(id) => Ok(self.granted(id, sent)),
            ClaimOutcome::Held(revision) => Err(CallError::Held { after: u64::try_from(revision).ok() }),
        }
    }

    async fn prolong(&mut self, id: i64, sent: Nanos) -> Result<GrantInfo, CallError> {
        let keep_alive = match &mut self.keep_alive {
            Some(keep_alive) => keep_alive,
            none => none.insert(self.client.keep_alive().await.map_err(classify)?),
        };
        match keep_alive.extend(id).await {
            Ok(true) => Ok(self.granted(id, sent)),
            Ok(false) => Err(CallError::Lost),
            Err(status) => {
                self.keep_alive = None;
                Err(classify(status))
            }
        }
    }
}

impl Session for EtcdSession {
    // etcd cannot deduplicate a retry. If the first attempt succeeded, its key blocks the retry
    // until it expires.
    async fn claim(&mut self, _: Attempt) -> Result<GrantInfo, CallError> {
        let sent = clock::now();
        within_deadline(self.take(sent)).await?
    }

    async fn extend(&mut self, token: u64) -> Result<GrantInfo, CallError> {
        let sent = clock::now();
        let answer = within_deadline(self.prolong(token.cast_signed(), sent)).await;
        // Otherwise the next extend would read this one's response.
        answer.inspect_err(|_| self.keep_alive = None)?
    }

    async fn wait(&mut self, after: Option<u64>) -> Result<(), CallError> {
        let from = after.map_or(0, |after| i64::try_from(after).unwrap_or(0) + 1);
        let lease = self.spec.lease.clone();
        self.client.until_deleted(&lease, from).await.map_err(classify)
    }
}

fn classify(status: Status) -> CallError {
    match status.code() {
        Code::NotFound => CallError::Lost,
        Code::Unavailable | Code::Cancelled => CallError::Disconnected { why: status.to_string() },
        Code::ResourceExhausted => CallError::Retry { after: None, why: status.to_string() },
        _ => CallError::Unknown { why: status.to_string() },
    }
}
