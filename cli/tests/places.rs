//! Waiters keep their places across clean stops and leadership transfers, with Raft.
// promise:waiting-in-order

use crate::common::places::{Cluster, leadership_transfer, release_before_the_return, rolling_restart};

#[test]
fn raft_keeps_the_order_through_a_rolling_restart() {
    rolling_restart(Cluster::raft());
}

#[test]
fn raft_awaits_the_waiter_of_a_stopped_member() {
    release_before_the_return(Cluster::raft());
}

#[test]
fn raft_keeps_an_absent_waiter_through_a_drain() {
    leadership_transfer(Cluster::raft());
}
