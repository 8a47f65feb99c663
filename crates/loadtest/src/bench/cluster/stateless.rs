//! Stateless servers on one PostgreSQL database.

use std::collections::BTreeMap;

use super::MemberProcess;
use crate::embedded::{EmbeddedServer, Protocol};
use crate::etcd::servers::EtcdPort;
use crate::postgres::{Database, Store};
use crate::{RunError, broken};

/// The servers and their database. The fields are dropped in order, so the servers stop first.
pub(super) struct StatelessServers {
    servers: BTreeMap<u64, EmbeddedServer>,
    protocol: Protocol,
    pub(super) database: Database,
    /// The version of PostgreSQL.
    pub(super) version: String,
}

impl StatelessServers {
    /// Prepares the database, without any server.
    pub(super) fn new(store: &Store, protocol: Protocol) -> Result<StatelessServers, RunError> {
        let database = Database::scratch(store)?;
        Ok(StatelessServers { servers: BTreeMap::new(), protocol, version: database.version()?, database })
    }

    /// Starts or replaces server number `id`.
    pub(super) fn start(&mut self, id: u64, port: u16) -> Result<MemberProcess, RunError> {
        self.servers.remove(&id);
        let server = EmbeddedServer::start(self.protocol, Some(&self.database.url), port)?;
        let member = MemberProcess {
            id,
            address: server.endpoint.parse().map_err(broken)?,
            pid: server.pid().cast_signed(),
        };
        self.servers.insert(id, server);
        Ok(member)
    }

    pub(super) fn etcd_port(&self, member: &MemberProcess) -> Result<EtcdPort, RunError> {
        Ok(self.servers[&member.id].etcd_port()?)
    }

    pub(super) fn broken(&self, why: &str) -> RunError {
        let logs: Vec<String> = self.servers.values().map(EmbeddedServer::log_tail).collect();
        broken(format!("{why}; the servers' logs:\n{}", logs.join("\n\n")))
    }
}
