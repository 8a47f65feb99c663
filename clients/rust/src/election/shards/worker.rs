//! One call of `Shards::run`: its waiters, its poll for advice, and its watch of the pool.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt::Display;
use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use api::calls::{Call, GetShards, Reply, SHARD_WAITERS_MAX, SHARD_WAITERS_MIN, ShardAdvice};
use api::wire::{self, What};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::shard::{Shard, ShardOptions};
use crate::election::revocation;
use crate::election::term::Term;
use crate::retry::Retry;
use crate::session::unexpected;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::{Acquire, Error, Session};

/// The time from a poll to the next after a grant.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// That time after an error. A member that asks for a longer one is busy.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Worker<'a> {
    session: &'a Session,
    /// The request of each waiter. It has the pool's name, and the holder with its suffix.
    acquire: Acquire,
    count: u32,
    margin: StopMargin,
    options: ShardOptions,
    /// The shards whose work has not ended, by their tokens.
    shards: Mutex<BTreeMap<u64, OwnedShard>>,
    /// The share in the latest advice.
    share: AtomicU32,
    advised: Notify,
    granted: Notify,
    /// A shard has left `shards`.
    ended: Notify,
}

struct OwnedShard {
    term: Term,
    slot: u32,
    /// The last holder that a move has named.
    successor: Option<String>,
}

