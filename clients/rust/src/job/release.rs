//! The releases of a job's leases.

use std::time::Duration;

use api::calls::Call;
use api::wire::{self, Code, Problem};

use crate::clock::millis;
use crate::mailbox::CallMode;
use crate::{Error, Guard, LossReason, Unknown};

/// Releases a grant with a cooldown, and retries for the cooldown's length.
///
/// The lease clock stands still in an outage, so the grant can outlast the belief by any time. If
/// the grant expired without this release, the job would run again.
///
/// If the cluster refuses the cooldown, the grant still needs [`after_refused_cooldown`].
pub(crate) async fn with_cooldown(guard: &Guard, cooldown: Duration) -> Result<(), Error> {
    let (session, grant) = (&guard.session, guard.grant());
    grant.validity.end(LossReason::Released);
    let release =
        wire::Release { cooldown_ms: Some(millis(cooldown)), ..grant.release_call(session.shared.instance) };
    let within = Some(cooldown.max(session.deadline));
    let Err(error) = session.reply(CallMode::Waiting, Call::Release(release), within).await else {
        return Ok(());
    };
    // The session's cleanup repeats the release with its cooldown, and may have arrived first.
    if is_lost(&error)
        && session.get(grant.namespace(), grant.name()).await.is_ok_and(|it| shows_cooldown(&it, guard))
    {
        return Ok(());
    }
    Err(error)
}

/// Releases a grant whose cooldown the cluster has refused.
pub(crate) async fn after_refused_cooldown(guard: &Guard) -> Result<(), Error> {
    match guard.session.release(guard.grant()).await {
        // The session's cleanup has released the grant first.
        Err(error) if is_lost(&error) => Ok(()),
        result => result,
    }
}

/// Releases a grant without a cooldown. Waits only while the belief lasts, because the grant then
/// expires anyway. After a failure, dropping the guard releases the grant in the background.
pub(crate) async fn while_held(guard: &Guard) -> Result<(), Error> {
    let within = guard.remaining().min(guard.session.deadline);
    if within.is_zero() {
        let (name, token) = (guard.grant().name(), guard.token());
        let message = format!("lease {name:?} is no longer held under token {token}, and needs no release");
        return Err(Error::Refused(Problem::new(Code::Lost, message)));
    }
    guard.session.with_deadline(within).release(guard.grant()).await
}

/// Whether the lease is in a cooldown that the release of this guard's grant has started.
pub(crate) fn shows_cooldown(lease: &wire::Lease, guard: &Guard) -> bool {
    let is_ours = |end: &wire::End| end.token == guard.token() && end.why == "released";
    lease.cooldown.is_some() && lease.last_end.as_ref().is_some_and(is_ours)
}

fn is_lost(error: &Error) -> bool {
    let (Error::Refused(problem) | Error::Unknown(Unknown { last: Some(problem), .. })) = error else {
        return false;
    };
    problem.code == Code::Lost
}
