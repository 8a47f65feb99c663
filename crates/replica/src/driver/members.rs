//! Drives membership changes. The leader executes them, and a follower forwards them.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use lease::Ttl;

use super::Driver;
use super::credentials::is_revoked;
use super::role::Role;
use crate::clock::Mono;
use crate::engine::Engine;
use crate::inbox::PendingChange;
use crate::membership::members::{ChangeResult, MemberChange, MemberChangeError};
use crate::peer::peer_messages::{PeerRequest, PeerResponse, decode_response, encode_request};

/// A change in progress.
type ChangeFuture = Pin<Box<dyn Future<Output = ChangeResult> + Send>>;

/// The pause before retrying a change that could not begin.
const PAUSE: Ttl = Ttl::from_millis(50);

#[derive(Default)]
pub(super) struct Changes {
    pub(super) waiting: Vec<PendingChange>,
    under_way: Vec<(PendingChange, ChangeFuture)>,
    ended: Vec<(PendingChange, ChangeResult)>,
    not_before: Mono,
}

impl Changes {
    /// Collects the completed changes, and returns whether there are any.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        for (pending, mut done) in std::mem::take(&mut self.under_way) {
            match done.as_mut().poll(cx) {
                Poll::Pending => self.under_way.push((pending, done)),
                Poll::Ready(result) => self.ended.push((pending, result)),
            }
        }
        !self.ended.is_empty()
    }

    fn take_overdue(&mut self, now: Mono) -> Vec<(PendingChange, ChangeResult)> {
        let late = self.waiting.extract_if(.., |pending| pending.due <= now);
        let mut over: Vec<_> = late.map(|pending| (pending, Err(MemberChangeError::NoLeader))).collect();
        let under_way = self.under_way.extract_if(.., |(pending, _)| pending.due <= now);
        over.extend(under_way.map(|(pending, _)| {
            // Listing the members changes nothing, so a timeout only means that no leader
            // responded.
            let is_list = matches!(pending.change, MemberChange::List);
            (pending, Err(if is_list { MemberChangeError::NoLeader } else { MemberChangeError::Unknown }))
        }));
        over
    }

    /// Removes all waiting and running changes, as if they had timed out.
    pub(super) fn drain(&mut self) -> Vec<(PendingChange, ChangeResult)> {
        self.take_overdue(Mono(u64::MAX))
    }

    fn postpone(&mut self, pending: PendingChange, now: Mono) {
        self.not_before = now.after(PAUSE);
        self.waiting.push(pending);
    }

    /// When the membership changes next need a step.
    pub(super) fn wake_at(&self, now: Mono) -> Option<Mono> {
        let again = Some(self.not_before).filter(|at| now < *at && !self.waiting.is_empty());
        again.into_iter().chain(self.next_due()).min()
    }

    fn next_due(&self) -> Option<Mono> {
        let all = self.waiting.iter().chain(self.under_way.iter().map(|(pending, _)| pending));
        all.map(|pending| pending.due).min()
    }
}

impl<E: Engine> Driver<E> {
    /// Advances all membership changes.
    pub(super) fn change_members(&mut self, now: Mono) {
        for (pending, result) in std::mem::take(&mut self.changes.ended) {
            match result {
                // Nothing was changed, so retry with the next leader.
                Err(MemberChangeError::NoLeader) if !pending.is_forwarded => {
                    self.changes.postpone(pending, now)
                }
                result => (pending.reply)(result),
            }
        }
        for (pending, result) in self.changes.take_overdue(now) {
            (pending.reply)(result);
        }
        if now < self.changes.not_before {
            return;
        }
        for pending in std::mem::take(&mut self.changes.waiting) {
            let done: ChangeFuture = match self.role {
                Role::Leader(_) if pending.credential.is_some() && !self.knows_all_revocations() => {
                    self.changes.postpone(pending, now);
                    continue;
                }
                Role::Leader(_) if is_revoked(&self.shared.state().table, pending.credential) => {
                    Box::pin(std::future::ready(Err(MemberChangeError::Unauthenticated)))
                }
                Role::Leader(_) => self.engine.change(pending.change.clone()),
                _ if pending.is_forwarded => {
                    (pending.reply)(Err(MemberChangeError::NoLeader));
                    continue;
                }
                Role::Follower(leader) => self.ask_change(leader, &pending, now),
                Role::Leaderless => {
                    self.changes.waiting.push(pending);
                    continue;
                }
            };
            self.changes.under_way.push((pending, done));
            // The new future has not been polled yet.
            self.shared.poke();
        }
    }

    fn ask_change(&self, leader: u64, pending: &PendingChange, now: Mono) -> ChangeFuture {
        let deadline = pending.due.since(now);
        let ask = PeerRequest::Members(pending.change.clone(), pending.credential, deadline);
        let response =
            self.engine.ask(leader, encode_request(&ask), Duration::from_nanos(deadline.as_nanos()));
        Box::pin(async move {
            match response.await {
                Ok(bytes) => match decode_response(&bytes) {
                    Ok(PeerResponse::Members(result)) => result,
                    _ => Err(MemberChangeError::Unknown),
                },
                Err(error) if !error.may_have_arrived => Err(MemberChangeError::NoLeader),
                Err(_) => Err(MemberChangeError::Unknown),
            }
        })
    }
}
