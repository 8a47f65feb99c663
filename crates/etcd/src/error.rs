//! Why a call fails. etcd's clients match its texts exactly, so those texts must not change.

use lease::keys::{InvalidTxn, KeyError};
use lease::{KEY_RESPONSE_BYTES_MAX, KEY_VISITS_MAX};
use replica::Unavailable;
use tonic::Code;

use crate::service::AccessError;

/// The failure of a call. After any but [`Error::Timeout`], a write has had no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("etcdserver: request timed out")]
    Timeout,
    #[error("etcdserver: no leader")]
    NoLeader,
    #[error("etcdserver: server stopped")]
    Stopped,
    #[error("etcdserver: too many requests")]
    TooManyRequests,
    #[error("etcdserver: requested lease not found")]
    LeaseNotFound,
    #[error("etcdserver: lease already exists")]
    LeaseExists,
    #[error("etcdserver: too large lease TTL")]
    TtlTooLarge,
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted,
    #[error("etcdserver: mvcc: required revision is a future revision")]
    FutureRevision,
    #[error("etcdserver: mvcc: database space exceeded")]
    NoSpace,
    #[error("etcdserver: key is not provided")]
    EmptyKey,
    #[error("etcdserver: key not found")]
    KeyNotFound,
    #[error("etcdserver: value is provided")]
    ValueProvided,
    #[error("etcdserver: lease is provided")]
    LeaseProvided,
    #[error("etcdserver: duplicate key given in txn request")]
    DuplicateKey,
    #[error("etcdserver: too many operations in txn request")]
    TooManyOperations,
    #[error("etcdserver: request is too large")]
    RequestTooLarge,
    #[error("etcdserver: user name is empty")]
    NoCredential,
    #[error("etcdserver: authentication failed, invalid user ID or password")]
    WrongPassword,
    #[error("etcdserver: invalid auth token")]
    InvalidToken,
    #[error("etcdserver: permission denied")]
    Denied,
    #[error("etcdserver: authentication is not enabled")]
    AuthenticationOff,
    #[error("mutex: session is expired")]
    SessionExpired,
    #[error("election: not leader")]
    NotElected,
    #[error("election: no leader")]
    NobodyElected,
    #[error("\"leader\" field must be provided")]
    NoLeaderKey,
    #[error("unknown service")]
    UnknownService,
    #[error("tenure: the request visits more than {KEY_VISITS_MAX} keys: use fewer or narrower ranges")]
    TooManyVisits,
    #[error(
        "tenure: the response has more than {KEY_RESPONSE_BYTES_MAX} bytes: use fewer ranges, or a limit"
    )]
    ResponseTooLarge,
    #[error(
        "tenure: new leases and locks are paused for a minute, because the cluster may have lost some: retry"
    )]
    Paused,
    #[error("tenure: {0}")]
    Invalid(String),
    #[error("tenure: {0}")]
    Unsupported(String),
    #[error("tenure: permission denied: {0}")]
    OtherKeyspace(String),
    #[error(
        "tenure: the token has no namespace, so it selects no keyspace: log in with the user name \
         keyspace=NAME, or use a token of that namespace. Keys written without either are in keyspace=etcd"
    )]
    NoKeyspace,
}

impl Error {
    /// The gRPC status code.
    pub(crate) fn code(&self) -> Code {
        match self {
            // etcd has code 8 for too many requests, which Patroni does not retry.
            Error::Timeout | Error::NoLeader | Error::Stopped | Error::TooManyRequests | Error::Paused => {
                Code::Unavailable
            }
            Error::LeaseNotFound | Error::UnknownService => Code::NotFound,
            Error::LeaseExists | Error::AuthenticationOff => Code::FailedPrecondition,
            Error::TtlTooLarge | Error::Compacted | Error::FutureRevision => Code::OutOfRange,
            Error::NoSpace | Error::TooManyVisits | Error::ResponseTooLarge => Code::ResourceExhausted,
            Error::EmptyKey
            | Error::KeyNotFound
            | Error::ValueProvided
            | Error::LeaseProvided
            | Error::DuplicateKey
            | Error::TooManyOperations
            | Error::RequestTooLarge
            | Error::NoCredential
            | Error::WrongPassword
            | Error::Invalid(_) => Code::InvalidArgument,
            Error::InvalidToken | Error::NoKeyspace => Code::Unauthenticated,
            Error::Denied | Error::OtherKeyspace(_) => Code::PermissionDenied,
            Error::SessionExpired | Error::NotElected | Error::NobodyElected | Error::NoLeaderKey => {
                Code::Unknown
            }
            Error::Unsupported(_) => Code::Unimplemented,
        }
    }
}

