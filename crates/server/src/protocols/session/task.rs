//! The session protocol's part of the WebSocket loop: calls, replies, pings and go-away notices.

use std::sync::{Arc, LazyLock};
use std::task::Context;
use std::time::{Duration, Instant};

use api::calls::{ClientFrame, Reply, ServerFrame, binary};
use api::websocket::{FrameError, Message, Opcode};
use api::wire::{Code, Problem, Push};
use auth::bindings::Mismatch;
use auth::identity::{Caller, Source};
use axum::extract::ws::close_code;
use lease::Ttl;
use member::connection_limit::Permit;
use replica::Absence;

use super::outbox::{GoAway, Outbox, OverdueState};
use super::registry::{Disconnect, SessionGuard};
use super::short::ShortSession;
use super::{SessionTimeouts, call};
use crate::protocols::websocket::{Phase, Protocol, Socket};
use crate::protocols::{RouterState, json};
use crate::service::{CANCEL_SLACK, CallResult, Service, retry_after_ms, unanswered};

/// How long a partitioned member waits for in-flight results.
const PARTITION_DRAIN: Duration = Duration::from_millis(200);
/// The suggested reconnect delay.
const RECONNECT_DELAY: Ttl = Ttl::from_millis(1_000);
/// The suggested reconnect delay at a partitioned member. It is short because the client's leases
/// are running out, but still spreads the reconnects.
const RECONNECT_DELAY_SHORT: Ttl = Ttl::from_millis(100);

/// The go-away reason when the session's bearer token expires or is revoked.
const TOKEN_ENDED: &str = "the token of this session is no longer valid: it was revoked or has expired; use a valid one \
     (--token-file, TENURE_CREDENTIAL), which an operator can create with `tenure token create`";
const CERTIFICATE_ENDED: &str =
    "the certificate of this session is no longer valid: it has expired; reconnect with a renewed one";

/// The task of one session.
pub(super) struct Session {
    socket: Socket,
    outbox: Arc<Outbox>,
    service: Arc<Service>,
    caller: Arc<Caller>,
    times: SessionTimeouts,
    /// Whether a ping was sent since the client's last frame.
    pinged: bool,
    /// The earliest deadline of an in-flight call.
    due: Option<Instant>,
    /// False once the session's bearer token has expired or was revoked.
    has_valid_token: bool,
    /// Whether the client has sent a binary call, and so accepts binary replies.
    accepts_binary: bool,
    /// Whether the latest frame has started a task.
    has_spawned: bool,
    /// Set if the connection is beyond a limit.
    short: Option<Box<ShortSession>>,
    guard: SessionGuard,
    _permit: Option<Arc<Permit>>,
}

/// Where a client can resume its waits after the session ends.
enum Resumption {
    /// At another member. Until then, the queue treats its acquires in this way.
    OtherMember(Absence),
    /// In a new session at any member.
    NewSession,
    /// Nowhere, because the client's bearer token is no longer valid.
    Never,
}

impl Resumption {
    /// The error for an interrupted wait.
    fn error(&self, why: &str) -> Problem {
        let ended = format!("the wait ended early: {why}");
        let again = |ended| {
            let after = retry_after_ms(Ttl::from_millis(1_000), rand::random());
            Problem::new(Code::Stopping, ended).retry_after_ms(after)
        };
        match self {
            Resumption::OtherMember(_) => again(ended + "; wait at another member"),
            Resumption::NewSession => again(ended),
            Resumption::Never => Problem::new(Code::Unauthenticated, ended),
        }
    }
}

