//! The HTTP handler for the cluster's overview, and this member's answers to the other members.

use api::ClusterStatus;
use axum::extract::State;
use axum::response::Response;
use tokio::sync::mpsc::Receiver;

use super::RouterState;
use super::authentication::RequestContext;
use super::health::why_not;
use super::reply::{json_or_problem, problem};
use crate::identity::{Operation, Scope};
use crate::metrics::{Sample, SelfReport};
use crate::peers::Query;
use crate::service::PeerQuery;

/// Get the health and the figures of all members.
///
/// The responding member asks the others, and reports those that do not answer within a second as
/// unreachable. This needs no leader.
#[utoipa::path(
    get, path = "/v1/status", tag = "member",
    responses(
        (status = 200, description = "The overview, whatever the cluster's health", body = ClusterStatus),
    )
)]
pub(super) async fn status(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    if let Err(error) = context.service.permit(&context.caller, Operation::Members, Scope::Cluster) {
        return problem(error);
    }
    let (sample, report) = own_report(&protocols).await;
    json_or_problem(context.service.overview(&sample, &report).await)
}

/// Answers the queries of the other members, until the peer port closes.
pub(crate) async fn answer_queries(protocols: RouterState, mut queries: Receiver<Query>) {
    while let Some(query) = queries.recv().await {
        let response = match serde_json::from_slice(&query.body) {
            Ok(PeerQuery::Report) => serde_json::to_vec(&own_report(&protocols).await.1),
            Ok(PeerQuery::Queue(request)) => serde_json::to_vec(&protocols.service.local_queue(&request)),
            Err(unknown) => Err(unknown),
        };
        // An empty response tells a newer member that this one does not support the query.
        drop(query.response.send(response.unwrap_or_default()));
    }
}

async fn own_report(protocols: &RouterState) -> (Sample, SelfReport) {
    let sample = protocols.service.sample(protocols.sessions.count()).await;
    let report = SelfReport::new(&sample, why_not(protocols.service.is_stopping(), &sample.status));
    (sample, report)
}
