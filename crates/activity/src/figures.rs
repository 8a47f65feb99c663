//! The figures of one application. A member stores them in this form, and the members' figures add up.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use api::wire::Code;
use lease::{End, Key};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(super) const HOUR_MS: u64 = 3_600_000;
/// The hours that are kept before the current one.
const HOURS_KEPT: u64 = 48;
/// The waits, and the holds, that are kept for each hour.
const LONGEST_MAX: usize = 3;
/// The refusals, and the slow waits, that are kept.
const RECENT_MAX: usize = 20;
/// A wait of this length is slow.
pub const SLOW_WAIT_MS: u64 = 1_000;
/// A denial is forgotten after this time.
const DENIAL_KEPT_MS: u64 = 24 * HOUR_MS;

/// The inclusive upper bound of each bucket of [`Durations`]. Each costs two series for each row.
pub const BOUNDS_MS: [u64; 5] = [10, 100, 1_000, 10_000, 60_000];

/// What an application has done.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ApplicationFigures)]
pub struct Figures {
    /// When the counting began.
    pub since_ms: u64,
    /// Its calls, accepted or not.
    pub calls: Calls,
    /// Its error responses, by code.
    pub refusals: BTreeMap<String, u64>,
    /// How long its acquires waited. Standbys and markers are left out.
    pub waits: Durations,
    /// How long its grants lasted. Standbys and markers are left out.
    pub holds: Durations,
    /// When it last made an authorized call on a lease or on keys, other than a read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_accepted_ms: Option<u64>,
    /// When a call on a lease or on keys was last forbidden, or its token was refused. This is kept for a day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_denied_ms: Option<u64>,
    /// The last refusal of a cron expression or a time zone. This is kept for an hour, or until
    /// its job registers a schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused_schedule: Option<RefusedSchedule>,
    /// The hours of the last two days in which it was active, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hours: Vec<Hour>,
    /// Its last refusals, oldest first. A frequent code does not displace a rare one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recent_refusals: Vec<Refusal>,
    /// Its last waits of a second or more, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub slow_waits: Vec<Episode>,
}

/// The number of calls of each kind.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = CallCounts)]
pub struct Calls {
    /// Claims and acquires.
    pub claim: u64,
    /// Extends, and the reports of jobs.
    pub extend: u64,
    /// Releases and transfers.
    pub release: u64,
    /// Reads, waits and watches.
    pub read: u64,
    /// All other changes.
    pub other: u64,
}

/// A field of [`Calls`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallKind {
    /// A claim or an acquire.
    Claim,
    /// An extend.
    Extend,
    /// A release or a transfer.
    Release,
    /// A call that changes nothing.
    Read,
    /// Any other change.
    Other,
}

/// A histogram of durations.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Durations {
    /// The count up to each of `bounds_ms`, and then that of all longer ones. Not cumulative.
    #[schema(value_type = Vec<u64>)]
    pub buckets: [u64; BOUNDS_MS.len() + 1],
    /// The sum of all durations.
    pub sum_ms: f64,
}

/// One hour of an application.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ApplicationHour)]
pub struct Hour {
    /// When it began.
    pub start_ms: u64,
    /// Its calls.
    pub calls: Calls,
    /// The longest waits that ended in it, longest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits: Vec<Episode>,
    /// The longest holds that ended in it, longest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<Episode>,
}

/// One wait for a lease, or one hold of it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Episode {
    /// When it ended.
    pub at_ms: u64,
    /// How long it lasted.
    pub took_ms: u64,
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The waiter, or the holder.
    pub holder: String,
    /// A wait ends as `granted`, `gave_up`, `disconnected`, `repeated` or `failed`. A hold ends as in the history.
    pub outcome: String,
    /// For a wait: the other holder that had the lease for the longest part of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_holder: Option<String>,
}

/// One error response.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = RecentRefusal)]
pub struct Refusal {
    /// When it was sent.
    pub at_ms: u64,
    /// The error's code.
    pub code: String,
    /// The error's message, which names the lease and its holder.
    pub message: String,
    /// Identifies the leases of the refused credential. See [`super::Viewer::may_read`].
    #[serde(skip)]
    pub(super) audience: u64,
}

/// A job whose cron expression or time zone is wrong.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RefusedSchedule {
    /// When it was refused.
    pub at_ms: u64,
    /// The job's namespace.
    pub namespace: String,
    /// The job's name.
    pub name: String,
    /// The error's message.
    pub message: String,
}

impl Figures {
    /// The hour that contains `now_ms`.
    pub(super) fn hour(&mut self, now_ms: u64) -> &mut Hour {
        let start_ms = now_ms - now_ms % HOUR_MS;
        // It is nearly always the last one.
        let index = match self.hours.iter().rposition(|hour| hour.start_ms <= start_ms) {
            Some(index) if self.hours[index].start_ms == start_ms => index,
            earlier => {
                let index = earlier.map_or(0, |index| index + 1);
                self.hours.insert(index, Hour { start_ms, ..Hour::default() });
                index
            }
        };
        &mut self.hours[index]
    }

