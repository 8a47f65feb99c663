use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::FutureExt as _;
use lease::batches::{Batch, Command, Request};
use lease::{Time, Token};
use openraft::EntryPayload;
use openraft::storage::RaftLogStorageExt as _;
use openraft_rt_tokio::TokioRuntime;

use super::*;
use crate::log::{Disk, DiskOperation, Identity, MemoryDisk, Options, SEGMENT_BYTES_MIN, open};
use crate::raft_types::{CommittedLeaderId, Data};

const IDENTITY: Identity = Identity { cluster: 1, node: 4, group: 0 };

/// Opens the store on this disk, as a starting member does.
fn begin(disk: &MemoryDisk) -> (Store<TokioRuntime>, Log) {
    let options = Options { segment_bytes: SEGMENT_BYTES_MIN, ..Options::default() };
    let (recovered, writer) = open(Arc::new(disk.clone()), IDENTITY, options).unwrap();
    let log = Log::start(writer, Box::new(|fatal| panic!("{fatal:?}"))).unwrap();
    (Store::new(log.clone(), recovered, Arc::default()).unwrap(), log)
}

fn id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term), index)
}

fn blank(term: u64, index: u64) -> Record {
    let payload = LogPayload { payload: EntryPayload::Blank, written: Arc::default() };
    Record::Entry { id: record_id(id(term, index)), payload: Arc::new(payload) }
}

/// Writes entries 0 to 5 of term 15, committed up to 3, and the unreplicated entries 6 and 7 of
/// term 16.
async fn led_alone(disk: &MemoryDisk) {
    let (store, log) = begin(disk);
    for record in (0..6).map(|index| blank(15, index)).chain([6, 7].map(|index| blank(16, index))) {
        store.write(record).await.unwrap();
    }
    store.write(Record::Committed(record_id(id(15, 3)))).await.unwrap();
    log.stop();
}

async fn state(store: &mut Store<TokioRuntime>) -> (Option<LogId>, Option<LogId>) {
    let state = store.get_log_state().await.unwrap();
    (state.last_purged_log_id, state.last_log_id)
}

#[tokio::test]
async fn entries_conflicting_with_a_snapshot_are_discarded() {
    let disk = MemoryDisk::new();
    led_alone(&disk).await;
    let (mut store, log) = begin(&disk);
    store.discard_conflicts(id(17, 6)).await.unwrap();
    assert_eq!(state(&mut store).await, (Some(id(17, 6)), Some(id(17, 6))));
    assert_eq!(store.try_get_log_entries(..).await.unwrap(), []);
    log.stop();
    // The change is durable: the next entry follows the snapshot.
    let (mut store, log) = begin(&disk);
    assert_eq!(state(&mut store).await, (Some(id(17, 6)), Some(id(17, 6))));
    store.write(blank(17, 7)).await.unwrap();
    log.stop();
}

#[tokio::test]
async fn log_without_a_conflict_is_kept() {
    let disk = MemoryDisk::new();
    led_alone(&disk).await;
    let (mut store, log) = begin(&disk);
    // These snapshots end at an uncommitted entry of the same or a newer term, or beyond the log.
    for snapshot in [id(16, 6), id(15, 5), id(15, 6), id(17, 8), id(17, 200)] {
        store.discard_conflicts(snapshot).await.unwrap();
        assert_eq!(state(&mut store).await, (None, Some(id(16, 7))), "{snapshot}");
    }
    // A snapshot cannot override a committed entry.
    store.discard_conflicts(id(17, 3)).await.unwrap();
    assert_eq!(state(&mut store).await, (None, Some(id(16, 7))));
    log.stop();
}

/// Entries of equal size and different contents, with `commands` commands each.
fn entries(term: u64, indexes: Range<u64>, commands: usize) -> Vec<Entry> {
    let entry = |index| {
        let request = Request::new(None, Command::Release { token: Token::from_u64(index) });
        let batch = Batch::new(term, Time::ZERO, 0, vec![request; commands]);
        Entry { log_id: id(term, index), payload: EntryPayload::Normal(Data(Arc::new(batch))) }
    };
    indexes.map(entry).collect()
}

async fn append(store: &mut Store<TokioRuntime>, entries: &[Entry]) {
    for group in entries.chunks(7) {
        store.blocking_append(group.to_vec()).await.unwrap();
    }
}

