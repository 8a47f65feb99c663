//! Samples the refusals of authenticated callers, so that one client cannot flood the audit log and
//! rotate other entries out.
//!
//! ```text
//!  refusal ─▶ limit per principal and outcome ─▶ limit per member ─▶ audit entry
//!              │ 1 per second, burst 100          │ 100 per second, burst 2,000
//!              └────────────────┬─────────────────┘
//!                               └ counted ─▶ every 10 s, a summary entry with `left_out`
//! ```
//!
//! Operations that took effect are never sampled. Pure: the time is an argument.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use lease::Role;
use os::rate_limit::{Rate, TokenBucket};

use super::Principal;

/// The limit on entries for one principal and outcome.
const PRINCIPAL_RATE: Rate = Rate::per_second(1, 100);
/// The limit for all principals together.
const MEMBER_RATE: Rate = Rate::per_second(100, 2_000);
/// Maximum number of tracked pairs of principal and outcome. Further pairs share one anonymous
/// bucket.
const KNOWN_MAX: usize = 4_096;
/// Minimum interval between scans for idle entries.
const EVICT_EVERY: Duration = Duration::from_secs(1);
/// Interval between summaries.
const SUMMARY_EVERY: Duration = Duration::from_secs(10);
/// Maximum number of named entries in a summary. The rest share one entry.
const SUMMARIES_MAX: usize = 64;

const _: () = assert!(
    PRINCIPAL_RATE.burst * 4 <= MEMBER_RATE.burst,
    "one principal must not exhaust the member's limit"
);

/// The sampling state of all principals.
#[derive(Debug)]
pub(super) struct AuditSampler(Mutex<Counts>);

#[derive(Debug)]
struct Counts {
    known: BTreeMap<Key, Count>,
    /// Shared by the principals that do not fit into `known`.
    others: Count,
    all: TokenBucket,
    summarized_at: Instant,
    /// The time of the last scan for idle entries.
    evicted_at: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    namespace: Option<Arc<str>>,
    name: Arc<str>,
    role: Role,
    outcome: &'static str,
}

#[derive(Debug, Default)]
struct Count {
    lines: TokenBucket,
    left_out: u64,
}

/// A summary of refusals that were omitted from the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RefusalSummary {
    /// The principal and outcome; `None` for several combined.
    pub(super) of: Option<(Arc<str>, Role, &'static str)>,
    /// The number of omitted refusals.
    pub(super) count: u64,
}

impl AuditSampler {
    pub(super) fn new(now: Instant) -> AuditSampler {
        AuditSampler(Mutex::new(Counts {
            known: BTreeMap::new(),
            others: Count::default(),
            all: TokenBucket::FULL,
            summarized_at: now,
            evicted_at: None,
        }))
    }

    /// Whether to write this refusal. If not, it is counted.
    pub(super) fn may_write(&self, principal: &Principal, outcome: &'static str, now: Instant) -> bool {
        let counts = &mut *self.counts();
        let key = Key {
            namespace: principal.namespace.clone(),
            name: Arc::clone(&principal.name),
            role: principal.role,
            outcome,
        };
        counts.evict_idle(&key, now);
        let count = if counts.known.len() < KNOWN_MAX || counts.known.contains_key(&key) {
            counts.known.entry(key).or_default()
        } else {
            &mut counts.others
        };
        let may = count.lines.take(PRINCIPAL_RATE, now).is_ok() && counts.all.take(MEMBER_RATE, now).is_ok();
        count.left_out += u64::from(!may);
        may
    }

    /// Takes the summaries, if they are due.
    pub(super) fn take_when_due(&self, now: Instant) -> Vec<RefusalSummary> {
        let is_due = now.saturating_duration_since(self.counts().summarized_at) >= SUMMARY_EVERY;
        if is_due { self.take(now) } else { Vec::new() }
    }

    /// Takes the summaries and resets the counts.
    pub(super) fn take(&self, now: Instant) -> Vec<RefusalSummary> {
        let counts = &mut *self.counts();
        counts.summarized_at = now;
        let mut rest = std::mem::take(&mut counts.others.left_out);
        let mut summaries = Vec::new();
        for (key, count) in counts.known.iter_mut().filter(|(_, count)| count.left_out > 0) {
            let count = std::mem::take(&mut count.left_out);
            if summaries.len() < SUMMARIES_MAX {
                summaries
                    .push(RefusalSummary { of: Some((Arc::clone(&key.name), key.role, key.outcome)), count })
            } else {
                rest += count
            }
        }
        summaries.extend((rest > 0).then_some(RefusalSummary { of: None, count: rest }));
        summaries
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Counts {
    /// If the table is full, removes entries that have a full bucket and nothing to report.
    fn evict_idle(&mut self, key: &Key, now: Instant) {
        let is_time = self.evicted_at.is_none_or(|at| now.saturating_duration_since(at) >= EVICT_EVERY);
        if is_time && self.known.len() >= KNOWN_MAX && !self.known.contains_key(key) {
            self.evicted_at = Some(now);
            self.known.retain(|_, count| count.left_out > 0 || !count.lines.is_full(now));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Source;

    const DENIED: &str = "denied";

    fn unit(name: &str) -> Principal {
        Principal::unit(name, "prod", Source::Certificate { until: 9 })
    }

    fn written(sampler: &AuditSampler, who: &Principal, times: usize, now: Instant) -> usize {
        (0..times).filter(|_| sampler.may_write(who, DENIED, now)).count()
    }

    #[test]
    fn refusals_over_the_rate_are_counted_once() {
        let now = Instant::now();
        let sampler = AuditSampler::new(now);
        assert_eq!(written(&sampler, &unit("a/0"), 1_000, now), 100);
        assert_eq!(written(&sampler, &unit("a/1"), 3, now), 3, "another principal has its own bucket");
        assert!(sampler.may_write(&unit("a/0"), "overloaded", now), "so has another outcome");
        let later = now + SUMMARY_EVERY;
        assert_eq!(sampler.take_when_due(later - Duration::from_millis(1)), []);
        let left_out = RefusalSummary { of: Some(("a/0".into(), Role::Unit, DENIED)), count: 900 };
        assert_eq!(sampler.take_when_due(later), [left_out]);
        assert_eq!(written(&sampler, &unit("a/0"), 1_000, later), 10);
        assert_eq!(sampler.take_when_due(later), [], "the next summary is not due yet");
        assert_eq!(sampler.take(later)[0].count, 990);
        assert_eq!(sampler.take(later), []);
    }

    #[test]
    fn member_limit_and_summary_size_are_bounded() {
        let now = Instant::now();
        let sampler = AuditSampler::new(now);
        let many = KNOWN_MAX + 100;
        let lines: usize = (0..many).map(|at| written(&sampler, &unit(&format!("a/{at}")), 1, now)).sum();
        assert_eq!(lines, 2_000);
        assert_eq!(sampler.counts().known.len(), KNOWN_MAX);
        let summaries = sampler.take(now);
        assert_eq!(summaries.len(), SUMMARIES_MAX + 1);
        assert_eq!(summaries.iter().map(|it| it.count).sum::<u64>() as usize, many - lines);
        let newcomer = unit("b/0");
        assert_eq!(written(&sampler, &newcomer, 1, now + Duration::from_secs(100)), 1);
        assert_eq!(sampler.counts().known.len(), 1, "idle principals are removed");
    }
}