    /// Drops what is too old, or is far ahead because the clock was wrong.
    pub(super) fn expire(&mut self, now_ms: u64) {
        self.hours.retain(|hour| (hour.start_ms / HOUR_MS).abs_diff(now_ms / HOUR_MS) <= HOURS_KEPT);
        self.last_denied_ms.take_if(|at_ms| at_ms.abs_diff(now_ms) > DENIAL_KEPT_MS);
        self.refused_schedule.take_if(|refusal| refusal.at_ms.abs_diff(now_ms) > HOUR_MS);
    }

    /// Its last `forbidden` or `unauthenticated`, while `last_denied_ms` is set.
    pub(super) fn denial(&self) -> Option<&Refusal> {
        let codes = [Code::Forbidden.as_str(), Code::Unauthenticated.as_str()];
        self.last_denied_ms.and(self.recent_refusals.iter().rfind(|it| codes.contains(&it.code.as_str())))
    }

    pub(super) fn add_refusal(&mut self, refusal: Refusal) {
        let recent = &mut self.recent_refusals;
        if recent.len() >= RECENT_MAX {
            let has_same_code = |it: &Refusal| it.code == refusal.code;
            let is_frequent = recent.iter().filter(|it| has_same_code(it)).count() >= RECENT_MAX / 4;
            recent.remove(recent.iter().position(has_same_code).filter(|_| is_frequent).unwrap_or(0));
        }
        recent.push(refusal);
    }

    pub(super) fn add_slow_wait(&mut self, wait: Episode) {
        if self.slow_waits.len() >= RECENT_MAX {
            self.slow_waits.remove(0);
        }
        self.slow_waits.push(wait);
    }

    /// Adds the figures of another member.
    pub(super) fn merge(&mut self, other: Figures) {
        self.since_ms = self.since_ms.min(other.since_ms);
        self.calls.merge(other.calls);
        for (code, count) in other.refusals {
            *self.refusals.entry(code).or_default() += count;
        }
        self.waits.merge(other.waits);
        self.holds.merge(other.holds);
        self.last_accepted_ms = self.last_accepted_ms.max(other.last_accepted_ms);
        self.last_denied_ms = self.last_denied_ms.max(other.last_denied_ms);
        let schedules = self.refused_schedule.take().into_iter().chain(other.refused_schedule);
        self.refused_schedule = schedules.max_by_key(|refusal| refusal.at_ms);
        for hour in other.hours {
            let own = self.hour(hour.start_ms);
            own.calls.merge(hour.calls);
            keep_longest(&mut own.waits, hour.waits);
            keep_longest(&mut own.holds, hour.holds);
        }
        let mut refusals = std::mem::take(&mut self.recent_refusals);
        refusals.extend(other.recent_refusals);
        refusals.sort_by_key(|refusal| refusal.at_ms);
        for refusal in refusals {
            self.add_refusal(refusal);
        }
        self.slow_waits.extend(other.slow_waits);
        self.slow_waits.sort_by_key(|wait| wait.at_ms);
        self.slow_waits.drain(..self.slow_waits.len().saturating_sub(RECENT_MAX));
    }
}

/// Whether an episode of this length would be among the longest.
pub(super) fn is_among(longest: &[Episode], took_ms: u64) -> bool {
    longest.get(LONGEST_MAX - 1).is_none_or(|shortest| shortest.took_ms < took_ms)
}

pub(super) fn keep_longest(longest: &mut Vec<Episode>, more: impl IntoIterator<Item = Episode>) {
    longest.extend(more);
    longest.sort_by_key(|episode| Reverse(episode.took_ms));
    longest.truncate(LONGEST_MAX);
}

impl Calls {
    /// Each kind's name and count.
    pub fn by_kind(&self) -> [(&'static str, u64); 5] {
        let Calls { claim, extend, release, read, other } = *self;
        [("claim", claim), ("extend", extend), ("release", release), ("read", read), ("other", other)]
    }

    /// The calls of all kinds.
    pub fn total(&self) -> u64 {
        self.by_kind().iter().map(|(_, count)| count).sum()
    }

    pub(super) fn add(&mut self, kind: CallKind) {
        match kind {
            CallKind::Claim => self.claim += 1,
            CallKind::Extend => self.extend += 1,
            CallKind::Release => self.release += 1,
            CallKind::Read => self.read += 1,
            CallKind::Other => self.other += 1,
        }
    }

    fn merge(&mut self, other: Calls) {
        self.claim += other.claim;
        self.extend += other.extend;
        self.release += other.release;
        self.read += other.read;
        self.other += other.other;
    }
}

impl Durations {
    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    pub(super) fn add(&mut self, nanos: u64) {
        self.buckets[BOUNDS_MS.partition_point(|bound_ms| bound_ms * 1_000_000 < nanos)] += 1;
        self.sum_ms += nanos as f64 / 1e6;
    }

    fn merge(&mut self, other: Durations) {
        for (own, count) in self.buckets.iter_mut().zip(other.buckets) {
            *own += count;
        }
        self.sum_ms += other.sum_ms;
    }
}

impl Episode {
    pub(super) fn of_hold(key: &Key, end: &End, took_ms: u64, at_ms: u64) -> Episode {
        Episode {
            at_ms,
            took_ms,
            namespace: key.namespace.as_str().to_owned(),
            name: key.name.as_str().to_owned(),
            holder: end.holder.as_str().to_owned(),
            outcome: end.why.as_str().to_owned(),
            previous_holder: None,
        }
    }
}
