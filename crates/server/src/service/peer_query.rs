//! The queries that members send to each other. Both the query and its response are JSON.

use std::sync::Arc;
use std::time::Duration;

use activity::Viewer;
use api::calls::{GetShards, JoinJobs};
use api::wire::{Code, GetQueue, Problem};
use auth::tls::KeySet;
use member::connection_limit::{ConcurrencyLimit, Permit};
use member::peers::QUERY_MARK;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Backend;
use crate::metrics::QueryError;

/// How long a member has to answer.
const QUERY_WITHIN: Duration = Duration::from_secs(1);
/// The most client requests of one kind that query other members at a time. Queries share the
/// replica's connections, and must not crowd out its traffic.
const QUERIES_MAX: usize = 16;

/// A query for another member.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PeerQuery {
    /// The response is a [`crate::metrics::SelfReport`].
    Report,
    /// The response is the member's wall clock, in Unix seconds.
    Clock,
    /// The response is the result of [`super::Monitor::call_back`] for the member with this id.
    CallBack(u64),
    /// The response is the result of [`super::Service::local_queue`].
    Queue(GetQueue),
    /// The response is the result of [`crate::service::KeyExchange::receive`].
    TicketKeys(KeySet),
    /// The response is the result of [`super::Service::local_queues`].
    Queues(QueuesQuery),
    /// The response is the result of [`super::Monitor::local_samples`].
    Samples,
    /// The response is a [`auth::identity::UsageReport`].
    TokenUsage,
    /// The response has the number of standbys at the member, for each namespace and name.
    Standbys(Vec<(String, String)>),
    /// The response has the addresses at which the member serves Juju's API, or is null.
    JujuListeners,
    /// The response is the result of [`super::Service::local_activity`].
    Activity(Viewer),
    /// The response is the result of [`super::Service::local_shards`].
    Shards { request: GetShards, may_work: bool },
    /// The response is the result of [`super::Service::local_join`].
    Join(JoinJobs),
    /// The response is the result of [`super::Service::has_local_scheduler`].
    HasScheduler(String, String),
    /// The response is the result of [`super::Monitor::observations`].
    Observations,
    /// The response is the result of [`super::Service::local_problems`].
    Problems(ProblemQuery),
    /// The member calls that URL, unless it has done so lately. The response is null.
    Call(Target),
    /// The response is the result of [`super::Service::local_output`].
    Output(String, String),
}

/// A list of queues, limited to the leases that its caller may see.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct QueuesQuery {
    pub(super) namespace: Option<String>,
    pub(super) prefix: Option<String>,
    /// As [`lease::Filter::roots`].
    pub(super) roots: Option<Vec<String>>,
    pub(super) limit: usize,
}

/// A list of problems, limited to those that its caller may see.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ProblemQuery {
    pub(super) viewer: Viewer,
    /// Whether it may see those of the cluster, its members and its limits.
    pub(super) sees_cluster: bool,
    pub(super) limit: usize,
}

/// One of the URLs in the settings `notify`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Target {
    Webhook,
    Heartbeat,
}

/// Sends queries to other members.
pub(super) struct PeerClient {
    backend: Arc<dyn Backend>,
    /// Limits the requests for status, diagnostics and token usage.
    pub(super) overviews: Arc<ConcurrencyLimit>,
    /// Limits the reads of the leader's queues.
    pub(super) queue_reads: Arc<ConcurrencyLimit>,
    /// Limits the reads of the activity. Applications make them, and must not crowd out the status.
    pub(super) activity_reads: Arc<ConcurrencyLimit>,
    /// Limits the polls of shards, which must not crowd out the reads of queues.
    pub(super) shard_polls: Arc<ConcurrencyLimit>,
    /// Limits the jobs that join subscriptions of other members.
    pub(super) joins: Arc<ConcurrencyLimit>,
    /// Limits the reads of problems and outputs.
    pub(super) problem_reads: Arc<ConcurrencyLimit>,
}

impl PeerClient {
    pub(super) fn new(backend: Arc<dyn Backend>) -> PeerClient {
        PeerClient {
            backend,
            overviews: ConcurrencyLimit::new(QUERIES_MAX),
            queue_reads: ConcurrencyLimit::new(QUERIES_MAX),
            activity_reads: ConcurrencyLimit::new(QUERIES_MAX),
            shard_polls: ConcurrencyLimit::new(QUERIES_MAX),
            joins: ConcurrencyLimit::new(QUERIES_MAX),
            problem_reads: ConcurrencyLimit::new(QUERIES_MAX),
        }
    }

    /// A timeout for a request that takes up to two round trips to the farthest member.
    pub(super) fn with_round_trips(&self, floor: Duration) -> Duration {
        let farthest = self.backend.metrics().timing.round_trips.into_values().max().unwrap_or_default();
        floor + Duration::from_millis(farthest.as_millis() as u64) * 2
    }

    pub(super) async fn query<T: DeserializeOwned>(
        &self,
        member: u64,
        query: &PeerQuery,
    ) -> Result<T, QueryError> {
        let mut frame = vec![QUERY_MARK];
        frame.extend(serde_json::to_vec(query).unwrap_or_default());
        // The replica's own timeout starts only when its thread takes the frame.
        let within = self.with_round_trips(QUERY_WITHIN);
        match tokio::time::timeout(within, self.backend.ask(member, frame, within)).await {
            Ok(Ok(response)) if response == [QUERY_MARK] => {
                Err(QueryError::Unreachable("it is too busy".to_owned()))
            }
            Ok(Ok(response)) => serde_json::from_slice(&response).map_err(|_| QueryError::Unsupported),
            Ok(Err(error)) if error.is_outdated => Err(QueryError::Unsupported),
            Ok(Err(error)) => Err(QueryError::Unreachable(error.why)),
            Err(_) => Err(QueryError::Unreachable(format!("timed out after {within:?}"))),
        }
    }
}

/// Admits a client request that queries other members.
pub(super) fn admit(limit: &Arc<ConcurrencyLimit>) -> Result<Arc<Permit>, Problem> {
    limit.enter().ok_or_else(|| {
        let message = format!("{QUERIES_MAX} requests of this kind are waiting (the limit); try again in 1s");
        Problem::new(Code::Overloaded, message).retry_after_ms(1_000)
    })
}
