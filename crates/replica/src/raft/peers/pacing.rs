//! Sends fewer, larger appends to a member that the quorum does not need.
//!
//! An append costs a member a wake-up and a sync, whatever its size. A member is *surplus* while
//! its acknowledgements arrive after the commit. It then gets at most one append in each
//! [`INTERVAL`], unless it must learn of a commit at once ([`CommitDemand`]).
//!
//! The member whose acknowledgement commits an entry is not surplus, so a quorum always gets the
//! next entry at once. If that member stalls, the commit is delayed by at most the interval, and
//! the two members swap roles.

use std::future::Future as _;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Poll, ready};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::async_runtime::AsyncRuntime;
use openraft::raft::AppendEntriesRequest;

use crate::commit_demand::CommitDemand;
use crate::raft::ENTRIES_MAX;
use crate::raft_types::Types;

type Append<R> = AppendEntriesRequest<Types<R>>;

/// The least time between two appends of entries to a surplus member.
const INTERVAL: Duration = Duration::from_millis(10);

/// Delays and merges the appends of `input` while `is_surplus` is set.
pub(super) fn pace<R: AsyncRuntime>(
    input: impl Stream<Item = Append<R>> + Unpin,
    member: u64,
    demand: &CommitDemand,
    is_surplus: &AtomicBool,
) -> impl Stream<Item = Append<R>> {
    let mut input = input.peekable();
    let mut held: Option<Append<R>> = None;
    // Ends an interval after the last entries were sent to a surplus member.
    let mut interval: Option<Pin<Box<R::Sleep>>> = None;
    let mut sent_commit = 0;
    futures_util::stream::poll_fn(move |cx| {
        if held.is_none() {
            held = ready!(input.poll_next_unpin(cx));
        }
        let has_entries = held.as_ref().is_some_and(|append| !append.entries.is_empty());
        let is_paced = has_entries && is_surplus.load(Ordering::Relaxed);
        if let Some(interval) = interval.as_mut().filter(|_| is_paced)
            && demand.poll_above(member, sent_commit, cx).is_pending()
        {
            ready!(interval.as_mut().poll(cx));
        }
        let Some(mut append) = held.take() else { return Poll::Ready(None) };
        while is_paced
            && let Poll::Ready(Some(next)) = Pin::new(&mut input).poll_peek(cx)
            && continues(&append, next)
            && let Poll::Ready(Some(next)) = input.poll_next_unpin(cx)
        {
            append.entries.extend(next.entries);
            append.leader_commit = next.leader_commit;
        }
        if has_entries {
            interval = is_paced.then(|| Box::pin(R::sleep(INTERVAL)));
        }
        sent_commit = append.leader_commit.map_or(0, |id| id.index);
        Poll::Ready(Some(append))
    })
}

/// Whether one append can replace both.
fn continues<R: AsyncRuntime>(append: &Append<R>, next: &Append<R>) -> bool {
    next.vote == append.vote
        && next.prev_log_id == append.entries.last().map(|entry| entry.log_id)
        && append.entries.len() + next.entries.len() <= ENTRIES_MAX as usize
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use openraft::EntryPayload;
    use openraft_rt_tokio::TokioRuntime;

    use super::*;
    use crate::raft_types::{Entry, Vote, log_id};

    /// The append of the entry `index`, after all earlier ones have committed.
    fn append(index: u64) -> Append<TokioRuntime> {
        let id = |index| log_id(crate::log::LogId { term: 1, index });
        let (entries, before) =
            (vec![Entry { log_id: id(index), payload: EntryPayload::Blank }], id(index - 1));
        Append { vote: Vote::new(1, 1), prev_log_id: Some(before), entries, leader_commit: Some(before) }
    }

    #[tokio::test(start_paused = true)]
    async fn surplus_member_gets_merged_appends() {
        let (demand, is_surplus) = (CommitDemand::default(), AtomicBool::new(false));
        let (input, appends) = futures_channel::mpsc::unbounded();
        let mut output = pace(appends, 2, &demand, &is_surplus);
        let mut sent = |new: &[u64]| {
            new.iter().for_each(|index| input.unbounded_send(append(*index)).unwrap());
            let append = output.next().now_or_never()??;
            let indexes: Vec<u64> = append.entries.iter().map(|entry| entry.log_id.index).collect();
            Some((indexes, append.leader_commit?.index))
        };
        assert_eq!((sent(&[1, 2]), sent(&[])), (Some((vec![1], 0)), Some((vec![2], 1))));
        is_surplus.store(true, Ordering::Relaxed);
        assert_eq!((sent(&[3]), sent(&[4])), (Some((vec![3], 2)), None));
        tokio::time::advance(INTERVAL).await;
        assert_eq!(sent(&[5, 7]), Some((vec![4, 5], 4)), "entry 7 does not follow entry 5");
        assert_eq!(sent(&[8]), None);
        demand.raise(7);
        assert_eq!(sent(&[]), Some((vec![7, 8], 7)));
        tokio::time::advance(INTERVAL).await;
        assert_eq!(sent(&[9]), Some((vec![9], 8)), "a lone entry does not wait");
    }
}
