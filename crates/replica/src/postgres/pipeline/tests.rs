use std::sync::Arc;

use lease::Time;
use lease::batches::Batch;

use super::*;

fn id(index: u64) -> EntryId {
    EntryId { index, term: 3, leader: 1 }
}

fn at(millis: u64) -> Mono {
    Mono(millis * 1_000_000)
}

/// A pipeline after entry 10, and requests with `count` different batches.
fn with_batches(count: u64) -> (Pipeline, Requests) {
    let batch = |n| Arc::new(Batch::new(3, Time::from_nanos(n), 0, Vec::new()));
    let batches = (0..count).map(|n| (batch(n), oneshot::channel().0)).collect();
    (Pipeline::new(id(10), DatabaseIdentity::default(), at(0)), Requests { batches, ..Requests::default() })
}

fn send(pipeline: &mut Pipeline, requests: &mut Requests, millis: u64) -> Vec<Append> {
    std::iter::from_fn(|| pipeline.next_append(requests, at(millis))).collect()
}

fn log(ids: &[EntryId]) -> Vec<Entry> {
    ids.iter().map(|id| Entry { id: *id, body: Vec::new() }).collect()
}

#[test]
fn retry_sends_the_same_two_entries() {
    let (mut pipeline, mut requests) = with_batches(3);
    let sent = send(&mut pipeline, &mut requests, 0);
    assert!(sent.iter().map(Append::id).eq([id(11), id(12)]));
    pipeline.resend();
    assert_eq!(send(&mut pipeline, &mut requests, 10), sent);
}

#[test]
fn written_entry_is_confirmed_by_a_prompt_heartbeat() {
    let (mut pipeline, mut requests) = with_batches(1);
    send(&mut pipeline, &mut requests, 0);
    pipeline.mark_written(id(11));
    assert_eq!(send(&mut pipeline, &mut requests, 1).len(), 1);
    assert!(pipeline.confirm(id(12)).map(|slot| slot.reply.is_some()).eq([true, false]));
    assert_eq!(pipeline.next_entry_at(&requests), Some(at(251)));
}

#[test]
fn barrier_waits_for_an_entry_first_sent_after_it() {
    let (mut pipeline, mut requests) = with_batches(1);
    send(&mut pipeline, &mut requests, 0);
    requests.barriers.push(oneshot::channel().0);
    pipeline.resend();
    send(&mut pipeline, &mut requests, 10);
    assert!(pipeline.confirm(id(12)).map(|slot| slot.barriers.len()).eq([0, 1]));
    requests.barriers.push(oneshot::channel().0);
    assert_eq!(pipeline.next_entry_at(&requests), Some(at(12)));
}

#[test]
fn term_continues_only_on_a_log_of_its_own_entries() {
    let (mut pipeline, mut requests) = with_batches(2);
    let sent = send(&mut pipeline, &mut requests, 0);
    let foreign = |index| EntryId { leader: 2, ..id(index) };
    assert!(!pipeline.reconcile(&[]));
    assert!(!pipeline.reconcile(&log(&[foreign(10)])));
    assert!(!pipeline.reconcile(&log(&[id(10), foreign(11)])));
    assert!(!pipeline.reconcile(&log(&[id(10), id(11), id(12), foreign(13)])));
    assert!(pipeline.reconcile(&log(&[id(10), id(11)])));
    assert_eq!(send(&mut pipeline, &mut requests, 10), sent[1..]);
}

#[test]
fn no_entry_follows_the_end_of_the_term() {
    let (mut pipeline, mut requests) = with_batches(1);
    requests.transfer = Some(Transfer { successor: None });
    assert_eq!(send(&mut pipeline, &mut requests, 0).len(), 1);
    pipeline.mark_written(id(11));
    assert!(pipeline.is_end_written());
    assert_eq!(send(&mut pipeline, &mut requests, 500), []);
}
