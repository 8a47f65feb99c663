//! What all handlers share: parses a query, executes a call, and builds the response.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{Code, Problem};
use auth::identity::Caller;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::Uri;
use axum::response::Response;
use axum::response::sse::Event;
use input::message::clean;
use lease::WAIT_DEFAULT;
use replica::Absence;
use serde::de::DeserializeOwned;
use tokio::sync::oneshot;

use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;
use crate::protocols::listener::listen::stopped;
use crate::protocols::reply::{problem, reply};
use crate::service::{
    CANCEL_SLACK, CallResult, PendingWait, Service, bounds, ended_credential, stopping, unanswered,
};

/// Parses the query, builds a call from it and executes that.
pub(super) async fn answer_query<T: DeserializeOwned>(
    context: &RequestContext,
    uri: &Uri,
    call: fn(T) -> Call,
) -> Response {
    match read_query(uri).map(call) {
        Ok(call) => answer(context, call).await,
        Err(error) => problem(error),
    }
}

pub(super) async fn answer(context: &RequestContext, call: Call) -> Response {
    // The box keeps the futures of claims and extends small.
    reply(if call.is_composite() {
        Box::pin(context.service.answer(&context.caller, call)).await
    } else {
        context.service.execute(&context.caller, call).await
    })
}

/// Converts a result to a reply. A dropped sender means that the replica stopped without
/// responding.
fn to_reply(
    service: &Service,
    done: Result<CallResult, oneshot::error::RecvError>,
    is_command: bool,
) -> Reply {
    match done {
        Ok(done) => service.reply_of(done),
        Err(_) => Reply::Error(unanswered(is_command)),
    }
}

pub(super) fn read_query<T: DeserializeOwned>(uri: &Uri) -> Result<T, Problem> {
    let query: Result<Query<T>, QueryRejection> = Query::try_from_uri(uri);
    match query {
        Ok(Query(query)) => Ok(query),
        Err(rejection) => {
            let text = rejection.body_text();
            let why = text.strip_prefix("Failed to deserialize query string: ").unwrap_or(&text);
            let named =
                ["missing field `", "unknown field `"].iter().find_map(|start| why.strip_prefix(start));
            let field = match named {
                Some(rest) => rest.split('`').next(),
                None => why.split_once(": ").map(|(field, _)| field),
            };
            // For an invalid number, state the valid range.
            let remedy = field.filter(|_| named.is_none()).and_then(bounds);
            let remedy = remedy.map_or(String::new(), |bounds| format!(": {bounds}"));
            let error = Problem::new(Code::BadRequest, format!("invalid query: {}{remedy}", clean(why)));
            Err(match field {
                Some(field) => error.in_field(clean(field)),
                None => error,
            })
        }
    }
}

/// Runs a wait or an acquire until it completes or times out. The call ends early if the member
/// stops or the caller's credential becomes invalid.
pub(super) async fn answer_when_due(
    protocols: &RouterState,
    caller: &Caller,
    begin: impl FnOnce(oneshot::Sender<CallResult>) -> Result<(PendingWait, Option<Duration>), Problem>,
) -> Response {
    let (sender, receiver) = oneshot::channel();
    let (waiting, timeout) = match begin(sender) {
        Ok(begun) => begun,
        Err(error) => return problem(error),
    };
    // If the request is closed, this future is dropped. The guard then ends the call, which would
    // otherwise leak.
    let waiting = CancelGuard(waiting);
    let mut stop = protocols.stop.clone();
    let timeout = timeout.unwrap_or(Duration::from_nanos(WAIT_DEFAULT.as_nanos()));
    let mut receiver = receiver;
    let why = tokio::select! {
        biased;
        done = &mut receiver => return reply(to_reply(&protocols.service, done, false)),
        () = protocols.service.access_control.credential_ended(caller) => {
            // The client may return with a renewed credential.
            waiting.0.keep_place(Absence::Skipped);
            Some(ended_credential(caller.principal.source))
        }
        () = stopped(&mut stop) => {
            waiting.0.keep_place(Absence::Awaited);
            Some(stopping())
        }
        // A client can wait for longer than its proxy allows only by repeating the request.
        () = tokio::time::sleep(timeout) => {
            waiting.0.keep_place(Absence::Skipped);
            None
        }
    };
    if let Some(error) = waiting.0.time_out() {
        return problem(why.unwrap_or(error));
    }
    // A claim may already be in flight. Its outcome takes precedence over the reason for
    // cancelling.
    let answer = match tokio::time::timeout(CANCEL_SLACK, receiver).await {
        Ok(done) => to_reply(&protocols.service, done, true),
        Err(_) => Reply::Error(unanswered(true)),
    };
    match (answer, why) {
        (Reply::Error(error), Some(why)) if matches!(error.code, Code::StillHeld | Code::NoLeader) => {
            problem(why)
        }
        (answer, _) => reply(answer),
    }
}

/// Ends a wait or an acquire when the future that awaits it is dropped. An acquire keeps its queue
/// position for a while, because a proxy may have closed the request of a client that still waits.
pub(crate) struct CancelGuard(pub(crate) PendingWait);

impl Drop for CancelGuard {
    fn drop(&mut self) {
        self.0.leave();
    }
}

pub(super) fn server_sent_event(name: &str, data: &impl serde::Serialize) -> Event {
    with_data(Event::default().event(name), data)
}

pub(super) fn with_data(event: Event, data: &impl serde::Serialize) -> Event {
    event.data(serde_json::to_string(data).map(input::json::escape).unwrap_or_else(|error| {
        debug_assert!(false, "events always serialize to JSON: {error}");
        "{}".to_owned()
    }))
}
