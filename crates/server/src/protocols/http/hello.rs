//! The HTTP form of a session's `hello`.

use api::calls::Call;
use api::wire::{ErrorBody, Hello, Welcome};
use axum::http::Uri;
use axum::response::Response;
use serde::Deserialize;

use super::respond::answer_query;
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::problem;

#[derive(Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct HelloQuery {
    /// The cluster version that the client needs.
    needs: Option<u32>,
}

/// Identify the cluster, and check its version. Every role may call this.
#[utoipa::path(
    get, path = "/v1/hello", tag = "member", params(HelloQuery),
    responses(
        (status = 200, description = "The cluster and the member", body = Welcome),
        (status = 409, description = "`version`: the cluster version is below `needs`", body = ErrorBody),
    )
)]
pub(super) async fn hello(context: RequestContext, uri: Uri) -> Response {
    if let Err(error) = context.service.knows_its_cluster() {
        return problem(error);
    }
    let call = |HelloQuery { needs }| Call::Hello(Hello { version: api::VERSION, needs, ..Hello::default() });
    answer_query(&context, &uri, call).await
}
