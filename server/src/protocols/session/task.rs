//! The task of a session. It is a hand-written future, which keeps it small: it stores the socket
//! once and no temporaries across awaits.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use api::{Code, Events, Problem, Push, Reply, ServerFrame};
use axum::extract::ws::{CloseFrame, Message, WebSocket};
use futures_util::{Sink, Stream};
use lease::Ttl;
use tokio::time::Sleep;
use tokio_tungstenite::tungstenite;

use super::Times;
use super::call;
use super::outbox::{Going, Outbox, Unanswered};
use super::registry::{Place, Told};
use crate::identity::{Caller, Source};
use crate::protocols::RouterState;
use crate::protocols::listen::Permit;
use crate::protocols::timer::wake_at;
use crate::service::{Done, Service, TURN_SLACK, Waiting, retry_after_ms, unanswered};

/// Frames read per poll, so that a busy session yields to others. With 64, an extend waits 80 ms
/// behind 128 busy sessions.
const FRAMES_A_TURN: usize = 16;
/// Bytes read per poll, which limits large bulk frames in the same way.
const BYTES_A_TURN: usize = 16 * 1024;
/// How long to wait for the client to acknowledge a close frame.
const LINGER: Duration = Duration::from_secs(1);

/// How long a partitioned member waits for in-flight results.
const LAST_ANSWERS: Duration = Duration::from_millis(200);
/// The suggested reconnect delay.
const AGAIN: Ttl = Ttl::from_millis(1_000);
/// The suggested reconnect delay at a partitioned member. It is short because the client's leases
/// are running out, but still spreads the reconnects.
const AGAIN_SOON: Ttl = Ttl::from_millis(100);

/// Maximum watch events per frame.
const EVENTS_A_FRAME: usize = 256;

/// The go-away reason when the session's token ends.
const TOKEN_OVER: &str = "the token of this session is no longer valid: it was revoked or has expired; use a valid one \
     (--token-file, TENURE_TOKEN), which an operator can create with `tenure token create`";
const CERTIFICATE_OVER: &str =
    "the certificate of this session is no longer valid: it has expired; reconnect with a renewed one";

const CLOSE_GOING: u16 = 1001;
const CLOSE_PROTOCOL: u16 = 1002;
const CLOSE_NOT_TEXT: u16 = 1007;
const CLOSE_TOO_LARGE: u16 = 1009;

/// The task of one session.
pub(super) struct Session {
    socket: WebSocket,
    outbox: Arc<Outbox>,
    service: Arc<Service>,
    caller: Arc<Caller>,
    times: Times,
    timer: Pin<Box<Sleep>>,
    /// Messages from the session itself, sent before queued replies.
    own: VecDeque<Message>,
    heard: Instant,
    pinged: bool,
    /// When writing became blocked.
    blocked: Option<Instant>,
    /// The socket was not ready at the last send.
    full: bool,
    /// Bytes read in this poll.
    taken: usize,
    /// Reading has failed. Writes may still reach the client.
    failed: bool,
    /// The earliest deadline of an in-flight call.
    due: Option<Instant>,
    phase: Phase,
    /// False once the session's token has ended.
    is_known: bool,
    _place: Place,
    _permit: Option<Arc<Permit>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Accepting calls.
    Open,
    /// Delivering the remaining replies.
    Going { until: Instant },
    /// Waiting for the client to acknowledge the close frame.
    Closing { until: Instant },
}

/// The session has ended.
struct Ended;

/// Where a client can resume its waits after the session ends.
enum Left {
    /// At another member.
    Elsewhere,
    /// In a new session at any member.
    ToComeAgain,
    /// Nowhere, because its token has ended.
    ForGood,
}

impl Left {
    /// The error for an interrupted wait.
    fn told(&self, why: &str) -> Problem {
        let ended = format!("the wait ended early: {why}");
        let again = |ended| {
            let after = retry_after_ms(Ttl::from_millis(1_000), rand::random());
            Problem::new(Code::Stopping, ended).retry_after_ms(after)
        };
        match self {
            Left::Elsewhere => again(ended + "; wait at another member"),
            Left::ToComeAgain => again(ended),
            Left::ForGood => Problem::new(Code::Unauthenticated, ended),
        }
    }
}