impl Session {
    pub(super) fn new(
        socket: Socket,
        protocols: &RouterState,
        caller: Arc<Caller>,
        permit: Option<Arc<Permit>>,
        short: Option<Box<ShortSession>>,
    ) -> Session {
        let outbox = Outbox::new();
        let guard = protocols.sessions.join(Arc::clone(&outbox) as Arc<dyn Disconnect>, &caller);
        // Check again after registering. A revocation since the upgrade request would otherwise be
        // missed.
        if !protocols.service.access_control.is_authenticated(&caller) {
            outbox.drain(&GoAway::Unauthenticated);
        }
        Session {
            socket,
            guard,
            has_spawned: false,
            caller,
            outbox,
            service: Arc::clone(&protocols.service),
            times: protocols.times,
            pinged: false,
            due: None,
            has_valid_token: true,
            accepts_binary: false,
            short,
            _permit: permit,
        }
    }

    fn next_ping(&self) -> Option<Instant> {
        let due = || ping_due(self.socket.last_activity, self.times.ping_every, self.guard.registry.count());
        (!self.pinged && !self.socket.is_closing()).then(due)
    }

    /// When a short session must begin to drain.
    fn short_end(&self) -> Option<Instant> {
        self.short.as_ref().filter(|_| self.socket.phase == Phase::Open).map(|short| short.ends_at())
    }

    fn answer_overdue(&mut self, now: Instant) {
        let (over, next) = self.outbox.overdue(now);
        self.due = next;
        for call in over {
            let problem = match call.what {
                OverdueState::Call { is_command } => unanswered(is_command),
                OverdueState::Wait(waiting) => match waiting.time_out() {
                    Some(problem) => problem,
                    None => continue,
                },
                OverdueState::GivenUp => unanswered(true),
            };
            self.send(&ServerFrame::reply(call.id, Reply::Error(problem)));
        }
    }

    /// Ends the session because its credential has expired or was revoked. A client can reconnect
    /// with a renewed certificate, but a token cannot be renewed.
    fn end(&mut self, now: Instant) {
        match self.caller.principal.source {
            Source::Certificate { .. } | Source::Unasked => {
                self.drain(CERTIFICATE_ENDED, &Resumption::NewSession, RECONNECT_DELAY, now)
            }
            Source::Jwt { .. } => {
                self.drain(&Mismatch::Expired.to_string(), &Resumption::Never, RECONNECT_DELAY, now)
            }
            Source::Token(_) | Source::Sidecar | Source::Login { .. } => {
                self.drain(TOKEN_ENDED, &Resumption::Never, RECONNECT_DELAY, now)
            }
        }
    }

    /// Sends the go-away notice, ends waits and watches, and gives in-flight calls time to
    /// complete.
    fn drain(&mut self, why: &str, resumption: &Resumption, again: Ttl, now: Instant) {
        if self.socket.phase != Phase::Open {
            return;
        }
        self.socket.phase = Phase::Draining { until: now + self.times.going_for };
        self.send_go_away(why, again);
        if matches!(resumption, Resumption::Never) {
            // Acquires still get their real result: a claim that may be in flight must not be
            // reported as failed. Their client may return with a new token.
            for waiting in self.outbox.give_up_acquires(now + CANCEL_SLACK) {
                waiting.keep_place(Absence::Skipped);
                waiting.cancel();
            }
            (self.due, self.has_valid_token) = (Some(now), false);
        }
        for (id, waiting) in self.outbox.cancel_all() {
            // An acquire keeps its queue position, and any grant in flight, so that the client can
            // resume it at another member.
            if let Resumption::OtherMember(absence) = resumption {
                waiting.keep_place(*absence);
            }
            waiting.leave();
            self.send(&ServerFrame::reply(id, Reply::Error(resumption.error(why))));
        }
        for id in self.outbox.end_watches() {
            self.send(&ServerFrame::reply(id, Reply::Error(resumption.error(why))));
        }
    }

    fn send_go_away(&mut self, why: &str, again: Ttl) {
        let reconnect_after_ms = retry_after_ms(again, rand::random());
        self.send(&ServerFrame::push(Push::Going(api::wire::Going {
            why: why.to_owned(),
            reconnect_after_ms,
        })));
    }

