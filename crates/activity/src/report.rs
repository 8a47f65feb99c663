//! The response of `GET /v1/activity`: the members' rows, added up.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::clients::{self, ClientVersion};
use super::elections::UnstableElection;
use super::failing_leaders::FailingLeader;
use super::figures::{Episode, Figures, HOUR_MS, Hour, Refusal};
use super::stuck_work::StuckWork;

/// A denied application is refused after this time without an accepted call.
const REFUSED_AFTER_MS: u64 = 20 * 60_000;

/// What the applications have done. Times are in Unix milliseconds, on the members' clocks.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ActivityReport {
    /// The time of the report.
    pub now_ms: u64,
    /// The upper bounds of the buckets of waits and holds.
    pub bounds_ms: Vec<u64>,
    /// The busiest first.
    pub applications: Vec<ApplicationActivity>,
    /// The elections whose leaders keep stopping.
    pub unstable_elections: Vec<UnstableElection>,
    /// The leaders that report a problem in their value.
    #[serde(default)]
    pub failing_leaders: Vec<FailingLeader>,
    /// The work that clients have reported as stuck in the last minute.
    #[serde(default)]
    pub stuck_work: Vec<StuckWork>,
    /// The pools of shards that need attention.
    #[serde(default)]
    pub troubled_shards: Vec<TroubledShards>,
    /// The members whose figures are missing, because they did not respond or are too old.
    pub silent_members: Vec<String>,
}

/// The credentials with one namespace and name. Only a request by name gets the fields `hours`,
/// `recent_refusals` and `slow_waits`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ApplicationActivity {
    /// Absent for a credential of the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The credential's name. Without a namespace, `other` stands for those that have no row.
    pub name: String,
    /// Whether it was denied, and has had no accepted call for 20 minutes.
    pub refused: bool,
    /// The last `forbidden` or `unauthenticated` that it got, while `last_denied_ms` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub denial: Option<Refusal>,
    /// Its calls in this hour and the previous one.
    pub recent_calls: u64,
    /// Since when each hour has had at least half as many calls as the busier of those two.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub busy_since_ms: Option<u64>,
    /// The longest wait of the last two days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_wait: Option<Episode>,
    /// The longest hold of the last two days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_hold: Option<Episode>,
    /// The clients that it has used in the last two days.
    pub clients: Vec<ClientVersion>,
    /// Its counts.
    #[serde(flatten)]
    pub figures: Figures,
}

fn longest(episodes: impl Iterator<Item = Episode>) -> Option<Episode> {
    episodes.max_by_key(|episode| episode.took_ms)
}

impl ActivityReport {
    /// Adds up the reports of the members. `self` is that of the responding member.
    pub fn merged(mut self, others: Vec<ActivityReport>, has_details: bool) -> ActivityReport {
        let mut rows = std::mem::take(&mut self.applications);
        let mut elections = std::mem::take(&mut self.unstable_elections);
        let mut leaders = std::mem::take(&mut self.failing_leaders);
        let mut pools = std::mem::take(&mut self.troubled_shards);
        let mut stuck = std::mem::take(&mut self.stuck_work);
        for other in others {
            stuck.extend(other.stuck_work);
            pools.extend(other.troubled_shards);
            leaders.extend(other.failing_leaders);
            rows.extend(other.applications);
            elections.extend(other.unstable_elections);
        }
        let name_of = |it: &ApplicationActivity| (it.namespace.clone(), it.name.clone());
        self.applications = merge_by(rows, name_of, ApplicationActivity::merge);
        for application in &mut self.applications {
            application.conclude(self.now_ms);
            if !has_details {
                application.figures.hours.clear();
            }
        }
        self.applications.sort_by_key(|it| Reverse((it.recent_calls, it.figures.calls.total())));
        let lease_of = |it: &UnstableElection| (it.last_term.namespace.clone(), it.last_term.name.clone());
        self.unstable_elections = merge_by(elections, lease_of, |own, other| {
            own.since_ms = own.since_ms.min(other.since_ms);
            own.terms += other.terms;
            if other.last_term.at_ms > own.last_term.at_ms {
                own.last_term = other.last_term;
                own.last_error = other.last_error;
            }
        });
        let lease_of = |it: &FailingLeader| (it.namespace.clone(), it.name.clone());
        self.failing_leaders = merge_by(leaders, lease_of, |_, _| {});
        let grant_of = |it: &StuckWork| (it.namespace.clone(), it.name.clone(), it.token.clone());
        self.stuck_work = merge_by(stuck, grant_of, |own, other| {
            // The client has moved to the member whose reports began later.
            if other.since_ms > own.since_ms {
                own.reason = other.reason;
            }
            own.since_ms = own.since_ms.min(other.since_ms);
        });
        let pool_of = |it: &TroubledShards| (it.namespace.clone(), it.name.clone());
        self.troubled_shards = merge_by(pools, pool_of, |own, other| {
            own.last_poll_ms = own.last_poll_ms.max(other.last_poll_ms);
            if own.other_slots.is_none() && other.other_slots.is_some() {
                own.slots = other.slots;
                own.other_slots = other.other_slots;
                own.other_holder = other.other_holder;
                own.holder = other.holder;
            }
            own.stuck_holder = own.stuck_holder.take().or(other.stuck_holder);
        });
        self
    }
}

