//! Tests one replica on a faulty disk: no acknowledged change is lost, and damaged data is
//! rejected.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::common::*;
use lease::batches::Command;
use lease::{Outcome, Token, Ttl};
use replica::log::{DiskOperation, UnsyncedChange};
use replica::{Answer, Clock, Options, Unavailable};

const SEGMENT: u64 = 16 * 1024;

fn small() -> Options {
    Options { segment_bytes: Some(SEGMENT), snapshot_log_bytes: 8 * 1024, ..options() }
}

fn begun() -> Options {
    Options { begun: true, ..small() }
}

/// The seeded random generator SplitMix64 (Steele, Lea and Flood, 2014).
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }
}

/// The acknowledged token of each lease; `None` after a release.
type ExpectedTokens = BTreeMap<String, Option<Token>>;

/// Claims or releases a random lease, and records the acknowledged result.
async fn work(
    handle: &replica::Handle,
    random: &mut Random,
    seq: &mut u64,
    acknowledged: &mut ExpectedTokens,
) {
    let name = format!("lease-{}", random.below(12));
    *seq += 1;
    match acknowledged.get(&name).copied().flatten() {
        Some(token) => {
            let answer = ask(handle, Command::Release { token }).await;
            assert!(
                matches!(answer, Answer::Decided { outcome: Outcome::Released { .. }, .. }),
                "{answer:?}"
            );
            acknowledged.insert(name, None);
        }
        None => {
            let granted = token(&ask(handle, claim(&name, "h", *seq, 3_600_000)).await);
            acknowledged.insert(name, Some(granted));
        }
    }
}

async fn assert_all_there(handle: &replica::Handle, acknowledged: &ExpectedTokens, seed: u64) {
    let acknowledged = acknowledged.clone();
    read(handle, move |table, _| {
        for (name, token) in &acknowledged {
            let held = table.get(&key(name)).and_then(|lease| lease.grant).map(|grant| grant.token);
            assert_eq!(held, *token, "{name} after the power cut, seed {seed}");
        }
    })
    .await;
}

#[tokio::test]
async fn a_power_cut_loses_nothing_acknowledged() {
    for seed in 0..40 {
        let mut random = Random(seed);
        let (mut disks, mut acknowledged, mut seq) = (Disks::default(), ExpectedTokens::new(), 0);
        let mut options = small();
        for _ in 0..4 {
            let member = disks.start(options).await.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            let handle = member.handle();
            assert_all_there(&handle, &acknowledged, seed).await;
            for _ in 0..random.below(150) {
                work(&handle, &mut random, &mut seq, &mut acknowledged).await;
            }
            // Copy the disks, keeping a random part of the unsynced data.
            let mut keep = |_: UnsyncedChange<'_>| random.below(2) == 0;
            let snapshots = disks.snapshots.power_cut(&mut keep);
            let log = disks.log.power_cut(&mut keep);
            member.stop().await;
            (disks, options) = (Disks { log, snapshots }, begun());
        }
    }
}

#[tokio::test]
async fn nothing_is_acknowledged_after_a_failed_sync() {
    let disks = Disks::default();
    let told = Arc::new(Mutex::new(String::new()));
    let on_fatal = {
        let told = Arc::clone(&told);
        Box::new(move |fatal: &io::Error| *told.lock().unwrap() = fatal.to_string())
    };
    let member = replica::start(small(), disks.parts(on_fatal)).await.unwrap();
    let handle = member.handle();
    token(&ask(&handle, claim("before", "h", 1, 3_600_000)).await);
    disks.log.set_hook(Arc::new(|act| match act {
        DiskOperation::Sync => Err(io::Error::other("the cable came off")),
        _ => Ok(()),
    }));
    // Both concurrent claims are answered.
    let answers = tokio::join!(
        ask_named(&handle, claim("during", "h", 2, 3_600_000), None, 500),
        ask_named(&handle, claim("at once", "h", 3, 3_600_000), None, 500)
    );
    assert!(matches!(answers, (Answer::Unknown, Answer::Unknown)), "they may be on the disk: {answers:?}");
    assert!(told.lock().unwrap().contains("the cable came off"), "{}", told.lock().unwrap());
    let answer = ask_named(&handle, claim("after", "h", 4, 3_600_000), None, 500).await;
    assert!(!matches!(answer, Answer::Decided { .. }), "{answer:?}");
    member.stop().await;
}

