//! The HTTP handlers for the overview and the diagnostics, and this member's answers to the other members.

use std::sync::Arc;

use api::wire::{Overview, RecentStatus};
use auth::identity::{Operation, Scope};
use axum::extract::State;
use axum::response::Response;
use member::peers::Query;
use os::clock::wall_seconds;
use serde::Serialize;
use tokio::sync::mpsc::Receiver;
use utoipa::ToSchema;

use super::health::why_not;
use crate::diagnostics::Diagnostics;
use crate::metrics::{Sample, SelfReport};
use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::{json_or_problem, problem};
use crate::service::{KeyExchange, PeerQuery};

/// The overview, and the address of the whole cluster.
#[derive(Serialize, ToSchema)]
pub(super) struct ClusterOverview {
    /// The health and the figures of the members.
    #[serde(flatten)]
    overview: Overview,
    /// The URL with the responding member's `tls.cluster_name`, if that is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_endpoint: Option<String>,
}

/// Get the health and the figures of all members.
///
/// The responding member asks the others, and reports those that do not answer within a second as
/// unreachable. This needs no leader.
#[utoipa::path(
    get, path = "/v1/status", tag = "member",
    responses(
        (status = 200, description = "The overview, whatever the cluster's health", body = ClusterOverview),
    )
)]
pub(super) async fn status(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    if let Err(error) = context.service.permit(&context.caller, Operation::Members, Scope::Cluster) {
        return problem(error);
    }
    let (sample, report) = own_report(&protocols).await;
    let (overview, problems) =
        tokio::join!(protocols.monitor.overview(sample, &report), protocols.service.all_problems());
    let overview = overview.map(|overview| Overview { problems, ..overview });
    let cluster_endpoint = protocols.monitor.cluster_endpoint();
    json_or_problem(overview.map(|overview| ClusterOverview { overview, cluster_endpoint }))
}

/// Get the counters of all members over the last five minutes.
///
/// Members that do not answer within a second are left out. This needs no leader.
#[utoipa::path(
    get, path = "/v1/status/recent", tag = "member",
    responses(
        (status = 200, description = "The samples of each member", body = RecentStatus),
    )
)]
pub(super) async fn recent(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    match context.service.permit(&context.caller, Operation::Members, Scope::Cluster) {
        Ok(_) => json_or_problem(protocols.monitor.recent_status().await),
        Err(error) => problem(error),
    }
}

/// Get the measurements of this member's machine.
///
/// `tenure doctor` evaluates them. The member tests its connections to and from all other members,
/// which takes up to two seconds. This needs no leader.
#[utoipa::path(
    get, path = "/v1/diagnostics", tag = "member",
    responses(
        (status = 200, description = "The measurements", body = Diagnostics),
    )
)]
pub(super) async fn diagnostics(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    match context.service.permit(&context.caller, Operation::Members, Scope::Cluster) {
        Ok(_) => json_or_problem(protocols.monitor.diagnostics().await),
        Err(error) => problem(error),
    }
}

/// Answers the queries of the other members, until the peer port closes.
pub(crate) async fn answer_queries(
    protocols: RouterState,
    key_exchange: Option<KeyExchange>,
    mut queries: Receiver<Query>,
) {
    while let Some(query) = queries.recv().await {
        let response = match serde_json::from_slice(&query.body) {
            Ok(PeerQuery::Clock) => serde_json::to_vec(&wall_seconds()),
            Ok(PeerQuery::CallBack(member)) => {
                // This waits for the network, and must not delay the other queries.
                let monitor = Arc::clone(&protocols.monitor);
                tokio::spawn(async move {
                    query
                        .response
                        .send(serde_json::to_vec(&monitor.call_back(member).await).unwrap_or_default())
                });
                continue;
            }
            Ok(PeerQuery::Join(call)) => {
                // This may search calendars.
                let service = Arc::clone(&protocols.service);
                tokio::spawn(async move {
                    query
                        .response
                        .send(serde_json::to_vec(&service.local_join(call).await).unwrap_or_default())
                });
                continue;
            }
            Ok(PeerQuery::Report) => serde_json::to_vec(&own_report(&protocols).await.1),
            Ok(PeerQuery::Queue(request)) => serde_json::to_vec(&protocols.service.local_queue(&request)),
            Ok(PeerQuery::Queues(query)) => serde_json::to_vec(&protocols.service.local_queues(query)),
            Ok(PeerQuery::Standbys(leases)) => serde_json::to_vec(&protocols.service.standbys.of(&leases)),
            Ok(PeerQuery::JujuListeners) => {
                serde_json::to_vec(&protocols.juju.as_ref().map(|it| it.listeners()))
            }
            Ok(PeerQuery::Activity(viewer)) => serde_json::to_vec(&protocols.service.local_activity(&viewer)),
            Ok(PeerQuery::Shards { request, may_work }) => {
                serde_json::to_vec(&protocols.service.local_shards(&request, may_work))
            }
            Ok(PeerQuery::HasScheduler(namespace, name)) => {
                serde_json::to_vec(&protocols.service.has_local_scheduler(&namespace, &name))
            }
            Ok(PeerQuery::Observations) => {
                let sample = protocols.monitor.sample(protocols.sessions.count()).await;
                serde_json::to_vec(&protocols.monitor.observations(&sample))
            }
            Ok(PeerQuery::Problems(query)) => serde_json::to_vec(&protocols.service.local_problems(&query)),
            Ok(PeerQuery::Call(target)) => {
                protocols.service.request_call(target);
                serde_json::to_vec(&())
            }
            Ok(PeerQuery::Output(namespace, name)) => {
                serde_json::to_vec(&protocols.service.local_output(&namespace, &name))
            }
            Ok(PeerQuery::Samples) => serde_json::to_vec(&protocols.monitor.local_samples()),
            Ok(PeerQuery::TokenUsage) => {
                serde_json::to_vec(&protocols.service.access_control.token_usage.report())
            }
            Ok(PeerQuery::TicketKeys(keys)) => {
                serde_json::to_vec(&key_exchange.as_ref().and_then(|it| it.receive(query.caller, keys)))
            }
            Err(unknown) => Err(unknown),
        };
        // An empty response tells a newer member that this one does not support the query.
        drop(query.response.send(response.unwrap_or_default()));
    }
}

pub(crate) async fn own_report(protocols: &RouterState) -> (Sample, SelfReport) {
    let sample = protocols.monitor.sample(protocols.sessions.count()).await;
    let report = SelfReport::new(&sample, why_not(&protocols.service, &sample.status));
    (sample, report)
}
