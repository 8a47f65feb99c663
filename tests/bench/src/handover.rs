//! Measures the time from a release until the next waiter has its grant, and until that grant is
//! confirmed.
//!
//! ```text
//!     holder ─release─▶ server ─unconfirmed grant─▶ waiter ─extend─▶ server ─confirmed─▶ waiter
//!            t0                                     t1                                   t2
//!
//!     release_to_grant = t1 - t0         release_to_confirmed = t2 - t0
//! ```
//!
//! t0 is read just before the release is passed to the holder's session. t1 is read when the
//! waiter's session returns the grant. The interval includes the client in both directions, the
//! sockets, the server's log sync, and one thread that both sessions share.
//!
//! A session automatically confirms only grants of its own instance. Here each waiter has a
//! separate instance, so t1 is the arrival of the grant, and the benchmark sends the confirmation.
//! The former holder then rejoins the queue, which keeps its length constant. There is no other
//! load.
//!
//! The benchmark checks that each release wakes exactly one waiter, that each grant comes from the
//! queue, and that tokens increase.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

use api::calls::{Call, Reply};
use clap::{Args, value_parser};
use loadtest::connector::Connector;
use loadtest::latency::Latencies;
use loadtest::servers::cluster::ServerOptions;
use loadtest::servers::deployment::Deployment;
use loadtest::{RunError, broken, on_one_thread};
use serde::Serialize;
use tenure_client::{Error, Session};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::{Figure, Report, count};

/// Waiters per session.
const SESSION_WAITERS: usize = 100;
/// Number of initial handovers that are not measured.
const WARM_UP: u32 = 20;
/// Delay between two handovers, so that each finds the server idle.
const PAUSE: Duration = Duration::from_millis(5);
/// Delay after the queue has formed. It only reduces noise.
const IDLE_AGAIN: Duration = Duration::from_secs(1);
/// Timeout of a handover.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The sessions' default request timeout.
const CALL_WITHIN: Duration = Duration::from_secs(5);
/// Longer than any run.
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const TTL_MS: u64 = 60_000;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Handover {
    /// Number of waiters in the queue at each release.
    #[arg(long, value_name = "N", default_value = "1", value_parser = count(1..=100_000))]
    pub(crate) waiters: usize,
    /// Number of handovers [default: 1000, or 200 with 1000 or more waiters].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1_000_000))]
    pub(crate) runs: Option<u32>,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "1")]
    pub(crate) members: u64,
}

impl Handover {
    /// The default is lower for long queues, which take long to fill.
    fn runs(&self) -> u32 {
        self.runs.unwrap_or(if self.waiters < 1_000 { 1_000 } else { 200 })
    }
}

impl fmt::Display for Handover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let s = if self.waiters == 1 { "" } else { "s" };
        write!(f, "{} releases with {} waiter{s}", self.runs(), self.waiters)
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(handover: Handover, options: &ServerOptions) -> Result<Report<Handover>, RunError> {
    let handover = Handover { runs: Some(handover.runs()), ..handover };
    let deployment = Deployment::find(options, handover.members)?;
    let (grant, confirmed) = on_one_thread(async {
        let mut queue = Queue::form(handover, &deployment.connector).await?;
        let times = queue.measure(handover).await?;
        queue.close().await?;
        Ok(times)
    })?;
    let figures = [("release_to_grant_ms", &grant), ("release_to_confirmed_ms", &confirmed)];
    let figures = figures.into_iter().map(|(name, times)| (name, Figure::percentiles(times))).collect();
    let checked = vec![
        format!("each of {} releases woke exactly one waiter", handover.runs() + WARM_UP),
        "each grant came from the queue".to_owned(),
        "tokens rose".to_owned(),
    ];
    Ok(Report::new("handover", handover, deployment.environment(), figures, checked))
}

/// A client that alternates between waiting and holding.
#[derive(Clone)]
struct Client {
    session: Session,
    instance: u64,
}

/// The response to an acquire.
struct AcquireResult {
    number: usize,
    at: Instant,
    answer: Result<Reply, Error>,
}

