//! An ideal shared log in place of Raft, and each member's engine on top of it. The simulation
//! chooses the leader. Committed entries never change. A leader change may truncate uncommitted
//! entries.
//!
//! A deposed leader may not know it for a while. Its proposals are then discarded, and it gets
//! their outcomes only when it steps down.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use lease::BatchResult;
use lease::batches::Batch;
use replica::engine::{Engine, Leadership, ProposeResult};
use replica::{ResponseFuture, SendError};

/// A one-shot result that may never arrive.
pub(crate) struct Promise<T>(Arc<Mutex<Option<T>>>);

impl<T> Promise<T> {
    fn new() -> Promise<T> {
        Promise(Arc::new(Mutex::new(None)))
    }

    /// Sets the result, unless it is already set.
    pub(crate) fn set(&self, value: T) {
        lock(&self.0).get_or_insert(value);
    }
}

impl<T> Clone for Promise<T> {
    fn clone(&self) -> Promise<T> {
        Promise(Arc::clone(&self.0))
    }
}

impl<T> Future for Promise<T> {
    type Output = T;

    // No waker is needed: the simulation steps a member after setting one of its results.
    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<T> {
        match lock(&self.0).take() {
            Some(value) => Poll::Ready(value),
            None => Poll::Pending,
        }
    }
}

pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) by: usize,
    pub(crate) batch: Option<Arc<Batch>>,
    /// The entry's effects, once it is committed.
    pub(crate) applied: Option<BatchResult>,
}

/// One member's view of the log.
#[derive(Default)]
pub(crate) struct View {
    pub(crate) leadership: Leadership,
    /// Proposals without an outcome, each with the index of its entry, if it has one.
    pub(crate) pending: Vec<(Option<usize>, Promise<ProposeResult>)>,
    /// Pending read barriers.
    pub(crate) barriers: Vec<Promise<bool>>,
    /// Unsent requests to other members.
    pub(crate) requests: Vec<PeerRequest>,
}

/// A request to another member.
pub(crate) struct PeerRequest {
    pub(crate) to: usize,
    pub(crate) frame: Vec<u8>,
    pub(crate) patience: Duration,
    pub(crate) answer: Promise<Result<Vec<u8>, SendError>>,
}

pub(crate) struct Log {
    pub(crate) entries: Vec<Entry>,
    /// Number of committed entries.
    pub(crate) committed: usize,
    pub(crate) term: u64,
    pub(crate) leader: usize,
    pub(crate) views: Vec<View>,
    /// Number of entries that the simulation has scheduled for commit.
    pub(crate) seen: usize,
}

impl Log {
    pub(crate) fn append(&mut self, by: usize, batch: Option<Arc<Batch>>) {
        let entry = Entry { term: self.term, by, batch, applied: None };
        self.entries.push(entry);
    }

    fn propose(&mut self, me: usize, batch: Arc<Batch>) -> Promise<ProposeResult> {
        let Leadership { term, leads, .. } = self.views[me].leadership;
        // This mirrors openraft's `with_leader`.
        let refused = !leads || batch.term != term;
        let is_leader = self.leader == me && self.term == term || lease::planted!(BatchOfAnotherTerm);
        if refused {
            let promise = Promise::new();
            promise.set(ProposeResult::NotAppended);
            return promise;
        }
        let promise = Promise::new();
        let index = is_leader.then_some(self.entries.len());
        if is_leader {
            self.append(me, Some(batch));
        }
        self.views[me].pending.push((index, promise.clone()));
        promise
    }
}

/// An empty log.
pub(crate) fn new(members: usize) -> SharedLog {
    let views = (0..members).map(|_| View::default()).collect();
    let log = Log { entries: Vec::new(), committed: 0, term: 0, leader: 0, views, seen: 0 };
    SharedLog(Arc::new(Mutex::new(log)))
}

/// A handle to the log that all members share.
#[derive(Clone)]
pub(crate) struct SharedLog(Arc<Mutex<Log>>);

impl SharedLog {
    pub(crate) fn get(&self) -> MutexGuard<'_, Log> {
        lock(&self.0)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// One member's consensus engine.
pub(crate) struct IdealEngine {
    pub(crate) log: SharedLog,
    pub(crate) me: usize,
}

impl Engine for IdealEngine {
    type ProposeFuture = Promise<ProposeResult>;

    fn leadership(&self) -> Leadership {
        self.log.get().views[self.me].leadership
    }

    async fn propose(&self, batch: Arc<Batch>) -> Option<Promise<ProposeResult>> {
        Some(self.log.get().propose(self.me, batch))
    }

    fn read_barrier(&self) -> Pin<Box<dyn Future<Output = bool> + Send>> {
        let promise = Promise::new();
        self.log.get().views[self.me].barriers.push(promise.clone());
        Box::pin(promise)
    }

    async fn snapshot(&self) {}

    fn oldest_unsynced(&self) -> Option<Duration> {
        None
    }

    fn disk_full(&self) -> Option<replica::log::DiskFull> {
        None
    }

    fn ask(&self, member: u64, frame: Vec<u8>, patience: Duration) -> ResponseFuture {
        let answer = Promise::new();
        let ask = PeerRequest { to: member as usize, frame, patience, answer: answer.clone() };
        self.log.get().views[self.me].requests.push(ask);
        Box::pin(answer)
    }

    // This simulation does not model lagging members.
    fn quorum_contact_age(&self) -> Option<Duration> {
        Some(Duration::ZERO)
    }

    fn change(
        &self,
        _: replica::MemberChange,
    ) -> Pin<Box<dyn Future<Output = Result<Vec<replica::MemberView>, replica::MemberChangeError>> + Send>>
    {
        Box::pin(std::future::ready(Err(replica::MemberChangeError::NoLeader)))
    }

    fn drains(&self) -> bool {
        false
    }

    async fn transfer_leadership(&self) -> bool {
        false
    }
}
