//! Converts call results to replies.

use api::calls::Reply;
use api::wire::{Blocked, Code, Counted, Ending, Free, Grant, Members, Problem, Released, Stale, Watching};
use input::spelling::is_same;
use lease::{GrantInfo, Outcome, Refusal, Revision, Time};
use replica::{
    Answer, MemberChangeError, MemberView, Reading, TokenMismatch, Unavailable, WaitOutcome, WatchError,
};

use super::convert::{
    checked, ends_of, free_lease, lease_of, lowered_cooldown_ms, member_of, page_of, tokens_of,
};
use super::refusals::{
    foreign_token, hidden_token, not_waiting, not_yours, queued, refused, replaced, token_revoked,
};
use super::time::{aligned_ms, extend_after_ms, hold_ms};
use super::unavailable::{stopping, unavailable, unknown};
use crate::service::call_result::ClusterInfo;
use crate::service::{CallResult, CheckFailure, LeaseAction, LeaseRequest};

impl CallResult {
    /// Converts the result to a reply. `random` supplies the jitter for extend and retry times.
    pub(crate) fn reply(self, random: &mut dyn FnMut() -> u32) -> Reply {
        match self {
            CallResult::Reply(reply) => reply,
            CallResult::Answered { request, answer } => command_reply(request, answer, random),
            CallResult::ClaimedAll { namespace, names, answer } => {
                claim_all_reply(&namespace, names, answer, random)
            }
            CallResult::Lease { key, view, keys, release_cooldown_max, pool_size, pause_left, at } => {
                let mut lease = view.map_or_else(|| free_lease(&key, at), |view| lease_of(*view, at));
                lease.keys = keys.map(|keys| *keys);
                lease.release_cooldown_ms_max = lowered_cooldown_ms(release_cooldown_max);
                lease.pool_size = pool_size;
                lease.grants_paused_ms = pause_left.map(lease::Ttl::as_millis);
                Reply::Lease(Box::new(lease))
            }
            CallResult::Page { views, limit, at } => Reply::Page(page_of(views, limit, at)),
            CallResult::Counted { held, at } => {
                Reply::Counted(Counted { held, revision: at.revision.0, stale: None })
            }
            CallResult::Stale(stale, done) => mark_stale(stale, done.reply(random)),
            CallResult::Ends { ends, at, .. } => Reply::Ends(ends_of(ends, at)),
            CallResult::Checked { request, found: Ok(grant), at } => {
                Reply::Checked(checked(&request, &grant, at))
            }
            CallResult::Checked { request, found: Err(unfit), at } => {
                let mut problem = match unfit {
                    CheckFailure::OtherLease(token) => foreign_token(&request, token),
                    CheckFailure::Refused(refusal) => refused(&request, refusal, at, random),
                };
                problem.revision = Some(at.revision.0);
                Reply::Error(problem)
            }
            CallResult::Members(changed, info) => members(changed, info, random()),
            CallResult::Tokens(credentials) => {
                let now = u64::try_from(os::clock::wall_seconds()).unwrap_or_default();
                Reply::Tokens(tokens_of(&credentials, now))
            }
            CallResult::Watching(Ok(revision)) => Reply::Watching(Watching { revision: revision.0 }),
            CallResult::Watching(Err(why)) => Reply::Error(unwatchable(why, random())),
            CallResult::Waited(WaitOutcome::Free(at)) => Reply::Free(Free { revision: at.revision.0 }),
            CallResult::Waited(WaitOutcome::Ahead { after, newest }) => {
                Reply::Error(index_ahead(after, newest))
            }
            CallResult::Waited(WaitOutcome::Unavailable(why)) | CallResult::Unavailable(why) => {
                Reply::Error(unavailable(why, random()))
            }
            CallResult::Bulk(outcomes) => {
                Reply::Bulk(outcomes.into_iter().map(|done| done.reply(random)).collect())
            }
        }
    }
}

/// Marks a reply as stale.
fn mark_stale(stale: Stale, mut reply: Reply) -> Reply {
    let mark = match &mut reply {
        Reply::Lease(lease) => &mut lease.stale,
        Reply::Page(page) => &mut page.stale,
        Reply::Rows(page) => &mut page.stale,
        Reply::Counted(counted) => &mut counted.stale,
        Reply::Members(members) => &mut members.stale,
        _ => return reply,
    };
    *mark = Some(stale);
    reply
}