#[tokio::test]
async fn full_disk_is_reported_and_recovers_automatically() {
    let disks = Disks::default();
    // Disable snapshots, so that only the test frees space.
    let options = Options { snapshot_log_bytes: u64::MAX, ..small() };
    let member = disks.start(options).await.unwrap();
    let handle = member.handle();
    disks.log.set_room(Some(3 * SEGMENT));
    let mut acknowledged = ExpectedTokens::new();
    let (mut random, mut seq) = (Random(1), 0);
    // Claim until the disk is full. The last claim is rejected or unknown.
    let full = loop {
        seq += 1;
        let name = format!("lease-{seq}");
        match ask_named(&handle, claim(&name, "h", seq, 3_600_000), None, 300).await {
            Answer::Decided { outcome: Outcome::Granted(granted), .. } => {
                acknowledged.insert(name, Some(granted.token))
            }
            other => break other,
        };
        assert!(seq < 5_000, "the disk never got full");
    };
    assert!(matches!(full, Answer::Unknown | Answer::Unavailable(Unavailable::DiskFull)), "{full:?}");
    let answer = ask_named(&handle, claim("more", "h", seq + 1, 3_600_000), None, 300).await;
    assert_eq!(answer, Answer::Unavailable(Unavailable::DiskFull));
    assert_eq!(handle.status().trouble, Some(Unavailable::DiskFull));
    disks.log.set_room(None);
    // The log retries by itself every half second.
    let served = loop {
        match ask_named(&handle, claim("more", "h", seq + 2, 3_600_000), None, 5_000).await {
            Answer::Unavailable(Unavailable::DiskFull) => tokio::task::yield_now().await,
            other => break other,
        }
    };
    acknowledged.insert("more".to_owned(), Some(token(&served)));
    assert_all_there(&handle, &acknowledged, 0).await;
    work(&handle, &mut random, &mut seq, &mut acknowledged).await;
    member.stop().await;
    let member = disks.start(begun()).await.unwrap();
    assert_all_there(&member.handle(), &acknowledged, 0).await;
    member.stop().await;
}

#[tokio::test]
async fn snapshot_resumes_once_there_is_space() {
    let disks = Disks::default();
    let member = disks.start(small()).await.unwrap();
    let handle = member.handle();
    disks.snapshots.set_room(Some(100));
    let (mut acknowledged, mut random, mut seq) = (ExpectedTokens::new(), Random(5), 0);
    while handle.status().trouble != Some(Unavailable::DiskFull) {
        // Work until a snapshot is due. The log still has space, so every command succeeds.
        work(&handle, &mut random, &mut seq, &mut acknowledged).await;
        assert!(seq < 100_000, "no snapshot was due");
    }
    let left = replica::log::Disk::list(&disks.snapshots).unwrap();
    assert!(left.is_empty(), "a partial snapshot still uses space: {left:?}");
    disks.snapshots.set_room(None);
    while handle.status().trouble.is_some() {
        tokio::task::yield_now().await;
    }
    assert_all_there(&handle, &acknowledged, 5).await;
    member.stop().await;
    let member = disks.start(begun()).await.unwrap();
    assert_all_there(&member.handle(), &acknowledged, 5).await;
    member.stop().await;
}

#[tokio::test]
async fn snapshot_resumes_after_a_read_only_disk() {
    let disks = Disks::default();
    let member = disks.start(small()).await.unwrap();
    let handle = member.handle();
    disks.snapshots.set_hook(Arc::new(|act| match act {
        DiskOperation::Create => Err(io::ErrorKind::ReadOnlyFilesystem.into()),
        _ => Ok(()),
    }));
    let (mut acknowledged, mut random, mut seq) = (ExpectedTokens::new(), Random(6), 0);
    while handle.status().trouble != Some(Unavailable::DiskFull) {
        work(&handle, &mut random, &mut seq, &mut acknowledged).await;
        assert!(seq < 100_000, "no snapshot was due");
    }
    disks.snapshots.clear_hook();
    while handle.status().trouble.is_some() {
        tokio::task::yield_now().await;
    }
    assert_all_there(&handle, &acknowledged, 6).await;
    member.stop().await;
}

#[tokio::test]
async fn startup_syncs_the_folder_before_removing_an_old_snapshot() {
    let disks = Disks::default();
    let member = disks.start(small()).await.unwrap();
    let (mut acknowledged, mut random, mut seq) = (ExpectedTokens::new(), Random(7), 0);
    for _ in 0..400 {
        work(&member.handle(), &mut random, &mut seq, &mut acknowledged).await;
    }
    member.stop().await;
    // A kill between the rename and the folder sync leaves the older snapshot behind.
    let older = format!("snapshot-{:016x}-{:016x}", 0, 1);
    disks.snapshots.put(&older, Vec::new());
    let acts = Arc::new(Mutex::new(Vec::new()));
    let hook = Arc::clone(&acts);
    disks.snapshots.set_hook(Arc::new(move |act| {
        match act {
            DiskOperation::SyncFolder => hook.lock().unwrap().push("sync"),
            DiskOperation::Remove => hook.lock().unwrap().push("remove"),
            _ => {}
        }
        Ok(())
    }));
    let member = disks.start(begun()).await.unwrap();
    assert_eq!(acts.lock().unwrap()[..2], ["sync", "remove"]);
    assert_eq!(disks.snapshots.read(&older), None);
    member.stop().await;
}

