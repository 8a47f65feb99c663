//! HTTP handlers for jobs.

use api::calls::{
    Call, FinishRun, GetPlan, JobRecordPage, JoinJobs, JoinedJobs, PauseJob, Plan, RegisterJob,
    ReportAttempt, RequestedRun, RunJob, StartRun, StartVerdict, Started,
};
use api::wire::{ErrorBody, ForgetJob, GetSchedule, JobPage, ListJobs, Report, SchedulePlan};
use axum::http::Uri;
use axum::response::Response;
use axum::{Router, routing};
use utoipa::OpenApi;

use super::body::Body;
use super::respond::{answer, answer_query};
use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;

/// The routes of this module. Each takes a JSON body or a query.
pub(super) fn routes() -> Router<RouterState> {
    Router::new()
        .route("/v1/report", routing::post(report))
        .route("/v1/jobs/join", routing::post(join_jobs))
        .route("/v1/jobs/start", routing::post(start))
        .route("/v1/jobs/finish", routing::post(finish))
        .route("/v1/jobs/forget", routing::post(forget_job))
        .route("/v1/jobs/register", routing::post(register_job))
        .route("/v1/jobs/report", routing::post(report_attempt))
        .route("/v1/jobs/run", routing::post(run_job))
        .route("/v1/jobs/pause", routing::post(pause_job))
        .route("/v1/schedule", routing::get(schedule))
        .route("/v1/jobs", routing::get(jobs))
        .route("/v1/jobs/plan", routing::get(plan))
        .route("/v1/jobs/may-start", routing::get(may_start))
        .route("/v1/jobs/records", routing::get(job_records))
}

/// The handlers that the OpenAPI document describes.
#[derive(OpenApi)]
#[openapi(paths(
    schedule,
    report,
    jobs,
    forget_job,
    plan,
    may_start,
    job_records,
    register_job,
    report_attempt,
    run_job,
    pause_job,
    join_jobs,
    start,
    finish,
))]
pub(super) struct Paths;

/// Add jobs to a subscription, and remove others. Idempotent.
#[utoipa::path(
    post, path = "/v1/jobs/join", tag = "jobs", request_body = JoinJobs,
    responses(
        (status = 200, description = "All jobs have joined, except for those that are listed", body = JoinedJobs),
        (status = 400, description = "`bad_request`", body = ErrorBody),
        (status = 404, description = "`not_found`: subscribe again", body = ErrorBody),
    )
)]
pub(super) async fn join_jobs(context: RequestContext, Body(call): Body<JoinJobs>) -> Response {
    answer(&context, Call::JoinJobs(call)).await
}

/// Begin a run of a job, if its rules permit that.
#[utoipa::path(
    post, path = "/v1/jobs/start", tag = "jobs", request_body = StartRun,
    responses(
        (status = 200, description = "The verdict, and with `start` the grants", body = Started),
        (status = 400, description = "`bad_request`, also for a wrong clock; `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`cooldown` of the job's own lease; `conflict`, `full`, `lost`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn start(context: RequestContext, Body(call): Body<StartRun>) -> Response {
    answer(&context, Call::Start(Box::new(call))).await
}

/// End a run of a job. Idempotent.
#[utoipa::path(
    post, path = "/v1/jobs/finish", tag = "jobs", request_body = FinishRun,
    responses(
        (status = 204, description = "The result is recorded, and the leases are released"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`lost`, `late`, `not_yours`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn finish(context: RequestContext, Body(call): Body<FinishRun>) -> Response {
    answer(&context, Call::Finish(Box::new(call))).await
}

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
    answer_query(&context, &uri, Call::Schedule).await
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
        (status = 409, description = "`conflict`: the job has a scheduler", body = ErrorBody),
    )
)]
pub(super) async fn forget_job(context: RequestContext, Body(forget): Body<ForgetJob>) -> Response {
    answer(&context, Call::ForgetJob(forget)).await
}

/// Ask which occurrence of a job is due, with paced attempts.
#[utoipa::path(
    get, path = "/v1/jobs/plan", tag = "jobs", params(GetPlan),
    responses(
        (status = 200, description = "What the caller does next", body = Plan),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
    )
)]
pub(super) async fn plan(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::Plan).await
}

/// Ask whether to start the occurrence whose leases the caller holds.
#[utoipa::path(
    get, path = "/v1/jobs/may-start", tag = "jobs", params(GetPlan),
    responses(
        (status = 200, description = "The verdict", body = StartVerdict),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
    )
)]
pub(super) async fn may_start(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::MayStart).await
}

/// List jobs with their occurrences and reasons.
#[utoipa::path(
    get, path = "/v1/jobs/records", tag = "jobs", params(ListJobs),
    responses(
        (status = 200, description = "A page of jobs", body = JobRecordPage),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
    )
)]
pub(super) async fn job_records(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::JobRecords).await
}

/// Register a job's schedule. Idempotent.
#[utoipa::path(
    post, path = "/v1/jobs/register", tag = "jobs", request_body = RegisterJob,
    responses(
        (status = 204, description = "The job has this schedule"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`version`, `full`", body = ErrorBody),
    )
)]
pub(super) async fn register_job(context: RequestContext, Body(call): Body<RegisterJob>) -> Response {
    answer(&context, Call::RegisterJob(call)).await
}

/// Report the start or the end of an attempt, with its limits and reason. Idempotent.
#[utoipa::path(
    post, path = "/v1/jobs/report", tag = "jobs", request_body = ReportAttempt,
    responses(
        (status = 204, description = "The attempt is recorded"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`lost`, `not_yours`, `version`, `full`", body = ErrorBody),
    )
)]
pub(super) async fn report_attempt(context: RequestContext, Body(call): Body<ReportAttempt>) -> Response {
    answer(&context, Call::ReportAttempt(call)).await
}

/// Ask a job's schedulers to run it now.
#[utoipa::path(
    post, path = "/v1/jobs/run", tag = "jobs", request_body = RunJob,
    responses(
        (status = 200, description = "The request is stored", body = RequestedRun),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 404, description = "`not_found`: no such job has a schedule", body = ErrorBody),
        (status = 409, description = "`cooldown` if the key is done; `held` if it runs, or another request waits; `conflict` if the job is paused; `late`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn run_job(context: RequestContext, Body(call): Body<RunJob>) -> Response {
    answer(&context, Call::RunJob(call)).await
}

/// Pause or resume a job. Idempotent.
#[utoipa::path(
    post, path = "/v1/jobs/pause", tag = "jobs", request_body = PauseJob,
    responses(
        (status = 204, description = "The job is paused or resumed"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 404, description = "`not_found`: no such job has a schedule", body = ErrorBody),
        (status = 409, description = "`version`", body = ErrorBody),
    )
)]
pub(super) async fn pause_job(context: RequestContext, Body(call): Body<PauseJob>) -> Response {
    answer(&context, Call::PauseJob(call)).await
}
