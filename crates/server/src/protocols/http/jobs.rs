//! HTTP handlers for the reports of jobs.

use api::calls::Call;
use api::wire::{ErrorBody, ForgetJob, GetSchedule, JobPage, ListJobs, Report, SchedulePlan};
use axum::http::Uri;
use axum::response::Response;

use super::body::Body;
use super::respond::{answer, answer_query, read_query};
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::json_or_problem;

/// Ask which occurrence of a scheduled job is due.
#[utoipa::path(
    get, path = "/v1/schedule", tag = "jobs", params(GetSchedule),
    responses(
        (status = 200, description = "What the caller does next", body = SchedulePlan),
        (status = 400, description = "`bad_request`, also for a wrong clock; `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
    )
)]
pub(super) async fn schedule(context: RequestContext, uri: Uri) -> Response {
    json_or_problem(async { context.service.schedule(&context.caller, read_query(&uri)?).await }.await)
}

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
