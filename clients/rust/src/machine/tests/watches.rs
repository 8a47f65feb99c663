//! Watches deliver each event once and in order, across reconnects.

use api::calls::{Call, Reply};
use api::wire::Code;

use super::rig::*;
use crate::machine::OpId;
use crate::machine::steps::{Input, Response};
use crate::{Error, Unavailable};

fn watching(revision: u64) -> Reply {
    Reply::Watching(api::wire::Watching { revision })
}

fn after(call: &Call) -> Option<u64> {
    let Call::Watch(watch) = call else { panic!("{call:?} is not a watch") };
    watch.after
}

// A watch that started at revision 10 on the first connection. Also returns its frame id.
fn begun(endpoints: usize) -> (Rig, OpId, u64) {
    let mut rig = Rig::connected(endpoints);
    rig.opens();
    let op = rig.ask(watch(None), 5_000);
    let (link, frame, call) = rig.sent_one();
    assert_eq!(after(&call), None);
    rig.answer(link, frame, watching(10));
    assert_eq!(rig.result(op), Some(Ok(Response::Reply(watching(10)))));
    (rig, op, frame)
}

#[test]
fn running_watch_delivers_in_order_without_a_deadline() {
    let (mut rig, op, frame) = begun(2);
    rig.push(1, frame, [11, 12]);
    assert!(rig.at(19_000).opens().is_empty() && rig.sent().is_empty());
    rig.push(1, frame, [13]);
    assert_eq!(rig.delivered(op), [11, 12, 13]);
    assert_eq!(rig.watch_over(op), None);
}

#[test]
fn watch_resumes_without_duplicates() {
    let (mut rig, op, frame) = begun(1);
    rig.push(1, frame, [11, 12]);
    rig.at(1_000).lose(1);
    rig.at(2_000).reopen();
    let (link, frame, call) = rig.sent_one();
    assert_eq!(after(&call), Some(12));
    rig.answer(link, frame, watching(12));
    rig.push(link, frame, [12, 13, 14]);
    assert_eq!(rig.delivered(op), [11, 12, 13, 14]);
    assert_eq!(rig.result(op), Some(Ok(Response::Reply(watching(10)))), "the start is reported only once");
}

#[test]
fn watch_without_events_resumes_from_its_start() {
    let (mut rig, _, _) = begun(1);
    rig.lose(1);
    rig.at(1_000).reopen();
    assert_eq!(after(&rig.sent_one().2), Some(10));
}

#[test]
fn events_on_a_replaced_connection_are_ignored() {
    let (mut rig, op, frame) = begun(2);
    rig.ask(claim(12_000), 8_000);
    rig.sent();
    rig.at(2_000).reopen();
    let sent = rig.sent();
    let (link, again, call) =
        sent.iter().find(|(_, _, call)| matches!(call, Call::Watch(_))).cloned().unwrap();
    assert_eq!(after(&call), Some(10));
    rig.push(1, frame, [11, 12]);
    assert!(rig.delivered(op).is_empty());
    rig.push(link, again, [11, 12]);
    rig.push(1, again, [13]);
    assert_eq!(rig.delivered(op), [11, 12]);
}

#[test]
fn compacted_ends_the_watch() {
    let (mut rig, op, _) = begun(1);
    rig.lose(1);
    rig.at(1_000).reopen();
    let (link, frame, _) = rig.sent_one();
    rig.answer(link, frame, no(Code::Compacted));
    assert!(matches!(rig.watch_over(op), Some(Error::Refused(problem)) if problem.code == Code::Compacted));
    assert!(rig.at(60_000).sent().is_empty());
}

#[test]
fn watch_fails_over_from_a_lagging_member() {
    let (mut rig, op, frame) = begun(2);
    rig.answer(1, frame, no(Code::Behind));
    rig.at(500).reopen();
    let (link, _, call) = rig.sent_one();
    assert!(link != 1 && after(&call) == Some(10));
    assert_eq!(rig.watch_over(op), None);
}

#[test]
fn failure_to_start_is_the_calls_outcome() {
    let mut rig = Rig::connected(1);
    let op = rig.ask(watch(Some(3)), 1_000);
    rig.sent_one();
    assert!(matches!(rig.at(1_000).unavailable(op), Unavailable::Unanswered { .. }));
    let op = rig.ask(watch(Some(3)), 1_000);
    let refused = rig.sent().into_iter().find(|(_, _, call)| matches!(call, Call::Watch(_))).unwrap();
    rig.answer(refused.0, refused.1, no(Code::IndexAhead));
    assert!(matches!(rig.failure(op), Error::Refused(problem) if problem.code == Code::IndexAhead));
    assert_eq!(rig.watch_over(op), None);
}

#[test]
fn abandoned_watch_is_cancelled() {
    let (mut rig, op, frame) = begun(1);
    rig.input(Input::Abandon { op });
    assert!(matches!(rig.sent_one().2, Call::Cancel(cancel) if cancel.id == frame));
    rig.push(1, frame, [11]);
    assert!(rig.delivered(op).is_empty() && rig.watch_over(op).is_none());
}

#[test]
fn close_ends_the_watch() {
    let (mut rig, op, _) = begun(1);
    rig.input(Input::Close);
    assert_eq!(rig.watch_over(op), Some(Error::Unavailable(Unavailable::Closed)));
}
