//! A cluster with members of two versions. `./test` builds the previous version and passes its path
//! in `TENURE_PREVIOUS`. Without that variable, the test reports that it is skipped.

use std::path::{Path, PathBuf};

use client::{Acquire, Guard, Session};

use super::dev::{DevCluster, TENURE};
use super::{TTL, connect, is_extended};

/// The number of leases held throughout the test.
const LEASES: usize = 10;

#[tokio::test(flavor = "multi_thread")]
async fn rolling_upgrade_and_rollback_lose_no_lease() {
    let Some(previous) = std::env::var_os("TENURE_PREVIOUS").map(PathBuf::from) else {
        return println!("skipped: set TENURE_PREVIOUS to the binary of the previous version");
    };
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = DevCluster::start_as(&previous, folder.path(), &[]);
    let session = connect(&cluster).await;
    let mut guards = Vec::new();
    for n in 0..LEASES {
        let acquire = Acquire { ttl: TTL, ..Acquire::new(format!("db/{n}"), format!("h{n}")) };
        guards.push(session.hold(acquire).await.into_result().unwrap());
    }
    let current = Path::new(TENURE);
    let turns = [(1, current), (2, current), (3, current), (2, previous.as_path())];
    for (turn, (id, program)) in turns.into_iter().enumerate() {
        cluster.stop(id);
        all_are_extended(&session, &guards).await;
        cluster.start_by_hand_as(program, id);
        all_are_extended(&session, &guards).await;
        // New claims must work with either version as leader.
        let name = format!("new/{turn}");
        let claimed = cluster.done(&["claim", &name, "--holder", "h", "--ttl", "10m"]);
        let token = claimed.split('\t').next().unwrap();
        assert!(cluster.done(&["get", &name]).contains(&format!("\t{token}\th\t")));
    }
    let seen = cluster.done(&["list", "--prefix", "db/"]);
    for guard in &guards {
        assert!(seen.contains(&format!("\t{}\t", guard.token())), "the same grants as before: {seen}");
    }
}

async fn all_are_extended(session: &Session, guards: &[Guard]) {
    for guard in guards {
        is_extended(session, guard).await;
    }
}
