//! Watches the grant, to learn of a revocation at once.
//!
//! Without the watch, `revoke --now` would be noticed at the next extend, up to a third of the ttl
//! later. A normal revoke would be reported only when the command is stopped.

use api::wire::What;
use tenure_client::{Grant, Guard, LossReason, Session};

use crate::commands::lease_commands::millis;
use crate::exit::{escaped, quoted};
use crate::output::{format_millis, say};

/// Resolves with the lease's name and the reason, when the guard or the watch reports a loss.
pub(crate) fn loss(session: &Session, guard: &Guard) -> impl Future<Output = (String, LossReason)> + use<> {
    let name = guard.grant().name().to_owned();
    let (lost, ended) = (guard.lost(), ended(session.clone(), guard.grant().clone()));
    async move {
        tokio::select! {
            biased;
            loss = lost => (name, loss.why),
            why = ended => (name, why),
        }
    }
}

/// Resolves when the watch reports the end of the grant. If the watch fails, this future never
/// resolves, and the next extend detects the end.
async fn ended(session: Session, grant: Grant) -> LossReason {
    if let Some(end) = watch_until_end(&session, &grant).await {
        let message = format!("token {} has ended", end.token);
        let problem = api::wire::Problem::new(api::wire::Code::Lost, message);
        return LossReason::Ended(api::wire::Problem { end: Some(Box::new(end)), ..problem });
    }
    std::future::pending().await
}

async fn watch_until_end(session: &Session, grant: &Grant) -> Option<api::wire::End> {
    let watch = api::wire::Watch {
        namespace: grant.namespace().to_owned(),
        name: Some(grant.name().to_owned()),
        ..api::wire::Watch::default()
    };
    let mut watcher = session.watch(watch).await.ok()?;
    let mut has_warned = false;
    // A revoke may have happened between the grant and the start of the watch.
    if let Ok(lease) = session.get(grant.namespace(), grant.name()).await
        && let Some(held) = lease.held.filter(|held| held.token == grant.token())
        && let Some(reason) = held.ending
    {
        say(warning(grant, &reason));
        has_warned = true;
    }
    while let Some(Ok(event)) = watcher.next().await {
        match event.what {
            What::Ended(end) if end.token == grant.token() => return Some(end),
            What::Ending(ending) if ending.token == grant.token() && !has_warned => {
                say(warning(grant, &ending.reason));
                has_warned = true;
            }
            _ => {}
        }
    }
    None
}

/// The warning for a revoked grant, with its remaining time.
fn warning(grant: &Grant, reason: &str) -> String {
    let why = if reason.is_empty() { String::new() } else { format!(": {}", escaped(reason)) };
    // Round down to tenths of a second, for readability.
    let left = format_millis(millis(grant.remaining()) / 100 * 100);
    format!("{} was revoked{why}; ends in {}", quoted(grant.name()), left)
}
