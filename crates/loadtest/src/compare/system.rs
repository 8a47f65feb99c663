//! The systems that `tenure compare` can measure.

use clap::ValueEnum;
use serde::{Serialize, Serializer};

use crate::RunError;
use crate::etcd::servers as etcd;
use crate::postgres::{Database, Store};
use crate::servers::Servers;
use crate::servers::cluster::ServerOptions;
use crate::target::Contender;

/// A service in one configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum System {
    /// Tenure with one Raft member.
    #[value(name = "raft-1")]
    Raft1,
    /// Tenure with three Raft members.
    #[value(name = "raft-3")]
    Raft3,
    /// Two Tenure servers on PostgreSQL.
    TenurePostgres,
    /// One row per lease in PostgreSQL, without Tenure.
    PostgresRows,
    /// Three members of the etcd in PATH.
    Etcd,
}

impl System {
    /// The name in `--systems` and in the data files.
    pub(super) fn id(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// The name in legends and tables.
    pub(super) fn title(self) -> &'static str {
        match self {
            System::Raft1 => "Tenure, 1 Raft member",
            System::Raft3 => "Tenure, 3 Raft members",
            System::TenurePostgres => "Tenure on PostgreSQL",
            System::PostgresRows => "Rows in PostgreSQL",
            System::Etcd => "etcd, 3 members",
        }
    }

    pub(super) fn service(self) -> Contender {
        match self {
            System::Raft1 | System::Raft3 | System::TenurePostgres => Contender::Tenure,
            System::PostgresRows => Contender::PostgresRows,
            System::Etcd => Contender::Etcd,
        }
    }

    pub(super) fn start(self) -> Result<Servers, RunError> {
        let (members, store) = match self {
            System::Raft1 => (1, None),
            System::TenurePostgres => (2, Some(Store::Temporary)),
            _ => (3, None),
        };
        Servers::start(self.service(), &ServerOptions { store, ..ServerOptions::default() }, members, None)
    }
}

impl Serialize for System {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.id())
    }
}

/// Formats the value of `--systems`.
pub(super) fn list(systems: &[System]) -> String {
    systems.iter().map(|system| system.id()).collect::<Vec<_>>().join(",")
}

/// Checks that the programs of all systems are installed, so that none fails minutes later.
pub(super) fn check_installed(systems: &[System]) -> Result<(), RunError> {
    let (mut usable, mut problems) = (systems.to_vec(), Vec::new());
    let mut require = |users: &[System], check: fn() -> Result<(), RunError>| {
        if users.iter().any(|user| systems.contains(user))
            && let Err(error) = check()
        {
            usable.retain(|system| !users.contains(system));
            problems.push(error.to_string());
        }
    };
    require(&[System::TenurePostgres, System::PostgresRows], || Database::open(&Store::Temporary).map(drop));
    require(&[System::Etcd], || etcd::version(etcd::PROGRAM).map(drop));
    if problems.is_empty() {
        return Ok(());
    }
    if !usable.is_empty() {
        problems.push(format!("To measure only the other systems, use --systems {}", list(&usable)));
    }
    Err(RunError::Broken(problems.join(".\n")))
}
