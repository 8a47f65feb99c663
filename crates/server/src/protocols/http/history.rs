//! The HTTP handler for the history. Unlike a session's reply, its response has the length of each hold.

use api::calls::{Call, Reply};
use api::wire::{EndOf, Ends, ErrorBody, History};
use axum::http::Uri;
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::respond::read_query;
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::{Json, problem, reply};
use crate::service::CallResult;

/// The response to a history request.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryPage {
    /// The ended grants, newest first.
    pub ends: Vec<HistoryEntry>,
    /// The revision of this read.
    pub revision: String,
}

/// An ended grant, its lease and its length.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryEntry {
    /// The lease, and how its grant ended.
    #[serde(flatten)]
    pub end: EndOf,
    /// How long the grant lasted. Absent if this member has read the end from a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_ms: Option<u64>,
}

/// List how grants ended, newest first.
#[utoipa::path(
    get, path = "/v1/history", tag = "leases", params(History),
    responses(
        (status = 200, description = "The ended grants", body = HistoryPage),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn history(context: RequestContext, uri: Uri) -> Response {
    let request = match read_query(&uri) {
        Ok(request) => request,
        Err(error) => return problem(error),
    };
    let mut result = context.service.result_of(&context.caller, Call::History(request)).await;
    let holds =
        if let CallResult::Ends { holds, .. } = &mut result { std::mem::take(holds) } else { Vec::new() };
    match context.service.reply_of(result) {
        Reply::Ends(Ends { ends, revision }) => {
            let entries = ends.into_iter().zip(holds);
            let entries =
                entries.map(|(end, held)| HistoryEntry { end, held_ms: held.map(|it| it.as_millis()) });
            Json(HistoryPage { ends: entries.collect(), revision: revision.to_string() }).into_response()
        }
        other => reply(other),
    }
}
