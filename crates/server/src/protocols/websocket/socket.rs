//! The state of one WebSocket, and its writing half. An idle socket has no buffers.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use api::websocket::{Decoder, Opcode, Role, encode};
use futures_util::FutureExt as _;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWrite as _;
use tokio::task::coop::unconstrained;
use tokio::time::{Sleep, sleep_until};

/// The room that is reserved for a frame. Most replies fit.
const FRAME_BYTES_USUAL: usize = 512;
/// How long to wait for the client to acknowledge a close frame.
const LINGER: Duration = Duration::from_secs(1);

/// A WebSocket with its pending bytes and its timer.
pub(in crate::protocols) struct Socket {
    pub(in crate::protocols) phase: Phase,
    /// When the client last sent a frame, or made room in a full socket, plus the time that the
    /// server has since spent on large replies.
    pub(in crate::protocols) last_activity: Instant,
    pub(super) stream: TokioIo<Upgraded>,
    pub(super) decoder: Decoder,
    pub(super) input: Input,
    /// Received bytes that are not decoded yet: an incomplete frame, or frames for the next poll.
    pub(super) unread: Vec<u8>,
    /// Encoded frames. Empty once the stream has flushed all of them.
    output: Vec<u8>,
    /// The bytes of `output` that the stream has accepted.
    written: usize,
    pub(super) timer: Timer,
    /// How long writing may stay blocked.
    stall_after: Duration,
    /// When the connection is dropped. Set only while writing is blocked.
    pub(super) stall_deadline: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::protocols) enum Phase {
    /// Accepting calls.
    Open,
    /// Delivering the remaining replies.
    Draining { until: Instant },
    /// Waiting for the client to acknowledge the close frame.
    Closing { until: Instant },
}

/// The state of the reading half.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Input {
    Open,
    /// A frame was invalid. The connection lingers, so that the client can read the error.
    Invalid,
    /// The client has closed its side. The connection ends after the next flush.
    Ended,
}

impl Socket {
    pub(super) fn new(stream: Upgraded, message_bytes_max: usize, stall_after: Duration) -> Socket {
        let now = Instant::now();
        Socket {
            phase: Phase::Open,
            last_activity: now,
            stream: TokioIo::new(stream),
            decoder: Decoder::new(Role::Server, message_bytes_max),
            input: Input::Open,
            unread: Vec::new(),
            output: Vec::new(),
            written: 0,
            timer: Timer::new(now),
            stall_after,
            stall_deadline: None,
        }
    }

    /// Queues the frame whose payload `write` appends. No frame may follow the close frame, so this
    /// does nothing while the socket closes.
    pub(in crate::protocols) fn send_with(&mut self, write: impl FnOnce(&mut Vec<u8>) -> Opcode) {
        if !self.is_closing() {
            self.output.reserve(FRAME_BYTES_USUAL);
            encode(&mut self.output, None, write);
        }
    }

    /// Queues a frame.
    pub(in crate::protocols) fn send(&mut self, opcode: Opcode, payload: &[u8]) {
        self.send_with(|output| {
            output.extend_from_slice(payload);
            opcode
        });
    }

    /// Queues the close frame.
    pub(in crate::protocols) fn close(&mut self, code: u16, reason: &str) {
        if !self.is_closing() {
            self.send(Opcode::Close, &[&code.to_be_bytes(), reason.as_bytes()].concat());
            self.phase = Phase::Closing { until: Instant::now() + LINGER };
        }
    }

    pub(in crate::protocols) fn is_closing(&self) -> bool {
        matches!(self.phase, Phase::Closing { .. })
    }

    /// The size of the frames that were queued since the last complete flush.
    pub(super) fn queued_bytes(&self) -> usize {
        self.output.len()
    }

    /// Writes the queued frames. Returns `Pending` while the socket is blocked.
    pub(super) fn poll_flush(&mut self, cx: &mut Context<'_>, now: Instant) -> Poll<io::Result<()>> {
        if self.output.is_empty() {
            return Poll::Ready(Ok(()));
        }
        let written = self.written;
        let flushed = self.poll_write_all(cx);
        if (flushed.is_ready() || self.written != written) && self.stall_deadline.take().is_some() {
            // The socket has room again, so the client is reading. This counts as activity, because
            // the server reads no frames from the client while replies are blocked.
            self.last_activity = now;
        }
        if flushed.is_pending() {
            self.stall_deadline.get_or_insert_with(|| Instant::now() + self.stall_after);
        }
        flushed
    }

    fn poll_write_all(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.written < self.output.len() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.output[self.written..]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.written += count,
            }
        }
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        // The allocator hands this memory to the next connection while it is still cached.
        (self.output, self.written) = (Vec::new(), 0);
        Poll::Ready(Ok(()))
    }
}

/// A timer that always wakes the same task.
pub(super) struct Timer {
    sleep: Pin<Box<Sleep>>,
    /// The deadline of `sleep`. While it is in the future, the task's waker is registered.
    deadline: Instant,
}

impl Timer {
    /// Creates a timer that is not set.
    pub(super) fn new(now: Instant) -> Timer {
        Timer { sleep: Box::pin(sleep_until(now.into())), deadline: now }
    }

    /// Wakes the task no later than `wanted`. A timer that is set to an earlier time is left alone:
    /// one spurious poll is cheaper than a reset for every frame.
    pub(super) fn wake_by(&mut self, wanted: Instant, cx: &mut Context<'_>, now: Instant) {
        if now < self.deadline && self.deadline <= wanted {
            return;
        }
        self.deadline = wanted;
        self.sleep.as_mut().reset(wanted.into());
        // Without `unconstrained`, a task that has used up its budget would not be registered.
        if wanted <= now || unconstrained(&mut self.sleep).poll_unpin(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::{Wake, Waker};
    use std::time::Duration;

    use super::*;

    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Release);
        }
    }

    #[tokio::test]
    async fn timer_is_advanced_but_never_postponed() {
        let woken = Arc::new(Woken(AtomicBool::new(false)));
        let waker = Waker::from(Arc::clone(&woken));
        let mut cx = Context::from_waker(&waker);
        let was_woken = || woken.0.swap(false, Ordering::AcqRel);
        let now = Instant::now();
        let (near, far) = (now + Duration::from_millis(200), now + Duration::from_secs(600));
        let mut timer = Timer::new(now);
        for (wanted, expected) in [(far, far), (near, near), (far, near)] {
            timer.wake_by(wanted, &mut cx, now);
            assert_eq!(timer.sleep.deadline().into_std(), expected);
        }
        while !was_woken() {
            tokio::task::yield_now().await;
        }
        assert!(Instant::now() >= near, "the task is not woken early");
        // A past deadline wakes the task at once, and an elapsed timer is reset.
        timer.wake_by(now, &mut cx, near);
        assert!(was_woken());
        timer.wake_by(far, &mut cx, near);
        assert_eq!(timer.sleep.deadline().into_std(), far);
        assert!(!was_woken());
    }
}
