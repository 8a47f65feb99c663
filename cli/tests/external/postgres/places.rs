//! Waiters keep their places across clean stops and leadership transfers, with PostgreSQL.

use support::Database;

use crate::common::places::{Cluster, leadership_transfer, release_before_the_return, rolling_restart};

#[test]
fn postgres_keeps_the_order_through_a_rolling_restart() {
    rolling_restart(Cluster::postgres(&Database::start().unwrap()));
}

#[test]
fn postgres_awaits_the_waiter_of_a_stopped_member() {
    release_before_the_return(Cluster::postgres(&Database::start().unwrap()));
}

#[test]
fn postgres_keeps_an_absent_waiter_through_a_drain() {
    leadership_transfer(Cluster::postgres(&Database::start().unwrap()));
}
