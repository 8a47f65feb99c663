//! Balanced shards: a *worker* always waits in a pool, and follows the cluster's advice.
//!
//! ```text
//!     waiter ──grant──▶ a term, in which the work starts again and again ──▶ transfer, or release
//!        ▲                                    ▲
//!        └── the share ──── the poll ──── the moves cancel terms
//! ```
//!
//! `worker` has the waiters, the poll and the watch, and `shard` has one term. The protocol is in
//! docs/internals/writing-a-client.md.

mod shard;
mod worker;

use std::fmt::Display;
use std::pin::pin;
use std::time::Duration;

use api::rules::POOL_SLOTS_MAX;
use api::wire::{Code, Problem};

pub use self::shard::Shard;
use self::shard::ShardOptions;
use self::worker::Worker;
use super::Election;
use crate::stop_margin::StopMargin;
use crate::{Acquire, Error, Session};

/// The settings of a worker of balanced shards. Each call of [`Shards::run`] is one worker.
#[derive(Clone, Debug)]
#[must_use]
pub struct Shards {
    /// Has the session, and the settings that shards share with a leader. It never campaigns.
    pool: Election,
    count: u32,
    publishes_messages: bool,
}

impl Session {
    /// The shards `NAME/0` to `NAME/(count-1)`, in the namespace of `TENURE_NAMESPACE`, with a ttl
    /// of 15 s. All workers must use the same `count`, from 1 to 1,024. Makes no request.
    ///
    /// ```no_run
    /// # use tenure_client::{Error, Session, Shard};
    /// # async fn relay(_: Shard) -> Result<(), Error> { Ok(()) }
    /// # async fn example(session: Session) -> Result<(), Error> {
    /// session.shards("billing/outbox", 256).run(tokio::signal::ctrl_c(), relay).await?;
    /// # Ok(()) }
    /// ```
    pub fn shards(&self, name: impl Into<String>, count: u32) -> Shards {
        Shards { pool: self.election(name), count, publishes_messages: false }
    }
}

impl Shards {
    /// Sets the pool's namespace.
    pub fn namespace(self, namespace: impl Into<String>) -> Shards {
        Shards { pool: self.pool.namespace(namespace), ..self }
    }

    /// Replaces the [default holder](Session::default_holder). Each worker adds `:` and six random
    /// hex digits, unless its credential allows only one name.
    pub fn holder(self, holder: impl Into<String>) -> Shards {
        Shards { pool: self.pool.holder(holder), ..self }
    }

    /// Sets the ttl of each shard. The shards of a dead worker lack an owner for up to this time.
    pub fn ttl(self, ttl: Duration) -> Shards {
        Shards { pool: self.pool.ttl(ttl), ..self }
    }

    /// If no extend succeeds, cancels a shard's work this long before its `safe_until`. The default
    /// is a fifth of the ttl, and the limit is half of it.
    pub fn stop_margin(self, margin: Duration) -> Shards {
        Shards { pool: self.pool.stop_margin(margin), ..self }
    }

    /// Sets the pause before work that has failed or returned starts again. The default is 5 s, and
    /// the minimum is 250 ms.
    pub fn restart_after(self, pause: Duration) -> Shards {
        Shards { pool: self.pool.restart_after(pause), ..self }
    }

    /// Puts an error's message into the value, in place of its type. Only for the `tenure` command.
    #[doc(hidden)]
    pub fn publish_messages(self) -> Shards {
        Shards { publishes_messages: true, ..self }
    }

    /// Runs `work` for each shard of this worker's share, until `shutdown` resolves or the session
    /// is closed. It then cancels all work, and releases each shard when its work has ended.
    ///
    /// **The work must end when [`Term::cancelled`](crate::Term::cancelled) resolves.** A shard
    /// moves to another worker only after that, however long it takes, unless its lease is lost.
    ///
    /// Work that fails, panics or returns starts again under the same grant, after
    /// [a pause](Shards::restart_after). A failure is logged, and sets the shard's value to
    /// `failing: ` and the error's type.
    ///
    /// The work of all shards runs in the caller's task. To use several threads, spawn a task in
    /// the work, and await it. Dropping the future drops the work, and cancels its terms.
    ///
    /// # Errors
    /// An error that waiting cannot cure, as in [`Election::lead`].
    pub async fn run<E, F>(&self, shutdown: impl Future, work: impl Fn(Shard) -> F) -> Result<(), Error>
    where
        F: Future<Output = Result<(), E>>,
        E: Display,
    {
        let Election { session, name, holder, ttl, margin, restart_after, .. } = &self.pool;
        session.check_usable()?;
        check_count(self.count)?;
        let margin = StopMargin::new(*margin, *ttl)?;
        let options =
            ShardOptions { restart_after: *restart_after, publishes_messages: self.publishes_messages };
        let namespace = self.pool.valid_namespace()?.to_owned();
        let _registration = session.shared.closing.register();
        let mut stop = pin!(async {
            tokio::select! {
                _ = shutdown => {}
                () = session.shared.closing.requested() => {}
            }
        });
        let serve = async {
            let holder = tokio::select! {
                biased;
                () = &mut stop => return Ok(()),
                holder = session.worker_holder(holder.as_deref()) => holder?,
            };
            let acquire =
                Acquire { namespace, name: name.clone(), holder, ttl: *ttl, value: None, timeout: None };
            Worker::new(session, acquire, self.count, margin, options).run(stop, work).await
        };
        tokio::select! {
            result = serve => result,
            never = self.pool.warn_of_outages("the worker of") => match never {},
        }
    }
}

fn check_count(count: u32) -> Result<(), Error> {
    if (1..=POOL_SLOTS_MAX).contains(&count) {
        return Ok(());
    }
    let message = format!("the count of shards is {count}. Nothing was done; use 1 to {POOL_SLOTS_MAX}");
    Err(Error::Refused(Problem::new(Code::BadRequest, message).in_field("count")))
}
