//! A WebSocket connection to one member. It interprets only one reply: `unauthenticated` waits
//! until the files of the credentials have been read again.
//!
//! A process may have thousands of connections, so an open connection has no task or timer, and an
//! idle one has no buffer.

mod credentials;
mod handshake;
mod socket;

use std::task::{Context, Poll, ready};
use std::time::Duration;

use api::calls::ServerFrame;
pub(crate) use credentials::Credentials;
use futures_util::future::BoxFuture;
use handshake::{ConnectError, connect};
use socket::Socket;

use crate::machine::LinkId;
use crate::machine::steps::Input;
use crate::rejections::Rejection;
use crate::resolver::Resolver;
use crate::{Bearer, Endpoint};

/// One connection, including its handshake.
pub(crate) struct Transport {
    pub(crate) id: LinkId,
    pub(crate) endpoint: Endpoint,
    /// Set if the server has responded, but cannot serve this session.
    pub(crate) rejection: Option<Rejection>,
    /// Set if the member has refused the credentials, and their files have newer ones.
    pub(crate) is_outdated: bool,
    /// Set if the member is full, and has offered only a short session.
    pub(crate) is_short: bool,
    /// `None` during the handshake, and if the connection has no credentials.
    credentials: Option<Box<Credentials>>,
    /// Yields a refusal, and whether the credentials are outdated. The socket rests meanwhile.
    recheck: Option<BoxFuture<'static, (ServerFrame, bool)>>,
    state: State,
}

enum State {
    Handshake(BoxFuture<'static, Result<(Socket, Credentials), ConnectError>>),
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
        Transport {
            id,
            endpoint,
            rejection: None,
            is_outdated: false,
            is_short: false,
            credentials: None,
            recheck: None,
            state,
        }
    }

    /// The token that opened the connection.
    pub(crate) fn token(&self) -> Option<&Bearer> {
        self.credentials.as_ref()?.token.as_ref()
    }

    /// The socket, while the connection is open.
    pub(crate) fn socket(&mut self) -> Option<&mut Socket> {
        if let State::Open(socket) = &mut self.state { Some(socket) } else { None }
    }

    /// Polls for the connection's next event. [`Input::Lost`] is the last one.
    pub(crate) fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Input> {
        let link = self.id;
        if let Some(recheck) = &mut self.recheck {
            let (refusal, is_outdated) = ready!(recheck.as_mut().poll(cx));
            self.recheck = None;
            self.is_outdated = is_outdated;
            let frame = if is_outdated { credentials::as_retry(refusal) } else { refusal };
            return Poll::Ready(Input::Answer { link, frame });
        }
        Poll::Ready(match &mut self.state {
            State::Handshake(handshake) => match ready!(handshake.as_mut().poll(cx)) {
                Ok((socket, used)) => {
                    self.credentials = (used.tls.is_some() || used.token.is_some()).then(|| Box::new(used));
                    self.is_short = socket.offers.is_short;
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
                Ok(Some(frame)) => match self.credentials.as_deref() {
                    Some(used) if frame.reply.as_ref().is_some_and(credentials::is_unauthenticated) => {
                        let are_outdated = used.clone().are_outdated();
                        self.recheck = Some(Box::pin(async { (frame, are_outdated.await) }));
                        return self.poll_read(cx);
                    }
                    _ => Input::Answer { link, frame },
                },
                Ok(None) => Input::Heard { link },
                Err(cause) => self.fail(cause),
            },
            State::Closed => return Poll::Pending,
        })
    }

    /// Writes as many queued frames as the socket accepts. Returns [`Input::Lost`] if that fails.
    pub(crate) fn write(&mut self, cx: &mut Context<'_>) -> Option<Input> {
        // The member closes the connection after its refusal. A failed write would lose that reply.
        if self.recheck.is_some() {
            return None;
        }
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