struct Queue {
    lease: String,
    sessions: Vec<Session>,
    clients: Vec<Client>,
    /// The number of the current holder, and its token.
    holder: (usize, u64),
    seqs: u64,
    sender: UnboundedSender<AcquireResult>,
    woken: UnboundedReceiver<AcquireResult>,
    /// The task of each client's pending acquire, by client number.
    waiting: BTreeMap<usize, AbortHandle>,
}

impl Queue {
    /// Makes one client the holder and queues all others.
    async fn form(handover: Handover, connector: &Connector) -> Result<Queue, RunError> {
        let count = handover.waiters + 1;
        let mut sessions: Vec<Session> = Vec::new();
        // At least two sessions, so that a single waiter does not share the holder's session.
        for first in 0..count.div_ceil(SESSION_WAITERS).max(2) {
            sessions.push(connector.session(first, CALL_WITHIN).await?);
        }
        let client = |number: usize| {
            let session = sessions[number % sessions.len()].clone();
            Client { session, instance: instance_of(number) }
        };
        let clients: Vec<Client> = (0..count).map(client).collect();
        let (sender, woken) = unbounded_channel();
        let lease = format!("bench/handover/{}", sessions[0].instance());
        let mut queue = Queue {
            lease,
            sessions,
            clients,
            holder: (0, 0),
            seqs: 0,
            sender,
            woken,
            waiting: BTreeMap::new(),
        };
        queue.queue(0);
        let AcquireResult { answer, .. } = queue.next_result().await?;
        queue.holder.1 = granted(answer)?.token;
        for number in 1..count {
            queue.queue(number);
        }
        queue.settle().await?;
        Ok(queue)
    }

    async fn measure(&mut self, handover: Handover) -> Result<(Latencies, Latencies), RunError> {
        let (mut grant, mut confirmed) = (Latencies::default(), Latencies::default());
        for run in 0..handover.runs() + WARM_UP {
            tokio::time::sleep(PAUSE).await;
            let (granted_after, confirmed_after) = self.hand_over().await?;
            if run >= WARM_UP {
                grant.record(granted_after);
                confirmed.record(confirmed_after);
            }
        }
        Ok((grant, confirmed))
    }

    /// Releases the lease. Returns the times until the next grant and until its confirmation.
    async fn hand_over(&mut self) -> Result<(Duration, Duration), RunError> {
        let (session, release) = self.release();
        let (holder, token) = self.holder;
        let released_at = Instant::now();
        let (released, woken) = tokio::join!(session.execute(release, TIMEOUT), self.next_result());
        if !matches!(released, Ok(Reply::Released(_))) {
            return Err(RunError::Broken(format!("unexpected response to a release: {released:?}")));
        }
        let AcquireResult { number, at, answer } = woken?;
        let grant = granted(answer)?;
        if grant.confirmed {
            return Err(RunError::Broken(format!(
                "the grant of token {} did not come from the queue",
                grant.token
            )));
        }
        if grant.token <= token {
            return Err(RunError::Broken(format!("token {} came after token {token}", grant.token)));
        }
        self.confirm(number, grant.token).await?;
        let confirmed_after = released_at.elapsed();
        self.holder = (number, grant.token);
        // The former holder must be at the end of the queue before the next release.
        self.queue(holder);
        self.sync(holder).await?;
        match self.woken.try_recv() {
            Ok(AcquireResult { answer, .. }) => {
                Err(RunError::Broken(format!("one release woke two waiters: the second received {answer:?}")))
            }
            Err(_) => Ok((at - released_at, confirmed_after)),
        }
    }

    /// The current holder's session, and the call that releases its grant.
    fn release(&self) -> (Session, Call) {
        let (holder, token) = self.holder;
        let Client { session, instance } = self.clients[holder].clone();
        let (namespace, name) = (api::NAMESPACE_DEFAULT.to_owned(), self.lease.clone());
        let release =
            api::wire::Release { namespace, name, token, instance: Some(instance), ..Default::default() };
        (session, Call::Release(release))
    }

