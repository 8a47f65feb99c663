//! The metrics of applications, elections and shards. A member's [rows](activity) limit their series.

use std::time::Duration;

use activity::{ApplicationActivity, TroubledShards};

use super::metric::Kind::{Counter, Gauge, Histogram};
use super::metric::{Metric, Series, Value};
use super::sample::Sample;

/// The most elections or pools that have a series of one metric.
const LEASES_MAX: usize = 100;

pub(super) const APPLICATIONS: &[Metric] = &[
    Counter.of(
        "tenure_application_calls_total",
        "An application's calls at this member. The kind is `claim`, `extend`, `release`, `read` or `other`.",
        |it| {
            by_application(it, |row| {
                let kinds = row.figures.calls.by_kind().into_iter();
                kinds.map(|(kind, count)| Series::new(count).label("kind", kind)).collect()
            })
        },
    ),
    Counter.of(
        "tenure_application_refusals_total",
        "Its error responses. A series appears with its first error, so a rate misses that burst.",
        |it| {
            by_application(it, |row| {
                let codes = row.figures.refusals.iter();
                codes.map(|(code, count)| Series::new(*count).label("code", code)).collect()
            })
        },
    ),
    Counter.of(
        "tenure_application_errors_total",
        "The sum of those for all codes. It starts at 0, with the application's first call.",
        |it| by_application(it, |row| vec![Series::new(row.figures.refusals.values().sum::<u64>())]),
    ),
    Histogram.of(
        "tenure_application_wait_seconds",
        "How long its acquires waited, without those of standbys and markers.",
        |it| by_application(it, |row| vec![Series::new(Value::Durations(row.figures.waits))]),
    ),
    Histogram.of(
        "tenure_application_hold_seconds",
        "How long its grants lasted, without those of standbys and markers.",
        |it| by_application(it, |row| vec![Series::new(Value::Durations(row.figures.holds))]),
    ),
    Gauge.of(
        "tenure_application_client_info",
        "Always 1. The labels name a client that it has used in the last two days.",
        |it| {
            by_application(it, |row| {
                let series = row.clients.iter().map(|client| {
                    let version = client.version.as_deref().unwrap_or_default();
                    Series::new(true).label("language", &client.language).label("version", version)
                });
                series.collect()
            })
        },
    ),
    Gauge.of(
        "tenure_application_idle_seconds",
        "Time since its last authorized call on a lease or on keys, other than a read, if it has made one.",
        |it| by_application(it, |row| age(it, row.figures.last_accepted_ms)),
    ),
    Gauge.of(
        "tenure_application_denial_age_seconds",
        "Time since a call on a lease or on keys was forbidden, or its token was refused. The series ends after a day.",
        |it| by_application(it, |row| age(it, row.figures.last_denied_ms)),
    ),
    Gauge.of(
        "tenure_election_unstable",
        "1 for an election whose leaders keep stopping. Other elections have no series.",
        |it| {
            let series = it.activity.unstable_elections.iter().take(LEASES_MAX).map(|election| {
                Series::new(true)
                    .label("lease_namespace", &election.last_term.namespace)
                    .label("lease_name", &election.last_term.name)
            });
            series.collect()
        },
    ),
    Gauge.of(
        "tenure_shards_unowned",
        "The shards of a pool that have no owner. Pools without any have no series.",
        |it| by_pool(it, |pool| pool.unowned),
    ),
    Gauge.of(
        "tenure_shards_failing",
        "The shards of a pool whose work has failed in the last five minutes. Pools without any have no series.",
        |it| by_pool(it, |pool| pool.failing),
    ),
];

fn by_pool(sample: &Sample, count: impl Fn(&TroubledShards) -> u32) -> Vec<Series> {
    let pools = sample.activity.troubled_shards.iter().filter(|pool| count(pool) > 0);
    let series = pools.take(LEASES_MAX).map(|pool| {
        let series = Series::new(u64::from(count(pool)));
        series.label("lease_namespace", &pool.namespace).label("lease_name", &pool.name)
    });
    series.collect()
}

fn by_application(sample: &Sample, read: impl Fn(&ApplicationActivity) -> Vec<Series>) -> Vec<Series> {
    let series = sample.activity.applications.iter().flat_map(|row| {
        let namespace = row.namespace.as_deref().unwrap_or_default();
        let label =
            move |it: Series| it.label("application_namespace", namespace).label("application", &row.name);
        read(row).into_iter().map(label)
    });
    series.collect()
}

fn age(sample: &Sample, at_ms: Option<u64>) -> Vec<Series> {
    let age = at_ms.map(|at_ms| Duration::from_millis(sample.activity.now_ms.saturating_sub(at_ms)));
    super::metric::optional(age)
}
