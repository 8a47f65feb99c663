//! The *projection*: a task on the leader that copies the held leases to the table `leaseholders`.
//!
//! ```text
//!   take over ──▶ write every lease ──▶ delete stale rows ──▶ follow events
//!       ▲         └───────────── comparison ────────────┘          │
//!       └──── new term, unexpected cursor, or events dropped ──────┘
//! ```
//!
//! Each write is a compare-and-set on a cursor in the database. The projection therefore notices
//! another writer, lost commits, and a write that committed although its response was lost. In each
//! case, it compares the whole table with the leases. This *comparison* proceeds in pages, and each
//! page also carries the newest events, so a long comparison does not hold them back.
//!
//! The replica never waits for the projection and queues nothing for it.

mod changes;
mod source;
mod target;

use std::time::Duration;

use lease::{Key, Revision};
use replica::Handle;
use tokio::time::{Instant, sleep, sleep_until};

use crate::about::{Owner, Purpose};
use crate::error::{Error, ErrorKind};
use crate::setup::{IfEmpty, prepare};
use crate::url::Url;
use changes::{Changes, Charset, RowKey};
use source::{PAGE, Source};
use target::{Cursor, Target};

/// The shortest time between two writes.
const WRITE_INTERVAL: Duration = Duration::from_millis(20);
/// How often an idle projection checks that the database still has its last write.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failure. It also lets a deposed leader learn of its successor before it would
/// take the table back.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often a follower checks whether it leads.
const FOLLOWER_PAUSE: Duration = Duration::from_millis(100);

/// Checks that the Raft cluster `cluster` can mirror into the URL's schema, and creates the schema
/// if necessary.
///
/// # Errors
/// As for `Postgres::open`.
pub async fn check_mirror(url: &Url, cluster: u128) -> Result<(), Error> {
    prepare(url, Purpose::Mirror, Some(cluster), IfEmpty::Create).await.map(drop)
}

/// Keeps `leaseholders` up to date while its replica leads. Every server runs one.
pub struct Projection {
    handle: Handle,
    target: Target,
    /// The state after the last write. `None` if the table's contents are unknown.
    progress: Option<Progress>,
    /// The last negative cursor. No cursor is used twice, so an abandoned write cannot succeed
    /// later.
    marker: i64,
}

#[derive(Clone)]
struct Progress {
    phase: Phase,
    /// The last event that was written, or the revision at which the comparison began.
    revision: Revision,
    cursor: Cursor,
    /// When the database last had `cursor`.
    confirmed_at: Instant,
    charset: Charset,
}

#[derive(Clone, PartialEq, Eq)]
enum Phase {
    WriteLeases { after: Option<Key> },
    DeleteStale { after: Option<RowKey> },
    Follow,
}

impl Projection {
    /// The projection of the cluster `cluster`, whose log is in the URL's schema.
    pub fn for_store(url: Url, cluster: u128, handle: Handle) -> Projection {
        Projection::new(Target::new(url, Owner { cluster, purpose: Purpose::Store }), handle)
    }

    /// The projection of the Raft cluster `cluster`. It creates the schema if necessary.
    pub fn mirror(url: Url, cluster: u128, handle: Handle) -> Projection {
        Projection::new(Target::new(url, Owner { cluster, purpose: Purpose::Mirror }), handle)
    }

    fn new(target: Target, handle: Handle) -> Projection {
        Projection { handle, target, progress: None, marker: 0 }
    }

    /// Runs until it is dropped. Failures are retried, and logged when their kind changes.
    pub async fn run(mut self) {
        let mut failure = None;
        loop {
            let (start, status) = (Instant::now(), self.handle.status());
            if !status.leads {
                sleep(FOLLOWER_PAUSE).await;
                continue;
            }
            match self.step(status.term).await {
                Ok(Some(progress)) => {
                    if progress.phase == Phase::Follow && failure.take().is_some() {
                        tracing::info!("updates of the table leaseholders have resumed");
                    }
                    // During a comparison, pause for as long as the work took, so that the database
                    // has capacity for log appends.
                    let rest = if progress.phase == Phase::Follow { Duration::ZERO } else { start.elapsed() };
                    self.progress = Some(progress);
                    sleep_until((start + WRITE_INTERVAL).max(Instant::now() + rest)).await;
                    continue;
                }
                Ok(None) => self.progress = None,
                Err(error) => {
                    if failure.replace(error.kind()) != Some(error.kind()) {
                        tracing::warn!(%error, "the table leaseholders could not be updated; retrying");
                    }
                    if error.kind() == ErrorKind::NoSchema {
                        self.progress = None;
                    }
                }
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Makes at most one write. Returns `None` if a new comparison is necessary.
    async fn step(&mut self, term: u64) -> Result<Option<Progress>, Error> {
        let Some(last) = self.progress.clone().filter(|last| last.cursor.term == term) else {
            return self.take_over(term).await.map(Some);
        };
        let marker = self.next_marker();
        let mut source = Source { handle: &self.handle, charset: last.charset, changes: Changes::new() };
        let phase = self.compare_page(&last.phase, &mut source).await?;
        let Some(revision) = source.add_events(last.revision).await else { return Ok(None) };
        let cursor =
            Cursor { revision: if phase == Phase::Follow { revision.0.cast_signed() } else { marker }, term };
        let is_confirmed = if cursor != last.cursor {
            self.target.write(last.cursor, cursor.revision, &source.changes, last.charset).await?
        } else if last.confirmed_at.elapsed() >= CHECK_INTERVAL {
            self.target.is_at(cursor).await?
        } else {
            return Ok(Some(last));
        };
        Ok(is_confirmed.then(|| Progress {
            phase,
            revision,
            cursor,
            confirmed_at: Instant::now(),
            charset: last.charset,
        }))
    }

    async fn take_over(&mut self, term: u64) -> Result<Progress, Error> {
        let cursor = Cursor { revision: self.next_marker(), term };
        let charset = self.target.take_over(cursor).await?;
        let revision = self.handle.peek(|table, _| table.revision());
        Ok(Progress {
            phase: Phase::WriteLeases { after: None },
            revision,
            cursor,
            confirmed_at: Instant::now(),
            charset,
        })
    }

    /// Adds the next page of a comparison to `source`, and returns the phase after it.
    async fn compare_page(&self, phase: &Phase, source: &mut Source<'_>) -> Result<Phase, Error> {
        Ok(match phase {
            Phase::WriteLeases { after } => match source.add_leases(after.clone()).await {
                None => Phase::DeleteStale { after: None },
                after => Phase::WriteLeases { after },
            },
            Phase::DeleteStale { after } => {
                let rows = self.target.rows(after.as_ref(), PAGE).await?;
                source.add_stale(&rows).await;
                match rows.get(PAGE - 1) {
                    Some((last, _)) => Phase::DeleteStale { after: Some(last.clone()) },
                    None => Phase::Follow,
                }
            }
            Phase::Follow => Phase::Follow,
        })
    }

    fn next_marker(&mut self) -> i64 {
        self.marker -= 1;
        self.marker
    }
}