    fn on_text(&mut self, text: &str, now: Instant) {
        if let Some(after) = self.service.claims_retry_after(&self.caller)
            && let Some(id) = frame_id(text)
        {
            let problem = self.service.reject_claims(&self.caller, after, || count_claims(text));
            return self.reject_frame(Some(id), problem);
        }
        match json::read_text(text) {
            Ok(frame) => self.begin(frame, now),
            Err(problem) => self.reject_frame(json::call_id(text), problem),
        }
    }

    fn on_binary(&mut self, bytes: &[u8], now: Instant) {
        match binary::decode_call(bytes) {
            Ok(frame) => {
                self.accepts_binary = true;
                self.begin(frame, now);
            }
            Err(why) => {
                let size = bytes.len();
                let message = format!(
                    "a binary frame of {size} bytes is invalid ({why}): correct it, or send JSON in text frames"
                );
                self.reject_frame(None, Problem::new(Code::BadRequest, message));
            }
        }
    }

    fn begin(&mut self, frame: ClientFrame, now: Instant) {
        if let Some(short) = &mut self.short
            && let Err(problem) = short.admit(&frame.call, now)
        {
            if !std::mem::replace(&mut short.is_advised, true) {
                let why = short.reason();
                self.send_go_away(&why, RECONNECT_DELAY_SHORT);
            }
            return self.reject_frame(Some(frame.id), problem);
        }
        self.has_spawned = frame.call.is_composite();
        if let Some(reply) = call::begin(&self.service, &self.caller, &self.outbox, frame, now, &mut self.due)
        {
            self.send(&reply);
        }
    }

    /// Reports a frame that had no effect: in a reply if its call id is readable, otherwise in a push.
    fn reject_frame(&mut self, id: Option<u64>, problem: Problem) {
        self.send(&match id {
            Some(id) => ServerFrame::reply(id, Reply::Error(problem)),
            None => ServerFrame::push(Push::Unreadable(problem)),
        });
    }

    /// Queues a frame, and counts its errors.
    fn send(&mut self, frame: &ServerFrame) {
        match (&frame.reply, &frame.push) {
            (Some(reply), _) => {
                self.service.requests.count_errors(reply);
                self.caller.record_errors(reply);
            }
            (_, Some(Push::Unreadable(problem))) => self.service.requests.count_rejection(problem.code),
            _ => {}
        }
        self.socket.send_with(|output| encode(frame, self.accepts_binary, output));
    }

    /// The next frame of watch events. Events are pulled only when the socket is ready. A slow
    /// client therefore falls behind in the replica's ring buffer of events, and the session
    /// buffers nothing.
    fn next_events(&mut self) -> Option<ServerFrame> {
        while let Some((id, watching)) = self.outbox.pop_ready() {
            match watching.pull(id) {
                Ok((push, more)) => {
                    if more {
                        self.outbox.ready(id);
                    }
                    if let Some(push) = push {
                        return Some(ServerFrame::push(push));
                    }
                    if more {
                        // Yield: `ready` has woken the task. Otherwise each watch without a match
                        // would go through the whole ring within one poll.
                        return None;
                    }
                }
                Err(problem) => {
                    self.outbox.end_watch(id);
                    return Some(ServerFrame::reply(id, Reply::Error(problem)));
                }
            }
        }
        None
    }
}

impl Protocol for Session {
    const MESSAGE_BYTES_MAX: usize = lease::FRAME_BYTES_MAX;
    const GO_AWAY_REASON: &str = "the member has asked this client to reconnect";

    fn socket(&mut self) -> &mut Socket {
        &mut self.socket
    }

    fn next_update(&self) -> Option<Instant> {
        self.due.into_iter().chain(self.next_ping()).chain(self.short_end()).min()
    }

    fn silence_deadline(&self) -> Option<Instant> {
        Some(self.socket.last_activity + self.times.dead_after)
    }

    fn is_idle(&self) -> bool {
        self.outbox.is_idle()
    }

