//! Reads the messages of a request body. It reads only on demand, so that flow control holds back a
//! client that sends faster than it is served.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use futures_util::StreamExt;
use tokio::time::{Instant, timeout, timeout_at};

use super::charge::Charge;
use super::decode::{Request, decode};
use super::format::Format;
use super::framing::{REQUEST_BYTES_MAX, Splitter};
use crate::error::Error;

/// How long a call without a credential may take to send its request.
pub(crate) const ANONYMOUS_BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of a message that is not charged: one of a stream, or of a call without a credential.
pub(super) const SMALL_REQUEST_BYTES_MAX: usize = 8 * 1024;
/// A request's bytes are in its message, its command, a log entry and a frame to another member.
pub(super) const COPIES: usize = 4;
/// About the memory of a compare or an operation, without its key and value.
const ITEM_BYTES: usize = 512;
/// How much of a refused body is read and discarded: more than etcd accepts.
const DISCARD_BYTES_MAX: usize = 8 * 1024 * 1024;
const DISCARD_TIME_MAX: Duration = Duration::from_secs(1);

/// The messages that the client of one call sends.
pub(crate) struct Requests {
    format: Format,
    /// `None` after its end.
    body: Option<BodyDataStream>,
    splitter: Splitter,
    /// Set if the messages may be large.
    charge: Option<Arc<Charge>>,
}

impl Requests {
    pub(crate) fn new(format: Format, body: Body) -> Requests {
        let splitter = Splitter::new(format, SMALL_REQUEST_BYTES_MAX);
        Requests { format, body: Some(body.into_data_stream()), splitter, charge: None }
    }

    /// Accepts a large message, and adds its memory to `charge`. Call it before the first read.
    pub(crate) fn allow_large(&mut self, charge: &Arc<Charge>) {
        self.splitter = Splitter::new(self.format, REQUEST_BYTES_MAX);
        self.charge = Some(Arc::clone(charge));
    }

    /// Moves the remaining messages into a value of their own.
    pub(crate) fn take(&mut self) -> Requests {
        std::mem::replace(self, Requests::new(self.format, Body::empty()))
    }

    /// The next message, or `None` at the end. Dropping the future loses nothing.
    pub(crate) async fn next<R: Request>(&mut self) -> Result<Option<R>, Error> {
        loop {
            if let Some(message) = self.splitter.pop()? {
                let request: R = decode(self.format, &message)?;
                return self.charge(request.items() * ITEM_BYTES).map(|()| Some(request));
            }
            let Some(body) = &mut self.body else { return self.splitter.finish().map(|()| None) };
            match body.next().await {
                Some(Ok(chunk)) => {
                    self.charge(COPIES * chunk.len())?;
                    self.splitter.push(&chunk);
                }
                Some(Err(_)) => return Err(Error::Invalid("the client broke off its request".to_owned())),
                None => self.body = None,
            }
        }
    }

    /// The only message of a call. As in etcd's gateway, an empty JSON body stands for `{}`.
    pub(crate) async fn only<R: Request>(&mut self, deadline: Instant) -> Result<R, Error> {
        let request = timeout_at(deadline, self.next()).await.map_err(|_| Error::Timeout)??;
        self.discard().await;
        match request {
            None if self.format == Format::Grpc => Err(Error::Invalid("the call has no request".to_owned())),
            request => Ok(request.unwrap_or_default()),
        }
    }

    /// Reads the rest of the body. An unread body resets its connection or stream, and the client
    /// may then miss the response.
    pub(crate) async fn discard(&mut self) {
        self.splitter = Splitter::new(self.format, 0);
        let Some(mut body) = self.body.take() else { return };
        let read_all = async {
            let mut bytes = 0;
            while bytes < DISCARD_BYTES_MAX
                && let Some(Ok(chunk)) = body.next().await
            {
                bytes += chunk.len();
            }
        };
        let _ = timeout(DISCARD_TIME_MAX, read_all).await;
    }

    fn charge(&self, bytes: usize) -> Result<(), Error> {
        self.charge.as_ref().map_or(Ok(()), |charge| charge.add(bytes))
    }
}