fn merge_by<T, K: Ord>(items: Vec<T>, key_of: impl Fn(&T) -> K, merge: impl Fn(&mut T, T)) -> Vec<T> {
    let mut merged = BTreeMap::new();
    for item in items {
        match merged.entry(key_of(&item)) {
            Entry::Vacant(entry) => drop(entry.insert(item)),
            Entry::Occupied(entry) => merge(entry.into_mut(), item),
        }
    }
    merged.into_values().collect()
}

impl ApplicationActivity {
    pub(super) fn new(
        namespace: Option<&str>,
        name: &str,
        figures: Figures,
        clients: Vec<ClientVersion>,
    ) -> ApplicationActivity {
        ApplicationActivity {
            namespace: namespace.map(str::to_owned),
            name: name.to_owned(),
            refused: false,
            denial: figures.denial().cloned(),
            recent_calls: 0,
            busy_since_ms: None,
            longest_wait: longest(figures.hours.iter().filter_map(|hour| hour.waits.first().cloned())),
            longest_hold: longest(figures.hours.iter().filter_map(|hour| hour.holds.first().cloned())),
            clients,
            figures,
        }
    }

    /// Keeps only the hours' calls, which [`ActivityReport::merged`] needs.
    pub(super) fn drop_details(&mut self) {
        self.figures.recent_refusals.clear();
        self.figures.slow_waits.clear();
        for hour in &mut self.figures.hours {
            hour.waits.clear();
            hour.holds.clear();
        }
    }

    fn merge(&mut self, other: ApplicationActivity) {
        self.denial = self.denial.take().into_iter().chain(other.denial).max_by_key(|it| it.at_ms);
        self.longest_wait = longest(self.longest_wait.take().into_iter().chain(other.longest_wait));
        self.longest_hold = longest(self.longest_hold.take().into_iter().chain(other.longest_hold));
        clients::merge(&mut self.clients, other.clients);
        self.figures.merge(other.figures);
    }

    /// Sets the fields that depend on the figures of all members.
    fn conclude(&mut self, now_ms: u64) {
        let Figures { last_accepted_ms, last_denied_ms, hours, since_ms, .. } = &self.figures;
        // An application that went on working long after a denial has merely become idle since.
        let has_stopped = |denied_ms: u64| {
            last_accepted_ms.is_none_or(|at_ms| {
                at_ms + REFUSED_AFTER_MS <= now_ms && at_ms <= denied_ms + REFUSED_AFTER_MS
            })
        };
        self.refused = last_denied_ms.is_some_and(has_stopped);

        let calls_in = |number: u64| {
            let hour = hours.iter().find(|hour: &&Hour| hour.start_ms / HOUR_MS == number);
            hour.map_or(0, |hour| hour.calls.total())
        };
        let current = now_ms / HOUR_MS;
        let recent = [calls_in(current), calls_in(current.saturating_sub(1))];
        self.recent_calls = recent.iter().sum();
        let threshold = recent[0].max(recent[1]).div_ceil(2);
        if threshold > 0 {
            let earlier = (0..current).rev().take_while(|number| calls_in(*number) >= threshold);
            self.busy_since_ms = Some((earlier.last().unwrap_or(current) * HOUR_MS).max(*since_ms));
        }
    }
}

/// A pool of shards that needs attention.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TroubledShards {
    /// The pool's namespace.
    pub namespace: String,
    /// The pool's name.
    pub name: String,
    /// The number of its shards.
    pub slots: u32,
    /// The shards that have lacked an owner for several seconds.
    pub unowned: u32,
    /// The shards whose work has failed in the last five minutes.
    pub failing: u32,
    /// The lowest of those.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_failing: Option<FailingShard>,
    /// A holder that has not given up a shard for a minute, although the shard should move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_holder: Option<String>,
    /// Another worker's count. That worker gets no shard until those with the count `slots` have stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_slots: Option<u32>,
    /// A worker with that count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_holder: Option<String>,
    /// If the counts differ: a worker with the count `slots`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
    /// When a worker last polled.
    pub last_poll_ms: u64,
}

/// A shard whose work has failed.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FailingShard {
    /// The slot's number.
    pub slot: u32,
    /// Its worker.
    pub holder: String,
    /// The type of the error.
    pub error: String,
}
