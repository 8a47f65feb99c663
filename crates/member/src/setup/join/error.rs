//! Errors of `tenure join`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use lease::Quoted;
use replica::MemberChangeError;

use crate::error::{ExitKind, ServeError};

/// Why a member could not join.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The configuration, the certificates or the data folder cannot be used.
    #[error(transparent)]
    Serve(#[from] ServeError),
    /// The member's folder cannot be created.
    #[error(transparent)]
    Init(#[from] crate::setup::init::InitError),
    /// The cluster is on other machines, but the new member's address is loopback.
    #[error("the other members cannot reach {address}: give this machine's name or address as --host")]
    Loopback {
        /// The address.
        address: String,
    },
    /// The peer port cannot be opened.
    #[error(
        "this machine cannot listen at {address} ({error}); nothing was changed: correct --host, or stop the program at that port"
    )]
    PeerPort {
        /// The listen address.
        address: String,
        /// The system's error.
        error: std::io::Error,
    },
    /// The configuration has `store.url`.
    #[error("a server that uses the PostgreSQL store does not join: start it with `tenure serve`")]
    Database,
    /// The token has expired.
    #[error(
        "the token expired {ago:?} ago by this machine's clock: create a new one with `tenure members \
         invite`, or correct the clock"
    )]
    Expired {
        /// The time since it expired.
        ago: Duration,
    },
    /// The advertised address is invalid.
    #[error(
        "{} is not an address: set --address to the HOST:PORT at which the other members will reach this \
         one",
        Quoted(address)
    )]
    Address {
        /// The address.
        address: String,
    },
    /// The advertised address is local, but the member will not listen there.
    #[error(
        "the other members would connect to {address}, but this member listens at {listen}; nothing was \
         changed: give the listen address as --address, or set peer.listen"
    )]
    NotListening {
        /// The advertised address.
        address: String,
        /// The configured listen address.
        listen: SocketAddr,
    },
    /// The configuration and the token name different members or clusters.
    #[error(
        "the token is for member {} of cluster {:032x}, but the configuration is for {} of {}: use a token \
         and a configuration for the same member",
        token.1,
        token.0,
        configured.1.map_or("any member".to_owned(), |id| format!("member {id}")),
        configured.0.map_or("any cluster".to_owned(), |id| format!("cluster {id:032x}"))
    )]
    IdentityMismatch {
        /// The configured cluster and member, if set.
        configured: (Option<u128>, Option<u64>),
        /// The token's cluster and member.
        token: (u128, u64),
    },
    /// The configuration is for an initial voter, which bootstraps a cluster.
    #[error("peer.voters is set, but it is only for bootstrapping a new cluster: remove it to join")]
    InitialVoter,
    /// The cluster uses TLS between members, but this member has no certificate.
    #[error(
        "the cluster's members use certificates, but this one has none: create its folder on the machine \
         with the CA keys, with `tenure init --node {member} --join --from tenure`, and join with --config"
    )]
    NoCertificate {
        /// The new member.
        member: u64,
    },
    /// This member has a certificate, but the cluster uses no TLS between members.
    #[error(
        "peer.tls is set, but the cluster's members communicate without TLS: remove it here, or set it on \
         all members"
    )]
    ClusterWithoutTls,
    /// A configured CA does not belong to the cluster.
    #[error(
        "{path} contains a CA (SHA-256 {found}) that does not belong to the cluster: copy the CA file \
         from a member of the token's cluster"
    )]
    Authority {
        /// The CA file.
        path: PathBuf,
        /// Its SHA-256.
        found: String,
    },
    /// The folder's member has run already.
    #[error(
        "the token was already used: {path} belongs to a member that has run already. Start it with `tenure \
         serve`. To add another member, use another folder and a token for an id other than {member}"
    )]
    Begun {
        /// The folder.
        path: PathBuf,
        /// The member of the token.
        member: u64,
    },
    /// The cluster rejected the request.
    #[error("{0}")]
    Refused(String),
    /// No leader was reached.
    #[error("{}; nothing was changed: check that the cluster is serving, and try again", why.join("; "))]
    Unreached {
        /// The error from each member that was tried.
        why: Vec<String>,
    },
    /// The outcome is unknown: the member may have been added, or may still be.
    #[error("{}: it is safe to repeat the same command ({})", MemberChangeError::Unknown, why.join("; "))]
    Unknown {
        /// The last error or timeout from each member.
        why: Vec<String>,
    },
}

impl JoinError {
    /// The class of exit code for this error, or `None` if the outcome is unknown.
    pub fn exit_kind(&self) -> Option<ExitKind> {
        Some(match self {
            JoinError::Serve(error) => error.exit_kind(),
            JoinError::Init(error) => error.exit_kind(),
            JoinError::Loopback { .. }
            | JoinError::Address { .. }
            | JoinError::InitialVoter
            | JoinError::NoCertificate { .. } => ExitKind::Usage,
            JoinError::Database | JoinError::ClusterWithoutTls | JoinError::NotListening { .. } => {
                ExitKind::Usage
            }
            JoinError::Unreached { .. } | JoinError::PeerPort { .. } => ExitKind::Unavailable,
            JoinError::Unknown { .. } => return None,
            _ => ExitKind::Refused,
        })
    }
}
