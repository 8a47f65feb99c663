//! The one subscription of a session, through which all its schedulers get their hints.
//!
//! ```text
//!   subscribe ──▶ all jobs join, in pages ──▶ later jobs join or leave
//!       ▲                                            │
//!       └──────────── the subscription ends ─────────┘
//! ```
//!
//! It exists only while the session has a scheduler. An idle one has no timer, and sends nothing.

use std::time::Duration;

use api::calls::{Call, JOIN_PAGE_MAX, JoinJobs, JoiningJob, Reply, Subscribe};
use api::wire::Code;
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::outdated::explain_outdated;
use crate::board::{DatedRunner, Entry};
use crate::mailbox::CallMode;
use crate::retry::Retry;
use crate::session::unexpected;
use crate::warning::warn;
use crate::{Error, Session};

/// The timeout of `subscribe` and `join_jobs`. The outage is then logged.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after the end of a subscription.
const RESUBSCRIBE_PAUSE: Duration = Duration::from_millis(100);

/// One scheduler's place in the subscription. Dropping it sends its hints to other processes.
#[derive(Debug)]
pub(super) struct Subscriber {
    session: Session,
    id: u32,
    news: watch::Receiver<Result<String, Error>>,
}

impl Subscriber {
    pub(super) fn join(session: &Session, runner: DatedRunner) -> Subscriber {
        let (sender, news) = watch::channel(Ok(String::new()));
        let board = session.shared.mailbox.board();
        let mut state = board.lock();
        let id = state.last_id.wrapping_add(1);
        state.last_id = id;
        state.schedulers.insert(id, Entry { runner, news: sender });
        state.untold.insert(id);
        let runtime = session.shared.runtime.clone().unwrap_or_else(Handle::current);
        state.task.get_or_insert_with(|| runtime.spawn(subscribe(session.clone())).abort_handle());
        board.changed.notify_waiters();
        Subscriber { session: session.clone(), id, news }
    }

    /// Resolves when [`Subscriber::take`] has news.
    pub(super) async fn changed(&mut self) {
        let _ = self.news.changed().await;
    }

    /// The newest hinted key, or the error that ends the scheduler.
    pub(super) fn take(&mut self) -> Result<String, Error> {
        self.news.borrow_and_update().clone()
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        // In a forked child, a thread of the parent may have left the board locked.
        if self.session.shared.mailbox.origin.is_inherited() {
            return;
        }
        let board = self.session.shared.mailbox.board();
        let mut state = board.lock();
        state.schedulers.remove(&self.id);
        state.untold.insert(self.id);
        board.changed.notify_waiters();
        if state.schedulers.is_empty()
            && let Some(task) = state.task.take()
        {
            task.abort();
            state.subscription = None;
        }
    }
}

/// Keeps a subscription, until an error that waiting cannot cure ends all schedulers.
async fn subscribe(session: Session) {
    let board = session.shared.mailbox.board();
    let mut outage = Outage::default();
    let error = loop {
        // The session repeats this call after a reconnect, and reports each success to the board.
        let subscription =
            session.reply(CallMode::Waiting, Call::Subscribe(Subscribe {}), Some(CALL_TIMEOUT));
        let error = tokio::select! {
            result = subscription => result.err().unwrap_or_else(unexpected),
            error = tell_changes(&session) => error,
        };
        if board.lock().subscription.take().is_some() {
            outage = Outage::default();
            tokio::time::sleep(RESUBSCRIBE_PAUSE).await;
        } else if let Err(error) = outage.pause(explain_outdated(&session, error).await).await {
            break error;
        }
    };
    let mut state = board.lock();
    state.task = None;
    for entry in std::mem::take(&mut state.schedulers).into_values() {
        drop(entry.news.send(Err(error.clone())));
    }
}

/// Lets schedulers join and leave. Returns when the member no longer knows the subscription.
async fn tell_changes(session: &Session) -> Error {
    let board = session.shared.mailbox.board();
    let mut outage = Outage::default();
    loop {
        // Register before checking, so that a change in between is not missed.
        let changed = board.changed.notified();
        let Some(page) = next_page(session) else {
            changed.await;
            continue;
        };
        match session.reply(CallMode::Waiting, Call::JoinJobs(page.clone()), Some(CALL_TIMEOUT)).await {
            Ok(Reply::Joined(joined)) => {
                outage = Outage::default();
                for job in joined.refused {
                    board.fail(job.id, Error::Refused(job.error));
                }
            }
            // All schedulers join the newer subscription anyway.
            _ if board.lock().subscription.as_ref() != Some(&page.subscription) => {}
            Ok(_) => return unexpected(),
            Err(Error::Refused(problem)) if problem.code == Code::NotFound => return Error::Refused(problem),
            Err(error) => {
                let result = outage.pause(error).await;
                for id in page.jobs.iter().map(|job| job.id).chain(page.leave) {
                    match &result {
                        Ok(()) => drop(board.lock().untold.insert(id)),
                        Err(error) => board.fail(id, error.clone()),
                    }
                }
            }
        }
    }
}

fn next_page(session: &Session) -> Option<JoinJobs> {
    let mut state = session.shared.mailbox.board().lock();
    let subscription = state.subscription.clone().filter(|_| !state.untold.is_empty())?;
    let mut page = JoinJobs { subscription, ..JoinJobs::default() };
    let now = session.now();
    while page.jobs.len() + page.leave.len() < JOIN_PAGE_MAX
        && let Some(id) = state.untold.pop_first()
    {
        match state.schedulers.get(&id) {
            Some(entry) => page.jobs.push(JoiningJob { id, runner: entry.runner.read(now) }),
            None => page.leave.push(id),
        }
    }
    Some(page)
}

/// The failures of a call since its last success.
#[derive(Default)]
struct Outage {
    retry: Retry,
    is_logged: bool,
}

impl Outage {
    /// Like [`Retry::pause`], and logs the first failure.
    async fn pause(&mut self, error: Error) -> Result<(), Error> {
        self.retry.pause(error.clone()).await?;
        if !std::mem::replace(&mut self.is_logged, true) {
            warn(&format!("each scheduled job waits for the cluster: {error}"));
        }
        Ok(())
    }
}
