//! Background tasks that refresh the credential cache and install the first operator's token.
//!
//! `tenure init` writes that token to `operator/NAME.token`, and its hash to `auth.first_token`.
//! Every initial voter proposes the hash for the replicated settings. It is installed once: only if
//! the cluster has no token and has never had this one.

use std::sync::Arc;
use std::time::Duration;

use lease::{Credential, DEADLINE_DEFAULT};
use member::config::FirstToken;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use crate::protocols::{GoAway, RouterState};
use crate::service::{CallResult, CredentialChange, Service};

/// The initial delay between attempts to install the first token.
const TRY_EVERY: Duration = Duration::from_millis(20);
/// The longest delay after a rejected attempt.
const TRY_EVERY_MAX: Duration = Duration::from_secs(10);

/// Spawns the task that refreshes the cache and, if `first` is given, the task that installs that
/// token.
pub(crate) fn keep(runtime: &Runtime, protocols: &RouterState, first: Option<FirstToken>) {
    if let Some(first) = first {
        let (cluster, _) = protocols.service.identity();
        let created_ms = Some(os::clock::wall_millis());
        let credential = Credential { created_ms, ..first.credential(cluster) };
        let wanted = CredentialChange::First(first.id, Box::new(credential));
        protocols.service.set_pending_first_token(Some(wanted.clone()));
        runtime.spawn(install_first_token(Arc::clone(&protocols.service), wanted));
    }
    runtime.spawn(refresh(protocols.clone()));
}

/// Refreshes the credential cache periodically, and closes sessions with a token or certificate
/// that is no longer valid. The refresh itself wakes HTTP waiters.
async fn refresh(protocols: RouterState) {
    let (mut seen, access) = (None, Arc::clone(&protocols.service.access_control));
    while !protocols.service.is_stopping() {
        protocols.service.refresh_credentials();
        let generation = Some(access.cache.generation());
        if seen != generation {
            seen = generation;
            protocols.sessions.end_where(&GoAway::Unauthenticated, |caller| !access.is_authenticated(caller));
        }
        access.audit_omitted();
        os::upkeep::due().await;
    }
}

/// Proposes the change until the settings need no more of it, or the member stops.
async fn install_first_token(service: Arc<Service>, wanted: CredentialChange) {
    let mut pause = TRY_EVERY;
    loop {
        match propose(&service, wanted.clone()).await {
            Some(CallResult::Tokens(_)) => {
                service.refresh_credentials();
                service.set_pending_first_token(None);
                return;
            }
            Some(done) => {
                pause = (2 * pause).min(TRY_EVERY_MAX);
                if pause == TRY_EVERY_MAX {
                    // Stop making clients wait for the token.
                    service.set_pending_first_token(None);
                    if let CallResult::Reply(api::calls::Reply::Error(why)) = done {
                        tracing::warn!(%why, "the first operator's token (auth.first_token) is not installed yet");
                    }
                }
            }
            None => pause = TRY_EVERY,
        }
        if service.is_stopping() {
            return;
        }
        tokio::time::sleep(pause).await;
    }
}

async fn propose(service: &Service, wanted: CredentialChange) -> Option<CallResult> {
    // Without a leader, the request would block, so do not send it.
    if !service.status().serving {
        return None;
    }
    let (sender, done) = oneshot::channel();
    service.change_tokens(None, wanted, DEADLINE_DEFAULT, sender);
    done.await.ok()
}
