//! Checks that holders keep their leases through a change of the cluster.

use std::time::Duration;

use tenure_client::Guard;

/// Waits for the next successful extend of every lease, and panics if a lease is lost. This needs
/// no timeout, because a lease without an extend is lost within its ttl.
pub(crate) async fn wait_for_extends(guards: &[Guard]) {
    let before: Vec<_> = guards.iter().map(Guard::safe_until).collect();
    for (guard, before) in guards.iter().zip(before) {
        while guard.is_held() && guard.safe_until() == before {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        assert!(guard.is_held(), "lost: {:?}", guard.ending());
    }
}
