//! The service `Watch`: one stream with any number of watches.
//!
//! ```text
//!  requests ─▶ create, cancel ─▶ watches ─▶ pending responses ─▶ client
//!  replica ──▶ woken ids ──────▶ pull ───┘
//! ```
//!
//! A watch is a position in the keyspace's history. The stream pulls a page only after the client has
//! taken all earlier responses. A slow client therefore holds one page, until the history passes its
//! watch and cancels it.

mod events;
mod watches;

use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

use self::watches::{NO_WATCH, Pending, STREAM_WATCHES_MAX, Watches};
use crate::call::Call;
use crate::error::Error;
use crate::service::{Right, Service};
use crate::transport::requests::Requests;
use crate::transport::responses::Responses;
use crate::wire::{WatchRequest, WatchResponse};

/// How often a quiet watch with `progress_notify` gets a response.
const PROGRESS_PERIOD: Duration = Duration::from_secs(60);

pub(crate) fn serve<S: Service>(call: &Call<S>, requests: &mut Requests) -> Result<Responses, Error> {
    call.authorize(Right::ReadKeys)?;
    let (wake, woken) = mpsc::unbounded_channel();
    let mut periods = interval_at(Instant::now() + PROGRESS_PERIOD, PROGRESS_PERIOD);
    periods.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let watches = Watches::new(wake);
    let state = WatchStream {
        call: call.next_step(),
        requests: requests.take(),
        is_open: true,
        watches,
        woken,
        periods,
        progress_requests: 0,
    };
    Ok(call.stream(
        call.tolerated_contact(),
        stream::unfold(state, |mut state| async move { Some((state.next().await.transpose()?, state)) }),
    ))
}

struct WatchStream<S: Service> {
    call: Call<S>,
    requests: Requests,
    /// Whether the client may send more requests. Its watches continue after its last.
    is_open: bool,
    watches: Watches,
    /// The ids of the watches that need a pull. Some may have been cancelled.
    woken: UnboundedReceiver<i64>,
    periods: Interval,
    /// Progress requests that are not answered yet.
    progress_requests: u64,
}

impl<S: Service> WatchStream<S> {
    /// The next response, or `None` if there can be no more.
    async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        loop {
            if let Some(Pending { revision, response, events }) = self.watches.pending.pop_front() {
                let (call, header) = (self.call.next_step(), self.call.header(revision));
                let bytes = events.bytes;
                let build = move || Ok(WatchResponse { header, events: events.to_wire(), ..response });
                return call.encode_large(bytes, build).await.map(Some);
            }
            if self.progress_requests > 0 && self.woken.is_empty() {
                self.report_progress().await?;
                continue;
            }
            if !self.is_open && self.watches.is_empty() {
                return Ok(None);
            }
            let has_room = self.is_open && self.woken.len() <= STREAM_WATCHES_MAX;
            tokio::select! {
                Some(id) = self.woken.recv() => {
                    self.watches.pull(id)?;
                }
                request = self.requests.next::<WatchRequest>(), if has_room => match request? {
                    Some(request) => self.accept(request)?,
                    None => self.is_open = false,
                },
                _ = self.periods.tick() => self.watches.end_period(),
            }
        }
    }

    fn accept(&mut self, request: WatchRequest) -> Result<(), Error> {
        if let Some(create) = request.create_request {
            self.watches.create(&self.call, create)?;
        } else if let Some(cancel) = request.cancel_request {
            self.watches.cancel(cancel.watch_id, self.call.revision());
        } else if request.progress_request.is_some() {
            self.progress_requests += 1;
        }
        Ok(())
    }

    /// Answers one progress request, if every watch has sent all its events. A watch may have changes
    /// before it is woken, so each is pulled.
    async fn report_progress(&mut self) -> Result<(), Error> {
        let revision = self.call.revision();
        for id in self.watches.ids() {
            if !self.watches.pull(id)? {
                return Ok(());
            }
            tokio::task::coop::consume_budget().await;
        }
        self.progress_requests -= 1;
        // As in etcd, the request otherwise gets no response.
        if self.watches.have_started(revision) {
            self.watches.respond(revision, WatchResponse { watch_id: NO_WATCH, ..WatchResponse::default() });
        }
        Ok(())
    }
}