impl From<Unavailable> for Error {
    fn from(why: Unavailable) -> Error {
        match why {
            Unavailable::Overloaded { .. } => Error::TooManyRequests,
            Unavailable::Stopping => Error::Stopped,
            Unavailable::NoLeader
            | Unavailable::Behind
            | Unavailable::Unanswered
            | Unavailable::DiskFull
            | Unavailable::DiskStalled => Error::NoLeader,
        }
    }
}

impl From<AccessError> for Error {
    fn from(why: AccessError) -> Error {
        match why {
            AccessError::Missing => Error::NoCredential,
            AccessError::Invalid => Error::InvalidToken,
            AccessError::Denied => Error::Denied,
            AccessError::InvalidKeyspace(message) => Error::Invalid(message),
            AccessError::OtherKeyspace(message) => Error::OtherKeyspace(message),
            AccessError::Unavailable(why) => why.into(),
        }
    }
}

impl From<KeyError> for Error {
    fn from(why: KeyError) -> Error {
        match why {
            KeyError::LeaseNotFound => Error::LeaseNotFound,
            KeyError::KeyNotFound => Error::KeyNotFound,
            KeyError::Full => Error::NoSpace,
            KeyError::TooManyVisits => Error::TooManyVisits,
            KeyError::Compacted => Error::Compacted,
            KeyError::FutureRevision => Error::FutureRevision,
        }
    }
}

impl From<InvalidTxn> for Error {
    fn from(why: InvalidTxn) -> Error {
        match why {
            InvalidTxn::EmptyKey => Error::EmptyKey,
            InvalidTxn::TooManyOperations => Error::TooManyOperations,
            InvalidTxn::TooLarge { .. } => Error::RequestTooLarge,
            InvalidTxn::DuplicateKey => Error::DuplicateKey,
            InvalidTxn::KeyTooLong { .. } | InvalidTxn::TooDeep => Error::Invalid(why.to_string()),
            InvalidTxn::PastRevision => Error::Unsupported(why.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use lease::Ttl;

    use super::*;

    #[test]
    fn causes_have_the_codes_and_texts_that_clients_match() {
        let table: [(Error, i32, &str); 17] = [
            (Unavailable::Behind.into(), 14, "no leader"),
            (Unavailable::DiskFull.into(), 14, "no leader"),
            (Unavailable::Stopping.into(), 14, "server stopped"),
            (Unavailable::Overloaded { retry_after: Ttl::ZERO }.into(), 14, "too many requests"),
            (KeyError::LeaseNotFound.into(), 5, "requested lease not found"),
            (KeyError::KeyNotFound.into(), 3, "key not found"),
            (KeyError::Compacted.into(), 11, "mvcc: required revision has been compacted"),
            (KeyError::FutureRevision.into(), 11, "mvcc: required revision is a future revision"),
            (KeyError::Full.into(), 8, "mvcc: database space exceeded"),
            (InvalidTxn::EmptyKey.into(), 3, "key is not provided"),
            (InvalidTxn::DuplicateKey.into(), 3, "duplicate key given in txn request"),
            (InvalidTxn::TooManyOperations.into(), 3, "too many operations in txn request"),
            (InvalidTxn::TooLarge { bytes: 1 }.into(), 3, "request is too large"),
            (AccessError::Missing.into(), 3, "user name is empty"),
            (AccessError::Invalid.into(), 16, "invalid auth token"),
            (AccessError::Denied.into(), 7, "permission denied"),
            (AccessError::Unavailable(Unavailable::NoLeader).into(), 14, "no leader"),
        ];
        for (error, code, text) in table {
            assert_eq!((i32::from(error.code()), error.to_string()), (code, format!("etcdserver: {text}")));
        }
    }
}
