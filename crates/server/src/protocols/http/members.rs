//! HTTP handlers for cluster membership.

use api::calls::Call;
use api::wire::{ChangeMembers, ErrorBody, Members, ResumeGrants, Upgrade, Upgraded};
use axum::http::Uri;
use axum::response::Response;

use super::body::Body;
use super::leases::ReadOptions;
use super::respond::{answer, answer_query};
use crate::protocols::authentication::RequestContext;

/// List the members as the leader sees them. With `stale`, return this member's local view.
#[utoipa::path(
    get, path = "/v1/members", operation_id = "list_members", tag = "member", params(ReadOptions),
    responses(
        (status = 200, description = "By id", body = Members),
    )
)]
pub(super) async fn list(context: RequestContext, uri: Uri) -> Response {
    let call = |ReadOptions { stale }| Call::Members(ChangeMembers { stale, ..ChangeMembers::default() });
    answer_query(&context, &uri, call).await
}

/// Change the cluster's membership. Any member accepts this request.
#[utoipa::path(
    post, path = "/v1/members", operation_id = "change_members", tag = "operator", request_body = ChangeMembers,
    responses(
        (status = 200, description = "The members after the change", body = Members),
        (status = 409, description = "`members`: the change would break a rule, which the message names", body = ErrorBody),
        (status = 504, description = "`unknown`: the change may have been applied; list the members to check", body = ErrorBody),
    )
)]
pub(super) async fn change(context: RequestContext, Body(change): Body<ChangeMembers>) -> Response {
    answer(&context, Call::Members(change)).await
}

/// Raise the cluster version now. This rules out a rollback to the previous release.
#[utoipa::path(
    post, path = "/v1/upgrade", tag = "operator", request_body = Upgrade,
    responses(
        (status = 200, description = "The cluster version after the upgrade", body = Upgraded),
        (status = 409, description = "`members`: a member is too old, or did not respond; `version`", body = ErrorBody),
    )
)]
pub(super) async fn upgrade(context: RequestContext, Body(upgrade): Body<Upgrade>) -> Response {
    answer(&context, Call::Upgrade(upgrade)).await
}

/// End the pause of new grants that follows a possible loss of data.
#[utoipa::path(
    post, path = "/v1/resume-grants", tag = "operator", request_body = ResumeGrants,
    responses((status = 204, description = "New grants are not paused")),
)]
pub(super) async fn resume_grants(context: RequestContext, Body(resume): Body<ResumeGrants>) -> Response {
    answer(&context, Call::ResumeGrants(resume)).await
}
