//! A leader watches its own lease, so that it learns of a revoke before its next extend.
//!
//! The watch can only end a belief early. The lease does not depend on it.

use api::wire::{self, Code, Problem, What};

use crate::retry::Retry;
use crate::{Error, Grant, LossReason, Session};

/// Records a revoke or the end of `grant`. Returns only if the endpoints belong to another cluster.
pub(super) async fn watch(session: &Session, grant: &Grant) -> Error {
    let mut retry = Retry::default();
    while let Err(error) = follow(session, grant).await {
        match retry.pause(error).await {
            Ok(()) => {}
            Err(error) if error.is_other_cluster() => return error,
            Err(_) => break,
        }
    }
    std::future::pending().await
}

async fn follow(session: &Session, grant: &Grant) -> Result<(), Error> {
    let token = grant.token();
    let lease = session.get_for_watch(grant.namespace(), grant.name()).await?;
    match lease.held.filter(|held| held.token == token).map(|held| held.ending) {
        Some(None) => {}
        Some(Some(reason)) => record_revoke(grant, reason),
        None => record_end(grant, lease.last_end.filter(|end| end.token == token)),
    }
    let mut watcher = session.watch_lease(grant.namespace(), grant.name(), lease.revision).await?;
    while let Some(event) = watcher.next().await {
        record(grant, event?.what);
    }
    Ok(())
}

/// Records an event if it is a revoke or the end of `grant`.
pub(super) fn record(grant: &Grant, what: What) {
    match what {
        What::Ending(ending) if ending.token == grant.token() => record_revoke(grant, ending.reason),
        What::Ended(end) if end.token == grant.token() => record_end(grant, Some(end)),
        _ => {}
    }
}

fn record_revoke(grant: &Grant, reason: String) {
    grant.validity.set_extend_refusal(LossReason::Revoked { reason: Some(reason) });
}

fn record_end(grant: &Grant, end: Option<wire::End>) {
    let message = format!("the grant of {:?} with token {} has ended", grant.name(), grant.token());
    let problem = Problem { end: end.map(Box::new), ..Problem::new(Code::Lost, message) };
    grant.validity.end(LossReason::Ended(problem));
}
