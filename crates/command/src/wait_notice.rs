//! The messages of a command that waits for a lease: a notice on stderr, and the error at its
//! timeout. A command that gets the lease at once prints none.

use std::time::Duration;

use api::wire::Lease;
use tenure_client::Session;
use tokio::time::sleep;

use crate::exit::{Failure, quoted};
use crate::output::{format_seconds, say};

/// The delay before the lease is first read, and between reads.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How many reads ignore a grant with our own holder name. At first such a grant is probably ours,
/// with the response still in flight. Later it must belong to another process with the same name.
const OWN_READS: u32 = 5;

/// Whether the notice was printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The wait lasted long enough for a notice.
    Printed,
    /// Nothing was printed.
    Omitted,
}

/// Awaits `wait`, and prints `text` once a read shows that another holder has one of the leases.
/// A timer alone would also print the notice when the server is merely slow.
pub async fn with_notice<T>(
    wait: impl Future<Output = T>,
    (session, namespace, names): (&Session, &str, &[String]),
    slots: Option<u32>,
    own: Option<&str>,
    text: impl FnOnce(&Lease) -> String,
) -> (T, Notice) {
    tokio::pin!(wait);
    let mut own_reads = 0;
    loop {
        let read = async {
            sleep(POLL_INTERVAL).await;
            taken_leases(session, namespace, names, slots).await
        };
        let taken = tokio::select! {
            biased;
            done = &mut wait => return (done, Notice::Omitted),
            taken = read => taken,
        };
        let is_foreign =
            |lease: &&Lease| lease.held.as_ref().is_none_or(|held| Some(held.holder.as_str()) != own);
        own_reads += u32::from(!taken.is_empty());
        if let Some(lease) = taken.iter().find(is_foreign).or(taken.last().filter(|_| own_reads >= OWN_READS))
        {
            say(text(lease));
            return (wait.await, Notice::Printed);
        }
    }
}

/// Reads the leases, and returns those that cannot be granted now, in name order.
async fn taken_leases(
    session: &Session,
    namespace: &str,
    names: &[String],
    slots: Option<u32>,
) -> Vec<Lease> {
    let mut leases = Vec::new();
    for name in names {
        leases.extend(session.get(namespace, name).await);
    }
    leases.retain(|lease| {
        lease.held.is_some()
            || lease.cooldown.is_some()
            || lease.grants_paused_ms.is_some()
            || other_size(lease, slots).is_some()
    });
    leases.sort_by(|a, b| a.name.cmp(&b.name));
    leases
}

/// Why no lease can be granted for `left_ms`.
pub fn describe_pause(left_ms: u64) -> String {
    format!(
        "new grants are paused for {} after a possible loss of data (see `tenure members resume-grants --help`)",
        format_seconds(left_ms)
    )
}

/// The size of the lease's pool, if the caller gives it another.
fn other_size(lease: &Lease, slots: Option<u32>) -> Option<u32> {
    lease.pool_size.filter(|size| slots.is_some_and(|slots| slots != *size))
}

/// The lease to read during a wait: `name` itself, or a pool's last slot, which is granted last.
pub fn lease_to_read(name: &str, slots: Option<u32>) -> String {
    slots.map_or_else(|| name.to_owned(), |slots| format!("{name}/{}", slots - 1))
}

/// The notice of a waiter. In a pool, `lease` is the [last slot](lease_to_read).
pub fn describe_queue(lease: &Lease, slots: Option<u32>) -> String {
    let (name, holder) = (quoted(&lease.name), describe_holder(lease));
    match slots {
        Some(slots) if let Some(size) = other_size(lease, Some(slots)) => format!(
            "waiting, because the pool is in use with {size} slots. A caller with {slots} gets none until those \
             callers have stopped; give every caller the same --slots"
        ),
        Some(slots) => format!("waiting in the queue for a slot in a pool of {slots}: {name} is {holder}"),
        None => format!("waiting in the queue for {name}: {holder}"),
    }
}

