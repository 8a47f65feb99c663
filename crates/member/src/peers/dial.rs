//! The outbound connection to one member. It is opened on demand, and reopened after a failure.
//!
//! ```text
//!          request                accepted
//!   idle ──────────▶ connecting ───────────▶ connected: send requests, receive responses
//!     ▲                  │ failed                │ closed
//!     │                  ▼                       │
//!     └── backoff: requests fail at once ◀───────┘  (no backoff after a stable connection)
//! ```

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use replica::SendError;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader, BufWriter};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{interval, sleep, timeout};

use super::frame::{self, FrameError};
use super::hello::{self, HelloError, ProcessId};
use super::log_dedup::LogDedup;
use super::request::{QueuedRequest, ResponseSender};
use super::secure::Proof;
use super::stream::Stream;
use super::{HELLO_WITHIN, PeerIdentity, Security, UNANSWERED_MAX, socket};

/// The initial backoff after a failed or short-lived connection. It doubles each time.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The maximum backoff, which bounds the delay in reconnecting to a restarted member.
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// A connection that lasted this long counts as stable, and is reopened without backoff.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// A member that leaves requests unanswered for this long is logged as unresponsive. Its process
/// may be suspended.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// The size of the read and write buffers.
const BUFFER_BYTES: usize = 64 * 1024;

/// The task that sends requests to one member.
pub(super) struct Dialer {
    me: PeerIdentity,
    process: ProcessId,
    security: Security,
    member: u64,
    address: String,
    requests: UnboundedReceiver<QueuedRequest>,
    dedup: LogDedup,
    /// Whether the member has been logged as unreachable.
    logged_unreachable: bool,
}

impl Dialer {
    pub(super) fn new(
        me: PeerIdentity,
        process: ProcessId,
        security: Security,
        member: u64,
        address: String,
        requests: UnboundedReceiver<QueuedRequest>,
    ) -> Dialer {
        Dialer {
            me,
            process,
            security,
            member,
            address,
            requests,
            dedup: LogDedup::default(),
            logged_unreachable: false,
        }
    }

    /// Runs until all senders of requests are dropped.
    pub(super) async fn run(mut self) {
        let mut pause = Duration::ZERO;
        while let Some(first) = self.requests.recv().await {
            let (why, worked, is_outdated) = match self.connect().await {
                Ok((stream, proof)) => {
                    self.log_connected();
                    let began = Instant::now();
                    let why = self.exchange(first, stream, proof).await;
                    (why, began.elapsed() >= STABLE_AFTER, false)
                }
                Err(error) => {
                    let why = error.to_string();
                    fail(first, self.unsent(&why, error.is_outdated()));
                    (why, false, error.is_outdated())
                }
            };
            if worked {
                self.dedup.forget();
            }
            self.log_error(&why);
            pause = if worked { Duration::ZERO } else { (2 * pause).clamp(PAUSE_MIN, PAUSE_MAX) };
            self.back_off(self.unsent(&why, is_outdated), pause).await;
        }
    }

    /// Returns the connection and the proof of the member's identity.
    async fn connect(&self) -> Result<(Stream, Proof), HelloError> {
        let connected = socket::connect(&self.address, &self.security).await;
        let (mut stream, proof) = connected.map_err(HelloError::Unconnected)?;
        let target = PeerIdentity { member: self.member, ..self.me };
        if let Some(found) = proof.identity.filter(|found| *found != target) {
            return Err(HelloError::Certificate { found, wanted: target });
        }
        let hello = timeout(HELLO_WITHIN, hello::call(&mut stream, self.me, self.process, self.member)).await;
        hello.unwrap_or(Err(HelloError::Timeout))?;
        Ok((stream, proof))
    }

    /// Exchanges frames until the connection fails. Then fails its pending requests, and returns
    /// the reason.
    async fn exchange(&mut self, first: QueuedRequest, stream: Stream, proof: Proof) -> String {
        let (read, write) = tokio::io::split(stream);
        let (unanswered, silence) = (PendingRequests::default(), self.silence());
        let why = tokio::select! {
            why = send(first, &mut self.requests, write, &unanswered) => why.to_string(),
            why = receive(read, &unanswered, silence) => why.to_string(),
            why = proof.void() => why,
        };
        unanswered.fail(&SendError::unanswered(self.describe(&why)));
        why
    }

    /// Waits for `pause`, and fails all queued and new requests meanwhile.
    async fn back_off(&mut self, why: SendError, pause: Duration) {
        let pause = sleep(pause);
        tokio::pin!(pause);
        loop {
            tokio::select! {
                biased;
                Some(request) = self.requests.recv() => fail(request, why.clone()),
                () = &mut pause => return,
            }
        }
    }

    fn unsent(&self, why: &str, is_outdated: bool) -> SendError {
        SendError { is_outdated, ..SendError::never_left(self.describe(why)) }
    }

    fn describe(&self, why: &str) -> String {
        format!("member {} at {}: {why}", self.member, self.address)
    }

