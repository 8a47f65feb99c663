//! A WebSocket connection to one member. It sends and receives frames without interpreting them.
//!
//! A process may have thousands of connections, so an open connection has no task or timer, and an
//! idle one has no buffer.

mod handshake;
mod socket;

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use handshake::{ConnectError, Credentials, connect};
use socket::Socket;

use crate::Endpoint;
use crate::machine::{Input, LinkId};
use crate::rejections::Rejection;
use crate::resolver::Resolver;

/// One connection, including its handshake.
pub(crate) struct Transport {
    pub(crate) id: LinkId,
    pub(crate) endpoint: Endpoint,
    /// Set if the server has responded, but cannot serve this session.
    pub(crate) rejection: Option<Rejection>,
    state: State,
}

enum State {
    Handshake(Pin<Box<dyn Future<Output = Result<Socket, ConnectError>> + Send>>),
    Open(Socket),
    Closed,
}

impl Transport {
    pub(crate) fn open(
        id: LinkId,
        endpoint: Endpoint,
        resolver: Resolver,
        credentials: Credentials,
        within: Duration,
    ) -> Transport {
        let state = State::Handshake(Box::pin(connect(endpoint.clone(), resolver, credentials, within)));
        Transport { id, endpoint, rejection: None, state }
    }

    /// The socket, while the connection is open.
    pub(crate) fn socket(&mut self) -> Option<&mut Socket> {
        if let State::Open(socket) = &mut self.state { Some(socket) } else { None }
    }

    /// Polls for the connection's next event. [`Input::Lost`] is the last one.
    pub(crate) fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Input> {
        let link = self.id;
        Poll::Ready(match &mut self.state {
            State::Handshake(handshake) => match ready!(handshake.as_mut().poll(cx)) {
                Ok(socket) => {
                    self.state = State::Open(socket);
                    Input::Opened { link }
                }
                Err(error) => {
                    self.rejection =
                        error.unauthenticated.then(|| Rejection::Unauthenticated(error.cause.clone()));
                    self.fail(error.cause)
                }
            },
            State::Open(socket) => match ready!(socket.poll_read(cx)) {
                Ok(Some(frame)) => Input::Answer { link, frame },
                Ok(None) => Input::Heard { link },
                Err(cause) => self.fail(cause),
            },
            State::Closed => return Poll::Pending,
        })
    }

    /// Writes as many queued frames as the socket accepts. Returns [`Input::Lost`] if that fails.
    pub(crate) fn write(&mut self, cx: &mut Context<'_>) -> Option<Input> {
        let Poll::Ready(Err(error)) = self.socket()?.poll_write(cx) else { return None };
        Some(self.fail(crate::tls::cause(&error, None)))
    }

    /// Writes the queued frames, and then a close frame.
    pub(crate) fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(socket) = self.socket() else { return Poll::Ready(()) };
        socket.close();
        socket.poll_write(cx).map(|_| ())
    }

    fn fail(&mut self, cause: String) -> Input {
        self.state = State::Closed;
        Input::Lost { link: self.id, cause }
    }
}
