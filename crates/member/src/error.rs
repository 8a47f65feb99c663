//! Errors that prevent a server from starting, and their exit codes.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use auth::tls::TlsError;
use database::ErrorKind;
use replica::StartError;
use replica::log::OpenError;
use replica::postgres::{DatabaseErrorKind, StoreError};

use crate::config::ConfigError;
use crate::data::DataError;
use crate::peers::SERVERS_MAX;

/// Why a server failed to start, or ended abnormally.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The certificates, keys or CAs cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The data folder cannot be used.
    #[error(transparent)]
    Data(#[from] DataError),
    /// The log or the snapshot cannot be used.
    #[error("{0}")]
    Replica(StartError),
    /// The PostgreSQL store cannot be used.
    #[error(transparent)]
    Database(#[from] DatabaseError),
    /// A port cannot be bound.
    #[error(
        "the {} listener ({listener}) cannot bind {address}: {error}; {}",
        match *listener { "listen" => "client", "etcd.listen" => "etcd", "juju.listen" => "Juju", _ => "peer" },
        bind_remedy(error.kind())
    )]
    Listen {
        /// The setting with the address.
        listener: &'static str,
        /// The address.
        address: SocketAddr,
        /// The system's error.
        error: io::Error,
    },
    /// The audit log, or the lease log, cannot be written.
    #[error("{path} cannot be opened: {error}; set {key} to a writable file, or omit it")]
    Audit {
        /// The setting that names it.
        key: &'static str,
        /// The log's path.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// A sidecar cannot write its access file.
    #[error("--access-file cannot be used: {0}; name a new file in a folder that this user can write")]
    AccessFile(io::Error),
    /// The log and the snapshot could not be read in time.
    #[error(
        "the log and the snapshot could not be read within {within:?}: check the {medium}, or raise \
         start.within"
    )]
    Start {
        /// The timeout.
        within: Duration,
        /// Where the log is kept: "disk" or "database".
        medium: &'static str,
    },
    /// The data needs a migration, and the running member with this id could not follow it.
    #[error(
        "member {0} runs a release before 0.1.5, and this program cannot work beside it. The data was not \
         migrated. Upgrade every member to 0.1.5 first, or stop all members before you start this release on them"
    )]
    OldMember(u64),
    /// A clock, a thread or a runtime is unavailable.
    #[error("{what}: {error}")]
    System {
        /// The operation that failed.
        what: &'static str,
        /// The system's error.
        error: io::Error,
    },
}

/// Why the PostgreSQL store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// The connection or the schema could not be set up.
    #[error(transparent)]
    Open(#[from] database::Error),
    /// `--first-start` was given for a schema that has a cluster.
    #[error(
        "the database has a cluster, so this is not its first start; nothing was changed. Remove \
         --first-start: after a loss of the database, that flag would create an empty cluster"
    )]
    NotFirstStart,
    /// The cluster has as many servers as its leader accepts.
    #[error(
        "not started, because the cluster has {SERVERS_MAX} running servers, which is the limit. Stop one, or \
         let the applications share a few servers instead of a sidecar each"
    )]
    TooManyServers,
    /// The replica could not start, or a backup could not be stored.
    #[error(transparent)]
    Replica(#[from] StoreError),
}

/// The class of a failure. The command line maps it to an exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitKind {
    /// The data is damaged, belongs to another member, or has a newer format. Retrying does not
    /// help.
    Refused,
    /// The arguments or the configuration are invalid.
    Usage,
    /// A retry may succeed later: a port or folder is in use, an address is not assigned yet, or a
    /// disk is full.
    Unavailable,
}

impl DataError {
    /// The class of exit code for this error.
    pub fn exit_kind(&self) -> ExitKind {
        match self {
            DataError::NoFolder { .. }
            | DataError::UnrelatedFiles { .. }
            | DataError::NotEmpty { .. }
            | DataError::NotFirstStart { .. }
            | DataError::InsecureMode { .. }
            | DataError::Volatile { .. } => ExitKind::Usage,
            DataError::Io { error, .. } if error.kind() == io::ErrorKind::PermissionDenied => ExitKind::Usage,
            DataError::Io { .. } | DataError::Locked { .. } => ExitKind::Unavailable,
            // A member exits with the same code if it learns from the other members that it has
            // lost its data folder.
            DataError::NeedsFirstStart { is_alone: false, .. } => ExitKind::Unavailable,
            // As at the verdict itself, only systemd gets the code that prevents a restart.
            DataError::Lost { .. } if !os::systemd::is_supervised() => ExitKind::Unavailable,
            _ => ExitKind::Refused,
        }
    }
}

