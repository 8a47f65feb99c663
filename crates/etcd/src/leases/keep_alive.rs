//! A stream of keep-alives. Its extends run concurrently, and its responses keep their order.
//!
//! Keep-alives are delayed, so that they share log entries (docs/internals/adr/0026). The first of a stream is
//! not: many clients open a stream for each keep-alive, and their program waits for the response.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, FuturesOrdered, StreamExt};

use super::grants::{self, Renewal};
use crate::call::Call;
use crate::error::Error;
use crate::service::{Contact, Right, Service};
use crate::transport::requests::Requests;
use crate::transport::responses::Responses;
use crate::wire::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};

/// Unanswered keep-alives of one stream. Further requests stay unread.
const IN_FLIGHT_MAX: usize = 256;

/// The result of one keep-alive.
struct Extended {
    id: i64,
    /// `None` if the lease is gone.
    renewal: Option<Renewal>,
    /// The member's revision before the extend, as in etcd. A later one could be at or above the
    /// revision of the lease's revoke, and would tell the client that its keys still existed then.
    revision: i64,
}

pub(crate) fn serve<S: Service>(call: &Call<S>, requests: &mut Requests) -> Result<Responses, Error> {
    call.authorize(Right::WriteKeys)?;
    let state = KeepAlives {
        call: call.next_step(),
        requests: requests.take(),
        is_open: true,
        is_first: true,
        extends: FuturesOrdered::new(),
    };
    // The client must move to another member before its leases expire.
    Ok(call.stream(
        Contact::Normal,
        stream::unfold(state, |mut state| async move { Some((state.next().await.transpose()?, state)) }),
    ))
}

struct KeepAlives<S: Service> {
    call: Call<S>,
    requests: Requests,
    /// Whether the client may send more requests.
    is_open: bool,
    /// Whether no request has arrived yet.
    is_first: bool,
    /// In the order of their requests; at most [`IN_FLIGHT_MAX`].
    extends: FuturesOrdered<BoxFuture<'static, Result<Extended, Error>>>,
}

impl<S: Service> KeepAlives<S> {
    /// The next response, or `None` once the client has ended its requests and all are answered.
    async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        let Extended { id, renewal, revision } = loop {
            let has_room = self.is_open && self.extends.len() < IN_FLIGHT_MAX;
            tokio::select! {
                biased;
                Some(extended) = self.extends.next() => break extended?,
                request = self.requests.next::<LeaseKeepAliveRequest>(), if has_room => match request? {
                    Some(request) => self.start(request.id),
                    None => self.is_open = false,
                },
                else => return Ok(None),
            }
        };
        // The TTL is computed only now, because the response may have waited for earlier ones.
        let call = self.call.next_step();
        let ttl = grants::seconds_left(&call, id, renewal).await?;
        Ok(Some(call.encode(&LeaseKeepAliveResponse { header: call.header(revision), id, ttl })))
    }

    fn start(&mut self, id: i64) {
        let (call, may_wait) = (self.call.next_step(), !std::mem::take(&mut self.is_first));
        let revision = call.revision();
        self.extends.push_back(Box::pin(async move {
            let renewal = grants::extend(&call, id, may_wait).await?;
            Ok(Extended { id, renewal, revision })
        }));
    }
}
