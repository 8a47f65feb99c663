//! The server process: the sockets, files, clocks and client protocols around one replica.
//!
//! ```text
//! HTTP ─────┐                      ┌─▶ log, snapshots
//! session ──┼─▶ service ─▶ replica ┤
//! Juju ─────┘                      └─▶ lease::Table
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `process`, `run` | signals and reloads; startup and shutdown |
//! | `systemd`, `diagnostics` | notifications for systemd; measurements for `tenure doctor` |
//! | `store` | starts the replica on Raft or on PostgreSQL |
//! | `leaseholders` | starts the projection of the leases into a SQL table |
//! | `config`, `data` | validate the settings and the data folder |
//! | `protocols` | the front ends for clients |
//! | `service` | the single path from a front end to the replica |
//! | `identity` | authentication, authorization and the audit log |
//! | `admission`, `rate_limit` | the connection limit, and the token bucket |
//! | `peers` | the transport between members |
//! | `init`, `tls` | create and load certificates |
//! | `join`, `restore` | join a cluster, or create one from a backup |
//! | `metrics`, `log`, `lease_log` | metrics, the server's log, and the log of grants |
//! | `spelling` | Unicode normalization of names |
//!
//! To run a server from a program:
//!
//! ```no_run
//! let config = server::Config::load(&server::Flags { dev: true, ..server::Flags::default() })?;
//! server::serve(config)?;
//! # Ok::<(), server::ServeError>(())
//! ```
//!
//! [`serve`] sets up logging and signal handlers, and blocks until SIGTERM or SIGINT. [`Server`]
//! leaves both to its caller.

#![allow(
    clippy::result_large_err,
    reason = "a Problem is created once per rejected call, and boxing it costs more than moving it"
)]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

mod admission;
mod client_threads;
mod clock;
mod config;
mod credentials;
mod data;
mod diagnostics;
mod error;
mod failpoints;
mod files;
mod identity;
mod init;
mod join;
mod join_timeout;
mod lease_log;
mod leaseholders;
mod log;
mod metrics;
#[cfg(any(test, feature = "parsers"))]
#[doc(hidden)]
pub mod parsers;
mod peers;
mod process;
mod protocols;
mod rate_limit;
mod redirect;
mod replica_thread;
mod restore;
mod rotating_file;
mod run;
mod service;
mod spelling;
mod store;
mod systemd;
mod tls;
mod welcome;

pub use config::{
    Config, ConfigError, DefaultValue, Flags, Juju, KEYS, LISTEN_DEFAULT, LogFormat, LogLevel, Mistake,
    Origin, Setting, Throttle, check_file, misspelt_env, parse_voters, print_config, print_set,
};
pub use data::DataError;
pub use diagnostics::{CertificateState, Diagnostics, PeerState, Reachability};
pub use error::{DatabaseError, ExitKind, ServeError};
pub use identity::{InvalidBearer, Secret};
pub use init::{
    FOLDER_DEFAULT, Host, Init, InitError, InvalidHost, MemberFolder, MemberKind, Renew, SYSTEM_FOLDER,
    SystemInstaller, add_authorities, init_operator, retire_authorities, shell_quoted, switch_authorities,
};
pub use join::{InvalidToken, Join, JoinError, JoinOutcome, JoinToken, join, wall_seconds};
pub use process::serve;
pub use protocols::listen::LISTEN_BACKLOG;
pub use protocols::openapi_json;
pub use replica::{Backup, BackupError, RestoreSummary};
pub use restore::{
    CaKeyPresence, DatabaseTarget, NewCluster, Recover, Replacement, Restore, RestoreError, RestoreTarget,
    Survivor, read_backup, recover, restore, restore_to_database,
};
pub use run::Server;
pub use store::DatabaseState;
pub use tls::{TlsError, TlsFiles};
