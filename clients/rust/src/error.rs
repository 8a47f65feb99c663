//! The three ways in which a call can fail: refused, unavailable and unknown.

use std::fmt;
use std::time::Duration;

use api::{Code, Problem};

/// Why a call failed, and whether it may have taken effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The call was refused or is invalid. Nothing was done. The problem's code gives the reason.
    Refused(Problem),
    /// The call could not be served. Nothing was done, so a retry is safe.
    Unavailable(Unavailable),
    /// The call may have taken effect, or may still do so. Never treat this as a refusal: retry,
    /// release, or read the lease.
    Unknown(Unknown),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Refused(problem) => problem.fmt(f),
            Error::Unavailable(cause) => cause.fmt(f),
            Error::Unknown(doubt) => doubt.fmt(f),
        }
    }
}

impl std::error::Error for Error {}

/// Why a call could not be served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unavailable {
    /// A member responded with a temporary error, such as `no_leader`.
    Answered(Problem),
    /// No member could be reached. Lists each endpoint that was tried.
    Unreachable(Vec<EndpointError>),
    /// A read timed out.
    Unanswered {
        /// The last endpoint that was tried.
        endpoint: String,
        /// The total time that the call waited.
        waited: Duration,
    },
    /// This session is still releasing its previous grant of the lease.
    LetGo {
        /// The previous grant's token.
        token: u64,
    },
    /// The session has closed.
    Closed,
    /// The session could not be opened, because the system clocks cannot be read.
    NoClock {
        /// The operating system's error.
        cause: String,
    },
    /// A watch ended because too many events were unread. Watch again after the last revision that
    /// was read.
    Unread {
        /// The maximum number of unread events.
        limit: usize,
    },
}

impl fmt::Display for Unavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unavailable::Answered(problem) => problem.fmt(f),
            Unavailable::Unreachable(tries) => {
                write!(
                    f,
                    "no endpoint could be reached: {}; start a member, or correct the endpoints",
                    Tries(tries)
                )
            }
            Unavailable::Unanswered { endpoint, waited } => write!(
                f,
                "{endpoint} did not answer within {}; try again, or allow more time",
                api::Span(waited.as_millis() as u64)
            ),
            Unavailable::LetGo { token } => {
                write!(f, "the release of token {token} is still pending; try again")
            }
            Unavailable::Unread { limit } => write!(
                f,
                "the watch ended because {limit} events were unread; read faster, and watch again \
                 after the last revision that was read"
            ),
            Unavailable::Closed => f.write_str("the session is closed; open another"),
            Unavailable::NoClock { cause } => write!(
                f,
                "cannot read CLOCK_BOOTTIME and CLOCK_MONOTONIC_RAW: {cause}; holding a lease \
                 requires a system that provides both"
            ),
        }
    }
}

/// One endpoint that could not be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointError {
    /// The endpoint.
    pub endpoint: String,
    /// A human-readable reason.
    pub cause: String,
}

/// How to report that every endpoint has rejected the credentials with HTTP 401.
#[derive(Clone, Copy, Debug)]
pub(crate) enum AuthFailure {
    /// As a refusal with the code `unauthenticated`.
    Refused,
    /// Like any other failure to connect. The package `client` promises this.
    Unreachable,
}

impl AuthFailure {
    /// The error after all `tries` have failed. `rejected` names the endpoints that sent HTTP 401.
    pub(crate) fn error(self, tries: Vec<EndpointError>, rejected: &[String]) -> Error {
        let all_rejected = !tries.is_empty() && tries.iter().all(|it| rejected.contains(&it.endpoint));
        match self {
            AuthFailure::Refused if all_rejected => {
                let message = format!("authentication failed at {}", Tries(&tries));
                Error::Refused(Problem::new(Code::Unauthenticated, message))
            }
            _ => Error::Unavailable(Unavailable::Unreachable(tries)),
        }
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
        write!(f, "unknown: {} of the call's attempts ", self.unanswered)?;
        f.write_str(if self.unanswered == 1 { "was not answered" } else { "were not answered" })?;
        if let Some(problem) = &self.last {
            write!(f, " (the last response was {problem})")?;
        }
        f.write_str("; the call may have taken effect, or may still do so: repeat it, or check with get")
    }
}