    fn update(&mut self, cx: &mut Context<'_>, now: Instant) {
        match self.outbox.register(cx.waker()) {
            Some(GoAway::Graceful(why)) => {
                self.drain(&why, &Resumption::OtherMember(Absence::Awaited), RECONNECT_DELAY, now);
            }
            Some(GoAway::Now(why)) => {
                self.drain(&why, &Resumption::OtherMember(Absence::Skipped), RECONNECT_DELAY_SHORT, now);
                if let Phase::Draining { until } = &mut self.socket.phase {
                    *until = (*until).min(now + PARTITION_DRAIN);
                }
            }
            Some(GoAway::Unauthenticated) => self.end(now),
            Some(GoAway::Advisory(why)) if self.socket.phase == Phase::Open => {
                self.send_go_away(&why, RECONNECT_DELAY)
            }
            _ => {}
        }
        if self.short_end().is_some_and(|end| end <= now)
            && let Some(why) = self.short.as_ref().map(|short| short.reason())
        {
            self.drain(&why, &Resumption::NewSession, RECONNECT_DELAY, now);
        }
        if self.due.is_some_and(|due| due <= now) {
            self.answer_overdue(now);
        }
        if self.next_ping().is_some_and(|at| at <= now) {
            self.pinged = true;
            self.socket.send(Opcode::Ping, &[]);
        }
    }

    fn send_next(&mut self) -> bool {
        let Some((id, done)) = self.outbox.pop() else {
            return self.next_events().inspect(|frame| self.send(frame)).is_some();
        };
        if matches!(done, CallResult::Watching(Err(_))) {
            self.outbox.end_watch(id);
        }
        let reply = match self.service.reply_of(done) {
            // The acquire was cancelled because the bearer token became invalid. Report that cause,
            // because a retry would fail too.
            Reply::Error(problem)
                if !self.has_valid_token && matches!(problem.code, Code::StillHeld | Code::NoLeader) =>
            {
                Reply::Error(Resumption::Never.error(TOKEN_ENDED))
            }
            reply => reply,
        };
        self.send(&ServerFrame::reply(id, reply));
        true
    }

    fn on_message(&mut self, message: Message<'_>, _: &mut Context<'_>, now: Instant) {
        self.pinged = false;
        match message {
            Message::Text(text) => self.on_text(&text, now),
            Message::Binary(bytes) => self.on_binary(&bytes, now),
            _ => {}
        }
    }

    fn take_yield(&mut self) -> bool {
        // A task costs several times as much as a plain call, and is ahead of other sessions' extends.
        std::mem::take(&mut self.has_spawned)
    }

    fn on_invalid_frame(&mut self, error: FrameError) {
        let (status, code) = match error {
            FrameError::TooLarge { .. } => (close_code::SIZE, Code::TooLarge),
            FrameError::NotUtf8 => (close_code::INVALID, Code::BadRequest),
            FrameError::Protocol(_) => (close_code::PROTOCOL, Code::BadRequest),
        };
        self.reject_frame(None, Problem::new(code, error.to_string()));
        self.socket.close(status, "unreadable: see the preceding push");
    }
}

/// Appends a frame to `output`, in binary form if possible.
fn encode(frame: &ServerFrame, accepts_binary: bool, output: &mut Vec<u8>) -> Opcode {
    if accepts_binary
        && let (Some(id), Some(reply)) = (frame.id, &frame.reply)
        && binary::encode_reply(id, reply, output)
    {
        return Opcode::Binary;
    }
    if let Err(error) = serde_json::to_writer(output, frame) {
        tracing::error!(%error, "a reply could not be written as JSON");
        debug_assert!(false, "replies are always JSON: {error}");
    }
    Opcode::Text
}

impl Drop for Session {
    fn drop(&mut self) {
        // Waits that are not ended here would leak.
        self.outbox.cancel_all().into_iter().for_each(|(_, waiting)| waiting.leave());
        self.outbox.end_watches();
    }
}