impl Session {
    pub(super) fn new(
        socket: WebSocket,
        protocols: &RouterState,
        caller: Arc<Caller>,
        permit: Option<Arc<Permit>>,
    ) -> Session {
        let outbox = Outbox::new();
        let now = Instant::now();
        let place = protocols.sessions.join(Arc::clone(&outbox) as Arc<dyn Told>, &caller);
        // Check again after registering. A revocation since the upgrade request would otherwise be
        // missed.
        if !protocols.service.access_control.knows(&caller) {
            outbox.go(&Going::NoMore);
        }
        Session {
            socket,
            _place: place,
            caller,
            outbox,
            service: Arc::clone(&protocols.service),
            times: protocols.times,
            timer: Box::pin(tokio::time::sleep_until((now + protocols.times.ping_every).into())),
            own: VecDeque::new(),
            heard: now,
            pinged: false,
            blocked: None,
            full: false,
            taken: 0,
            failed: false,
            due: None,
            phase: Phase::Open,
            is_known: true,
            _permit: permit,
        }
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> Result<(), Ended> {
        self.outbox.register(cx.waker());
        self.taken = 0;
        for _ in 0..FRAMES_A_TURN {
            if self.taken >= BYTES_A_TURN {
                break;
            }
            let now = Instant::now();
            self.look_around(now)?;
            let sent = self.send(cx, now)?;
            self.close_when_done()?;
            // Backpressure: stop reading while replies are blocked, so that they do not pile up.
            let quiet = sent.is_pending() || self.receive(cx, now)?.is_pending();
            if quiet && (sent.is_pending() || self.own.is_empty()) {
                wake_at(self.next_time(), self.timer.as_mut(), cx);
                return Ok(());
            }
        }
        cx.waker().wake_by_ref();
        Ok(())
    }

    /// Handles go-away notices and timeouts.
    fn look_around(&mut self, now: Instant) -> Result<(), Ended> {
        match self.outbox.take_going() {
            Some(Going::Must(why)) => {
                self.go(&why, &Left::Elsewhere, AGAIN, now);
            }
            Some(Going::Now(why)) => {
                self.go(&why, &Left::Elsewhere, AGAIN_SOON, now);
                if let Phase::Going { until } = &mut self.phase {
                    *until = (*until).min(now + LAST_ANSWERS);
                }
            }
            Some(Going::NoMore) => self.end(now),
            Some(Going::Should(why)) if self.phase == Phase::Open => self.say_going(&why, AGAIN),
            _ => {}
        }
        if self.due.is_some_and(|due| due <= now) {
            self.answer_overdue(now);
        }
        let over = match self.phase {
            Phase::Closing { until } => until <= now,
            _ => false,
        };
        let stalled = self.blocked.is_some_and(|since| since + self.times.stall_after <= now);
        let silent = self.heard + self.times.dead_after <= now;
        if over || stalled || silent {
            tracing::debug!(over, stalled, silent, "session ends");
            return Err(Ended);
        }
        if !self.pinged && self.heard + self.times.ping_every <= now {
            self.pinged = true;
            self.own.push_back(Message::Ping(Default::default()));
        }
        Ok(())
    }

    fn answer_overdue(&mut self, now: Instant) {
        let (over, next) = self.outbox.overdue(now);
        self.due = next;
        for call in over {
            let problem = match call.what {
                Unanswered::Call { is_command } => unanswered(is_command),
                Unanswered::Wait(waiting) => match waiting.time_out() {
                    Some(problem) => problem,
                    None => continue,
                },
                Unanswered::GivenUp => unanswered(true),
            };
            self.say(&ServerFrame::reply(call.id, Reply::Error(problem)));
        }
    }

    /// Ends the session because its credential has ended. A client can reconnect with a renewed
    /// certificate, but a token cannot be renewed.
    fn end(&mut self, now: Instant) {
        match self.caller.principal.source {
            Source::Certificate { .. } | Source::Unasked => {
                self.go(CERTIFICATE_OVER, &Left::ToComeAgain, AGAIN, now)
            }
            Source::Token(_) => self.go(TOKEN_OVER, &Left::ForGood, AGAIN, now),
        }
    }

    /// Sends the go-away notice, ends waits and watches, and gives in-flight calls time to
    /// complete.
    fn go(&mut self, why: &str, left: &Left, again: Ttl, now: Instant) {
        if self.phase != Phase::Open {
            return;
        }
        self.phase = Phase::Going { until: now + self.times.going_for };
        self.say_going(why, again);
        if matches!(left, Left::ForGood) {
            // Acquires still get their real result: a claim that may be in flight must not be
            // reported as failed.
            self.outbox.give_up_acquires(now + TURN_SLACK).iter().for_each(Waiting::cancel);
            (self.due, self.is_known) = (Some(now), false);
        }
        for (id, waiting) in self.outbox.cancel_all() {
            // An acquire keeps its queue position, or a grant in flight, and resumes at another
            // member.
            waiting.leave();
            self.say(&ServerFrame::reply(id, Reply::Error(left.told(why))));
        }
        for id in self.outbox.end_watches() {
            self.say(&ServerFrame::reply(id, Reply::Error(left.told(why))));
        }
    }

    fn say_going(&mut self, why: &str, again: Ttl) {
        let reconnect_after_ms = retry_after_ms(again, rand::random());
        self.say(&ServerFrame::push(Push::Going(api::Going { why: why.to_owned(), reconnect_after_ms })));
    }

    fn close_when_done(&mut self) -> Result<(), Ended> {
        let Phase::Going { until } = self.phase else { return Ok(()) };
        let delivered = self.outbox.is_idle() && self.own.is_empty() && self.blocked.is_none();
        if delivered || until <= Instant::now() {
            self.close(CLOSE_GOING, "going: see the preceding push");
        }
        Ok(())
    }

    fn close(&mut self, code: u16, why: &'static str) {
        self.own.push_back(Message::Close(Some(CloseFrame { code, reason: why.into() })));
        self.phase = Phase::Closing { until: Instant::now() + LINGER };
    }

    fn say(&mut self, frame: &ServerFrame) {
        if let Some(message) = text(frame) {
            self.own.push_back(message);
        }
    }

    /// Writes queued messages. Returns `Pending` while the socket is blocked.
    fn send(&mut self, cx: &mut Context<'_>, now: Instant) -> Result<Poll<()>, Ended> {
        loop {
            if Pin::new(&mut self.socket).poll_ready(cx).map_err(|_| Ended)?.is_pending() {
                self.full = true;
                self.blocked.get_or_insert(now);
                return Ok(Poll::Pending);
            }
            if std::mem::take(&mut self.full) {
                // The client is reading, if slowly. This counts as activity, because the session
                // does not read from it while replies are blocked.
                self.blocked = None;
                self.heard = now;
            }
            let Some(message) = self.next_message() else { break };
            Pin::new(&mut self.socket).start_send(message).map_err(|_| Ended)?;
        }
        match Pin::new(&mut self.socket).poll_flush(cx).map_err(|_| Ended)? {
            Poll::Pending => {
                self.blocked.get_or_insert(now);
                Ok(Poll::Pending)
            }
            Poll::Ready(()) => {
                self.blocked = None;
                Ok(Poll::Ready(()))
            }
        }
    }

    fn next_message(&mut self) -> Option<Message> {
        if let Some(message) = self.own.pop_front() {
            return Some(message);
        }
        // No message may follow the close frame.
        if matches!(self.phase, Phase::Closing { .. }) {
            return None;
        }
        let Some((id, done)) = self.outbox.pop() else { return self.next_events() };
        if matches!(done, Done::Watching(Err(_))) {
            self.outbox.end_watch(id);
        }
        let reply = match done.reply(&mut rand::random) {
            // The acquire ended because the token did, so a retry would fail too.
            Reply::Error(problem)
                if !self.is_known && matches!(problem.code, Code::StillHeld | Code::NoLeader) =>
            {
                Reply::Error(Left::ForGood.told(TOKEN_OVER))
            }
            reply => reply,
        };
        text(&ServerFrame::reply(id, reply))
    }

    /// The next frame of watch events. Events are pulled only when the socket is ready, so a slow
    /// client falls behind in the event ring and needs no buffer.
    fn next_events(&mut self) -> Option<Message> {
        while let Some((id, watching)) = self.outbox.pop_ready() {
            match watching.pull(EVENTS_A_FRAME) {
                Ok((events, more)) => {
                    if more {
                        self.outbox.ready(id);
                    }
                    if !events.is_empty() {
                        return text(&ServerFrame::push(Push::Events(Events { id, events })));
                    }
                }
                Err(problem) => {
                    self.outbox.end_watch(id);
                    return text(&ServerFrame::reply(id, Reply::Error(problem)));
                }
            }
        }
        None
    }

    fn receive(&mut self, cx: &mut Context<'_>, now: Instant) -> Result<Poll<()>, Ended> {
        if self.failed {
            return Ok(Poll::Pending);
        }
        let Poll::Ready(received) = Pin::new(&mut self.socket).poll_next(cx) else {
            return Ok(Poll::Pending);
        };
        (self.heard, self.pinged) = (now, false);
        match received {
            Some(Ok(message)) => self.take(message, now),
            Some(Err(error)) => self.fail(error)?,
            None => return Err(Ended),
        }
        Ok(Poll::Ready(()))
    }

    fn take(&mut self, message: Message, now: Instant) {
        if matches!(self.phase, Phase::Closing { .. }) {
            return;
        }
        match message {
            Message::Text(frame) => {
                self.taken += frame.len();
                let at_once = call::begin(
                    &self.service,
                    &self.caller,
                    &self.outbox,
                    frame.as_str(),
                    now,
                    &mut self.due,
                );
                if let Some(frame) = at_once {
                    self.say(&frame);
                }
            }
            Message::Binary(bytes) => {
                let message = format!("a binary frame of {} bytes: send JSON in text frames", bytes.len());
                self.say(&ServerFrame::push(Push::Unreadable(Problem::new(Code::BadRequest, message))));
            }
            // The library answers pings and close frames with the next flush.
            Message::Ping(_) | Message::Pong(_) | Message::Close(_) => {}
        }
    }

    /// Handles a read error, and reports it to the client if possible.
    fn fail(&mut self, error: axum::Error) -> Result<(), Ended> {
        let Ok(error) = error.into_inner().downcast::<tungstenite::Error>() else { return Err(Ended) };
        let (code, problem) = match *error {
            tungstenite::Error::Capacity(tungstenite::error::CapacityError::MessageTooLong {
                size,
                max_size,
            }) => {
                let message =
                    format!("a frame of {size} bytes is over the limit, {max_size}: send it in parts");
                (CLOSE_TOO_LARGE, Problem::new(Code::TooLarge, message))
            }
            tungstenite::Error::Utf8(_) => (
                CLOSE_NOT_TEXT,
                Problem::new(Code::BadRequest, "a text frame is not UTF-8: send JSON in UTF-8"),
            ),
            tungstenite::Error::Protocol(tungstenite::error::ProtocolError::ResetWithoutClosingHandshake) => {
                return Err(Ended);
            }
            tungstenite::Error::Protocol(why) => {
                (CLOSE_PROTOCOL, Problem::new(Code::BadRequest, format!("WebSocket protocol error: {why}")))
            }
            _ => return Err(Ended),
        };
        self.failed = true;
        if !matches!(self.phase, Phase::Closing { .. }) {
            self.say(&ServerFrame::push(Push::Unreadable(problem)));
            self.close(code, "unreadable: see the preceding push");
        }
        Ok(())
    }

    /// The next deadline of any kind.
    fn next_time(&self) -> Instant {
        let silence = match self.pinged {
            false => self.times.ping_every,
            true => self.times.dead_after,
        };
        let stall = self.blocked.map(|since| since + self.times.stall_after);
        let phase = match self.phase {
            Phase::Open => None,
            Phase::Going { until } | Phase::Closing { until } => Some(until),
        };
        [self.due, stall, phase].into_iter().flatten().fold(self.heard + silence, Instant::min)
    }
}

fn text(frame: &ServerFrame) -> Option<Message> {
    match serde_json::to_string(frame) {
        Ok(json) => Some(Message::Text(json.into())),
        Err(error) => {
            tracing::error!(%error, "a reply could not be written as JSON");
            debug_assert!(false, "replies are always JSON: {error}");
            None
        }
    }
}

impl Future for Session {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        match self.get_mut().advance(cx) {
            Ok(()) => Poll::Pending,
            Err(Ended) => Poll::Ready(()),
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // Waits that are not ended here would leak.
        self.outbox.cancel_all().into_iter().for_each(|(_, waiting)| waiting.leave());
        self.outbox.end_watches();
    }
}