impl<'a> Worker<'a> {
    pub(super) fn new(
        session: &'a Session,
        acquire: Acquire,
        count: u32,
        margin: StopMargin,
        options: ShardOptions,
    ) -> Worker<'a> {
        let (shards, share, advised, granted, ended) = Default::default();
        Worker { session, acquire, count, margin, options, shards, share, advised, granted, ended }
    }

    /// Returns after `stop` or an incurable error, once all work has ended.
    pub(super) async fn run<E: Display, F>(
        &self,
        mut stop: Pin<&mut impl Future<Output = ()>>,
        work: impl Fn(Shard) -> F,
    ) -> Result<(), Error>
    where
        F: Future<Output = Result<(), E>>,
    {
        let mut watch = pin!(self.watch());
        let mut poll = Box::pin(self.poll());
        let mut terms = FuturesUnordered::new();
        // Oldest first. Dropping a waiter cancels its acquire.
        let mut waiters = Vec::new();
        let result = loop {
            waiters.resize_with(self.waiters_wanted(), || Box::pin(self.wait()));
            tokio::select! {
                biased;
                () = &mut stop => break Ok(()),
                never = &mut watch => match never {},
                won = remove_first_ready(&mut waiters) => match won {
                    Ok(shard) => {
                        self.add(&shard);
                        terms.push(self.serve(shard, &work));
                    }
                    Err(error) => break Err(error),
                },
                never = &mut poll => match never {},
                () = self.advised.notified() => {}
                Some(()) = terms.next() => {}
            }
        };
        drop((waiters, poll));
        self.cancel_all();
        tokio::select! {
            () = terms.collect() => result,
            never = watch => match never {},
        }
    }

    fn waiters_wanted(&self) -> usize {
        let lacks = (self.share.load(Ordering::Relaxed) as usize).saturating_sub(self.shards().len());
        lacks.clamp(SHARD_WAITERS_MIN as usize, SHARD_WAITERS_MAX as usize)
    }

    /// Waits for a slot, through any outage.
    async fn wait(&self) -> Result<Shard, Error> {
        let mut retry = Retry::default();
        loop {
            match self.session.stand_by(self.acquire.clone(), Some(self.count)).await {
                Ok(guard) => {
                    let slot = guard.slot().ok_or_else(unexpected)?;
                    let holder = self.acquire.holder.as_str().into();
                    return Ok(Shard { term: Term::new(guard, self.margin, holder), slot });
                }
                Err(error) => retry.pause(error).await?,
            }
        }
    }

    fn add(&self, shard: &Shard) {
        self.shards().insert(
            shard.token(),
            OwnedShard { term: shard.term.clone(), slot: shard.slot, successor: None },
        );
        self.granted.notify_one();
    }

    async fn serve<E: Display, F>(&self, shard: Shard, work: &impl Fn(Shard) -> F)
    where
        F: Future<Output = Result<(), E>>,
    {
        self.await_earlier_work(&shard).await;
        shard.serve(self.options, work).await;
        let successor = self.shards().remove(&shard.token()).and_then(|owned| owned.successor);
        self.ended.notify_waiters();
        shard.hand_over(successor).await;
    }

    /// After a loss, this worker can get a slot again while its old work still runs.
    async fn await_earlier_work(&self, shard: &Shard) {
        loop {
            let ended = self.ended.notified();
            let earlier = self
                .shards()
                .range(..shard.token())
                .find_map(|(_, owned)| (owned.slot == shard.slot).then(|| owned.term.clone()));
            let Some(lost) = earlier else { return };
            lost.cancel();
            drop(lost);
            ended.await;
        }
    }

    /// No error ends the poll: without advice, the pool still gives each slot an owner.
    async fn poll(&self) -> Infallible {
        let mut logged = Vec::new();
        // Until its first waiter has arrived, the cluster does not count this worker.
        let _ = timeout(POLL_INTERVAL_MIN, self.granted.notified()).await;
        loop {
            let (wait, warnings) = match self.ask_advice().await {
                Ok(advice) => {
                    self.follow(&advice);
                    (Duration::from_millis(advice.wait_ms), advice.warnings)
                }
                Err(Error::Refused(problem)) => {
                    let cause = problem.code.as_str();
                    (
                        POLL_INTERVAL,
                        vec![format!("the shards of {:?} are not balanced: {cause}", self.acquire.name)],
                    )
                }
                Err(_) => (POLL_INTERVAL, logged.clone()),
            };
            for warning in warnings.iter().filter(|warning| !logged.contains(*warning)) {
                warn(warning);
            }
            logged = warnings;
            // A grant may mean that a worker has left. It hastens the poll, except at a busy member.
            let least = if wait > POLL_INTERVAL { wait } else { POLL_INTERVAL_MIN };
            sleep(least).await;
            let _ = timeout(wait.saturating_sub(least), self.granted.notified()).await;
        }
    }

    async fn ask_advice(&self) -> Result<ShardAdvice, Error> {
        let mut request = GetShards::default();
        request.namespace.clone_from(&self.acquire.namespace);
        request.name.clone_from(&self.acquire.name);
        request.holder.clone_from(&self.acquire.holder);
        request.slots = self.count;
        match self.session.execute(Call::Shards(request), self.session.deadline).await? {
            Reply::Shards(advice) => Ok(advice),
            _ => Err(unexpected()),
        }
    }

    fn follow(&self, advice: &ShardAdvice) {
        self.share.store(advice.share, Ordering::Relaxed);
        self.advised.notify_one();
        for advised in &advice.moves {
            if let Some(owned) = self.shards().get_mut(&advised.token) {
                owned.successor = Some(advised.to.clone());
                owned.term.cancel();
            }
        }
    }

    /// Reports the revokes of all shards. An extend finds what a gap in the watch has hidden.
    async fn watch(&self) -> Infallible {
        let mut retry = Retry::default();
        while let Err(error) = self.follow_events().await {
            if let Err(error) = retry.pause(error).await {
                tracing::debug!(%error, "a revoke of a shard is noticed only at an extend");
                break;
            }
        }
        pending().await
    }

    async fn follow_events(&self) -> Result<(), Error> {
        let namespace = self.acquire.namespace.clone();
        let prefix = Some(format!("{}/", self.acquire.name));
        let mut watcher =
            self.session.watch(wire::Watch { namespace, prefix, ..wire::Watch::default() }).await?;
        while let Some(event) = watcher.next().await {
            let what = event?.what;
            let token = match &what {
                What::Ending(ending) => ending.token,
                What::Ended(end) => end.token,
                _ => continue,
            };
            if let Some(owned) = self.shards().get(&token) {
                revocation::record(owned.term.grant(), what);
            }
        }
        Ok(())
    }

    fn cancel_all(&self) {
        for owned in self.shards().values() {
            owned.term.cancel();
        }
    }

    fn shards(&self) -> MutexGuard<'_, BTreeMap<u64, OwnedShard>> {
        self.shards.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Worker<'_> {
    // If `run` was dropped, tasks of its work may still run. Each lease is released when they have
    // dropped their clones of the shard.
    fn drop(&mut self) {
        self.cancel_all();
    }
}

/// Waits for one of the futures, and keeps the others in their order. Cancel safe.
async fn remove_first_ready<F: Future>(futures: &mut Vec<Pin<Box<F>>>) -> F::Output {
    poll_fn(|cx| {
        for index in 0..futures.len() {
            if let Poll::Ready(output) = futures[index].as_mut().poll(cx) {
                futures.remove(index);
                return Poll::Ready(output);
            }
        }
        Poll::Pending
    })
    .await
}
