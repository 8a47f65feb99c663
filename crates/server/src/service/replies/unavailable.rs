//! The errors for calls that were not served, or whose outcome is unknown.

use api::wire::{Code, Problem, Span};
use lease::Ttl;
use replica::Unavailable;

use super::time::retry_after_ms;

/// The error for a request that this member cannot serve now.
pub(in crate::service) fn unavailable(why: Unavailable, random: u32) -> Problem {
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

pub(in crate::service) fn overloaded(retry_after: Ttl, random: u32) -> Problem {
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

pub(in crate::service) fn stopping(random: u32) -> Problem {
    Problem::new(
        Code::Stopping,
        "this member is stopping. Nothing was done; try another member, or this one again later",
    )
    .retry_after_ms(retry_after_ms(Ttl::from_millis(1_000), random))
}

pub(in crate::service) fn late() -> Problem {
    let message = "the command arrived after its deadline, or after a newer claim of its instance. Nothing was \
         done; try again with a longer deadline_ms or a higher seq";
    Problem::new(Code::Late, message)
}

pub(in crate::service) fn unknown() -> Problem {
    let message = "no response within the deadline: the command may have been applied, or may still be; claim again \
         with the same instance and seq, or read the lease";
    Problem::new(Code::Unknown, message)
}