fn command_reply(request: LeaseRequest, answer: Answer, random: &mut dyn FnMut() -> u32) -> Reply {
    let at_revision =
        |problem: Problem, at: Reading| Reply::Error(Problem { revision: Some(at.revision.0), ..problem });
    match answer {
        // For the caller, a transfer ends its grant. The new grant goes to the successor.
        Answer::Decided { outcome: Outcome::Granted(_), .. }
            if matches!(request.action, LeaseAction::Transfer(_)) =>
        {
            let LeaseAction::Transfer(token) = request.action else { return Reply::Error(unknown()) };
            Reply::Released(Released { token: token.as_u64() })
        }
        Answer::Decided { outcome: Outcome::Granted(granted) | Outcome::Extended(granted), at } => {
            let (held, waited) = (request.held, request.waited());
            let mut grant = grant(request, granted, random());
            if let Some(held) = held.filter(|_| granted.confirmed) {
                let arrived = Time::from_nanos(at.now.as_nanos().saturating_sub(waited.as_nanos()));
                grant.extend_after_ms = aligned_ms(grant.extend_after_ms, arrived, granted.ttl, held);
            }
            Reply::Granted(grant)
        }
        Answer::Decided { outcome: Outcome::Released { token }, .. } => {
            Reply::Released(Released { token: token.as_u64() })
        }
        Answer::Decided { outcome: Outcome::Ending { token, deadline }, at } => {
            let remaining_ms = at.now.until(deadline).as_millis();
            Reply::Ending(Ending { token: token.as_u64(), remaining_ms })
        }
        Answer::Decided { outcome: Outcome::Done, .. } => Reply::Done,
        Answer::Decided { outcome: Outcome::Refused(refusal), at } => {
            at_revision(refused(&request, refusal, at, random), at)
        }
        Answer::Decided { outcome, .. } => {
            debug_assert!(false, "unexpected outcome of a step: {outcome:?}");
            Reply::Error(unknown())
        }
        Answer::NotYours { mismatch: TokenMismatch::OtherLease, at, .. } if request.is_restricted => {
            at_revision(hidden_token(&request), at)
        }
        Answer::NotYours { mismatch, held, at } => at_revision(not_yours(&request, mismatch, held), at),
        Answer::Slot { slot, grant: granted, .. } => {
            let name = format!("{}/{slot}", request.name);
            Reply::Granted(Grant { name, slot: Some(slot), ..grant(request, granted, random()) })
        }
        Answer::Queued { at } | Answer::OneQueued { at, .. } => at_revision(queued(&request, random()), at),
        Answer::NotWaiting { at } => at_revision(not_waiting(&request), at),
        // `Service::respond_timed_out` normally handles this answer. It arrives here only if the
        // service was dropped.
        Answer::NotGranted { .. } => Reply::Error(stopping(random())),
        Answer::Replaced { at } => at_revision(replaced(&request), at),
        Answer::Unavailable(why) | Answer::NotBegun(why) => Reply::Error(unavailable(why, random())),
        Answer::Unauthenticated => Reply::Error(token_revoked()),
        Answer::Unknown => Reply::Error(unknown()),
    }
}

fn claim_all_reply(
    namespace: &str,
    names: Vec<String>,
    answer: Answer,
    random: &mut dyn FnMut() -> u32,
) -> Reply {
    let request = |name| LeaseRequest::of(namespace.to_owned(), name, LeaseAction::Claim);
    let blocking = match &answer {
        Answer::Decided { outcome: Outcome::GrantedAll(grants), .. } => {
            let grants = names.into_iter().zip(grants);
            return Reply::Grants(grants.map(|(name, info)| grant(request(name), *info, random())).collect());
        }
        Answer::Decided { outcome: Outcome::Refused(Refusal::OneOf { name, .. }), .. }
        | Answer::OneQueued { name, .. } => names.iter().find(|given| is_same(given, name.as_str())).cloned(),
        _ => None,
    };
    match (command_reply(request(blocking.clone().unwrap_or_default()), answer, random), blocking) {
        (Reply::Error(problem), Some(name)) => {
            let message = format!("none of the {} leases was claimed: {}", names.len(), problem.message);
            Reply::Blocked(Blocked { name, problem: Problem { message, ..problem } })
        }
        (reply, _) => reply,
    }
}

fn grant(request: LeaseRequest, granted: GrantInfo, random: u32) -> Grant {
    // The holder must not rely on an unconfirmed grant before its first extend, which is due at
    // once.
    let (hold_ms, extend_after_ms) =
        if granted.confirmed { (hold_ms(granted.ttl), extend_after_ms(granted.ttl, random)) } else { (0, 0) };
    Grant {
        namespace: request.namespace,
        name: request.name,
        slot: None,
        token: granted.token.as_u64(),
        ttl_ms: granted.ttl.as_millis(),
        hold_ms,
        extend_after_ms,
        confirmed: granted.confirmed,
    }
}

/// The error for a watch that cannot start or continue.
pub(in crate::service) fn unwatchable(why: WatchError, random: u32) -> Problem {
    match why {
        WatchError::Compacted { first } => {
            let message = format!(
                "events before revision {} are no longer kept: list the leases again, and watch after the revision of the list's first page",
                first.0
            );
            Problem { revision: Some(first.0), ..Problem::new(Code::Compacted, message) }
        }
        WatchError::Ahead { newest } => {
            let message = format!(
                "the newest revision is {}: watch after that, or leave it out to watch from now on",
                newest.0
            );
            Problem { revision: Some(newest.0), ..Problem::new(Code::IndexAhead, message) }
        }
        WatchError::Unavailable(why) => unavailable(why, random),
    }
}

/// The error for a wait on a revision that does not exist yet.
fn index_ahead(after: Revision, newest: Revision) -> Problem {
    let message = format!(
        "after {} is ahead of the newest revision, {}: use a revision from a response, or omit it",
        after.0, newest.0
    );
    let problem = Problem::new(Code::IndexAhead, message).in_field("after");
    Problem { revision: Some(newest.0), ..problem }
}

/// The reply to a membership call.
fn members(changed: Result<Vec<MemberView>, MemberChangeError>, info: ClusterInfo, random: u32) -> Reply {
    let ClusterInfo { cluster, removed, peer_ca } = info;
    match changed {
        Ok(members) => {
            let members = members.into_iter().map(member_of).collect();
            Reply::Members(Members { members, cluster, removed, peer_ca, stale: None })
        }
        Err(error) => Reply::Error(member_change_failed(error, random)),
    }
}

pub(in crate::service) fn member_change_failed(error: MemberChangeError, random: u32) -> Problem {
    match error {
        MemberChangeError::Refused(why) => Problem::new(Code::Members, why),
        MemberChangeError::Unauthenticated => token_revoked(),
        MemberChangeError::Unknown => unknown(),
        MemberChangeError::NoLeader => unavailable(Unavailable::NoLeader, random),
    }
}