    async fn confirm(&self, number: usize, token: u64) -> Result<(), RunError> {
        let Client { session, instance } = &self.clients[number];
        let extend = Call::Extend(api::wire::Extend {
            value: None,
            namespace: api::NAMESPACE_DEFAULT.to_owned(),
            name: self.lease.clone(),
            token,
            instance: Some(*instance),
            ttl_ms: Some(TTL_MS),
            deadline_ms: None,
            patience_ms: None,
        });
        let grant = granted(session.execute(extend, TIMEOUT).await)?;
        if grant.confirmed {
            Ok(())
        } else {
            Err(RunError::Broken("an extend did not confirm its grant".to_owned()))
        }
    }

    /// Queues a client. [`Queue::next_result`] returns its grant.
    fn queue(&mut self, number: usize) {
        self.seqs += 1;
        let Client { session, instance } = self.clients[number].clone();
        let acquire = Call::Acquire(api::wire::Acquire {
            slots: None,
            namespace: api::NAMESPACE_DEFAULT.to_owned(),
            name: self.lease.clone(),
            holder: format!("waiter/{number}"),
            instance: Some(instance),
            seq: Some(self.seqs),
            ttl_ms: Some(TTL_MS),
            value: None,
            timeout_ms: None,
            standby: None,
            direct: None,
            manual: false,
        });
        let sender = self.sender.clone();
        let task = tokio::spawn(async move {
            let answer = session.execute(acquire, DAY).await;
            // Read the clock first, so that the channel is not measured.
            let at = Instant::now();
            let _ = sender.send(AcquireResult { number, at, answer });
        });
        self.waiting.insert(number, task.abort_handle());
    }

    /// Waits until the cluster has processed everything that this client's session has sent.
    async fn sync(&self, number: usize) -> Result<(), RunError> {
        // Let a spawned acquire run, so that it is sent before the read.
        tokio::task::yield_now().await;
        let session = &self.clients[number].session;
        session.get(api::NAMESPACE_DEFAULT, &self.lease).await.map_err(broken)?;
        Ok(())
    }

    /// Waits until all clients are queued, and then until the server is idle again.
    async fn settle(&self) -> Result<(), RunError> {
        for number in 0..self.sessions.len() {
            self.sync(number).await?;
        }
        tokio::time::sleep(IDLE_AGAIN).await;
        Ok(())
    }

    async fn next_result(&mut self) -> Result<AcquireResult, RunError> {
        match timeout(TIMEOUT, self.woken.recv()).await {
            Ok(Some(woken)) => Ok(woken),
            _ => Err(RunError::Broken(format!("no waiter was granted the lease within {TIMEOUT:?}"))),
        }
    }

    /// Cleans up, in case the servers are external. The queue is emptied before the release, or the
    /// lease would pass from waiter to waiter. Closing the sessions is not enough, because the
    /// server notices that only later. So each acquire is cancelled, and a read confirms it.
    async fn close(self) -> Result<(), RunError> {
        self.waiting.values().for_each(AbortHandle::abort);
        // A task cancels its acquire when it ends. The reads must be sent after that.
        while !self.waiting.values().all(AbortHandle::is_finished) {
            tokio::task::yield_now().await;
        }
        for number in 0..self.sessions.len() {
            self.sync(number).await?;
        }
        let (session, release) = self.release();
        let released = session.execute(release, TIMEOUT).await;
        for session in self.sessions {
            session.close().await;
        }
        match released {
            Ok(Reply::Released(_)) => Ok(()),
            other => Err(RunError::Broken(format!("unexpected response to the last release: {other:?}"))),
        }
    }
}

// Instances must be distinct. Zero means no instance.
fn instance_of(number: usize) -> u64 {
    number as u64 + 1
}

fn granted(answer: Result<Reply, Error>) -> Result<api::wire::Grant, RunError> {
    match answer {
        Ok(Reply::Granted(grant)) => Ok(grant),
        other => Err(RunError::Broken(format!("expected a grant, got {other:?}"))),
    }
}
