//! A scenario of the PostgreSQL store, in which a follower learns of a new term before its leader.
//!
//! The follower hands over the places of a stopped leader at once, and is refused. It must not keep
//! them for the term after: a waiter that has cancelled meanwhile would get its place back.

use lease::batches::Command;
use lease::{Claim, DEADLINE_DEFAULT, Instance, Seq, Ttl};
use replica::MemberChange;

use super::conditions::{expect, new_cluster, require};
use super::database::DATABASE_HOST;
use super::executor::sleep;
use super::{ClusterGuard, Store, checker, requests};
use crate::front_end::{self, Leases};
use crate::rng::{MILLI, SECOND};

/// Longer than all steps together.
pub(super) const END: u64 = 60 * SECOND;
/// Time for a request to take effect, even if a partition has just delayed it.
const SETTLE: u64 = 300 * MILLI;
const SETUP: &str = "the handover comes early";

pub(super) async fn run() {
    let cluster = new_cluster(Store::Postgres, 3);
    let _over = ClusterGuard(cluster.clone());
    checker::record_disruption(END);
    let ids = cluster.ids();
    let (Some(database), &[old, new, follower]) = (&cluster.database, &ids[..]) else {
        unreachable!("the cluster has a database and three servers")
    };
    for id in [old, new, follower] {
        cluster.start(id);
        sleep(2 * SECOND).await;
    }
    let [Some((_, at_old)), Some((_, at_new)), Some((_, at_follower))] =
        [old, new, follower].map(|id| cluster.handle_of(id))
    else {
        unreachable!("no fault has stopped a server")
    };
    let cut_only = |links: &[(u64, u64)]| {
        cluster.network.heal();
        links.iter().for_each(|(from, to)| cluster.network.cut(*from, *to));
    };
    let key = Leases::new().other_key("awaited");
    let claim = |holder: &str, seq: u64| Claim {
        key: key.clone(),
        holder: front_end::holder(holder),
        instance: Instance(1),
        seq: Seq(seq),
        ttl: Ttl::from_millis(60_000),
        value: None,
        options: lease::GrantOptions::default(),
    };
    requests::propose(&at_old, Command::Claim(claim("holder", 1)), DEADLINE_DEFAULT).await;
    let acquire = at_old.acquire(claim("waiter", 1), Box::new(drop));
    sleep(SETTLE).await;
    at_old.leave(acquire);

    // The leader stops, and sends the waiter's place to both other servers.
    let term = at_old.status().term;
    cut_only(&[(new, DATABASE_HOST), (follower, DATABASE_HOST)]);
    cluster.stop_server(old);
    expect(SETUP, SECOND, || cluster.handle_of(old).is_none()).await;
    // The next term's first entry commits, but the response to its writer is delayed.
    database.state().faults.disk_stalled_until = END;
    cut_only(&[(old, DATABASE_HOST), (follower, DATABASE_HOST)]);
    sleep(SETTLE).await;
    cut_only(&[(old, DATABASE_HOST), (DATABASE_HOST, new)]);
    database.state().faults.disk_stalled_until = 0;
    expect(SETUP, SECOND, || at_follower.status().term > term).await;
    sleep(50 * MILLI).await;
    let places = || at_follower.waiters(&key, 1).1;
    require(SETUP, places() == 1 && !at_new.status().leads, || format!("{} places", places()));
    cut_only(&[(old, DATABASE_HOST)]);
    expect(SETUP, SECOND, || cluster.leader() == Some(new)).await;

    let acquire = at_new.acquire(claim("waiter", 2), Box::new(drop));
    sleep(SETTLE).await;
    at_new.give_up(acquire);
    let transfer = MemberChange::Lead(Some(at_follower.status().member));
    at_new.change_members(transfer, DEADLINE_DEFAULT, Box::new(drop));
    expect(SETUP, 2 * SECOND, || at_follower.status().leads).await;
    sleep(SETTLE).await;
    require("a cancel ends the place", places() == 0, || "the next leader has it again".to_owned());
    checker::close();
    std::future::pending::<()>().await;
}
