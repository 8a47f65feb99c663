//! Sends numbered commands, each exactly once, so that the checker can compare their responses with
//! the log. The commands of clients cannot show a duplicate, because clients retry.

use lease::Ttl;
use replica::Answer;

use super::cluster::Cluster;
use super::executor::{sleep, spawn_in, with_rng};
use super::{checker, requests};
use crate::front_end::Leases;
use crate::invariants::AtMostOnce;

pub(crate) async fn run(cluster: Cluster) {
    let key = Leases::new().other_key("attempts");
    let interval_ms = with_rng(|it| it.pick(&[150, 400, 3_000]));
    for number in 0..u64::MAX {
        sleep(with_rng(|it| it.millis(1, interval_ms))).await;
        let ids = cluster.ids();
        let Some((_, handle)) = cluster.handle_of(with_rng(|it| it.pick(&ids))) else { continue };
        let deadline = Ttl::from_millis(with_rng(|it| it.pick(&[200, 1_000, 5_000])));
        let response = requests::propose(&handle, AtMostOnce::command(&key, number), deadline);
        spawn_in(0, async move {
            match response.await {
                Some(Answer::Unavailable(_) | Answer::NotBegun(_)) => checker::postgres::rejected(number),
                Some(answer) => checker::postgres::answered(&answer),
                None => {}
            }
        });
    }
}
