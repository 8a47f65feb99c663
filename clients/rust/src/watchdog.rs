//! Finds stuck work: it fails the health check, is logged once, and is reported to the cluster.
//!
//! ```text
//!     wait for the stop ──▶ check ──stuck──▶ report every 20 s ──▶ the work ends: drop the watchdog
//! ```

use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::calls::{Call, ReportStuck, StuckReason};
use tokio::task::JoinSet;

use crate::warning::{is_command, warn};
use crate::work_list::Work;
use crate::{Guard, Instant, Session};

/// How often work is checked after its stop.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A member forgets a report after three such intervals.
const REPORT_INTERVAL: Duration = Duration::from_secs(20);

/// The result of [`Session::health`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SessionHealth {
    /// False while any work is stuck. An outage leaves it true, because a restart would not help.
    pub healthy: bool,
    /// The state, for people.
    pub reason: String,
}

impl Session {
    /// For a liveness probe: fails while the work of a leader, job, shard or lock is *stuck*. Such
    /// work has ignored a stop for a minute, or outlived its lease by a second.
    ///
    /// Makes no request, and also works during and after a close.
    pub fn health(&self) -> SessionHealth {
        let problem = match self.shared.mailbox.origin.check() {
            Ok(()) => {
                let now = self.now();
                self.shared.work.entries().values().find_map(|work| work.problem(now))
            }
            Err(error) => Some(error.to_string()),
        };
        let healthy = problem.is_none();
        SessionHealth { healthy, reason: problem.unwrap_or_else(|| "no work is stuck".to_owned()) }
    }
}

/// Keeps work in its session's list. Drop it when the work has ended.
#[derive(Debug)]
pub(crate) struct Watchdog {
    session: Session,
    work: Arc<Work>,
    /// Has the task of [`Watchdog::spawn`]. A drop aborts it.
    task: Option<JoinSet<Infallible>>,
}

impl Watchdog {
    pub(crate) fn new(guard: &Guard, marker: Option<&Guard>, holder: Arc<str>) -> Watchdog {
        let work = Arc::new(Work {
            grant: guard.grant().clone(),
            marker: marker.map(|marker| marker.grant().clone()),
            holder,
            stopped_at: OnceLock::new(),
            lost_at: OnceLock::new(),
        });
        guard.session.shared.work.entries().insert(guard.token(), work.clone());
        Watchdog { session: guard.session.clone(), work, task: None }
    }

    /// Runs [`Watchdog::watch`] in its own task, so that work which blocks its task is reported too.
    pub(crate) fn spawn(mut self, stop: impl Future<Output = ()> + Send + 'static) -> Watchdog {
        // The command has its own deadlines and warnings.
        if !is_command() {
            let watch = self.watch(stop);
            self.task.get_or_insert_default().spawn(watch);
        }
        self
    }

    /// `stop` must resolve when the work is asked to stop, and at the latest when a lease is lost.
    pub(crate) fn watch<F: Future<Output = ()>>(&self, stop: F) -> impl Future<Output = Infallible> + use<F> {
        let session = self.session.clone();
        let work = self.work.clone();
        async move {
            stop.await;
            work.stopped_at.get_or_init(|| session.now());
            report_while_stuck(&session, &work).await
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // In a forked child, a thread of the parent may have left the list locked.
        if !self.session.shared.mailbox.origin.is_inherited() {
            self.session.shared.work.entries().remove(&self.work.grant.token());
        }
    }
}

async fn report_while_stuck(session: &Session, work: &Work) -> Infallible {
    let mut reported: Option<(StuckReason, Instant)> = None;
    loop {
        let now = session.now();
        if let Some(reason) = work.stuck_reason(now)
            && reported.is_none_or(|(last, at)| last != reason || at.until(now) >= REPORT_INTERVAL)
        {
            if reported.is_none() {
                warn(&format!("{}; make it end when it is cancelled", work.describe(reason)));
            }
            reported = Some((reason, now));
            let report = ReportStuck {
                namespace: work.grant.namespace().to_owned(),
                name: work.grant.name().to_owned(),
                holder: work.holder.to_string(),
                token: work.grant.token(),
                reason,
            };
            // A member of 0.1.5 refuses the call.
            let _ = session.execute(Call::Stuck(report), session.deadline.min(REPORT_INTERVAL)).await;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
