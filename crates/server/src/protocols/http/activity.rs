//! The HTTP handlers for the activity of applications.

use activity::ActivityReport;
use api::calls::{Call, ReportStuck};
use api::wire::ErrorBody;
use axum::http::Uri;
use axum::response::Response;
use serde::Deserialize;

use super::body::Body;
use super::respond::{answer, read_query};
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::{json_or_problem, problem};

#[derive(Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ActivityQuery {
    /// Only the applications of this namespace.
    namespace: Option<String>,
    /// Only the applications with this name, and with their hours, refusals and slow waits.
    application: Option<String>,
}

/// Get the calls, refusals, waits, holds and clients of each application, from all members.
///
/// An application is a credential's namespace and name. Operators and auditors see all that are in
/// their scope, and other roles only their own. This needs no leader.
#[utoipa::path(
    get, path = "/v1/activity", tag = "leases", params(ActivityQuery),
    responses(
        (status = 200, description = "The applications, and the unstable elections", body = ActivityReport),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn activity(context: RequestContext, uri: Uri) -> Response {
    match read_query(&uri) {
        Ok(ActivityQuery { namespace, application }) => {
            json_or_problem(context.service.activity(&context.caller, namespace, application).await)
        }
        Err(error) => problem(error),
    }
}

/// Report work that does not end, so that `/v1/activity` shows it.
///
/// The member keeps the report in memory for 60 s. This needs the right to extend the lease, and no
/// leader.
#[utoipa::path(
    post, path = "/v1/stuck", tag = "leases", request_body = ReportStuck,
    responses(
        (status = 204, description = "The member has received the report"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn stuck(context: RequestContext, Body(report): Body<ReportStuck>) -> Response {
    answer(&context, Call::Stuck(report)).await
}
