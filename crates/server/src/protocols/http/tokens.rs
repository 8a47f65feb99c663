//! HTTP handlers for client tokens and namespace settings.

use api::calls::Call;
use api::wire::{ChangeNamespaces, ChangeTokens, ErrorBody, Namespaces, Tokens};
use axum::response::Response;

use super::body::Body;
use super::respond::answer;
use crate::protocols::authentication::RequestContext;

/// List the client tokens, without their secrets.
#[utoipa::path(
    get, path = "/v1/tokens", operation_id = "list_tokens", tag = "operator",
    responses(
        (status = 200, description = "By id", body = Tokens),
    )
)]
pub(super) async fn list(context: RequestContext) -> Response {
    answer(&context, Call::Tokens(ChangeTokens::default())).await
}

/// Create, revoke or forget a token. The caller generates the secret and sends only its hash.
#[utoipa::path(
    post, path = "/v1/tokens", operation_id = "change_tokens", tag = "operator", request_body = ChangeTokens,
    responses(
        (status = 200, description = "The tokens after the change", body = Tokens),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 404, description = "`not_found`: there is no such token", body = ErrorBody),
        (status = 409, description = "`conflict`: a different token has that id; `members`: a member is too old to support tokens; \
             `version`", body = ErrorBody),
        (status = 504, description = "`unknown`: the change may have been applied; list the tokens to check", body = ErrorBody),
    )
)]
pub(super) async fn change(context: RequestContext, Body(change): Body<ChangeTokens>) -> Response {
    answer(&context, Call::Tokens(change)).await
}

/// List the namespaces that have non-default settings.
#[utoipa::path(
    get, path = "/v1/namespaces", tag = "operator",
    responses(
        (status = 200, description = "By name", body = Namespaces),
    )
)]
pub(super) async fn namespaces(context: RequestContext) -> Response {
    answer(&context, Call::Namespaces(ChangeNamespaces::default())).await
}

/// Change the settings of a namespace: ttl range, cooldown and maximum number of leases.
#[utoipa::path(
    post, path = "/v1/namespaces", tag = "operator", request_body = ChangeNamespaces,
    responses(
        (status = 200, description = "The namespaces after the change", body = Namespaces),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
        (status = 504, description = "`unknown`: the change may have been applied; list the namespaces to check", body = ErrorBody),
    )
)]
pub(super) async fn change_namespace(
    context: RequestContext,
    Body(change): Body<ChangeNamespaces>,
) -> Response {
    answer(&context, Call::Namespaces(change)).await
}
