use openraft::EntryPayload;
use openraft_rt_tokio::TokioRuntime;

use super::*;
use crate::log::{Identity, MemoryDisk, Options, open};
use crate::raft_types::CommittedLeaderId;

const IDENTITY: Identity = Identity { cluster: 1, node: 4, group: 0 };

/// Opens the store on this disk, as a starting member does.
fn begin(disk: &MemoryDisk) -> (Store<TokioRuntime>, Log) {
    let (recovered, writer) = open(Arc::new(disk.clone()), IDENTITY, Options::default()).unwrap();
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
