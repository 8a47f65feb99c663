//! Watches over HTTP, as [server-sent
//! events](https://html.spec.whatwg.org/multipage/server-sent-events.html).
//!
//! ```text
//! id: 1841
//! event: granted
//! data: {"revision":"1841","namespace":"default","name":"db/primary","granted":{"token":"41",…}}
//! ```
//!
//! The `id` of an event is its revision, so a client can resume with `Last-Event-ID`. A comment
//! every 15 s keeps proxies from closing the connection. The stream ends with an `error` event that
//! carries a problem: `compacted`, `stopping`, or `unauthenticated` if the credential has expired
//! or was revoked.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use api::wire::{Code, ErrorBody, Event, Problem, Watch, What};
use auth::identity::Caller;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::sse::{self, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, Stream};
use lease::Quoted;
use tokio::sync::{Notify, oneshot};

use super::heartbeat::UNBUFFERED;
use super::respond::{self, read_query, with_data};
use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;
use crate::protocols::listener::listen::stopped;
use crate::protocols::reply::problem;
use crate::service::{CallResult, Service, WatchHandle, ended_credential, stopping, unanswered};

/// Events pulled at a time.
const PULL: usize = 256;
/// Timeout for starting a watch.
const BEGINS_WITHIN: Duration = Duration::from_millis(5_500);
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// Stream the changes of one lease or of a name prefix as server-sent events, starting after a
/// revision.
#[utoipa::path(
    get, path = "/v1/watch", tag = "leases",
    params(Watch, ("Last-Event-ID" = Option<String>, Header, description = "Used if `after` is absent. Browsers send it when they reconnect")),
    responses(
        (status = 200, description = "A stream: `id` is the revision, `event` what happened, `data` the event", body = Event, content_type = "text/event-stream"),
        (status = 400, description = "`bad_request`, `bad_name`, `index_ahead`", body = ErrorBody),
        (status = 410, description = "`compacted`: list again, and watch after the revision of the list's first page", body = ErrorBody),
    )
)]
pub(super) async fn watch(
    State(protocols): State<RouterState>,
    context: RequestContext,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let asked =
        read_query::<Watch>(&uri).and_then(|watch| Ok(Watch { after: after(&watch, &headers)?, ..watch }));
    match asked {
        Ok(watch) => match begin(&protocols, &context.caller, &watch).await {
            Ok(events) => ([UNBUFFERED], Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE)))
                .into_response(),
            Err(error) => problem(error),
        },
        Err(error) => problem(error),
    }
}

fn after(watch: &Watch, headers: &HeaderMap) -> Result<Option<u64>, Problem> {
    let Some(last) = headers.get("last-event-id").filter(|_| watch.after.is_none()) else {
        return Ok(watch.after);
    };
    match last.to_str().ok().and_then(|last| last.parse().ok()) {
        Some(revision) => Ok(Some(revision)),
        None => {
            let last = String::from_utf8_lossy(last.as_bytes());
            let message = format!(
                "Last-Event-ID {} is not a revision: send the last event's id, or omit the header",
                Quoted(&last)
            );
            Err(Problem::new(Code::BadRequest, message).in_field("Last-Event-ID"))
        }
    }
}

async fn begin(
    protocols: &RouterState,
    caller: &Arc<Caller>,
    watch: &Watch,
) -> Result<impl Stream<Item = Result<sse::Event, Infallible>> + use<>, Problem> {
    let woken = Arc::new(Notify::new());
    let wake = Arc::clone(&woken);
    let (sender, begun) = oneshot::channel();
    let watching = protocols.service.watch(caller, watch, Arc::new(move || wake.notify_one()), sender)?;
    match tokio::time::timeout(BEGINS_WITHIN, begun).await {
        Ok(Ok(CallResult::Watching(Ok(_)))) => {}
        Ok(Ok(done)) => match done.reply(&mut rand::random) {
            api::calls::Reply::Error(error) => return Err(error),
            _ => return Err(unanswered(false)),
        },
        Ok(Err(_)) | Err(_) => return Err(unanswered(false)),
    }
    let events = EventStream {
        watching: Some(watching),
        service: Arc::clone(&protocols.service),
        caller: Arc::clone(caller),
        woken,
        pulled: VecDeque::new(),
        more: true,
        stop: protocols.stop.clone(),
    };
    Ok(stream::unfold(events, |mut events| async { Some((Ok(events.next().await?), events)) }))
}

/// The state of an event stream, including the events that are pulled but not yet sent.
struct EventStream {
    /// `None` after the watch has ended.
    watching: Option<WatchHandle>,
    service: Arc<Service>,
    caller: Arc<Caller>,
    woken: Arc<Notify>,
    pulled: VecDeque<Event>,
    more: bool,
    stop: tokio::sync::watch::Receiver<bool>,
}

impl EventStream {
    /// The next event, or `None` after the final error event.
    async fn next(&mut self) -> Option<sse::Event> {
        loop {
            if let Some(event) = self.pulled.pop_front() {
                return Some(to_sse(&event));
            }
            // Stop here, or the final error event would repeat endlessly.
            self.watching.as_ref()?;
            if self.more {
                // A pull may find no match among its events, so this loop could otherwise go
                // through the whole ring without a pause.
                tokio::task::yield_now().await;
            } else {
                tokio::select! {
                    () = self.woken.notified() => {}
                    () = stopped(&mut self.stop) => {
                        self.watching = None;
                        return Some(error_event(&stopping()));
                    }
                    () = self.service.access_control.credential_ended(&self.caller) => {
                        self.watching = None;
                        return Some(error_event(&ended_credential(self.caller.principal.source)));
                    }
                }
            }
            match self.watching.as_ref()?.pull(PULL) {
                Ok((events, more)) => {
                    self.pulled.extend(events);
                    self.more = more;
                }
                Err(error) => {
                    self.watching = None;
                    return Some(error_event(&error));
                }
            }
        }
    }
}

fn to_sse(event: &Event) -> sse::Event {
    let name = match &event.what {
        What::Granted(_) => "granted",
        What::Confirmed(_) => "confirmed",
        What::Valued(_) => "valued",
        What::Ended(_) => "ended",
        What::Ending(_) => "ending",
        What::Pinned(_) => "pinned",
        What::Unpinned(_) => "unpinned",
    };
    with_data(sse::Event::default().id(event.revision.to_string()).event(name), event)
}

fn error_event(error: &Problem) -> sse::Event {
    respond::server_sent_event("error", error)
}
