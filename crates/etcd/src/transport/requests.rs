//! Reads the messages of a request body. It reads only on demand, so that flow control holds back a
//! client that sends faster than it is served.

use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use futures_util::StreamExt;
use tokio::time::{Instant, timeout, timeout_at};

use super::decode::{Request, decode};
use super::format::Format;
use super::framing::Splitter;
use crate::error::Error;

/// How much of a refused body is read and discarded: more than etcd accepts.
const DISCARD_BYTES_MAX: usize = 8 * 1024 * 1024;
const DISCARD_TIME_MAX: Duration = Duration::from_secs(1);

/// The messages that the client of one call sends.
pub(crate) struct Requests {
    format: Format,
    /// `None` after its end.
    body: Option<BodyDataStream>,
    splitter: Splitter,
}

impl Requests {
    pub(crate) fn new(format: Format, body: Body) -> Requests {
        Requests { format, body: Some(body.into_data_stream()), splitter: Splitter::new(format) }
    }

    /// Moves the remaining messages into a value of their own.
    pub(crate) fn take(&mut self) -> Requests {
        std::mem::replace(self, Requests::new(self.format, Body::empty()))
    }

    /// The next message, or `None` at the end. Dropping the future loses nothing.
    pub(crate) async fn next<R: Request>(&mut self) -> Result<Option<R>, Error> {
        loop {
            if let Some(message) = self.splitter.pop()? {
                return decode(self.format, &message).map(Some);
            }
            let Some(body) = &mut self.body else { return self.splitter.finish().map(|()| None) };
            match body.next().await {
                Some(Ok(chunk)) => self.splitter.push(&chunk),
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
        self.splitter = Splitter::new(self.format);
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
}
