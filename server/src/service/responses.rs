//! Converts call results to replies. Each error message names the value, the limit and the remedy.

use api::{Code, Counted, Ending, Free, Grant, Members, Problem, Released, Reply, Span, Stale, Watching};
use lease::{GrantInfo, Holder, Outcome, Quoted, Refusal, Resource, Revision, Token, Ttl};
use replica::{
    Answer, MemberChangeError, MemberView, Reading, TokenMismatch, Unavailable, WaitOutcome, WatchError,
};

use super::call_result::ClusterInfo;
use super::convert::{
    checked, end_of, ends_of, free_lease, lease_of, member_of, namespaces_of, page_of, tokens_of,
};
use super::time::{extend_after_ms, hold_ms, retry_after_ms};
use super::{CallResult, CheckFailure, LeaseAction, LeaseRequest};

impl CallResult {
    /// Converts the result to a reply. `random` supplies the jitter for extend and retry times.
    pub(crate) fn reply(self, random: &mut dyn FnMut() -> u32) -> Reply {
        match self {
            CallResult::Reply(reply) => reply,
            CallResult::Answered { request, answer } => command_reply(request, answer, random),
            CallResult::Lease { key, view, at } => Reply::Lease(Box::new(match view {
                Some(view) => lease_of(*view, at),
                None => free_lease(&key, at),
            })),
            CallResult::Page { views, limit, at } => Reply::Page(page_of(views, limit, at)),
            CallResult::Counted { held, at } => {
                Reply::Counted(Counted { held, revision: at.revision.0, stale: None })
            }
            CallResult::Stale(stale, done) => mark_stale(stale, done.reply(random)),
            CallResult::Ends { ends, at } => Reply::Ends(ends_of(ends, at)),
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
                let now = u64::try_from(crate::tls::wall_seconds()).unwrap_or_default();
                Reply::Tokens(tokens_of(&credentials, now))
            }
            CallResult::Namespaces(namespaces) => Reply::Namespaces(namespaces_of(&namespaces)),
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
        Answer::Decided { outcome: Outcome::Granted(granted) | Outcome::Extended(granted), .. } => {
            Reply::Granted(grant(request, granted, random()))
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
        Answer::Queued { at } => at_revision(queued(&request, random()), at),
        Answer::NotWaiting { at } => at_revision(not_waiting(&request), at),
        // `Service::respond_timed_out` normally handles this answer. It arrives here only if the
        // service was dropped.
        Answer::NotItsTurn { .. } => Reply::Error(stopping(random())),
        Answer::Replaced { at } => at_revision(replaced(&request), at),
        Answer::Unavailable(why) | Answer::NotBegun(why) => Reply::Error(unavailable(why, random())),
        Answer::Unknown => Reply::Error(unknown()),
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
        token: granted.token.as_u64(),
        ttl_ms: granted.ttl.as_millis(),
        hold_ms,
        extend_after_ms,
        confirmed: granted.confirmed,
    }
}

fn refused(
    request: &LeaseRequest,
    refusal: Refusal,
    at: Reading,
    random: &mut dyn FnMut() -> u32,
) -> Problem {
    let lease = lease_label(request);
    match refusal {
        Refusal::Lost { end: None } | Refusal::NeverGiven { .. } if request.is_restricted => {
            hidden_token(request)
        }
        Refusal::Held { holder, token, remaining, by_you } => {
            let whom = if by_you { "another incarnation of your holder name" } else { "another holder" };
            let message = format!(
                "{lease} is held by {whom}, {}, for at least another {} (token {token}): wait for it, \
                 then claim again",
                Quoted(holder.as_str()),
                Span(remaining.as_millis()),
            );
            Problem {
                holder: Some(holder.as_str().to_owned()),
                token: Some(token.as_u64()),
                remaining_ms: Some(remaining.as_millis()),
                by_you: Some(by_you),
                ..Problem::new(Code::Held, message)
            }
        }
        Refusal::Cooldown { holder, remaining } => {
            let admitted = match &holder {
                Some(holder) => format!("only {} may claim it", Quoted(holder.as_str())),
                None => "it cannot be claimed".to_owned(),
            };
            let remaining_ms = remaining.as_millis();
            let remaining = Span(remaining_ms);
            let message =
                format!("{lease} is in cooldown: {admitted} for another {remaining}; claim again after that");
            Problem {
                holder: holder.map(|holder| holder.as_str().to_owned()),
                remaining_ms: Some(remaining_ms),
                ..Problem::new(Code::Cooldown, message)
            }
        }
        Refusal::StaleToken { current } => {
            let message = match request.action {
                // If the token has left the history, it is not known whether it belonged to this
                // lease.
                LeaseAction::Check(token) => {
                    format!(
                        "token {token} is older than the current grant of {lease}, token {current}: \
                         reject it"
                    )
                }
                _ => format!(
                    "{} of {lease} has ended, and you have a newer grant: use its token, {current}",
                    grant_label(request)
                ),
            };
            Problem { token: Some(current.as_u64()), ..Problem::new(Code::StaleToken, message) }
        }
        Refusal::Lost { end } => lost(request, end, at),
        Refusal::NeverGiven { newest } => never_given(request, newest),
        Refusal::Ending { deadline } => {
            let remaining_ms = at.now.until(deadline).as_millis();
            let message = format!(
                "{} of {lease} was revoked and ends in {}: finish, and release it before that",
                grant_label(request),
                Span(remaining_ms)
            );
            Problem { remaining_ms: Some(remaining_ms), ..Problem::new(Code::Ending, message) }
        }
        Refusal::Late => late(),
        Refusal::Retry => overloaded(Ttl::from_millis(50), random()),
        Refusal::Ttl { ttl, min, max } => {
            let message = format!(
                "ttl_ms {} is out of bounds: namespace {} allows {} to {} milliseconds ({} to {})",
                ttl.as_millis(),
                Quoted(&request.namespace),
                min.as_millis(),
                max.as_millis(),
                Span(min.as_millis()),
                Span(max.as_millis()),
            );
            Problem::new(Code::BadTtl, message).in_field("ttl_ms")
        }
        Refusal::Full { what, limit } => {
            let what = match what {
                Resource::Leases => format!("leases in namespace {}", Quoted(&request.namespace)),
                Resource::Pins => format!("pins on {lease}"),
                Resource::Namespaces => "namespaces".to_owned(),
            };
            let message = format!("the limit of {limit} {what} is reached: remove some, or raise the limit");
            Problem::new(Code::Full, message)
        }
        Refusal::Version { current } => Problem::new(
            Code::Version,
            format!("the settings have changed to version {current}: read them again"),
        ),
        Refusal::Settings(why) => Problem::new(Code::BadRequest, why),
    }
}

fn lost(request: &LeaseRequest, end: Option<lease::End>, at: Reading) -> Problem {
    let (grant, lease) = (grant_label(request), lease_label(request));
    let remedy = if end.as_ref().is_some_and(|end| matches!(end.why, lease::EndReason::Restored)) {
        "a restore can reserve the lease for that grant's ttl, so use acquire to wait for it"
    } else {
        "claim it again"
    };
    let end = end.map(|end| end_of(end, at));
    let message = match (&end, request.action) {
        (Some(end), action) => format!(
            "{grant} of {lease} has ended: {} ({} remained at its last extend); {}",
            end.why,
            Span(end.remained_ms),
            // A check comes from the resource that the token protects, not from a holder.
            if matches!(action, LeaseAction::Check(_)) { "reject it" } else { remedy }
        ),
        (None, LeaseAction::Check(token)) => format!(
            "token {token} does not match a current grant of {lease}, and is not in the history: \
             reject it"
        ),
        (None, _) => format!("{grant} of {lease} has ended, and is no longer in the history; claim it again"),
    };
    Problem { end: end.map(Box::new), ..Problem::new(Code::Lost, message) }
}

/// The error for checking a token of another lease.
fn foreign_token(request: &LeaseRequest, token: Token) -> Problem {
    let lease = lease_label(request);
    let message = format!("token {token} belongs to another lease, not to {lease}: reject it");
    Problem::new(Code::NotYours, message)
}

/// The error for a restricted caller when the token matches no known grant of this lease. It does
/// not reveal whether the token was forgotten, never issued, or issued for another lease.
fn hidden_token(request: &LeaseRequest) -> Problem {
    let token = request.action.token().map_or("the token".to_owned(), |token| format!("token {token}"));
    let remedy = match request.action {
        LeaseAction::Check(_) => "reject it",
        LeaseAction::Revoke(_) => "use the token of the current grant",
        _ => "use the token that the claim returned, or claim the lease again",
    };
    let lease = lease_label(request);
    Problem::new(Code::Lost, format!("{token} does not match a current grant of {lease}: {remedy}"))
}

fn never_given(request: &LeaseRequest, newest: Option<Token>) -> Problem {
    let token = request.action.token().map_or("the token".to_owned(), |token| format!("token {token}"));
    let newest =
        newest.map_or("no token has been issued yet".to_owned(), |newest| format!("the newest is {newest}"));
    let remedy = match request.action {
        LeaseAction::Check(_) => "reject it",
        _ => "use the token that the claim returned",
    };
    Problem::new(Code::Lost, format!("{token} was never issued; {newest}: {remedy}"))
}

fn not_yours(request: &LeaseRequest, mismatch: TokenMismatch, held: Option<(Holder, Token)>) -> Problem {
    let lease = lease_label(request);
    let message = match (mismatch, request.action.token()) {
        (TokenMismatch::OtherLease, Some(wrong)) => {
            let by = held.as_ref().map_or(String::new(), |(holder, token)| {
                format!(", which {} holds under token {token}", Quoted(holder.as_str()))
            });
            format!(
                "token {wrong} belongs to another lease, not to {lease}{by}: name the lease that the \
                 token belongs to"
            )
        }
        _ => format!(
            "{} of {lease} belongs to another instance: use the token and the instance of your own \
             claim",
            grant_label(request)
        ),
    };
    let (holder, token) = held.unzip();
    Problem {
        holder: holder.map(|holder| holder.as_str().to_owned()),
        token: token.map(Token::as_u64),
        ..Problem::new(Code::NotYours, message)
    }
}

fn queued(request: &LeaseRequest, random: u32) -> Problem {
    let message = format!(
        "{} is free, but other clients are queued for it: use acquire to join the queue",
        lease_label(request)
    );
    Problem::new(Code::Queued, message).retry_after_ms(retry_after_ms(Ttl::from_millis(1_000), random))
}

fn not_waiting(request: &LeaseRequest) -> Problem {
    let message = format!(
        "{} was not transferred: the successor is not in its queue; let the successor call acquire \
         first, or force the transfer",
        lease_label(request)
    );
    Problem::new(Code::NotWaiting, message)
}

fn replaced(request: &LeaseRequest) -> Problem {
    let message = format!(
        "a newer call of this holder and instance replaced this call in the queue for {}",
        lease_label(request)
    );
    Problem::new(Code::Queued, message)
}

/// The error for a watch that cannot start or continue.
pub(super) fn unwatchable(why: WatchError, random: u32) -> Problem {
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

/// The error for a request that this member cannot serve now.
pub(super) fn unavailable(why: Unavailable, random: u32) -> Problem {
    let (code, message, base) = match why {
        Unavailable::Overloaded { retry_after } => return overloaded(retry_after, random),
        Unavailable::NoLeader => (
            Code::NoLeader,
            "no leader has contact with the store (Raft quorum or database). \
             Nothing was done; try again",
            300,
        ),
        Unavailable::Behind => (
            Code::Behind,
            "this member has no contact with the store (Raft quorum or database). \
             Nothing was done; try another member",
            300,
        ),
        Unavailable::Unanswered => (
            Code::NoLeader,
            "this member hears the leader, but the leader does not respond to its requests. Nothing \
             was done; try another member",
            300,
        ),
        Unavailable::Stopping => return stopping(random),
        Unavailable::DiskFull => (
            Code::DiskFull,
            "the log's disk (the member's or the database's) is full. \
             Nothing was done; free space on it, then try again",
            2_000,
        ),
        Unavailable::DiskStalled => (
            Code::DiskStalled,
            "the log (on the member's disk or in the database) has not synced for 3 s. \
             Nothing was done; check the disk or the database",
            2_000,
        ),
    };
    Problem::new(code, message).retry_after_ms(retry_after_ms(Ttl::from_millis(base), random))
}

pub(super) fn overloaded(retry_after: Ttl, random: u32) -> Problem {
    let millis = retry_after_ms(retry_after, random);
    Problem::new(
        Code::Overloaded,
        format!(
            "the request queue is full (limits.commands) or too long to serve in time. Nothing was \
             done; try again in {}, or use another member",
            Span(millis)
        ),
    )
    .retry_after_ms(millis)
}

pub(super) fn stopping(random: u32) -> Problem {
    Problem::new(
        Code::Stopping,
        "this member is stopping. Nothing was done; try another member, or this one again later",
    )
    .retry_after_ms(retry_after_ms(Ttl::from_millis(1_000), random))
}

fn late() -> Problem {
    let message = "the command arrived after its deadline, or after a newer claim of its instance. Nothing was \
         done; try again with a longer deadline_ms or a higher seq";
    Problem::new(Code::Late, message)
}

pub(super) fn unknown() -> Problem {
    let message = "no response within the deadline: the command may have been applied, or may still be; claim again \
         with the same instance and seq, or read the lease";
    Problem::new(Code::Unknown, message)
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

fn lease_label(request: &LeaseRequest) -> String {
    lease_named(&request.name, &request.namespace)
}

pub(super) fn lease_named(name: &str, namespace: &str) -> String {
    format!("lease {} in namespace {}", Quoted(name), Quoted(namespace))
}

fn grant_label(request: &LeaseRequest) -> String {
    request.action.token().map_or("the grant".to_owned(), |token| format!("the grant of token {token}"))
}

/// The reply to a membership call.
fn members(changed: Result<Vec<MemberView>, MemberChangeError>, info: ClusterInfo, random: u32) -> Reply {
    let ClusterInfo { cluster, removed, peer_ca } = info;
    match changed {
        Ok(members) => {
            let members = members.into_iter().map(member_of).collect();
            Reply::Members(Members { members, cluster, removed, peer_ca, stale: None })
        }
        Err(MemberChangeError::Refused(why)) => Reply::Error(Problem::new(Code::Members, why)),
        Err(MemberChangeError::Unknown) => Reply::Error(unknown()),
        Err(MemberChangeError::NoLeader) => Reply::Error(unavailable(Unavailable::NoLeader, random)),
    }
}