/// A log of 200 entries in several segments.
async fn filled(disk: &MemoryDisk) -> (Store<TokioRuntime>, Log, Vec<Entry>) {
    let ((mut store, log), all) = (begin(disk), entries(1, 0..200, 1));
    append(&mut store, &all).await;
    (store, log, all)
}

fn in_memory(store: &Store<TokioRuntime>) -> usize {
    store.memory().select(&(0..u64::MAX), usize::MAX).recent.len()
}

#[tokio::test]
async fn only_recent_and_unsynced_entries_stay_in_memory() {
    let (mut store, log, _) = filled(&MemoryDisk::new()).await;
    assert_eq!(in_memory(&store), 64);
    // These were all unsynced when the last one was added.
    store.blocking_append(entries(1, 200..300, 1)).await.unwrap();
    assert_eq!(in_memory(&store), 100);
    append(&mut store, &entries(1, 300..320, lease::BATCH_COMMANDS_MAX)).await;
    assert_eq!(in_memory(&store), 16);
    log.stop();
}

#[tokio::test]
async fn reads_follow_purge_truncation_and_restart() {
    for (first, end) in [(1, 1), (3, 100), (3, 170), (136, 137), (150, 200), (200, 200)] {
        let disk = MemoryDisk::new();
        let (mut store, log, all) = filled(&disk).await;
        store.purge(id(1, first - 1)).await.unwrap();
        store.truncate_after(Some(id(1, end - 1))).await.unwrap();
        assert_eq!(state(&mut store).await.1, Some(id(1, end - 1)));
        // The commit mark shares a batch with the next entries.
        store.save_committed(Some(id(1, end - 1))).await.unwrap();
        let newer = entries(2, end..end + 80, 2);
        append(&mut store, &newer).await;
        let expected = [&all[first as usize..end as usize], &newer].concat();
        assert_eq!(store.try_get_log_entries(..).await.unwrap(), expected);
        log.stop();
        let (mut store, log) = begin(&disk);
        assert_eq!(store.try_get_log_entries(..).await.unwrap(), expected);
        log.stop();
    }
}

#[tokio::test]
async fn limited_read_is_bounded_and_never_empty() {
    let (store, log, all) = filled(&MemoryDisk::new()).await;
    let size = store.memory().select(&(0..1), 0).stored[0].location.bytes();
    // Entries from 136 on are in memory, and do not count.
    for (indexes, bytes_max, expected) in [
        (3..200, 0, 3..4),
        (3..200, 4 * size, 3..7),
        (3..5, 4 * size, 3..5),
        (134..900, 2 * size, 134..200),
        (150..160, 0, 150..160),
    ] {
        assert_eq!(store.read(indexes, bytes_max).await.unwrap(), all[expected]);
    }
    log.stop();
}

#[tokio::test]
async fn damaged_entry_is_refused_with_its_file() {
    let disk = MemoryDisk::new();
    let (mut store, log, _) = filled(&disk).await;
    let name = disk.list().unwrap().remove(0);
    disk.damage(&name, |bytes| bytes[2_000..2_200].fill(0xff));
    let error = store.try_get_log_entries(..).await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    assert!(error.to_string().contains(&name), "{error}");
    log.stop();
}

#[tokio::test]
async fn failed_read_of_purged_entries_returns_the_remaining_ones() {
    let disk = MemoryDisk::new();
    let (store, log, all) = filled(&disk).await;
    let mut read = Box::pin(store.read(0..200, usize::MAX));
    // The disk is locked during this closure, so the read has begun, and finds an empty file.
    disk.damage(&disk.list().unwrap()[0], |bytes| {
        assert!(read.as_mut().now_or_never().is_none());
        bytes.clear();
    });
    store.clone().purge(id(1, 99)).await.unwrap();
    assert_eq!(read.await.unwrap(), all[100..]);
    log.stop();
}

#[tokio::test]
async fn read_is_retried_while_descriptors_are_exhausted() {
    let disk = MemoryDisk::new();
    let (mut store, log, all) = filled(&disk).await;
    let opens = AtomicU64::new(0);
    disk.set_hook(Arc::new(move |operation| {
        if operation == DiskOperation::OpenReadOnly && opens.fetch_add(1, Ordering::Relaxed) < 2 {
            return Err(nix::errno::Errno::EMFILE.into());
        }
        Ok(())
    }));
    assert_eq!(store.try_get_log_entries(..).await.unwrap(), all);
    log.stop();
}
