use lease::batches::{Batch, Command, Request};
use lease::keys::{KeyError, PutLease, Txn};
use lease::{CLUSTER_VERSION_KNOWN, Namespace, Outcome, Refusal, Table, Time};

use super::*;
use crate::call::tests::{OVERLOADED, call, decided};

/// A table in which contenders join and leave the queue `job`.
struct Queue(Table);

impl Queue {
    fn new() -> Queue {
        let mut queue = Queue(Table::new(1));
        queue.apply(Command::initialize(CLUSTER_VERSION_KNOWN, None));
        queue
    }

    fn apply(&mut self, command: Command) {
        let requests = vec![Request::new(None, command)];
        self.0.apply_batch(1, &Batch::new(1, Time::ZERO, 0, requests));
    }

    fn entries(&self) -> Vec<Arc<Entry>> {
        let read = txn(Branch { success: vec![range(&keys_of(b"job"))], ..Branch::default() });
        let branch = self.0.read_keys(&read).unwrap().branch;
        Contenders::of_last_range(Executed { revision: 0, branch, has_written: false }).entries
    }

    fn join(&mut self, key: &str) -> Place {
        let key: Bytes = key.as_bytes().into();
        let put = Operation::Put { key: key.clone(), value: Some(Bytes::default()), lease: PutLease::None };
        self.apply(Command::Txn(txn(Branch { success: vec![put], ..Branch::default() })));
        let entry = self.entries().into_iter().find(|entry| entry.key == key).unwrap();
        Place {
            queue: keys_of(b"job"),
            key,
            lease: 0,
            create_revision: entry.create_revision,
            joined: entry.mod_revision,
        }
    }

    /// Returns whether the key is gone.
    fn leave(&mut self, place: &Place) -> bool {
        self.apply(Command::Txn(txn(leave(place))));
        self.entries().iter().all(|entry| entry.key != place.key)
    }
}

fn txn(branch: Branch) -> Txn {
    Txn::new(Namespace::parse("etcd").unwrap(), branch).unwrap()
}

#[test]
fn abandoned_call_deletes_its_own_key() {
    let mut queue = Queue::new();
    let (first, second) = (queue.join("job/1"), queue.join("job/2"));
    assert!(queue.leave(&second));
    assert!(queue.leave(&first));
}

#[test]
fn abandoned_call_spares_the_lock_of_its_retry() {
    let mut queue = Queue::new();
    let (abandoned, _retry) = (queue.join("job/1"), queue.join("job/1"));
    assert!(!queue.leave(&abandoned));
}

#[test]
fn abandoned_retry_deletes_the_key_only_while_it_waits() {
    let mut queue = Queue::new();
    queue.join("job/1");
    queue.join("job/2");
    let (holding, waiting) = (queue.join("job/1"), queue.join("job/2"));
    assert!(!queue.leave(&holding));
    assert!(queue.leave(&waiting));
}

#[tokio::test(start_paused = true)]
async fn abandoned_call_repeats_its_delete_until_the_table_decides() {
    let decision = decided(Outcome::Refused(Refusal::Keys(KeyError::Full)));
    let call = call(&[OVERLOADED, replica::Answer::Unknown, decision]);
    leave_with_retries(&call, &Queue::new().join("job/1")).await;
    assert_eq!(call.port.service.writes.lock().unwrap().len(), 3);
}
