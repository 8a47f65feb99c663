//! The Rust API of Tenure's first release. New programs should use [`tenure_client`].
//!
//! [`Session`] and [`Guard`] wrap the types of that crate, and return an [`Outcome`] instead of a
//! `Result`. They and [`machine`] use the messages at the root of `api`, not those in `api::wire`.
//! All other types are shared, some under an older name.

#![allow(clippy::result_large_err, reason = "the signatures are fixed")]

pub mod machine;
mod outcome;
mod session;

pub use outcome::Outcome;
pub use session::{Guard, Session};
#[doc(inline)]
pub use tenure_client::compat::fetch;
pub use tenure_client::{
    Acquire, BEARER_START, Bearer, Claim, ClientCertFiles as OwnFiles, Clock, ClusterBinding as Belonging,
    ConnectionEvent as LinkNews, Download as Fetched, DownloadError as BrokenOff, Endpoint,
    EndpointError as Try, Error as Failure, ForeignEndpoint as Foreign, Grant, HolderClock, Instant,
    InvalidEndpoint, InvalidToken, Loss as Lost, LossReason as LostWhy, OnForeign, OnLink, Options,
    PORT_DEFAULT, Revocation as Revoked, Step, StepOutput as Stepped, Tls, TlsError, TlsFiles, Transfer,
    Unavailable, Unknown, Watcher,
};
