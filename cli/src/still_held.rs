//! Error messages for a lease that another holder still has. They name the flag that timed out, and
//! any pins that prevent expiry.

use tenure_client::Session;

use crate::exit::{Failure, quoted};

/// Adds the pins to a refusal if the lease is held past its deadline. This costs an extra read.
/// Before the deadline, pins have no effect, so the read is skipped.
pub(crate) async fn with_pins(failure: Failure, session: &Session, namespace: &str, name: &str) -> Failure {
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
pub(crate) async fn explain_timeout(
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
pub(crate) fn explain_pool_timeout(failure: Failure, namespace: &str, pool: &str, slots: u32) -> Failure {
    if !failure.problem.as_ref().is_some_and(|problem| is_plain_timeout(problem)) {
        return failure;
    }
    failure.with_message(format!(
        "pool {} (size {slots}) in namespace {} had no free slot within --timeout. Retry, or allow more time",
        quoted(pool),
        quoted(namespace)
    ))
}
