//! The HTTP handler for the activity of applications.

use api::wire::ErrorBody;
use axum::http::Uri;
use axum::response::Response;
use serde::Deserialize;

use super::respond::read_query;
use crate::activity::ActivityReport;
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
