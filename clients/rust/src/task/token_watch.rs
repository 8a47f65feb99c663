//! Moves a connected session to a new token, so that the old one falls out of use before its revoke.

use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;

use super::Task;
use crate::machine::LinkId;
use crate::{Bearer, Instant};

/// How often a session looks at its token file.
const INTERVAL: Duration = Duration::from_secs(2);
/// The pause between two attempts with the same token, which may be wrong.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct TokenWatch {
    /// The content of the file after the next interval.
    next: BoxFuture<'static, Bearer>,
    /// The latest attempt to replace a connection.
    tried: Option<Attempt>,
}

struct Attempt {
    outdated: LinkId,
    token: Bearer,
    retry_at: Instant,
}

impl TokenWatch {
    pub(super) fn of(token: &Bearer) -> Option<Box<TokenWatch>> {
        token.has_file().then(|| Box::new(TokenWatch { next: read_later(token.clone()), tried: None }))
    }
}

fn read_later(token: Bearer) -> BoxFuture<'static, Bearer> {
    Box::pin(async move {
        tokio::time::sleep(INTERVAL).await;
        // Thousands of sessions may share the file, so a recent read is good enough.
        token.reload(INTERVAL / 2, INTERVAL).await
    })
}

impl Task {
    pub(super) fn watch_token(&mut self, cx: &mut Context<'_>) {
        while let Some(watch) = &mut self.token_watch
            && let Poll::Ready(token) = watch.next.as_mut().poll(cx)
        {
            watch.next = read_later(token.clone());
            let current = self.transports.iter().find(|it| Some(it.id) == self.machine.link());
            let Some(outdated) = current.filter(|it| it.token() != Some(&token)) else { continue };
            let now = self.clock.now();
            let is_repeat =
                |it: &Attempt| it.outdated == outdated.id && it.token == token && now < it.retry_at;
            if !watch.tried.as_ref().is_some_and(is_repeat)
                && let Some(open) = self.machine.renew_link(now)
            {
                watch.tried =
                    Some(Attempt { outdated: outdated.id, token, retry_at: now.after(RETRY_INTERVAL) });
                self.carry_out(open, cx);
            }
        }
    }
}