    fn silence(&self) -> SilenceMonitor {
        SilenceMonitor {
            member: self.member,
            address: self.address.clone(),
            has_answered: true,
            is_logged: false,
        }
    }

    fn log_error(&mut self, why: &str) {
        if self.dedup.should_log(why, Instant::now()) {
            tracing::warn!(member = self.member, address = self.address, why, "a member is unreachable");
            self.logged_unreachable = true;
        }
    }

    fn log_connected(&mut self) {
        if std::mem::take(&mut self.logged_unreachable) {
            tracing::info!(member = self.member, address = self.address, "a member is reachable again")
        } else {
            tracing::debug!(member = self.member, address = self.address, "connected to a member")
        }
    }
}

fn fail(request: QueuedRequest, why: SendError) {
    // The requester may have given up.
    drop(request.answer.send(Err(why)));
}

async fn send(
    first: QueuedRequest,
    requests: &mut UnboundedReceiver<QueuedRequest>,
    to: impl AsyncWrite + Unpin,
    unanswered: &PendingRequests,
) -> FrameError {
    let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
    let mut next = Some(first);
    let mut number = 0;
    let sent = async {
        loop {
            let request = match next.take() {
                Some(request) => Some(request),
                None => match requests.try_recv() {
                    Ok(request) => Some(request),
                    Err(_) => {
                        to.flush().await?;
                        requests.recv().await
                    }
                },
            };
            // All senders were dropped.
            let Some(request) = request else { return Ok(()) };
            let Some((sending, answer)) = request.take() else { continue };
            number += 1;
            if unanswered.add(number, answer) {
                frame::write(&mut to, number, &sending.frame).await?;
            }
        }
    };
    match sent.await {
        Ok(()) => FrameError::Closed,
        Err(error) => FrameError::Io(error),
    }
}

async fn receive(
    from: impl AsyncRead + Unpin,
    unanswered: &PendingRequests,
    mut silence: SilenceMonitor,
) -> FrameError {
    let mut from = BufReader::with_capacity(BUFFER_BYTES, from);
    let mut check = interval(SILENT_AFTER);
    loop {
        let mut answer = Vec::new();
        let number = {
            let read = frame::read(&mut from, &mut answer);
            tokio::pin!(read);
            loop {
                tokio::select! {
                    number = &mut read => break number,
                    _ = check.tick() => silence.check(unanswered),
                }
            }
        };
        match number {
            Ok(number) => unanswered.answer(number, answer),
            Err(broken) => return broken,
        }
        silence.record_response();
    }
}

/// Logs when a connected member stops or resumes responding.
struct SilenceMonitor {
    member: u64,
    address: String,
    /// Whether a response arrived since the last check.
    has_answered: bool,
    is_logged: bool,
}

impl SilenceMonitor {
    fn check(&mut self, unanswered: &PendingRequests) {
        let has_answered = std::mem::take(&mut self.has_answered);
        if !has_answered && !self.is_logged && unanswered.oldest() >= SILENT_AFTER {
            self.is_logged = true;
            tracing::warn!(
                member = self.member,
                address = self.address,
                "a member is connected but does not respond"
            );
        }
    }

    fn record_response(&mut self) {
        self.has_answered = true;
        if std::mem::take(&mut self.is_logged) {
            tracing::info!(member = self.member, address = self.address, "a member responds again");
        }
    }
}

/// The requests on a connection that await a response, by request id.
#[derive(Default)]
struct PendingRequests(Mutex<BTreeMap<u64, (Instant, ResponseSender)>>);

impl PendingRequests {
    /// Registers a request. If the limit is reached, fails it and returns false.
    fn add(&self, number: u64, answer: ResponseSender) -> bool {
        let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.len() >= UNANSWERED_MAX {
            waiting.retain(|_, (_, answer)| !answer.is_closed());
        }
        let has_room = waiting.len() < UNANSWERED_MAX;
        if has_room {
            drop(waiting.insert(number, (Instant::now(), answer)))
        } else {
            let why = format!("the limit of {UNANSWERED_MAX} unanswered requests is reached");
            drop(answer.send(Err(SendError::never_left(why))));
        }
        has_room
    }

    /// The age of the oldest pending request.
    fn oldest(&self) -> Duration {
        let waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.values().next().map_or(Duration::ZERO, |(sent, _)| sent.elapsed())
    }

    /// Delivers a response. It is dropped if its request is unknown or was abandoned.
    fn answer(&self, number: u64, bytes: Vec<u8>) {
        let waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&number);
        let _: Option<Result<(), _>> = waiting.map(|(_, waiting)| waiting.send(Ok(bytes)));
    }

    fn fail(self, why: &SendError) {
        let waiting = self.0.into_inner().unwrap_or_else(PoisonError::into_inner);
        waiting.into_values().for_each(|(_, waiting)| drop(waiting.send(Err(why.clone()))));
    }
}