// Recognizes a bulk frame of claims without parsing it.
//
// A member whose claim queue is full rejects such a frame as a whole. Parsing would be nearly all
// of that work, and other sessions' extends would wait for it.

/// Returns the id of a bulk frame that can contain no other steps than claims. Only compact JSON
/// that starts with the id is recognized. The frame is not validated.
pub(super) fn frame_id(text: &str) -> Option<u64> {
    let (id, rest) = text.strip_prefix(r#"{"id":"#)?.split_once(',')?;
    let steps = rest.strip_prefix(r#""call":{"bulk":[{"claim":"#)?;
    // An escape sequence could spell the name of a step.
    let may_have_others = [r#"extend""#, r#"release""#, r"\u"].iter().any(|word| steps.contains(word));
    if may_have_others { None } else { id.parse().ok() }
}

/// The number of claims in a frame that [`frame_id`] recognizes.
pub(super) fn count_claims(text: &str) -> usize {
    text.matches(r#""claim":"#).count()
}

// When idle sessions are pinged.
//
// Waking a thread costs several times as much as a ping, so sessions are pinged in groups. The ping
// is also slightly early: a client with the same interval then hears from the member in time, and
// sends no ping of its own.

/// An average group has up to about this many sessions. A larger one would delay extends.
const GROUP_MAX: usize = 128;
/// The fewest groups in one interval. A ping is early by one to two such parts of the interval.
const GROUPS_MIN: usize = 32;

static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);

/// When to ping a session whose client was last heard at `heard`.
pub(super) fn ping_due(heard: Instant, interval: Duration, sessions: usize) -> Instant {
    // With powers of two, the groups' times still coincide while the number of sessions changes.
    let groups = (sessions / GROUP_MAX).max(GROUPS_MIN).next_power_of_two();
    let step = (interval.as_nanos() as u64 / groups as u64).max(1);
    let latest = heard + interval - interval / GROUPS_MIN as u32;
    latest - Duration::from_nanos(latest.saturating_duration_since(*EPOCH).as_nanos() as u64 % step)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use api::calls::{Call, ClientFrame};
    use api::wire::Step;

    use super::*;

    #[test]
    fn only_frames_of_claims_are_recognized() {
        let claim = r#"{"claim":{"name":"claim","holder":"h"}}"#;
        let others = ["extend", "release", r"ext\u0065nd"]
            .map(|kind| format!(r#"{{ "{kind}" : {{"name":"a","token":"1"}}}}"#));
        for step in others.iter().map(String::as_str).chain([claim]) {
            let text = format!(r#"{{"id":7,"call":{{"bulk":[{claim},{step}]}}}}"#);
            let frame: ClientFrame = serde_json::from_str(&text).unwrap();
            let Call::Bulk(steps) = frame.call else { panic!("{text}") };
            // A new kind of step needs its word in `frame_id`.
            let expected = match steps[1] {
                Step::Claim(_) => Some((7, 2)),
                Step::Extend(_) | Step::Release(_) => None,
            };
            assert_eq!(frame_id(&text).map(|id| (id, count_claims(&text))), expected, "{text}");
        }
        assert_eq!(frame_id(r#"{"id":7,"call":{"bulk":[]}}"#), None);
    }

    #[test]
    fn sessions_are_pinged_early_and_in_small_groups() {
        let interval = Duration::from_secs(20);
        for sessions in [3_000, 200_000] {
            let mut groups = BTreeMap::new();
            for number in 0..sessions {
                let heard = *EPOCH + interval / sessions * number;
                let at = ping_due(heard, interval, sessions as usize);
                assert!((18_700..19_500).contains(&(at - heard).as_millis()));
                *groups.entry(at).or_insert(0) += 1;
            }
            assert!((GROUP_MAX / 2..=GROUP_MAX).contains(groups.values().max().unwrap()));
        }
    }
}