#[tokio::test]
async fn snapshot_write_error_stops_the_member_without_loss() {
    let disks = Disks::default();
    let mut member = disks.start(small()).await.unwrap();
    let handle = member.handle();
    disks.snapshots.set_hook(Arc::new(|act| match act {
        DiskOperation::Write { .. } => Err(io::Error::other("the cable came off")),
        _ => Ok(()),
    }));
    let mut acknowledged = ExpectedTokens::new();
    for seq in 0.. {
        let name = format!("lease-{seq}");
        match ask(&handle, claim(&name, "h", seq, 3_600_000)).await {
            Answer::Decided { outcome: Outcome::Granted(granted), .. } => {
                acknowledged.insert(name, Some(granted.token));
            }
            // The last claim may or may not be in the log.
            Answer::Unknown | Answer::Unavailable(Unavailable::Stopping) => break,
            other => panic!("{other:?}"),
        }
        assert!(seq < 5_000, "the engine survived the failed snapshot");
    }
    member.ended().await;
    let answer = ask(&handle, claim("after", "h", 1, 3_600_000)).await;
    assert_eq!(answer, Answer::Unavailable(Unavailable::Stopping));
    member.stop().await;
    disks.snapshots.clear_hook();
    let member = disks.start(begun()).await.unwrap();
    assert_all_there(&member.handle(), &acknowledged, 0).await;
    member.stop().await;
}

// promise:no-early-expiry promise:late-expiry
#[tokio::test]
async fn stalled_disk_expires_no_lease_early() {
    let disks = Disks::default();
    let clock = Arc::new(JumpingClock::default());
    let parts = disks.parts(Box::new(|fatal| panic!("{fatal}")));
    let parts = replica::Parts { clock: Arc::clone(&clock) as Arc<dyn Clock>, ..parts };
    let member = replica::start(small(), parts).await.unwrap();
    let handle = member.handle();
    let granted = token(&ask(&handle, claim("a", "h", 1, 60_000)).await);
    let bystander = token(&ask(&handle, claim("b", "h", 2, 60_000)).await);
    let stalled = Arc::new(AtomicBool::new(true));
    let hook = Arc::clone(&stalled);
    disks.log.set_hook(Arc::new(move |_| {
        while hook.load(Ordering::Acquire) {
            std::thread::yield_now();
        }
        Ok(())
    }));
    // The extend times out in flight, so it may still be applied.
    let answer = ask_named(&handle, extend(granted, 60_000), None, 200).await;
    assert_eq!(answer, Answer::Unknown);
    // The stall lasts an hour, sixty times the ttl.
    clock.jump(Ttl::from_millis(3_600_000));
    stalled.store(false, Ordering::Release);
    // At most a second of the stall counts. Both grants survive, including the one that was not
    // extended.
    assert_eq!(token(&ask(&handle, extend(granted, 60_000)).await), granted);
    assert_eq!(token(&ask(&handle, extend(bystander, 60_000)).await), bystander);
    read(&handle, |table, _| assert_eq!(table.count(&lease::Filter::default()), 2)).await;
    let skipped = handle.status().lease_clock_skipped;
    assert!(skipped > Ttl::from_millis(3_590_000), "only {skipped} were skipped");
    member.stop().await;
}

#[tokio::test]
async fn damaged_snapshot_is_rejected_by_file_name() {
    let disks = Disks::default();
    let member = disks.start(small()).await.unwrap();
    let handle = member.handle();
    let (mut acknowledged, mut random, mut seq) = (ExpectedTokens::new(), Random(3), 0);
    for _ in 0..400 {
        work(&handle, &mut random, &mut seq, &mut acknowledged).await;
    }
    member.stop().await;
    let name = replica::log::Disk::list(&disks.snapshots).unwrap().pop().expect("a snapshot");
    let whole = disks.snapshots.read(&name).unwrap();
    // Flip one bit in each byte, rotating through the bits. Startup reads the snapshot first.
    for position in 0..whole.len() {
        let snapshots = disks.snapshots.fork();
        snapshots.damage(&name, |bytes| bytes[position] ^= 1 << (position % 8));
        let damaged = Disks { log: disks.log.fork(), snapshots };
        let error = damaged
            .start(begun())
            .await
            .err()
            .unwrap_or_else(|| panic!("byte {position} was accepted"))
            .to_string();
        assert!(error.contains(&name), "byte {position}: {error}");
    }
    for length in (0..whole.len()).step_by(7) {
        let snapshots = disks.snapshots.fork();
        snapshots.damage(&name, |bytes| bytes.truncate(length));
        let damaged = Disks { log: disks.log.fork(), snapshots };
        assert!(damaged.start(begun()).await.is_err(), "a snapshot of {length} bytes was accepted");
    }
}

#[tokio::test]
async fn a_log_without_its_snapshot_is_refused() {
    let disks = Disks::default();
    let member = disks.start(small()).await.unwrap();
    let (mut acknowledged, mut random, mut seq) = (ExpectedTokens::new(), Random(3), 0);
    // Write enough entries for the start of the log to be purged.
    for _ in 0..2_500 {
        work(&member.handle(), &mut random, &mut seq, &mut acknowledged).await;
    }
    member.stop().await;
    let bare = Disks { log: disks.log.fork(), ..Disks::default() };
    let error = bare.start(begun()).await.err().expect("it was accepted").to_string();
    assert!(error.contains("no snapshot"), "{error}");
}