/// Describes the current holder of a lease, the grant's age and its remaining time.
pub fn describe_holder(lease: &Lease) -> String {
    match (&lease.held, &lease.cooldown) {
        (Some(held), _) => {
            let since = held.held_for_ms.map(|held_for| format!(" for {} so far", format_seconds(held_for)));
            let since = since.unwrap_or_default();
            let unless =
                if held.ending.is_some() { ", because it was revoked" } else { " unless it is extended" };
            format!(
                "held by {} under token {}{since}; ends in {}{unless}",
                quoted(&held.holder),
                held.token,
                format_seconds(held.remaining_ms),
            )
        }
        (None, Some(cooldown)) => {
            let admitted = match &cooldown.admitted {
                Some(holder) => format!("only {}", quoted(holder)),
                None => "no holder".to_owned(),
            };
            format!("in cooldown: {admitted} may claim it for {}", format_seconds(cooldown.remaining_ms))
        }
        (None, None) => match lease.grants_paused_ms {
            Some(left) => format!("unavailable, because {}", describe_pause(left)),
            None => "free".to_owned(),
        },
    }
}

// Error messages for a lease that another holder still has. They name the flag that timed out, and
// any pins that prevent expiry.

/// Adds the pins to a refusal if the lease is held past its deadline. This costs an extra read.
/// Before the deadline, pins have no effect, so the read is skipped.
pub async fn with_pins(failure: Failure, session: &Session, namespace: &str, name: &str) -> Failure {
    let is_overdue = failure.problem.as_ref().is_some_and(|problem| {
        matches!(problem.code, api::wire::Code::Held | api::wire::Code::StillHeld)
            && problem.remaining_ms == Some(0)
    });
    if !is_overdue {
        return failure;
    }
    let Ok(lease) = session.get(namespace, name).await else { return failure };
    let by = lease.pins.iter().map(|pin| quoted(&pin.entity)).collect::<Vec<_>>().join(", ");
    if lease.held.is_none_or(|held| held.remaining_ms > 0) || by.is_empty() {
        return failure;
    }
    let message = format!(
        "{}. The deadline has passed, but the lease is pinned by {by}; use `tenure unpin` to let it \
         expire",
        failure.message
    );
    failure.with_message(message)
}

/// Rebuilds the message of a `still_held` failure from its fields, so that it names `--timeout`
/// instead of the API's `timeout_ms`. `goal` completes "the lease was not", for example "free
/// within --timeout".
pub async fn explain_timeout(
    failure: Failure,
    (session, namespace, name): (&Session, &str, &str),
    goal: &str,
) -> Failure {
    let Some(problem) = failure.problem.as_ref().filter(|problem| is_plain_timeout(problem)) else {
        return failure;
    };
    let held_by = problem.holder.as_ref().map(|holder| format!("; it is held by {}", quoted(holder)));
    let message = format!(
        "lease {} in namespace {} was not {goal}{}. Retry, or allow more time",
        quoted(name),
        quoted(namespace),
        held_by.unwrap_or_default()
    );
    with_pins(failure.with_message(message), session, namespace, name).await
}

/// Whether a call has timed out behind a holder. The server's own message names any other cause: the
/// pool's size, or a pause of new grants.
fn is_plain_timeout(problem: &api::wire::Problem) -> bool {
    let is_paused = problem.holder.is_none() && problem.remaining_ms.is_some();
    problem.code == api::wire::Code::StillHeld && problem.field.is_none() && !is_paused
}

/// Like [`explain_timeout`], for a pool.
pub fn explain_pool_timeout(failure: Failure, namespace: &str, pool: &str, slots: u32) -> Failure {
    if !failure.problem.as_ref().is_some_and(|problem| is_plain_timeout(problem)) {
        return failure;
    }
    failure.with_message(format!(
        "pool {} (size {slots}) in namespace {} had no free slot within --timeout. Retry, or allow more time",
        quoted(pool),
        quoted(namespace)
    ))
}
