//! Scenarios for both stores, in which waiters must keep their places.

mod cluster;
mod waiter;

pub(crate) use cluster::Cluster;
use serde_json::{Value, json};
use support::{token, until};
use waiter::Waiter;

/// Claims the lease `a` for the length of a test. Returns the body of its release.
fn hold(cluster: &Cluster, seq: u64) -> Value {
    let claim =
        json!({"name": "a", "holder": "h", "instance": "99", "seq": seq.to_string(), "ttl_ms": 600_000});
    let token = token(&cluster.post(cluster.leader(), "/v1/claim", &claim).json());
    json!({"name": "a", "token": token, "instance": "99"})
}

/// Stops a member, and reads the responses with which it sends its waiters away.
fn stop(cluster: &mut Cluster, member: usize, waiters: &mut [Waiter]) {
    std::thread::scope(|scope| {
        scope.spawn(|| cluster.stop(member));
        for waiter in waiters.iter_mut().filter(|waiter| waiter.member == member) {
            let response = waiter.response();
            assert!(response["error"].is_object(), "{response}");
        }
    });
}

fn assert_served_in_order(cluster: &Cluster, waiters: &mut [Waiter]) {
    let tokens: Vec<u64> = waiters.iter_mut().map(|waiter| waiter.take_turn(cluster)).collect();
    assert!(tokens.is_sorted(), "the waiters got the tokens {tokens:?}");
}

/// Restarts every member, the leader first. The waiters of a stopped member return in reverse order.
pub(crate) fn rolling_restart(mut cluster: Cluster) {
    let (release, first) = (hold(&cluster, 1), cluster.leader());
    let members = [0, 0, 1, 1, 2, 2].map(|offset| (first + offset) % 3);
    let mut waiters: Vec<_> =
        (1..).zip(members).map(|(n, member)| Waiter::join(&cluster, n, member)).collect();
    for member in (first..first + 3).map(|member| member % 3) {
        // One waiter of another member is absent during the stop.
        let absent = waiters.iter().position(|waiter| waiter.member != member);
        if let Some(absent) = absent {
            waiters[absent].close(&cluster);
        }
        stop(&mut cluster, member, &mut waiters);
        for (at, waiter) in waiters.iter_mut().enumerate().rev() {
            if waiter.member == member || Some(at) == absent {
                waiter.acquire(&cluster, (member + 2) % 3);
            }
        }
        waiters.iter().for_each(|waiter| waiter.until_listed(&cluster, true));
        cluster.start(member);
    }
    cluster.post(first, "/v1/release", &release);
    assert_served_in_order(&cluster, &mut waiters);
}

/// Frees the lease while its first waiter is on the way from a stopped follower, and then from a
/// stopped leader.
pub(crate) fn release_before_the_return(mut cluster: Cluster) {
    for (offset, number) in [(1, 1), (0, 4)] {
        let (release, leader) = (hold(&cluster, number), cluster.leader());
        let (stopped, other) = ((leader + offset) % 3, (leader + 2) % 3);
        let mut waiters =
            [Waiter::join(&cluster, number, stopped), Waiter::join(&cluster, number + 1, other)];
        stop(&mut cluster, stopped, &mut waiters);
        cluster.post(other, "/v1/release", &release);
        // A new leader serves this acquire after its grace, when it could serve the second waiter.
        let free = json!({"name": format!("free/{number}"), "holder": "h"});
        assert_eq!(cluster.post(other, "/v1/acquire", &free).status, 200);
        waiters[0].acquire(&cluster, other);
        assert_served_in_order(&cluster, &mut waiters);
        cluster.start(stopped);
    }
}

/// Drains the leader while the first waiter is absent.
pub(crate) fn leadership_transfer(cluster: Cluster) {
    let (release, leader) = (hold(&cluster, 1), cluster.leader());
    let follower = (leader + 1) % 3;
    let mut waiters = [Waiter::join(&cluster, 2, follower), Waiter::join(&cluster, 4, follower)];
    waiters[0].close(&cluster);
    cluster.drain(leader);
    until("another member leads", || cluster.leader() != leader);
    waiters[0].acquire(&cluster, follower);
    waiters.iter().for_each(|waiter| waiter.until_listed(&cluster, true));
    cluster.post(follower, "/v1/release", &release);
    assert_served_in_order(&cluster, &mut waiters);
}
