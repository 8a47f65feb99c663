//! Warns if a job runs with two units. `1h` and `24h` have the same key at midnight, so the marker
//! of the hourly run makes every machine skip the daily one.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::rules::Quoted;
use api::wire::{JOBS_CLUSTER_VERSION, ListJobs, Span, Welcome};

use crate::clock::millis;
use crate::{Acquire, Session, TimeUnit, warning};

/// How long the read of the reports may delay a skip.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Looks for another unit in the job's reports, after `key` was found done. Ignores failures.
pub(super) async fn warn_if_reported(
    session: &Session,
    welcome: &Welcome,
    job: &Acquire,
    unit: TimeUnit,
    key: &str,
) {
    // An old member could not parse the frame, and would fail the other calls in flight with it.
    if unit.is_local() || welcome.cluster_version.is_none_or(|version| version < JOBS_CLUSTER_VERSION) {
        return;
    }
    let list = ListJobs {
        namespace: Some(job.namespace.clone()),
        name: Some(job.name.clone()),
        ..ListJobs::default()
    };
    let Ok(Reply::Jobs(page)) = session.execute(Call::Jobs(list), TIMEOUT).await else { return };
    let mut attempts = page.jobs.iter().flat_map(|job| &job.attempts);
    if attempts.any(|attempt| unit.is_foreign_neighbour(key, &attempt.occurrence)) {
        warning::warn_once(&format!(
            "job {} in namespace {} is skipped, but `tenure jobs` shows that it also ran with another unit \
             than {}. Such a run may have marked this occurrence as done; use one unit for each name",
            Quoted(&job.name),
            Quoted(&job.namespace),
            Span(millis(unit.length()))
        ));
    }
}
