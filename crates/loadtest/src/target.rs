//! The interface to a service under test. All services use the same traits, so their results are
//! comparable.
//!
//! A `Target` opens a `Session` for each holder, and the session makes the three calls of the
//! holder's loop. A target only reports outcomes. It does not time, count, print or retry calls.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::history::Nanos;

/// Timeout of a connection, a claim or an extend.
pub const DEADLINE: Duration = Duration::from_secs(5);

/// A service under test.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Contender {
    /// Tenure.
    #[default]
    #[value(skip)]
    Tenure,
    /// The etcd in PATH, such as the one from Debian's etcd-server, with three members.
    Etcd,
    /// postgres-rows: one row per lease in PostgreSQL, and one transaction per call.
    #[value(name = "postgres", alias = "postgres-rows")]
    PostgresRows,
}

impl Contender {
    /// The service's name in reports and messages.
    pub fn name(self) -> &'static str {
        match self {
            Contender::Tenure => "tenure",
            Contender::Etcd => "etcd",
            Contender::PostgresRows => "postgres-rows",
        }
    }
}

impl From<Contender> for &'static str {
    fn from(service: Contender) -> &'static str {
        service.name()
    }
}

/// Connects holders to a service.
pub(crate) trait Target: 'static {
    /// One holder's connection.
    type Session: Session;

    /// Opens a holder's session.
    ///
    /// # Errors
    /// The connection failed.
    fn connect(&self, spec: &HolderSpec) -> impl Future<Output = Result<Self::Session, String>>;
}

/// The identity and parameters of a holder.
#[derive(Clone, Debug)]
pub(crate) struct HolderSpec {
    /// The holder's number in the workload.
    pub number: u32,
    /// The holder: `a0000/0`.
    pub holder: String,
    /// The endpoint that it tries first.
    pub endpoint: String,
    /// The lease that it wants: `a0000`.
    pub lease: String,
    /// The ttl of its claims and extends, in milliseconds.
    pub ttl_ms: u64,
}

/// The calls of one holder.
pub(crate) trait Session {
    /// Claims the lease.
    ///
    /// # Errors
    /// See [`CallError`].
    fn claim(&mut self, which: Attempt) -> impl Future<Output = Result<GrantInfo, CallError>>;

    /// Extends the grant of `token`.
    ///
    /// # Errors
    /// See [`CallError`].
    fn extend(&mut self, token: u64) -> impl Future<Output = Result<GrantInfo, CallError>>;

    /// Waits until the lease is free at revision `after` or later.
    ///
    /// # Errors
    /// See [`CallError`].
    fn wait(&mut self, after: Option<u64>) -> impl Future<Output = Result<(), CallError>>;
}

/// Whether a claim is a retry after an unknown outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    /// A new claim.
    New,
    /// A retry with the same sequence number, so that the claim takes effect at most once.
    Repeat,
}

/// The result of a successful claim or extend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantInfo {
    /// Its token.
    pub token: u64,
    /// When the holder's belief ends, counted from before the call was sent.
    pub until: Nanos,
}

/// Why a call did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallError {
    /// Another holder has the lease. Wait until it is free.
    Held {
        /// The revision of the refusal, where the wait starts.
        after: Option<u64>,
    },
    /// The grant has ended.
    Lost,
    /// The call had no effect and can be retried.
    Retry {
        /// The delay that the server requested, if any.
        after: Option<Duration>,
        /// The error message.
        why: String,
    },
    /// The call may have taken effect.
    Unknown {
        /// The error message.
        why: String,
    },
    /// The connection broke. The call may have taken effect.
    Disconnected {
        /// The error message.
        why: String,
    },
    /// The call is invalid, so the run cannot continue.
    Invalid {
        /// The error message.
        why: String,
    },
}

/// Abandons a call after [`DEADLINE`].
pub(crate) async fn within_deadline<F: Future>(call: F) -> Result<F::Output, CallError> {
    let answer = tokio::time::timeout(DEADLINE, call).await;
    answer.map_err(|_| CallError::Unknown { why: format!("no answer within {DEADLINE:?}") })
}
