//! Logs expiries and revokes, because a busy namespace's history soon forgets them.
//!
//! ```text
//! batch of this leader ─▶ rate limit for each kind ─▶ bounded queue ─▶ thread ─▶ the server's log
//!                                 └───── counted as omitted ─────┘
//! ```
//!
//! Only the leader that proposed a change logs it, and the replica never waits for the thread.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use lease::{EndReason, Event, EventKind, Holder, Key, Table, Token, Ttl};
use os::log::wait_for_stderr;
use os::rate_limit::{Rate, TokenBucket};
use os::thread_join::ends_within;
use replica::Handle;

/// Expiries and revokes each have this rate, so that many expiries cannot hide a revoke.
const RATE: Rate = Rate::per_second(10, 500);
const QUEUE_MAX: usize = 2 * RATE.burst as usize;
const COUNT_EVERY: Duration = Duration::from_secs(1);
const STOP_WITHIN: Duration = Duration::from_secs(1);

/// Dropping it writes the remaining lines, unless stderr is blocked.
pub(crate) struct LossLog {
    /// `None` stops the thread.
    sender: SyncSender<Option<Loss>>,
    writer: JoinHandle<()>,
}

/// The content of one line.
struct Loss {
    key: Key,
    holder: Holder,
    token: Token,
    reason: EndReason,
    /// As [`lease::End::remained`]. `None` for a revoke that lets the grant last until its deadline.
    remained: Option<Ttl>,
}

/// The omitted lines that the log has not reported yet.
#[derive(Default)]
struct Omissions {
    expiries: AtomicU64,
    revokes: AtomicU64,
}

impl LossLog {
    pub(crate) fn start(replica: &Handle) -> io::Result<LossLog> {
        let (sender, receiver) = sync_channel(QUEUE_MAX);
        let omissions = Arc::default();
        replica.on_own_events(collector(sender.clone(), Arc::clone(&omissions)));
        let thread = std::thread::Builder::new().name("loss-log".to_owned());
        Ok(LossLog { sender, writer: thread.spawn(move || write_all(&receiver, &omissions))? })
    }
}

impl Drop for LossLog {
    fn drop(&mut self) {
        // If the queue is full, the thread ends once the replica has dropped its sender.
        drop(self.sender.try_send(None));
        ends_within(&self.writer, STOP_WITHIN);
    }
}

/// The hook that queues the losses of each batch.
fn collector(sender: SyncSender<Option<Loss>>, omissions: Arc<Omissions>) -> impl FnMut(&[Event], &Table) {
    let mut expiries = TokenBucket::FULL;
    let mut revokes = TokenBucket::FULL;
    move |events, table| {
        for (index, event) in events.iter().enumerate() {
            let (bucket, omitted) = match &event.what {
                EventKind::Ending { .. } => (&mut revokes, &omissions.revokes),
                EventKind::Ended { end, .. } => match end.why {
                    EndReason::Revoked(_) => (&mut revokes, &omissions.revokes),
                    EndReason::Expired | EndReason::Unconfirmed => (&mut expiries, &omissions.expiries),
                    EndReason::Released | EndReason::Transferred | EndReason::Restored => continue,
                    // The revoke has its line already.
                    EndReason::ReleasedAfterRevoke(_) => continue,
                },
                _ => continue,
            };
            let is_queued = bucket.take(RATE, Instant::now()).is_ok()
                && Loss::of(event, &events[index..], table)
                    .is_some_and(|it| sender.try_send(Some(it)).is_ok());
            if !is_queued {
                omitted.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

fn write_all(receiver: &Receiver<Option<Loss>>, omissions: &Omissions) {
    let mut counted_at = Instant::now();
    loop {
        match receiver.recv_timeout(COUNT_EVERY) {
            Ok(Some(loss)) => loss.write(),
            Err(RecvTimeoutError::Timeout) => {}
            Ok(None) | Err(RecvTimeoutError::Disconnected) => return omissions.write(),
        }
        if counted_at.elapsed() >= COUNT_EVERY {
            omissions.write();
            counted_at = Instant::now();
        }
    }
}

impl Loss {
    /// `rest` has the batch's events from `event` on, and `table` is the state after them.
    fn of(event: &Event, rest: &[Event], table: &Table) -> Option<Loss> {
        let (token, reason, remained) = match &event.what {
            EventKind::Ending { token, why, .. } => (*token, EndReason::Revoked(why.clone()), None),
            EventKind::Ended { end, .. } => (end.token, end.why.clone(), Some(end.remained)),
            _ => return None,
        };
        // The event of a revoke names no holder, and the same batch may have ended its grant.
        let holder = table.grant(token).map(|(_, grant)| grant.holder).or_else(|| {
            rest.iter().find_map(|later| match &later.what {
                EventKind::Ended { end, .. } if end.token == token => Some(end.holder.clone()),
                _ => None,
            })
        })?;
        Some(Loss { key: event.what.key()?.clone(), holder, token, reason, remained })
    }

    fn write(&self) {
        let (reason, why) = match &self.reason {
            EndReason::Revoked(why) => ("revoked", Some(why.as_str())),
            EndReason::Unconfirmed => ("unconfirmed", None),
            _ => ("expired", None),
        };
        let message = if self.remained.is_some() { "grant ended" } else { "grant ends by its deadline" };
        wait_for_stderr();
        // The log quotes a `str`, so a user's text cannot pass for another field.
        tracing::info!(
            namespace = self.key.namespace.as_str(),
            name = self.key.name.as_str(),
            holder = self.holder.as_str(),
            token = %self.token,
            reason,
            why,
            remained_ms = self.remained.map(Ttl::as_millis),
            "{message}"
        );
    }
}

impl Omissions {
    fn write(&self) {
        let expiries = self.expiries.swap(0, Ordering::Relaxed);
        let revokes = self.revokes.swap(0, Ordering::Relaxed);
        if expiries + revokes > 0 {
            wait_for_stderr();
            tracing::info!(expiries, revokes, "lines omitted: too many grants were lost");
        }
    }
}
