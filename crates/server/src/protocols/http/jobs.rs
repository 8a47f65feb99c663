//! HTTP handlers for the reports of jobs.

use api::wire::{Call, ErrorBody, ForgetJob, JobPage, ListJobs, Report};
use axum::http::Uri;
use axum::response::Response;

use super::body::Body;
use super::respond::{answer, answer_query};
use crate::protocols::authentication::RequestContext;

/// Report the start or the end of an attempt to run a job. Idempotent.
#[utoipa::path(
    post, path = "/v1/report", tag = "jobs", request_body = Report,
    responses(
        (status = 204, description = "The attempt is recorded"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`lost`, `not_yours`, `version`, `full`", body = ErrorBody),
    )
)]
pub(super) async fn report(context: RequestContext, Body(report): Body<Report>) -> Response {
    answer(&context, Call::Report(report)).await
}

/// List jobs with their recent attempts.
#[utoipa::path(
    get, path = "/v1/jobs", tag = "jobs", params(ListJobs),
    responses(
        (status = 200, description = "A page of jobs", body = JobPage),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
    )
)]
pub(super) async fn jobs(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::Jobs).await
}

/// Delete the reports of a job. Idempotent.
#[utoipa::path(
    post, path = "/v1/jobs/forget", tag = "jobs", request_body = ForgetJob,
    responses(
        (status = 204, description = "The job has no reports"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
    )
)]
pub(super) async fn forget_job(context: RequestContext, Body(forget): Body<ForgetJob>) -> Response {
    answer(&context, Call::ForgetJob(forget)).await
}
