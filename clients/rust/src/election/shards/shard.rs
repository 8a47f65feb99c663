//! One term of a shard: starts its work again and again, and then transfers or releases the grant.

use std::convert::Infallible;
use std::fmt::Display;
use std::future::pending;
use std::ops::Deref;
use std::time::Duration;

use api::calls::SHARD_FAILURE_PREFIX;
use tokio::time::sleep;

use crate::election::term::Term;
use crate::warning::{warn, warn_in_library};
use crate::work_failure::WorkFailure;
use crate::{Error, Transfer};

/// Work that has run for this long no longer counts as failing.
const RECOVERY_TIME: Duration = Duration::from_secs(300);

/// A shard that this worker owns. It dereferences to its [`Term`], and clones share that.
#[derive(Clone, Debug)]
pub struct Shard {
    pub(crate) term: Term,
    pub(crate) slot: u32,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ShardOptions {
    pub(super) restart_after: Duration,
    /// Whether the value has the error's message. It can hold secrets, unless the command wrote it.
    pub(super) publishes_messages: bool,
}

impl Shard {
    /// The shard's number, from 0 to `count - 1`.
    pub fn slot(&self) -> u32 {
        self.slot
    }

    /// The worker's holder name, with its suffix.
    pub fn holder(&self) -> &str {
        self.term.holder()
    }

    /// Returns when the term is cancelled, and its work has ended.
    // If a failure ended the term, a broken worker would become the poorest, and attract healthy shards.
    pub(super) async fn serve<E: Display, F>(&self, options: ShardOptions, work: &impl Fn(Shard) -> F)
    where
        F: Future<Output = Result<(), E>>,
    {
        let _watchdog = self.term.watchdog().spawn(self.cancelled());
        let name = self.grant().name();
        let pause = options.restart_after;
        let mut published = Some(String::new());
        while !self.is_cancelled() {
            let result = tokio::select! {
                result = WorkFailure::catch(|| work(self.clone())) => result,
                never = self.publish_recovery(&mut published) => match never {},
            };
            let value = match result {
                Ok(()) if self.is_cancelled() => return,
                Err(failure) if self.is_cancelled() => {
                    return warn(&format!(
                        "the cancelled work of shard {name:?} failed: {}",
                        failure.message
                    ));
                }
                Ok(()) => {
                    warn_in_library(&format!(
                        "the work of shard {name:?} has returned; starting it again in {pause:?}"
                    ));
                    String::new()
                }
                Err(WorkFailure { kind, message }) => {
                    warn(&format!(
                        "the work of shard {name:?} failed: {message}; starting it again in {pause:?}"
                    ));
                    format!(
                        "{SHARD_FAILURE_PREFIX}{}",
                        if options.publishes_messages { &message } else { kind }
                    )
                }
            };
            tokio::select! {
                () = self.cancelled() => {}
                _ = async { tokio::join!(self.publish(value, &mut published), sleep(pause)) } => {}
            }
        }
    }

    async fn publish_recovery(&self, published: &mut Option<String>) -> Infallible {
        sleep(RECOVERY_TIME).await;
        while published.as_deref() != Some("") && !self.is_cancelled() {
            self.publish(String::new(), published).await;
            sleep(self.grant().ttl()).await;
        }
        pending().await
    }

    /// `published` is the grant's value, or `None` while that is unknown.
    async fn publish(&self, value: String, published: &mut Option<String>) {
        if published.as_ref() != Some(&value) {
            *published = None;
            *published = self.set_value(&value).await.is_ok().then_some(value);
        }
    }

    /// Transfers the grant to `successor`, or else releases it. The work must have ended.
    pub(super) async fn hand_over(&self, successor: Option<String>) {
        if !self.is_held() {
            return self.give_up();
        }
        let session = self.session_until_expiry();
        if let Some(successor) = successor {
            // After a refusal, the session releases the grant.
            if let Ok(()) | Err(Error::Refused(_)) =
                session.transfer(self.grant(), Transfer::to(successor)).await
            {
                return;
            }
        }
        match session.release(self.grant()).await {
            Ok(()) | Err(Error::Refused(_)) => {}
            Err(error) => {
                warn(&format!(
                    "the release of shard {:?} failed, so it may have to expire: {error}",
                    self.grant().name()
                ));
            }
        }
    }
}

impl Deref for Shard {
    type Target = Term;

    fn deref(&self) -> &Term {
        &self.term
    }
}
