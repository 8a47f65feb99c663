//! The three ways in which a call can fail: refused, unavailable and unknown.

use std::fmt;
use std::time::Duration;

use api::wire::{Code, Problem};

/// Why a call failed, and whether it may have taken effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The call was refused or is invalid. Nothing was done. The problem's code gives the reason.
    #[error("{0}")]
    Refused(Problem),
    /// The call could not be served. Nothing was done, so a retry is safe.
    #[error("{0}")]
    Unavailable(Unavailable),
    /// The call may have taken effect, or may still do so. Never treat this as a refusal: retry,
    /// release, or read the lease.
    #[error("{0}")]
    Unknown(Unknown),
}

impl Error {
    /// For a release with a cooldown: whether the cluster rejected the cooldown, so that the grant
    /// needs a release without one. The rejected attempt may be a retry.
    pub fn is_cooldown_refused(&self) -> bool {
        let (Error::Refused(problem) | Error::Unknown(Unknown { last: Some(problem), .. })) = self else {
            return false;
        };
        matches!(problem.code, Code::BadTtl | Code::BadRequest)
    }

    /// Whether a call failed because every endpoint belongs to another cluster, as after a
    /// restore. The session never switches clusters, so the program must restart.
    ///
    /// The error is a refusal with the code `conflict`. It is [`Error::Unknown`] instead if the
    /// session's own cluster had received a waiting call, and left it unanswered.
    pub fn is_other_cluster(&self) -> bool {
        match self {
            Error::Refused(problem) | Error::Unknown(Unknown { last: Some(problem), .. }) => {
                is_other_cluster(problem)
            }
            _ => false,
        }
    }

    /// For a job that runs [at most once](crate::OnceOptions::at_most_once): whether the job was
    /// not started, but its occurrence may count as done. The error is then [`Error::Unknown`]. To
    /// repeat the occurrence, first revoke its [marker](crate::marker_name) with the option `now`.
    pub fn may_count_as_done(&self) -> bool {
        matches!(self, Error::Unknown(Unknown { last: Some(problem), .. }) if is_unconfirmed_start(problem))
    }
}

/// With the code `unknown`, this field marks [`Error::may_count_as_done`]. No request has it.
const AT_MOST_ONCE_FIELD: &str = "at_most_once";

pub(crate) fn unconfirmed_start(marker: &str, key: &str) -> Error {
    let message = format!(
        "the job was not started, because the cluster did not confirm the start of occurrence {key:?} while \
         the job's lease was held. The occurrence may count as done; to repeat it, revoke {marker:?} with \
         the option `now`, and run the job for the same key"
    );
    let last = Some(Problem::new(Code::Unknown, message).in_field(AT_MOST_ONCE_FIELD));
    Error::Unknown(Unknown { unanswered: 1, last })
}

fn is_unconfirmed_start(problem: &Problem) -> bool {
    problem.code == Code::Unknown && problem.field.as_deref() == Some(AT_MOST_ONCE_FIELD)
}

/// With the code `conflict`, this field marks [`Error::is_other_cluster`]. No request has it.
const CLUSTER_FIELD: &str = "cluster";

pub(crate) fn other_cluster(own: &str, other: &str) -> Problem {
    let message = format!(
        "every endpoint belongs to cluster {other}, but this session belongs to cluster {own} and never \
         switches. If the cluster was restored, restart the program; otherwise correct the endpoints"
    );
    Problem::new(Code::Conflict, message).in_field(CLUSTER_FIELD)
}

fn is_other_cluster(problem: &Problem) -> bool {
    problem.code == Code::Conflict && problem.field.as_deref() == Some(CLUSTER_FIELD)
}

pub(crate) fn authentication_failed(tries: &[EndpointError]) -> Problem {
    Problem::new(Code::Unauthenticated, format!("authentication failed at {}", Tries(tries)))
}

