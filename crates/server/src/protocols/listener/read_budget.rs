//! Backpressure for HTTP/2: a connection reads more input only after it has written its output.
//!
//! h2 answers an invalid frame with a reset, and queues resets for as long as input arrives. A client
//! that sends such frames and reads nothing would exhaust the memory. h2's own guard counts resets
//! over a connection's whole life, so it also closes the connections of ordinary clients. This guard
//! replaces it.

use std::task::{Context, Poll};

/// The input after which h2 must write. A frame has at least 9 bytes, and causes at most one reset.
const BYTES_MAX: usize = 16 * 1024;
/// The start of HTTP/2's preface. The method is reserved, so no HTTP/1 request starts like this.
const PREFACE: &[u8] = b"PRI ";

/// How much a connection has read.
#[derive(Clone, Copy)]
pub(super) enum ReadBudget {
    /// All input so far is the start of [`PREFACE`].
    Undecided { matched: usize },
    /// HTTP/1 and WebSockets have backpressure of their own.
    Unlimited,
    /// `used` counts the bytes since the last pause.
    Reading { used: usize },
    /// h2 was refused input, so it writes its queue.
    Paused,
}

impl ReadBudget {
    pub(super) const NEW: ReadBudget = ReadBudget::Undecided { matched: 0 };

    /// Ready if the connection may read. While the socket `is_blocked` for writes, the caller must
    /// call [`ReadBudget::on_unblocked`] to wake the task.
    pub(super) fn poll_ready(&mut self, cx: &Context<'_>, is_blocked: bool) -> Poll<()> {
        match *self {
            ReadBudget::Reading { used: BYTES_MAX.. } => {
                *self = ReadBudget::Paused;
                cx.waker().wake_by_ref();
                Poll::Pending
            }
            ReadBudget::Paused if is_blocked => Poll::Pending,
            ReadBudget::Paused => {
                *self = ReadBudget::Reading { used: 0 };
                Poll::Ready(())
            }
            _ => Poll::Ready(()),
        }
    }

    /// Resumes a paused read. h2 reads and writes in one task.
    pub(super) fn on_unblocked(self, cx: &Context<'_>) {
        if matches!(self, ReadBudget::Paused) {
            cx.waker().wake_by_ref();
        }
    }

    pub(super) fn record(&mut self, input: &[u8]) {
        match self {
            ReadBudget::Undecided { matched } => {
                let expected = &PREFACE[*matched..];
                if input.starts_with(expected) {
                    *self = ReadBudget::Reading { used: input.len() };
                } else if expected.starts_with(input) {
                    *matched += input.len();
                } else {
                    *self = ReadBudget::Unlimited;
                }
            }
            ReadBudget::Reading { used } => *used += input.len(),
            ReadBudget::Unlimited | ReadBudget::Paused => {}
        }
    }
}
