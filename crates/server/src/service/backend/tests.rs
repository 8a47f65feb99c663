//! Reads on a replica with a full disk.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::calls::{Call, Reply};
use api::wire::{Claim, Code, Get, Problem};
use auth::identity::Caller;
use openraft_rt_tokio::TokioRuntime;
use os::clock::MachineClock;
use replica::log::{MemoryDisk, UnprovableTail};
use replica::{BootstrapMode, NoNetwork, Options, Parts, Unavailable, Window};
use tokio::sync::oneshot;

use crate::service::Service;

struct World;

impl replica::World for World {
    type Runtime = TokioRuntime;
    type Network = NoNetwork;
}

async fn execute(service: &Service, call: Call) -> Reply {
    let (sender, receiver) = oneshot::channel();
    service.submit(&Caller::anyone(), call, sender);
    receiver.await.unwrap().reply(&mut || 0)
}

#[tokio::test]
async fn blocked_reads_report_the_full_disk() {
    let log = MemoryDisk::new();
    let options = Options {
        cluster: 7,
        member: 1,
        first: BootstrapMode::Alone,
        begun: false,
        unprovable_tail: UnprovableTail::Refuse,
        segment_bytes: Some(8 * 1024),
        window: Window::default(),
        snapshot_log_bytes: u64::MAX,
        commands: lease::QUEUE_MAX,
    };
    let parts = Parts::<World> {
        clock: Arc::new(MachineClock::start().unwrap()),
        log_disk: Arc::new(log.clone()),
        snapshot_disk: Arc::new(MemoryDisk::new()),
        network: NoNetwork,
        on_begun: Arc::new(|| Ok(())),
        on_fatal: Box::new(|fatal| panic!("{fatal}")),
    };
    let member = replica::start::<World>(options, parts).await.unwrap();
    let handle = member.handle();
    let service = Service::new(Arc::new(handle.clone()), 7, 1);
    log.set_room(Some(24 * 1024));
    let names = |name: u64| (String::from("n"), format!("lease-{name}"), String::from("h"));
    for name in 0.. {
        if handle.status().trouble == Some(Unavailable::DiskFull) {
            break;
        }
        let (namespace, name, holder) = names(name);
        let deadline_ms = Some(200);
        execute(&service, Call::Claim(Claim { namespace, name, holder, deadline_ms, ..Claim::default() }))
            .await;
    }
    // Reads succeed until a tick ahead of them blocks on the disk.
    loop {
        let (namespace, name, _) = names(0);
        let began = Instant::now();
        let read = execute(&service, Call::Get(Get { namespace, name, stale: false })).await;
        assert!(began.elapsed() < Duration::from_secs(4), "the client would have timed out");
        match read {
            Reply::Error(Problem { code: Code::DiskFull, .. }) => break,
            Reply::Lease(_) => {}
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(service.barrier().await.unwrap_err().code, Code::DiskFull, "a backup fails too");
    log.set_room(None);
    member.stop().await;
}
