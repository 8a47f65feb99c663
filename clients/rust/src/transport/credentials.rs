//! The credentials of one connection, and whether their files have changed since.

use std::sync::Arc;
use std::time::Duration;

use api::calls::{Reply, ServerFrame};
use api::wire::{Code, Problem};
use rustls::ClientConfig;

use crate::{Bearer, Tls};

/// How long a refusal waits for a file. Stale credentials would then fail the program's call.
const RECHECK_WAIT: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(crate) struct Credentials {
    pub(super) tls: Option<Tls>,
    pub(crate) token: Option<Bearer>,
    /// The configuration of `tls` before the handshake.
    certificates: Option<Arc<ClientConfig>>,
}

impl Credentials {
    pub(crate) fn new(tls: Option<Tls>, token: Option<Bearer>) -> Credentials {
        Credentials { tls, token, certificates: None }
    }

    /// Prepares a handshake, which reloads the certificates itself.
    pub(super) async fn refresh(&mut self) {
        self.certificates = self.tls.as_ref().map(Tls::loaded);
        if let Some(token) = &mut self.token {
            *token = token.current().await;
        }
    }

    /// Reads the files, and returns whether a new connection would have other credentials.
    pub(super) async fn are_outdated(self) -> bool {
        if let Some(token) = &self.token
            && token.reload(Duration::ZERO, RECHECK_WAIT).await != *token
        {
            return true;
        }
        let (Some(tls), Some(used)) = (&self.tls, &self.certificates) else { return false };
        !Arc::ptr_eq(used, &tls.config_within(RECHECK_WAIT).await)
    }
}

/// Whether the member has refused a whole call because of its credentials.
pub(super) fn is_unauthenticated(reply: &Reply) -> bool {
    match reply {
        Reply::Error(problem) => problem.code == Code::Unauthenticated,
        Reply::Bulk(steps) => !steps.is_empty() && steps.iter().all(is_unauthenticated),
        _ => false,
    }
}

/// Turns the refusal of outdated credentials into an error that the session retries at once.
pub(super) fn as_retry(mut frame: ServerFrame) -> ServerFrame {
    let message = "the member refused the previous credentials, and the new ones have not connected yet. \
                   Nothing was done; try again, or check the files of the token and the certificate";
    frame.reply = Some(Reply::Error(Problem::new(Code::Stopping, message).retry_after_ms(0)));
    frame
}
