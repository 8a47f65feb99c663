//! Sessions that each extend a lease continuously, and measure the gaps between successful extends.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sched::{CloneFlags, setns};
use tenure_client::{Claim, Error, Options, Session};

use super::cluster::ClientSettings;
use crate::rig::RunError;
use crate::rig::net::NodeId;

/// The delay between two extends.
const PAUSE: Duration = Duration::from_millis(10);
/// The deadline of an extend. Responses normally arrive well before it.
const PATIENCE: Duration = Duration::from_secs(10);

/// All sessions, running on a thread in the clients' namespace.
pub(super) struct Extenders {
    seen: Arc<Vec<Extender>>,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<io::Result<()>>,
}

/// One session's measurements.
struct Extender {
    /// The member that it prefers.
    home: NodeId,
    gaps: Mutex<Gaps>,
}

struct Gaps {
    answered: Instant,
    longest: Duration,
    is_lost: bool,
}

impl Gaps {
    fn beat(&mut self) {
        let now = Instant::now();
        self.longest = self.longest.max(now - self.answered);
        self.answered = now;
    }
}

impl Extender {
    fn gaps(&self) -> MutexGuard<'_, Gaps> {
        self.gaps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Extenders {
    /// Starts `each` sessions per member.
    pub(super) fn start(
        namespace: &str,
        reach: ClientSettings,
        each: usize,
        ttl: Duration,
    ) -> io::Result<Extenders> {
        let namespace = File::open(format!("/run/netns/{namespace}"))?;
        let homes = (1..=reach.endpoints.len() as NodeId).flat_map(|home| std::iter::repeat_n(home, each));
        let gaps = || Mutex::new(Gaps { answered: Instant::now(), longest: Duration::ZERO, is_lost: false });
        let seen: Arc<Vec<Extender>> = Arc::new(homes.map(|home| Extender { home, gaps: gaps() }).collect());
        let stop = Arc::new(AtomicBool::new(false));
        let shared = (Arc::clone(&seen), Arc::clone(&stop));
        let thread = std::thread::Builder::new().name("extenders".to_owned()).spawn(move || {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async {
                let mut all = tokio::task::JoinSet::new();
                for number in 0..shared.0.len() {
                    let ((seen, stop), reach) = (shared.clone(), reach.clone());
                    all.spawn(async move { extend(&seen[number], number, &reach, ttl, &stop).await });
                }
                while let Some(ended) = all.join_next().await {
                    ended.map_err(io::Error::other)??;
                }
                Ok(())
            })
        })?;
        Ok(Extenders { seen, stop, thread })
    }

    /// Resets the measured gaps.
    pub(super) fn reset(&self) {
        self.seen.iter().for_each(|beat| beat.gaps().longest = Duration::ZERO);
    }

    /// The longest gap among each member's sessions, including a gap that has not ended.
    pub(super) fn longest(&self) -> BTreeMap<NodeId, Duration> {
        let mut longest = BTreeMap::new();
        for beat in self.seen.iter() {
            let gaps = beat.gaps();
            let gap = longest.entry(beat.home).or_insert(Duration::ZERO);
            *gap = gaps.longest.max(gaps.answered.elapsed()).max(*gap);
        }
        longest
    }

    /// Stops the sessions, and returns how many lost their lease.
    pub(super) fn stop(self) -> Result<usize, RunError> {
        self.stop.store(true, Ordering::Release);
        self.thread.join().map_err(|_| RunError::Rig("the sessions' thread panicked".to_owned()))??;
        Ok(self.seen.iter().filter(|beat| beat.gaps().is_lost).count())
    }
}

async fn extend(
    beat: &Extender,
    number: usize,
    reach: &ClientSettings,
    ttl: Duration,
    stop: &AtomicBool,
) -> io::Result<()> {
    let mut endpoints = reach.endpoints.clone();
    endpoints.rotate_left(beat.home as usize - 1);
    let options = Options { tls: Some(reach.tls.clone()), deadline: PATIENCE, ..Options::new(endpoints) };
    let session =
        Session::connect(options).await.map_err(|failure| io::Error::other(format!("{failure}")))?;
    let claim = Claim { ttl, ..Claim::new(format!("cuts/{number}"), "holder") };
    let grant = session.claim(claim).await;
    let grant = grant.map_err(|failure| io::Error::other(format!("{failure}")))?;
    beat.gaps().answered = Instant::now();
    while !stop.load(Ordering::Acquire) {
        match session.extend(&grant, ttl).await {
            Ok(_) => beat.gaps().beat(),
            Err(Error::Refused(_)) => {
                beat.gaps().is_lost = true;
                return Ok(());
            }
            // The next extend shows whether the grant is still live.
            Err(Error::Unavailable(_) | Error::Unknown(_)) => {}
        }
        tokio::time::sleep(PAUSE).await;
    }
    // The sessions for the next cut claim the same leases.
    drop(session.release(&grant).await);
    session.close().await;
    Ok(())
}
