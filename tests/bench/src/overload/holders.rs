//! The holders of the overload benchmark. They run on their own thread, and extend each lease on
//! the schedule given by its grant's `extend_after`.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use loadtest::connector::Connector;
use loadtest::{RunError, broken, on_one_thread};
use tenure_client::{Claim, Error, Grant, Session};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout_at;

use super::Overload;
use crate::requests::{claim_all, default_claim};

/// Steps per frame for the initial claims.
const FRAME_STEPS: usize = 1_000;
/// How long claiming may take.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The running holders.
pub(super) struct Holders {
    thread: JoinHandle<Result<HolderResults, RunError>>,
    stop: watch::Sender<bool>,
}

/// One successful extend.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExtendSample {
    pub(super) due: Instant,
    /// Latency, counted from `due`.
    pub(super) took: Duration,
}

/// The holders' measurements.
#[derive(Default)]
pub(super) struct HolderResults {
    /// The prefix of their lease names.
    pub(super) prefix: String,
    pub(super) extends: Vec<ExtendSample>,
    /// Leases lost because an extend was refused, or did not succeed before the holder's belief
    /// ended.
    pub(super) lost: u64,
    /// Number of failed extends.
    pub(super) errors: u64,
    pub(super) why: Option<String>,
    /// The leases that they believe they hold, with their tokens.
    pub(super) held_leases: Vec<(String, u64)>,
}

impl Holders {
    /// Claims all leases, and begins to extend them.
    pub(super) fn start(
        connector: &Connector,
        overload: Overload,
        prefix: String,
    ) -> Result<Holders, RunError> {
        let connector = connector.clone();
        let (stop, stopped) = watch::channel(false);
        let (ready, is_ready) = mpsc::channel();
        let thread =
            std::thread::spawn(move || on_one_thread(keep(connector, overload, prefix, ready, stopped)));
        match is_ready.recv() {
            Ok(()) => Ok(Holders { thread, stop }),
            Err(_) => Err(Holders { thread, stop }
                .stop()
                .err()
                .unwrap_or_else(|| broken("the holders stopped early"))),
        }
    }

    /// Stops the holders and returns their measurements.
    pub(super) fn stop(self) -> Result<HolderResults, RunError> {
        let _ = self.stop.send(true);
        self.thread.join().map_err(|_| broken("the holders' thread panicked"))?
    }
}

async fn keep(
    connector: Connector,
    overload: Overload,
    prefix: String,
    ready: mpsc::Sender<()>,
    mut stop: watch::Receiver<bool>,
) -> Result<HolderResults, RunError> {
    let ttl = Duration::from_secs(overload.ttl_s);
    let results = Rc::new(RefCell::new(HolderResults { prefix: prefix.clone(), ..HolderResults::default() }));
    let (mut loops, mut sessions) = (JoinSet::new(), Vec::new());
    for number in 0..overload.holders {
        let session = connector.session(number, TIMEOUT).await?;
        let names =
            (number..overload.leases).step_by(overload.holders).map(|lease| format!("{prefix}{lease}"));
        let extends = session.with_deadline(ttl);
        let claims = names.map(|name| Claim { ttl, ..default_claim(name, "keeper") });
        for grant in claim_all(&session, claims, FRAME_STEPS).await? {
            loops.spawn_local(extend(extends.clone(), grant, ttl, Rc::clone(&results), stop.clone()));
        }
        sessions.push(session);
    }
    let _ = ready.send(());
    // A dropped sender also means stop.
    let _ = stop.wait_for(|stop| *stop).await;
    // Let each loop stop between two extends. If an extend is abandoned, the session releases its
    // grant.
    while loops.join_next().await.is_some() {}
    // Do not release the leases: the final check reads them. They expire at their ttl.
    drop(sessions);
    Ok(results.take())
}

/// Extends one lease until stopped. The schedule counts from when each extend was due, not from its
/// response.
async fn extend(
    session: Session,
    mut grant: Grant,
    ttl: Duration,
    results: Rc<RefCell<HolderResults>>,
    mut stop: watch::Receiver<bool>,
) {
    let held_leases = (grant.name().to_owned(), grant.token());
    results.borrow_mut().held_leases.push(held_leases);
    let mut due = Instant::now() + grant.extend_after();
    while timeout_at(due.into(), stop.wait_for(|stop| *stop)).await.is_err() {
        let answer = session.extend(&grant, ttl).await;
        let took = due.elapsed();
        let mut results = results.borrow_mut();
        match answer {
            Ok(extended) if extended.token() == grant.token() && extended.name() == grant.name() => {
                results.extends.push(ExtendSample { due, took });
                grant = extended;
            }
            Ok(extended) => results.note(format!("an extend of {grant:?} returned {extended:?}")),
            Err(failure @ Error::Refused(_)) => {
                results.lost += 1;
                return results.note(format!("lost: {failure}"));
            }
            Err(failure) => {
                results.lost += u64::from(!grant.is_held());
                results.note(failure.to_string());
            }
        }
        due += grant.extend_after();
    }
}

impl HolderResults {
    fn note(&mut self, why: String) {
        self.errors += 1;
        self.why.get_or_insert(why);
    }
}
