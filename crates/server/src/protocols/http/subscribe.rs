//! Subscriptions over HTTP, as server-sent events: `subscribed`, any number of `hints`, and a final
//! `error`. A comment every 2 s lets the client notice a silent member.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use api::calls::Hints;
use api::wire::Problem;
use axum::extract::State;
use axum::response::sse::{KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, StreamExt as _};
use tokio::sync::{Notify, watch};

use super::heartbeat::UNBUFFERED;
use super::respond::server_sent_event;
use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;
use crate::protocols::listener::listen::stopped;
use crate::protocols::reply::problem;
use crate::service::{SubscriptionHandle, ended_credential, stopping};

const HINTS_PER_EVENT: usize = 256;
const KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Learn when jobs are due. Add them with `/v1/jobs/join`.
#[utoipa::path(
    get, path = "/v1/jobs/subscribe", tag = "jobs",
    responses(
        (status = 200, description = "A stream: `subscribed` names the subscription, and `hints` follow", body = Hints, content_type = "text/event-stream"),
        (status = 409, description = "`version`", body = api::wire::ErrorBody),
    )
)]
pub(super) async fn subscribe(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    let woken = Arc::new(Notify::new());
    let wake = Arc::clone(&woken);
    let (handle, subscribed) =
        match context.service.subscribe(&context.caller, Arc::new(move || wake.notify_one())) {
            Ok(opened) => opened,
            Err(error) => return problem(error),
        };
    let hints = HintStream { handle, context, woken, stop: protocols.stop.clone() };
    let rest = stream::unfold(Some(hints), |hints| async {
        let mut hints = hints?;
        Some(match hints.next().await {
            Ok(next) => (server_sent_event("hints", &next), Some(hints)),
            Err(error) => (server_sent_event("error", &error), None),
        })
    });
    let events =
        stream::iter([server_sent_event("subscribed", &subscribed)]).chain(rest).map(Ok::<_, Infallible>);
    ([UNBUFFERED], Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE))).into_response()
}

struct HintStream {
    handle: SubscriptionHandle,
    context: RequestContext,
    woken: Arc<Notify>,
    stop: watch::Receiver<bool>,
}

impl HintStream {
    async fn next(&mut self) -> Result<Hints, Problem> {
        let RequestContext { service, caller, .. } = &self.context;
        loop {
            let (hints, _) = self.handle.pull(HINTS_PER_EVENT)?;
            if !hints.is_empty() {
                return Ok(Hints { id: 0, hints });
            }
            tokio::select! {
                () = self.woken.notified() => {}
                () = stopped(&mut self.stop) => return Err(stopping()),
                () = service.access_control.credential_ended(caller) => {
                    return Err(ended_credential(caller.principal.source));
                }
            }
        }
    }
}
