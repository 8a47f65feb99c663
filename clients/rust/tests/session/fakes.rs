//! The fake lease of the test kit behaves like a real one.

use futures_util::FutureExt as _;
use tenure_client::testing::FakeLease;
use tenure_client::{Code, Error, Job};

#[tokio::test]
async fn fake_guard_records_its_value_and_release() {
    let lease = FakeLease::new("job", 7);
    let job = lease.occurrence("k");
    assert!(job.is_held() && job.token() == 7 && !lease.is_released());
    job.set_value("phase 2").await.unwrap();
    job.finish().await.unwrap();
    assert!(lease.is_released() && lease.value().as_deref() == Some("phase 2"));
}

#[tokio::test]
async fn fake_revoke_cancels_a_term_that_is_still_held() {
    let lease = FakeLease::new("leader", 7);
    let term = lease.term();
    assert!(term.cancelled().now_or_never().is_none());
    lease.revoke("drill");
    assert!(term.cancelled().now_or_never().is_some() && term.is_held());
    assert_eq!(term.until_ending().await.reason(), Some("drill"));
}

#[tokio::test]
async fn fake_loss_ends_a_set_of_leases() {
    let (a, b) = (FakeLease::new("a", 1), FakeLease::new("b", 2));
    let guards = FakeLease::guards(&[&a, &b]);
    assert!(guards.until_ending().now_or_never().is_none());
    b.lose();
    assert!(guards.until_ending().now_or_never().is_some() && guards.lost().await.token == 2);
    assert!(matches!(guards.release().await, Err(Error::Refused(problem)) if problem.code == Code::Lost));
    assert!(a.is_released() && !b.is_released());
}

#[tokio::test]
async fn fake_stands_for_a_shard_and_a_scheduled_run() {
    let at = std::time::UNIX_EPOCH + std::time::Duration::from_secs(60);
    for end in [FakeLease::lose, |lease: &FakeLease| lease.revoke("drill")] {
        let lease = FakeLease::new("outbox/3", 7);
        let shard = lease.shard(3);
        let run = lease.scheduled_run("1970-01-01T00:01", at);
        assert_eq!((shard.slot(), shard.token()), (3, 7));
        assert_eq!((run.key(), run.scheduled_at(), run.token()), ("1970-01-01T00:01", at, 7));
        assert!(!shard.is_cancelled() && run.cancelled().now_or_never().is_none());
        end(&lease);
        assert!(shard.is_cancelled() && run.cancelled().now_or_never().is_some());
    }
}

#[tokio::test]
async fn revoke_cancels_a_job() {
    for must_stop in [Job::is_cancelled, |job: &Job| job.ending().is_some()] {
        let lease = FakeLease::new("job", 7);
        let job = lease.occurrence("k");
        lease.revoke("drill");
        assert!(must_stop(&job) && job.is_held());
        assert!(matches!(job.finish().await, Err(Error::Refused(problem)) if problem.code == Code::Lost));
    }
}
