//! Marks an occurrence as done before its job starts.

use std::time::Duration;

use api::wire::{Code, Problem};

use crate::error::unconfirmed_start;
use crate::job::release;
use crate::job::wait::Wait;
use crate::{Error, Guard};

/// Starts the marker's cooldown. The job may start only if that cooldown is certain, and `guard`,
/// that of the job's name, is still held.
pub(super) async fn mark_as_done(
    marker: &Guard,
    guard: &Guard,
    key: &str,
    remember: Duration,
) -> Result<(), Error> {
    let result = tokio::select! {
        biased;
        result = start_cooldown(marker, remember) => result,
        _ = guard.lost() => Ok(false),
    };
    if result.as_ref().is_err_and(Error::is_cooldown_refused) {
        let _ = release::after_refused_cooldown(marker).await;
    }
    match result {
        Ok(true) if guard.is_held() => Ok(()),
        Err(Error::Refused(problem)) if proves_no_cooldown(&problem) => {
            let message = format!(
                "occurrence {key:?} could not be marked as done, so the job was not started; run it again for \
                 the same key. The cluster responded: {}",
                problem.message
            );
            Err(Error::Refused(Problem { message, ..problem }))
        }
        _ => Err(unconfirmed_start(marker.grant().name(), key)),
    }
}

/// Returns whether a read shows the cooldown. The response to the release does not prove it: a
/// retry also succeeds after an operator's plain release, and a revoke may have named a successor.
async fn start_cooldown(marker: &Guard, remember: Duration) -> Result<bool, Error> {
    release::with_cooldown(marker, remember).await?;
    let grant = marker.grant();
    let lease = Wait::begin(&marker.session, None).read(grant.namespace(), grant.name()).await;
    Ok(lease.is_ok_and(|it| release::shows_cooldown(&it, marker)))
}

/// Whether the refusal of a release proves that no attempt has started the cooldown.
fn proves_no_cooldown(refusal: &Problem) -> bool {
    match refusal.code {
        Code::BadTtl | Code::BadRequest => true,
        Code::Lost => refusal.end.as_ref().is_some_and(|end| end.why != "released"),
        _ => false,
    }
}
