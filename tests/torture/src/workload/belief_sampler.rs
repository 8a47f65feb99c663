//! Samples every belief of this process each millisecond, and records its start, renewals and end.
//!
//! A recorded interval lies within the real one. It starts after the belief was first observed, and
//! ends at its last observation or before its release is sent. So an overlap of a millisecond or
//! two may be missed, but every recorded overlap is real.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tenure_client::{Clock, Grant};

use torture::history::{BeliefUpdate, Doubt, Fact, Nanos};

use crate::clock;
use crate::recorder::Recorder;
use crate::workload::rate::Rate;

const EVERY: Duration = Duration::from_millis(1);

/// The beliefs of one process.
#[derive(Clone)]
pub(crate) struct BeliefSampler {
    recorder: Recorder,
    rate: Rate,
    clock: Arc<dyn Clock>,
    entries: Arc<Mutex<Vec<Entry>>>,
}

/// One client and its grant.
struct Entry {
    client: String,
    lease: String,
    kept: bool,
    grant: Grant,
    /// The time of the last sample, and the belief's deadline in that sample.
    last: Option<(Nanos, Nanos)>,
}

impl BeliefSampler {
    /// Starts the sampling thread. All sessions of the process share `clock`.
    pub(crate) fn start(recorder: Recorder, clock: Arc<dyn Clock>, rate: Rate) -> BeliefSampler {
        let sampler = BeliefSampler { recorder, rate, clock, entries: Arc::default() };
        let looking = sampler.clone();
        std::thread::spawn(move || {
            loop {
                looking.look();
                std::thread::sleep(EVERY);
            }
        });
        sampler
    }

    /// Starts sampling a grant. `kept` says whether its session extends it automatically.
    pub(crate) fn add(&self, client: &str, lease: &str, grant: &Grant, kept: bool) {
        let (client, lease, grant) = (client.to_owned(), lease.to_owned(), grant.clone());
        let mut entries = self.entries();
        // A repeated claim may return a grant that is already sampled.
        let known =
            entries.iter().position(|entry| entry.client == client && entry.grant.token() == grant.token());
        let last = known.and_then(|i| entries.swap_remove(i).last);
        let mut entry = Entry { client, lease, kept, grant, last };
        if last.is_none() && !entry.grant.is_held() {
            // The grant lapsed before it was observed, so its session may release it at any time.
            let ttl = self.rate.to_true(entry.grant.ttl());
            self.doubt(&entry, clock::now().saturating_sub(ttl), "expired");
        }
        if self.see(&mut entry) {
            entries.push(entry);
        }
    }

    /// Records the end of a belief. Call this before giving up the grant.
    pub(crate) fn give_up(&self, client: &str, token: u64) {
        let mut entries = self.entries();
        let Some(i) = entries.iter().position(|entry| entry.client == client && entry.grant.token() == token)
        else {
            return;
        };
        // A belief that has just been lost must not pass as released.
        let mut entry = entries.swap_remove(i);
        if self.see(&mut entry) {
            self.doubt(&entry, clock::now(), "released");
        }
    }

    fn look(&self) {
        self.entries().retain_mut(|entry| self.see(entry));
    }

    /// Records any change of the belief. Returns false once the grant is over.
    fn see(&self, entry: &mut Entry) -> bool {
        // Read true time first, so that the end of the belief is never overestimated.
        let (at, now, until) = (clock::now(), self.clock.now(), entry.grant.safe_until());
        match until {
            Some(until) if now < until => {
                let until = at.saturating_add(self.rate.to_true(now.until(until)));
                self.believes(entry, until);
                entry.last = Some((at, until.max(entry.last.map_or(0, |(_, until)| until))));
                true
            }
            // The belief has lapsed, but a renewal may still arrive.
            Some(_) if !entry.grant.is_over() => {
                if let Some((_, until)) = entry.last.take() {
                    self.doubt(entry, until, "expired");
                }
                true
            }
            _ => {
                if let Some((seen, until)) = entry.last {
                    self.doubt(entry, seen.min(until), if at < until { "ended" } else { "expired" });
                }
                false
            }
        }
    }

    fn believes(&self, entry: &Entry, until: Nanos) {
        // Ignore the jitter from reading two clocks. An extend moves the end much further.
        const SAME: Nanos = 2_000_000;
        if entry.last.is_some_and(|(_, known)| until <= known + SAME) {
            return;
        }
        let ttl_ms = u64::try_from(entry.grant.ttl().as_millis()).unwrap_or(u64::MAX);
        let (client, lease, token) = (entry.client.clone(), entry.lease.clone(), entry.grant.token());
        self.recorder.note(Fact::Believe(BeliefUpdate {
            client,
            lease,
            token,
            until,
            ttl_ms,
            kept: entry.kept,
        }));
    }

    fn doubt(&self, entry: &Entry, at: Nanos, why: &str) {
        let (client, lease, token) = (entry.client.clone(), entry.lease.clone(), entry.grant.token());
        self.recorder.note_at(at, Fact::Doubt(Doubt { client, lease, token, why: why.to_owned() }));
    }

    fn entries(&self) -> MutexGuard<'_, Vec<Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
