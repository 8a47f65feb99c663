//! A running member's tests of itself: for `tenure doctor`, and for systemd's watchdog.
//!
//! Each member opens its own connection to each other member, so a firewall can block one direction
//! only. Two queries test both:
//!
//! ```text
//! this member ── Clock ────▶ other member                 outbound
//! this member ── CallBack ─▶ other member ── Clock ─▶ this member     inbound
//! ```

use std::sync::Arc;
use std::time::Duration;

use api::wire::Problem;
use futures_util::future::{OptionFuture, join_all};
use member::peers::QUERY_MARK;
use member::store::DatabaseProbe;
use os::clock::wall_seconds;
use replica::MemberView;
use replica::metrics::{BUCKET_BOUNDS, Distribution};

use super::Monitor;
use crate::diagnostics::{CertificateState, Diagnostics, PeerState, Reachability, millis_rounded_up};
use crate::metrics::{QueryError, SelfReport, Store};
use crate::service::peer_query::{PeerQuery, admit};

/// Shorter than the timeout of a query, so that the result of a `CallBack` query arrives in time.
const CALL_BACK_WITHIN: Duration = Duration::from_millis(700);

impl Monitor {
    /// Why this server's last check of its PostgreSQL store failed.
    pub(crate) fn store_error(&self) -> Option<database::Error> {
        self.database.as_ref()?.last_error()
    }

    /// Measures this member's machine and its connections. This needs no leader.
    ///
    /// # Errors
    /// `overloaded`.
    pub(crate) async fn diagnostics(&self) -> Result<Diagnostics, Problem> {
        let permit = admit(&self.service.peers.overviews)?;
        let (connections, thread_permit) = (self.resources.connections_configured, Arc::clone(&permit));
        let process = tokio::task::spawn_blocking(move || {
            // The thread outlives a cancelled request, and must still count against the limit.
            let _permit = thread_permit;
            Diagnostics::of_process(connections)
        });
        let sample = self.sample(0).await;
        let (me, uses_database) = (sample.status.member, sample.store == Store::Postgresql);
        let members = self.service.backend.members();
        let awaits_cluster = members.is_empty() && !uses_database;
        let others = members.into_iter().filter(|view| view.id != me);
        let syncs = if uses_database { &sample.replica.commit } else { &sample.replica.disk_sync };
        let (database, peers) = tokio::join!(
            OptionFuture::from(self.database.as_ref().map(DatabaseProbe::examine)),
            join_all(others.map(|view| self.test_peer(me, view)))
        );
        Ok(Diagnostics {
            member: Some(me.to_string()),
            uses_database,
            timing: Some(sample.timing()),
            database,
            sync_ms: percentile_99(syncs).map(millis_rounded_up),
            disk: sample.disk,
            certificates: sample.certificates.into_iter().map(CertificateState::of).collect(),
            awaits_cluster,
            peers,
            duplicate_members: sample.replica.duplicates.iter().map(u64::to_string).collect(),
            ..process.await.unwrap_or_default()
        })
    }

    async fn test_peer(&self, me: u64, view: MemberView) -> PeerState {
        let (clock, report) = tokio::join!(
            self.service.peers.query::<i64>(view.id, &PeerQuery::Clock),
            self.service.peers.query::<SelfReport>(view.id, &PeerQuery::Report)
        );
        let offset = clock.as_ref().ok().map(|theirs| theirs.saturating_sub(wall_seconds()));
        let untested = |why: &str| Reachability::Untested(why.to_owned());
        let inbound = match &clock {
            Err(QueryError::Unreachable(_)) => untested("this test needs the connection to that member"),
            _ => match self.service.peers.query(view.id, &PeerQuery::CallBack(me)).await {
                Ok(result) => result,
                Err(_) => untested("it did not run the test"),
            },
        };
        PeerState {
            id: view.id.to_string(),
            address: self.resources.address_overrides.get(&view.id).cloned().unwrap_or(view.address),
            outbound: reachability(clock),
            inbound,
            has_other_bindings: report
                .is_ok_and(|it| it.bindings != self.service.access_control.bindings.digest()),
            clock_offset_ms: offset.map(|seconds| seconds.saturating_mul(1_000)),
        }
    }

    /// Tests whether this member reaches `member`, which has asked for the test.
    pub(crate) async fn call_back(&self, member: u64) -> Reachability {
        let Ok(_permit) = admit(&self.service.peers.overviews) else {
            return Reachability::Untested("it is too busy".to_owned());
        };
        match tokio::time::timeout(CALL_BACK_WITHIN, self.service.peers.query(member, &PeerQuery::Clock))
            .await
        {
            Ok(result) => reachability(result),
            Err(_) => Reachability::Unreachable(format!("timed out after {CALL_BACK_WITHIN:?}")),
        }
    }

    /// Completes after the next turn of the replica's driver loop, and never if that loop hangs.
    pub(crate) async fn ping_driver(&self) {
        // No member has the id 0, so the driver rejects the frame without using the network. A read
        // would not test the driver, because admission control can answer it without the driver.
        drop(self.service.backend.ask(0, vec![QUERY_MARK], Duration::ZERO).await);
    }
}

fn reachability(clock: Result<i64, QueryError>) -> Reachability {
    match clock {
        Ok(_) => Reachability::Reachable,
        Err(QueryError::Unreachable(cause)) => Reachability::Unreachable(cause),
        Err(error @ QueryError::Unsupported) => Reachability::Unreachable(error.to_string()),
    }
}

/// The upper bound of the bucket with the 99th percentile, or the last bound if it is beyond that.
fn percentile_99(durations: &Distribution) -> Option<Duration> {
    let (total, mut seen) = (durations.count(), 0);
    let bucket = durations.buckets.iter().position(|count| {
        seen += count;
        seen > 0 && seen * 100 >= total * 99
    })?;
    BUCKET_BOUNDS.get(bucket).or(BUCKET_BOUNDS.last()).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentile_ignores_one_slow_sync_in_a_hundred() {
        let mut syncs = Distribution::default();
        assert_eq!(percentile_99(&syncs), None);
        (syncs.buckets[3], syncs.buckets[BUCKET_BOUNDS.len()]) = (99, 1);
        assert_eq!(percentile_99(&syncs), Some(BUCKET_BOUNDS[3]));
        syncs.buckets[3] = 98;
        assert_eq!(percentile_99(&syncs), BUCKET_BOUNDS.last().copied());
    }
}
