//! Starts the call in a client's frame.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::calls::{Call, ClientFrame, Reply, ServerFrame};
use api::wire::{Cancel, Code, Problem, Step, Watch};
use auth::identity::Caller;

use super::outbox::{Feed, Kind, Outbox};
use crate::service::{CANCEL_SLACK, CallResult, PendingWait, Responder, Service, response_timeout};

/// Timeout for starting a watch.
const WATCH_BEGINS_WITHIN: Duration = Duration::from_millis(5_500);

/// How long a cancelled direct acquire waits for its claim. An earlier `unknown` would hide the
/// grant of a slow commit from the client, which must release it.
const CANCELLED_ENDS_WITHIN: Duration =
    Duration::from_nanos(lease::DEADLINE_DEFAULT.as_nanos()).saturating_add(CANCEL_SLACK);

/// Starts a call. Returns an immediate response, if any; later responses arrive in `outbox`.
/// Lowers `due` to this call's deadline if that is earlier.
pub(super) fn begin(
    service: &Arc<Service>,
    caller: &Arc<Caller>,
    outbox: &Arc<Outbox>,
    frame: ClientFrame,
    now: Instant,
    due: &mut Option<Instant>,
) -> Option<ServerFrame> {
    let id = frame.id;
    let begun = match frame.call {
        Call::Hello(hello) if hello.needs.is_none() => {
            return Some(ServerFrame::reply(id, service.hello(caller, &hello)));
        }
        Call::Cancel(cancel) => {
            let answer_by = now + CANCELLED_ENDS_WITHIN;
            *due = Some(due.map_or(answer_by, |due| due.min(answer_by)));
            return Some(ServerFrame::reply(id, give_up(outbox, cancel, answer_by)));
        }
        Call::Wait(wait) => outbox.begin(id, Kind::Wait, None).and_then(|serial| {
            begin_wait(outbox, (id, serial), now, |responder| service.wait(caller, &wait, responder))
        }),
        Call::Acquire(acquire) => match outbox.begin(id, Kind::Wait, None) {
            Ok(serial) => {
                begin_wait(outbox, (id, serial), now, |responder| service.acquire(caller, acquire, responder))
            }
            Err(problem) => {
                service.audit_rejection(caller, &Call::Acquire(acquire), &problem);
                Err(problem)
            }
        },
        Call::Watch(watch) => begin_watch(service, caller, outbox, id, &watch, now),
        Call::Subscribe(_) => return Some(ServerFrame::reply(id, subscribe(service, caller, outbox, id))),
        call => begin_call(service, caller, outbox, id, call, now),
    };
    match begun {
        Ok(call_due) => {
            *due = [*due, call_due].into_iter().flatten().min();
            None
        }
        Err(problem) => Some(ServerFrame::reply(id, Reply::Error(problem))),
    }
}

fn begin_call(
    service: &Arc<Service>,
    caller: &Arc<Caller>,
    outbox: &Arc<Outbox>,
    id: u64,
    call: Call,
    now: Instant,
) -> Result<Option<Instant>, Problem> {
    let kind = match &call {
        Call::Bulk(steps) => Kind::Command { steps: countable(steps) },
        call if call.has_effect() => Kind::Command { steps: 1 },
        _ => Kind::Read,
    };
    let due = now + response_timeout(&call);
    let serial = outbox.begin(id, kind, Some(due));
    let serial = serial.inspect_err(|problem| service.audit_rejection(caller, &call, problem))?;
    let responder = SessionResponder { outbox: Arc::clone(outbox), id, serial };
    if call.is_composite() {
        let service = Arc::clone(service);
        let caller = Arc::clone(caller);
        tokio::spawn(
            async move { responder.respond(CallResult::Reply(service.answer(&caller, call).await)) },
        );
    } else {
        service.submit(caller, call, responder);
    }
    Ok(Some(due))
}

/// The number of steps that a bulk call counts against the session's quota. The number is capped,
/// so that an oversized bulk call fails as `too_large` and not as `overloaded`.
fn countable(steps: &[Step]) -> usize {
    steps.len().min(lease::FRAME_OPERATIONS_MAX)
}

fn begin_wait(
    outbox: &Arc<Outbox>,
    (id, serial): (u64, u64),
    now: Instant,
    begin: impl FnOnce(SessionResponder) -> Result<(PendingWait, Option<Duration>), Problem>,
) -> Result<Option<Instant>, Problem> {
    match begin(SessionResponder { outbox: Arc::clone(outbox), id, serial }) {
        Ok((waiting, timeout)) => {
            let due = timeout.map(|timeout| now + timeout);
            outbox.attach(id, serial, waiting, due);
            Ok(due)
        }
        Err(problem) => {
            outbox.cancel(id);
            Err(problem)
        }
    }
}

/// Delivers the result of one call to its session's outbox.
struct SessionResponder {
    outbox: Arc<Outbox>,
    id: u64,
    serial: u64,
}

impl Responder for SessionResponder {
    fn respond(self, result: CallResult) {
        self.outbox.finish(self.id, self.serial, result);
    }
}

fn begin_watch(
    service: &Arc<Service>,
    caller: &Arc<Caller>,
    outbox: &Arc<Outbox>,
    id: u64,
    watch: &Watch,
    now: Instant,
) -> Result<Option<Instant>, Problem> {
    let due = now + WATCH_BEGINS_WITHIN;
    let serial = outbox.begin(id, Kind::Watch, Some(due))?;
    let responder = SessionResponder { outbox: Arc::clone(outbox), id, serial };
    match service.watch(caller, watch, waker(outbox, id), responder) {
        Ok(watching) => {
            outbox.keep_watch(id, Arc::new(Feed::Watch(watching)));
            Ok(Some(due))
        }
        Err(problem) => {
            outbox.drop_call(id);
            Err(problem)
        }
    }
}

fn subscribe(service: &Arc<Service>, caller: &Arc<Caller>, outbox: &Arc<Outbox>, id: u64) -> Reply {
    // This checks the id and the quota. The reply needs no wait.
    let opened = outbox.begin(id, Kind::Watch, None).and_then(|_| {
        outbox.drop_call(id);
        service.subscribe(caller, waker(outbox, id))
    });
    match opened {
        Ok((handle, subscribed)) => {
            outbox.keep_watch(id, Arc::new(Feed::Subscription(handle)));
            Reply::Subscribed(subscribed)
        }
        Err(problem) => Reply::Error(problem),
    }
}

/// Marks the feed of call `id` as ready.
fn waker(outbox: &Arc<Outbox>, id: u64) -> replica::Wake {
    let outbox = Arc::downgrade(outbox);
    Arc::new(move || {
        if let Some(outbox) = outbox.upgrade() {
            outbox.ready(id);
        }
    })
}

fn give_up(outbox: &Outbox, cancel: Cancel, answer_by: Instant) -> Reply {
    if outbox.end_watch(cancel.id) {
        return Reply::Cancelled;
    }
    match outbox.cancel_direct(cancel.id, answer_by).or_else(|| outbox.cancel(cancel.id)) {
        Some(waiting) => {
            if let Some(waiting) = waiting {
                waiting.cancel();
            }
            Reply::Cancelled
        }
        None => {
            let message = format!(
                "there is no wait, acquire, watch or subscription {} on this session: it has completed or was never \
                 started",
                cancel.id
            );
            Reply::Error(Problem::new(Code::NotFound, message).in_field("call.cancel.id"))
        }
    }
}

#[cfg(test)]
mod tests;
