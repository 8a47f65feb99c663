//! The Rust API of Tenure's first release. New programs should use [`tenure_client`].
//!
//! [`Session`] and [`Guard`] wrap the types of that crate, and return an [`Outcome`] instead of a
//! `Result`. All other types are shared, some under an older name.

#![allow(clippy::result_large_err, reason = "the signatures are fixed")]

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

/// See [`tenure_client::machine`].
pub mod machine {
    pub use tenure_client::machine::{
        Config, Effect, End, ForeignEndpoint as Foreign, Input, LinkId, Machine, OpId, Request as Ask,
        Response as Done,
    };
}
