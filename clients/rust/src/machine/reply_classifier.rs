//! Decides what a reply proves about a call when other attempts of the call may be unanswered.

use api::calls::{Call, Reply};
use api::rules::{Ttl, surely_within};
use api::wire::{Code, Kind, Problem};

use super::part::Part;
use crate::Instant;

/// What a reply says about its call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ReplyClass {
    /// This attempt or an earlier one succeeded.
    Done(Reply),
    /// The call was refused. No attempt had or will have an effect.
    Refused(Problem),
    /// This attempt had no effect, and a retry may succeed.
    Retry(Problem),
    /// The server does not know whether this attempt had an effect.
    Unknown(Problem),
    /// This attempt was refused, but an earlier one may have succeeded.
    RefusedRetry(Problem),
    /// The reply does not match the call.
    Mismatch,
}

/// Classifies `reply`. `others_since` is the send time of the oldest other unanswered attempt, if
/// any.
pub(super) fn classify(
    call: Part<'_>,
    reply: Reply,
    others_since: Option<Instant>,
    now: Instant,
) -> ReplyClass {
    let problem = match reply {
        Reply::Error(problem) => problem,
        Reply::Blocked(blocked) if matches!(call, Part::Other(Call::ClaimAll(_))) => blocked.problem,
        reply if fits(call, &reply) => return ReplyClass::Done(reply),
        _ => return ReplyClass::Mismatch,
    };
    // Another attempt of the same acquire replaced this one in the queue, for example after a
    // reconnect.
    if matches!((call, problem.code), (Part::Acquire(_), Code::Queued)) {
        return ReplyClass::Retry(problem);
    }
    match problem.code.kind() {
        Kind::Unavailable => ReplyClass::Retry(problem),
        Kind::Unknown if call.has_effect() => ReplyClass::Unknown(problem),
        Kind::Unknown => ReplyClass::Retry(problem),
        Kind::Refused | Kind::Usage => match others_since.filter(|_| call.has_effect()) {
            None => ReplyClass::Refused(problem),
            Some(since) => refused_repeat(call, problem, since, now),
        },
    }
}

fn fits(part: Part<'_>, reply: &Reply) -> bool {
    match (part, reply) {
        (Part::Claim(claim), Reply::Granted(grant)) => {
            claim.name == grant.name && claim.namespace == grant.namespace
        }
        (Part::Extend(extend), Reply::Granted(grant)) => extend.token == grant.token,
        (Part::Acquire(acquire), Reply::Granted(grant)) => {
            let is_requested = match (acquire.slots, grant.slot) {
                (None, _) => acquire.name == grant.name,
                (Some(slots), Some(slot)) => slot < slots && grant.name == format!("{}/{slot}", acquire.name),
                (Some(_), None) => false,
            };
            is_requested && acquire.namespace == grant.namespace
        }
        (Part::Release(release), Reply::Released(released)) => release.token == released.token,
        (Part::Transfer(transfer), Reply::Released(released)) => transfer.token == released.token,
        (Part::Other(call), reply) => fits_whole(call, reply),
        _ => false,
    }
}

fn fits_whole(call: &Call, reply: &Reply) -> bool {
    match (call, reply) {
        (Call::Revoke(revoke), Reply::Released(released)) => revoke.now && revoke.token == released.token,
        (Call::Revoke(revoke), Reply::Ending(ending)) => !revoke.now && revoke.token == ending.token,
        (Call::Check(check), Reply::Checked(checked)) => check.token == checked.token,
        (Call::Bulk(steps), Reply::Bulk(replies)) => steps.len() == replies.len(),
        (Call::ClaimAll(claim), Reply::Grants(grants)) => {
            let requested = claim.names.iter().map(|name| (&claim.namespace, name));
            requested.eq(grants.iter().map(|grant| (&grant.namespace, &grant.name)))
        }
        _ => call.is_answered_by(reply),
    }
}

// Classifies the refusal of a retry. An earlier attempt may have caused it: a successful claim
// leads to `held`, and a successful release to `lost`. The refusal is therefore conclusive only in
// the cases below.
fn refused_repeat(call: Part<'_>, problem: Problem, since: Instant, now: Instant) -> ReplyClass {
    // A malformed request was malformed in every attempt.
    if matches!(problem.code, Code::BadRequest | Code::BadName | Code::TooLarge | Code::NotFound) {
        return ReplyClass::Refused(problem);
    }
    match call {
        Part::Release(release) => ended_once(release.token, "released", problem),
        Part::Transfer(transfer) => ended_once(transfer.token, "transferred", problem),
        Part::Extend(extend) => match end_of(extend.token, &problem) {
            Some(end) if ended_before(end.ago_ms, since, now) => ReplyClass::Refused(problem),
            _ => ReplyClass::RefusedRetry(problem),
        },
        _ => ReplyClass::RefusedRetry(problem),
    }
}

// A grant ends only once. If it ended in the requested way, the call succeeded. Otherwise no
// attempt had an effect.
fn ended_once(token: u64, asked: &str, problem: Problem) -> ReplyClass {
    match end_of(token, &problem) {
        Some(end) if end.why == asked => ReplyClass::Done(Reply::Released(api::wire::Released { token })),
        Some(_) => ReplyClass::Refused(problem),
        None => ReplyClass::RefusedRetry(problem),
    }
}

fn end_of(token: u64, problem: &Problem) -> Option<&api::wire::End> {
    problem.end.as_deref().filter(|end| end.token == token)
}

// Whether the grant certainly ended before `since`. The lease clock can stall, but it never runs
// faster than ours by more than the allowed rate error. So `ago_ms` gives a lower bound in holder
// time.
fn ended_before(ago_ms: u64, since: Instant, now: Instant) -> bool {
    let ago_at_least = surely_within(Ttl::from_millis(ago_ms)).as_millis();
    u128::from(ago_at_least) > since.until(now).as_millis() + 1
}