impl DatabaseError {
    fn exit_kind(&self) -> ExitKind {
        match self {
            DatabaseError::Open(error) => match error.kind() {
                // These errors can be temporary: a standby may be promoted, disk space may be
                // freed, or a schema may be restored.
                ErrorKind::Unreachable
                | ErrorKind::ReadOnly
                | ErrorKind::Statement
                | ErrorKind::NoSchema
                | ErrorKind::IncompleteSchema => ExitKind::Unavailable,
                // A rotating password may be stale only for now, and the unit does not restart after
                // a usage error. Scripts rely on that exit code elsewhere.
                ErrorKind::Authentication if os::systemd::is_supervised() => ExitKind::Unavailable,
                ErrorKind::Authentication
                | ErrorKind::NoDatabase
                | ErrorKind::Permission
                | ErrorKind::Tls
                | ErrorKind::Configuration => ExitKind::Usage,
                _ => ExitKind::Refused,
            },
            DatabaseError::TooManyServers => ExitKind::Unavailable,
            DatabaseError::NotFirstStart => ExitKind::Usage,
            DatabaseError::Replica(StoreError::Database(error))
                if error.kind == DatabaseErrorKind::Refused =>
            {
                ExitKind::Usage
            }
            DatabaseError::Replica(StoreError::Database(_) | StoreError::Standby) => ExitKind::Unavailable,
            DatabaseError::Replica(_) => ExitKind::Refused,
        }
    }
}

impl ServeError {
    /// The class of exit code for this error.
    pub fn exit_kind(&self) -> ExitKind {
        match self {
            ServeError::Config(_) | ServeError::Tls(_) | ServeError::AccessFile(_) => ExitKind::Usage,
            ServeError::Database(error) => error.exit_kind(),
            ServeError::Data(error) => error.exit_kind(),
            ServeError::Replica(StartError::Log(OpenError::Io { .. }) | StartError::Engine(_)) => {
                ExitKind::Unavailable
            }
            ServeError::Replica(_) | ServeError::OldMember(_) => ExitKind::Refused,
            ServeError::Listen { error, .. } => match error.kind() {
                // The address may come later, from DHCP, a VPN or a failover.
                io::ErrorKind::AddrInUse | io::ErrorKind::AddrNotAvailable => ExitKind::Unavailable,
                _ => ExitKind::Usage,
            },
            ServeError::System { .. } | ServeError::Audit { .. } | ServeError::Start { .. } => {
                ExitKind::Unavailable
            }
        }
    }
}

fn bind_remedy(kind: io::ErrorKind) -> &'static str {
    match kind {
        io::ErrorKind::AddrInUse => "another process uses it: stop that process, or choose another port",
        io::ErrorKind::AddrNotAvailable => {
            "this machine has no such address: start again once it is assigned, or choose a local address"
        }
        io::ErrorKind::PermissionDenied => {
            "ports below 1024 are privileged: choose a higher one, or grant CAP_NET_BIND_SERVICE"
        }
        _ => "choose another address",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bind_error_names_the_listener_and_the_remedy() {
        let cases = [
            (io::ErrorKind::AddrInUse, "another process uses it", ExitKind::Unavailable),
            (io::ErrorKind::AddrNotAvailable, "this machine has no such address", ExitKind::Unavailable),
            (io::ErrorKind::PermissionDenied, "ports below 1024 are privileged", ExitKind::Usage),
        ];
        for (kind, remedy, exit) in cases {
            let address = SocketAddr::from(([127, 0, 0, 1], 80));
            let error = ServeError::Listen { listener: "listen", address, error: kind.into() };
            let text = error.to_string();
            assert!(text.starts_with("the client listener (listen) cannot bind 127.0.0.1:80: "), "{text}");
            assert!(text.contains(remedy), "{text}");
            assert_eq!(error.exit_kind(), exit);
        }
    }
}
