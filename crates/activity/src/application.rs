//! The handle through which an application's connections record what they do.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex};

use api::wire::Code;
use lease::Key;

use super::clients::{ClientUse, Clients};
use super::figures::{
    CallKind, Episode, Figures, Refusal, RefusedSchedule, SLOW_WAIT_MS, is_among, keep_longest,
};
use super::viewer::audience;
use crate::locked;

/// The most bytes of a refusal's message that are kept.
const MESSAGE_BYTES_MAX: usize = 1_024;

/// One credential name at one member.
#[derive(Debug, Default)]
pub struct Application {
    /// The credential's name.
    pub(super) name: Arc<str>,
    /// `None` while the application shares the row `other`.
    pub(super) row: Mutex<Option<Box<Figures>>>,
    /// The owner of the row `other`. `None` for that owner itself.
    pub(super) other: Option<Arc<Application>>,
    pub(super) clients: Mutex<Clients>,
    /// A denial that waits for a row. It is locked after `row`.
    pub(super) denial_without_row: Mutex<Option<Box<Refusal>>>,
    /// The time of its last accepted call, for a row that it gets later. 0 if there was none.
    pub(super) last_accepted_ms: AtomicU64,
    /// The calls since the last upkeep.
    pub(super) new_calls: AtomicU64,
    /// The notes that [`super::Grants`] has for it.
    pub(super) noted_grants: AtomicUsize,
}

fn new_refusal(code: Code, message: &str, roots: Option<&[String]>, at_ms: u64) -> Refusal {
    Refusal { at_ms, code: code.as_str().to_owned(), message: shortened(message), audience: audience(roots) }
}

fn shortened(message: &str) -> String {
    message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned()
}

impl Application {
    fn edit<T: Default>(&self, change: impl FnOnce(&mut Figures) -> T) -> T {
        if let Some(figures) = locked(&self.row).as_deref_mut() {
            return change(figures);
        }
        self.other.as_ref().map(|other| other.edit(change)).unwrap_or_default()
    }

    /// Records a connection's client. It counts as connected while the result exists.
    pub fn connect(&self, agent: &str, now_ms: u64) -> Arc<ClientUse> {
        locked(&self.clients).connect(agent, now_ms)
    }

    /// Counts a call. `is_accepted` is true for an authorized call on a lease or on keys, other than a read.
    pub fn record_call(&self, kind: CallKind, is_accepted: bool, now_ms: u64) {
        self.new_calls.fetch_add(1, Relaxed);
        if is_accepted {
            self.last_accepted_ms.store(now_ms, Relaxed);
        }
        self.edit(|figures| {
            figures.calls.add(kind);
            figures.hour(now_ms).calls.add(kind);
            if is_accepted {
                figures.last_accepted_ms = Some(now_ms);
            }
        });
    }

    /// Counts an error response. `roots` are the leases to which the credential is restricted.
    pub fn record_refusal(&self, code: Code, message: &str, roots: Option<&[String]>, now_ms: u64) {
        let refusal = new_refusal(code, message, roots, now_ms);
        self.edit(|figures| {
            *figures.refusals.entry(refusal.code.clone()).or_default() += 1;
            // The row lasts as long as it has an hour.
            figures.hour(now_ms);
            figures.add_refusal(refusal);
        });
    }

    /// Like [`Self::record_refusal`], for a refusal that stops the application's work.
    pub fn record_denial(&self, code: Code, message: &str, roots: Option<&[String]>, now_ms: u64) {
        self.record_refusal(code, message, roots, now_ms);
        match locked(&self.row).as_deref_mut() {
            Some(figures) => figures.last_denied_ms = Some(now_ms),
            // In the row `other`, any accepted call would hide it.
            None => {
                *locked(&self.denial_without_row) = Some(Box::new(new_refusal(code, message, roots, now_ms)))
            }
        }
    }

    /// Notes a job that will not run. A new job gets no record that could become overdue.
    pub fn record_refused_schedule(&self, job: &Key, message: &str, now_ms: u64) {
        let refusal = RefusedSchedule {
            at_ms: now_ms,
            namespace: job.namespace.as_str().to_owned(),
            name: job.name.as_str().to_owned(),
            message: shortened(message),
        };
        self.edit(|figures| figures.refused_schedule = Some(refusal));
    }

    /// Gives it `figures` as its row, with what an alert needs from the time without one.
    pub(super) fn take_row(&self, mut figures: Figures) {
        let mut row = locked(&self.row);
        figures.last_accepted_ms = Some(self.last_accepted_ms.load(Relaxed)).filter(|at_ms| *at_ms > 0);
        if let Some(denial) = locked(&self.denial_without_row).take() {
            figures.last_denied_ms = Some(denial.at_ms);
            figures.add_refusal(*denial);
        }
        *row = Some(Box::new(figures));
    }

    /// Counts a wait. `describe` runs without a lock, and only if the wait is to be kept.
    pub fn record_wait(&self, nanos: u64, now_ms: u64, describe: impl FnOnce() -> Episode) {
        let took_ms = nanos / 1_000_000;
        let is_slow = took_ms >= SLOW_WAIT_MS;
        let is_longest = self.edit(|figures| {
            figures.waits.add(nanos);
            is_among(&figures.hour(now_ms).waits, took_ms)
        });
        if !is_slow && !is_longest {
            return;
        }
        let wait = describe();
        self.edit(|figures| {
            if is_slow {
                figures.add_slow_wait(wait.clone());
            }
            keep_longest(&mut figures.hour(now_ms).waits, [wait]);
        });
    }

    pub(super) fn record_hold(&self, nanos: u64, now_ms: u64, describe: impl FnOnce() -> Episode) {
        self.edit(|figures| {
            figures.holds.add(nanos);
            let longest = &mut figures.hour(now_ms).holds;
            if is_among(longest, nanos / 1_000_000) {
                keep_longest(longest, [describe()]);
            }
        });
    }
}