/// Why a call could not be served.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// A member responded with a temporary error, such as `no_leader`.
    #[error("{0}")]
    Answered(Problem),
    /// No member could be reached. Lists each endpoint that was tried.
    #[error("no endpoint could be reached: {}; start a member, or correct the endpoints", Tries(_0))]
    Unreachable(Vec<EndpointError>),
    /// A read timed out.
    #[error(
        "{endpoint} did not answer within {}; try again, or allow more time",
        api::wire::Span(waited.as_millis() as u64)
    )]
    Unanswered {
        /// The last endpoint that was tried.
        endpoint: String,
        /// The total time that the call waited.
        waited: Duration,
    },
    /// This session is still releasing its previous grant of the lease.
    #[error("the release of token {token} is still pending; try again")]
    LetGo {
        /// The previous grant's token.
        token: u64,
    },
    /// The session has closed.
    #[error("the session is closed; open another")]
    Closed,
    /// The session could not be opened, because the system clocks cannot be read.
    #[error(
        "cannot read CLOCK_BOOTTIME and CLOCK_MONOTONIC_RAW: {cause}; holding a lease requires a system \
         that provides both"
    )]
    NoClock {
        /// The operating system's error.
        cause: String,
    },
    /// A watch ended because too many events were unread. Watch again after the last revision that
    /// was read.
    #[error(
        "the watch ended because {limit} events were unread; read faster, and watch again after the last \
         revision that was read"
    )]
    Unread {
        /// The maximum number of unread events.
        limit: usize,
    },
}

/// Ends the cause of an [`EndpointError`] whose member will probably serve in a moment, as after it has
/// fetched a JWT's key.
pub(crate) const NOT_READY: &str = " (not ready yet)";

/// One endpoint that could not be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointError {
    /// The endpoint.
    pub endpoint: String,
    /// A human-readable reason.
    pub cause: String,
}

/// The error after all `tries` have failed. `rejected` names the endpoints that sent HTTP 401.
pub(crate) fn connect_error(tries: Vec<EndpointError>, rejected: &[String]) -> Error {
    if !tries.is_empty() && tries.iter().all(|it| rejected.contains(&it.endpoint)) {
        Error::Refused(authentication_failed(&tries))
    } else {
        Error::Unavailable(Unavailable::Unreachable(tries))
    }
}

struct Tries<'a>(&'a [EndpointError]);

impl fmt::Display for Tries<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, EndpointError { endpoint, cause }) in self.0.iter().enumerate() {
            let comma = if i > 0 { ", " } else { "" };
            write!(f, "{comma}{endpoint} ({cause})")?;
        }
        Ok(())
    }
}

/// Details of an unknown outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unknown {
    /// The number of attempts that may have been sent and got no response. At least 1.
    pub unanswered: u32,
    /// The last error response, if any. It applies to a retry, and proves nothing about earlier
    /// attempts.
    pub last: Option<Problem>,
}

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(problem) = self.last.as_ref().filter(|problem| is_other_cluster(problem)) {
            return write!(f, "{problem}. The call may have taken effect in the session's own cluster");
        }
        if let Some(problem) = self.last.as_ref().filter(|problem| is_unconfirmed_start(problem)) {
            return f.write_str(&problem.message);
        }
        write!(f, "unknown: {} of the call's attempts ", self.unanswered)?;
        f.write_str(if self.unanswered == 1 { "was not answered" } else { "were not answered" })?;
        if let Some(problem) = &self.last {
            // Its message would say that nothing was done, which is true only of that attempt.
            write!(f, " (the last response was {})", problem.code)?;
        }
        f.write_str("; the call may have taken effect, or may still do so: repeat it, or check with get")
    }
}

/// The error of a request for several leases.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{error}")]
#[non_exhaustive]
pub struct LeaseSetError {
    /// Why the request failed.
    pub error: Error,
    /// The lease that caused the refusal, if one did.
    pub name: Option<String>,
}

impl From<Error> for LeaseSetError {
    fn from(error: Error) -> LeaseSetError {
        LeaseSetError { error, name: None }
    }
}

impl From<LeaseSetError> for Error {
    fn from(error: LeaseSetError) -> Error {
        error.error
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_outcome_never_says_that_nothing_was_done() {
        let last = Some(Problem::new(Code::NoLeader, "there is no leader. Nothing was done"));
        let text = Unknown { unanswered: 1, last }.to_string();
        assert!(text.contains("no_leader") && !text.contains("Nothing was done"), "{text}");
    }
}
