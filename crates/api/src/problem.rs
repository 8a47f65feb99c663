//! Errors. Each has a code for programs, a message for people, and details that depend on the code.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::decimal;
use crate::reply::End;

/// The body of every HTTP error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ErrorBody {
    /// The error.
    pub error: Problem,
}

/// An error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[error("{}: {message}", .code.as_str())]
pub struct Problem {
    /// The error code. Programs should branch on it, not on the message.
    pub code: Code,
    /// A description of the error and its remedy, for people.
    pub message: String,
    /// For `bad_request` and other usage errors: the invalid field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// For `held`, and for `not_yours` if known: the current holder. For `cooldown`: the holder
    /// that may claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
    /// For `held`, and for `not_yours` if known: the current grant's token. For `stale_token`: the
    /// newer token.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub token: Option<u64>,
    /// How long until the grant's deadline, or the cooldown's end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remaining_ms: Option<u64>,
    /// For `held`: whether another instance with the caller's holder name holds the lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by_you: Option<bool>,
    /// For `lost`: how the grant ended, if the history still contains it. For `cooldown`: the
    /// release that started the cooldown, if a release did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Box<End>>,
    /// How long to wait before retrying, in milliseconds. The server adds jitter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
    /// The revision at which the call was refused. Pass it to a wait as `after`.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub revision: Option<u64>,
}

impl Problem {
    /// Creates a problem without details.
    pub fn new(code: Code, message: impl Into<String>) -> Problem {
        Problem {
            code,
            message: message.into(),
            field: None,
            holder: None,
            token: None,
            remaining_ms: None,
            by_you: None,
            end: None,
            retry_after_ms: None,
            revision: None,
        }
    }

    /// Sets the invalid field.
    pub fn in_field(mut self, field: impl Into<String>) -> Problem {
        self.field = Some(field.into());
        self
    }

    /// Sets the delay before a retry.
    pub fn retry_after_ms(mut self, millis: u64) -> Problem {
        self.retry_after_ms = Some(millis);
        self
    }
}

/// The four categories of error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The cluster refused the call. A retry against the same state gets the same refusal.
    Refused,
    /// The call is invalid.
    Usage,
    /// The member or the cluster could not serve the call. Nothing was done, and a retry may
    /// succeed.
    Unavailable,
    /// The call may have taken effect. Never treat this as a refusal.
    Unknown,
}

macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident = $text:literal, $kind:ident, $status:literal;)*) => {
        /// A stable error code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(rename_all = "snake_case")]
        pub enum Code { $($(#[$doc])* $name,)* }

        impl Code {
            /// Every code.
            pub const ALL: &[Code] = &[$(Code::$name,)*];

            /// The code as it appears in JSON.
            pub const fn as_str(self) -> &'static str {
                match self { $(Code::$name => $text,)* }
            }

            /// The code's category.
            pub const fn kind(self) -> Kind {
                match self { $(Code::$name => Kind::$kind,)* }
            }

            /// The code's HTTP status.
            pub const fn status(self) -> u16 {
                match self { $(Code::$name => $status,)* }
            }
        }
    };
}

codes! {
    /// Another holder, or another instance of the same holder, has the lease.
    Held = "held", Refused, 409;
    /// The lease is in cooldown. After an expiry, only its last holder may claim it. After a
    /// release with `cooldown_ms`, or while new grants are paused, no client may.
    Cooldown = "cooldown", Refused, 409;
    /// Other clients are waiting in the lease's queue.
    Queued = "queued", Refused, 409;
    /// The grant has ended, and the same holder has a newer one. For `check`, the newer grant may
    /// belong to any holder.
    StaleToken = "stale_token", Refused, 409;
    /// The grant ended.
    Lost = "lost", Refused, 409;
    /// The grant was revoked and ends at its deadline.
    Ending = "ending", Refused, 409;
    /// The grant belongs to a different holder, instance or lease, or its release needs the instance.
    NotYours = "not_yours", Refused, 409;
    /// A capacity limit has been reached.
    Full = "full", Refused, 409;
    /// The call needs a higher cluster version, or the settings have changed since they were read.
    Version = "version", Refused, 409;
    /// The id is already in use with different contents, or a name is used both for a pool and
    /// for a single lease.
    Conflict = "conflict", Refused, 409;
    /// The target of a transfer is not waiting for the lease.
    NotWaiting = "not_waiting", Refused, 409;
    /// The membership change is not allowed.
    Members = "members", Refused, 409;
    /// A wait or an acquire timed out.
    StillHeld = "still_held", Refused, 409;
    /// The caller sent neither a valid token nor a certificate that names a principal.
    Unauthenticated = "unauthenticated", Refused, 401;
    /// The caller lacks permission. The response does not reveal what exists.
    Forbidden = "forbidden", Refused, 403;
    /// The request's JSON, or one of its fields, is invalid.
    BadRequest = "bad_request", Usage, 400;
    /// A name, holder, namespace or value is out of bounds.
    BadName = "bad_name", Usage, 400;
    /// A ttl is out of bounds.
    BadTtl = "bad_ttl", Usage, 400;
    /// The frame or body has more bytes or operations than the limit.
    TooLarge = "too_large", Usage, 413;
    /// There is no such path or call.
    NotFound = "not_found", Usage, 404;
    /// The requested revision is higher than the current one.
    IndexAhead = "index_ahead", Usage, 400;
    /// The requested revision is no longer retained. List the leases again, and watch from the
    /// list's revision.
    Compacted = "compacted", Refused, 410;
    /// The member cannot serve the request in time. Nothing was done.
    Overloaded = "overloaded", Unavailable, 503;
    /// The command arrived after its deadline. Nothing was done.
    Late = "late", Unavailable, 503;
    /// This member has not heard from a leader.
    Behind = "behind", Unavailable, 503;
    /// There is no leader with a quorum. Nothing was done.
    NoLeader = "no_leader", Unavailable, 503;
    /// The member is being drained. It still serves requests, but clients should move to another
    /// member.
    Draining = "draining", Unavailable, 503;
    /// The member is stopping.
    Stopping = "stopping", Unavailable, 503;
    /// The member's disk is full.
    DiskFull = "disk_full", Unavailable, 503;
    /// The member's disk has not synced for 3 s.
    DiskStalled = "disk_stalled", Unavailable, 503;
    /// The call may have taken effect, or may still do so.
    Unknown = "unknown", Unknown, 504;
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
