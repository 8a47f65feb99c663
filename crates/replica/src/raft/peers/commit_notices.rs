//! Holds back *commit notices*: appends that carry only a new commit index.
//!
//! openraft sends one after each commit, which doubles the messages and wake-ups of an entry. A
//! notice is sent only on [`CommitDemand`]. Otherwise the next append replaces it. Heartbeats carry
//! the commit index too, so no timer is needed.

use std::task::{Poll, ready};

use futures_util::{Stream, StreamExt as _};
use openraft::async_runtime::AsyncRuntime;
use openraft::raft::AppendEntriesRequest;

use crate::commit_demand::CommitDemand;
use crate::raft_types::Types;

type Append<R> = AppendEntriesRequest<Types<R>>;

/// The appends of `input` that `member` needs. The first and the last always pass, because openraft
/// waits for their replies.
pub(super) fn defer_notices<R: AsyncRuntime>(
    input: impl Stream<Item = Append<R>> + Unpin,
    member: u64,
    demand: &CommitDemand,
) -> impl Stream<Item = Append<R>> {
    let mut input = input.fuse();
    let (mut newest, mut sent_commit): (Option<Append<R>>, Option<u64>) = (None, None);
    futures_util::stream::poll_fn(move |cx| {
        loop {
            let is_due = newest.as_ref().is_some_and(|append| {
                !append.entries.is_empty()
                    || sent_commit.is_none_or(|sent| demand.poll_above(member, sent, cx).is_ready())
            });
            if is_due {
                break;
            }
            let Some(append) = ready!(input.poll_next_unpin(cx)) else { break };
            newest = Some(append);
        }
        sent_commit = newest.as_ref().and_then(|append| append.leader_commit).map(|id| id.index);
        Poll::Ready(newest.take())
    })
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use openraft::EntryPayload;
    use openraft_rt_tokio::TokioRuntime;

    use super::*;
    use crate::raft_types::{Entry, Vote, log_id};

    fn append(commit: u64, entry: Option<u64>) -> Append<TokioRuntime> {
        let id = |index| log_id(crate::log::LogId { term: 1, index });
        let entries = Vec::from_iter(entry.map(|at| Entry { log_id: id(at), payload: EntryPayload::Blank }));
        Append { vote: Vote::new(1, 1), prev_log_id: None, entries, leader_commit: Some(id(commit)) }
    }

    #[test]
    fn notice_waits_for_an_entry_a_demand_or_the_end() {
        let (demand, (input, appends)) = (CommitDemand::default(), futures_channel::mpsc::unbounded());
        let mut output = defer_notices(appends, 2, &demand);
        let mut sent = |new: Option<Append<TokioRuntime>>| {
            if let Some(append) = new {
                input.unbounded_send(append).unwrap();
            }
            let append = output.next().now_or_never()??;
            Some((append.leader_commit?.index, append.entries.len()))
        };
        assert_eq!(sent(Some(append(1, None))), Some((1, 0)), "a probe or heartbeat");
        assert_eq!(sent(Some(append(2, None))), None);
        assert_eq!(sent(Some(append(2, Some(5)))), Some((2, 1)));
        demand.raise(2);
        assert_eq!(sent(Some(append(3, None))), None, "the entry has met this demand");
        demand.raise(3);
        assert_eq!(sent(None), Some((3, 0)));
        assert_eq!(sent(Some(append(4, None))), None);
        input.close_channel();
        assert_eq!(sent(None), Some((4, 0)));
    }
}
