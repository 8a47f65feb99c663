//! One round of a form: starts its servers, runs the load, and describes their durability.

use std::path::Path;
use std::rc::Rc;

use database::Url;
use loadtest::connector::Connector;
use loadtest::embedded::Protocol;
use loadtest::etcd::servers::{self as etcd, EtcdCluster};
use loadtest::postgres::rows::{self, Pool};
use loadtest::servers::cluster::ServerOptions;
use loadtest::servers::deployment::Deployment;
use loadtest::servers::environment::Environment;
use loadtest::{RunError, Store, broken, on_one_thread};
use tenure_client::Endpoint;

use super::form::{Form, Sharing, Software};
use crate::binary::Binary;
use crate::closed_loop::{Load, Operation, Service};
use crate::comparison::Schedule;
use crate::etcd::Etcd;
use crate::keep_alive;
use crate::meter::{Meter, SyncCounter};
use crate::redis::server::{self as redis, RedisServer};
use crate::rounds::Round;
use crate::standings::{Copies, Profile};
use crate::tenure::{FRAME_STEPS, Tenure};

const LEADER_CHANGED: &str = "the leader changed during a round, so its holders ended at a follower";
/// The metrics that count the syncs of a member's log.
const TENURE_SYNCS: &str = "tenure_disk_sync_duration_seconds_count";
const ETCD_SYNCS: &str = "etcd_disk_wal_fsync_duration_seconds_count";

/// Fails if the form's server program cannot be run.
pub(super) fn check_installed(form: Form) -> Result<(), RunError> {
    match form.software {
        Software::Etcd => etcd::version(form.program.unwrap_or(etcd::PROGRAM)).map(drop),
        Software::Redis => redis::version(form.program.unwrap_or_else(redis::default_program)).map(drop),
        Software::Tenure => other_binary(form).map(drop),
        Software::Postgres => Ok(()),
    }
}

/// The binary of `tenure@PROGRAM`.
fn other_binary(form: Form) -> Result<Option<Binary>, RunError> {
    form.program.map(|program| Binary::open("the program", Path::new(program))).transpose()
}

/// The parameters of a round.
pub(super) struct Setup<'a> {
    pub(super) form: Form,
    pub(super) load: Load,
    pub(super) schedule: Schedule,
    pub(super) options: &'a ServerOptions,
}

impl Setup<'_> {
    /// Runs the round, with all holders on this thread. A round of Tenure updates `setting`.
    pub(super) fn run(&self, setting: &mut Environment) -> Result<(Round, Profile), RunError> {
        match self.form.software {
            Software::Tenure => self.tenure(setting),
            Software::Etcd => self.etcd(),
            Software::Postgres => self.postgres(),
            Software::Redis => self.redis(),
        }
    }

    fn tenure(&self, setting: &mut Environment) -> Result<(Round, Profile), RunError> {
        let binary = other_binary(self.form)?;
        let program = binary.as_ref().map(|binary| binary.path.clone());
        let options = ServerOptions { program, ..self.options.clone() };
        let mut deployment = Deployment::find(&options, self.schedule.members)?;
        *setting = deployment.environment();
        let syncs = match deployment.database() {
            Some(url) => self.wal_syncs(url),
            None => SyncCounter::Metric(Box::new(deployment.connector.clone()), TENURE_SYNCS),
        };
        let leader = if self.form.is_at_leader { deployment.leader_port()? } else { None };
        let is_used = |endpoint: &Endpoint| leader.is_none_or(|port| endpoint.port() == port);
        let is_etcd = deployment.protocol == Protocol::Etcd;
        let mut round = if is_etcd {
            let members = deployment.connector.endpoints.iter().zip(deployment.etcd_ports()?);
            let urls = members.filter(|(endpoint, _)| is_used(endpoint)).map(|(_, port)| port.url).collect();
            on_one_thread(self.measure(&Etcd { urls, ..Etcd::default() }, deployment.pids(), syncs))?
        } else {
            deployment.connector.endpoints.retain(is_used);
            let frame = self.load.frame.or(self.form.is_grouped.then_some(FRAME_STEPS));
            let service = Tenure::at(&deployment).with_frame(frame);
            on_one_thread(self.measure(&service, deployment.pids(), syncs))?
        };
        if leader.is_some() && deployment.leader_port()? != leader {
            round.why.get_or_insert(LEADER_CHANGED.into());
        }
        let (in_log, in_wal) = if is_etcd && matches!(self.load.operation, Operation::Claim(_)) {
            ("two log entries", "two log entries in the WAL")
        } else {
            ("log entry", "log entry in the WAL")
        };
        let profile = if deployment.is_external() {
            self.profile("tenure at --endpoints".into(), in_log, None)
        } else if let Some(store) = &self.options.store {
            self.profile(setting.software(), in_wal, postgres_copies(store))
        } else {
            let version = binary.map_or_else(|| setting.software(), |binary| binary.version);
            self.profile(version, in_log, Some(Copies::majority(self.schedule.members)))
        };
        Ok((round, profile))
    }

    fn etcd(&self) -> Result<(Round, Profile), RunError> {
        let Form { is_at_leader, sharing, is_grouped, program, .. } = self.form;
        let program = program.unwrap_or(etcd::PROGRAM);
        let mut cluster = EtcdCluster::start(program)?;
        let urls = if is_at_leader { vec![cluster.leader()?] } else { cluster.urls.clone() };
        let service = Etcd { urls, shares_stream: sharing == Sharing::Stream, shares_lease: is_grouped };
        let members = cluster.urls.iter().map(|url| url.parse().map_err(broken)).collect::<Result<_, _>>()?;
        let syncs = SyncCounter::Metric(Box::new(Connector::new(members, None, None)?), ETCD_SYNCS);
        let mut round = on_one_thread(self.measure(&service, cluster.pids(), syncs))?;
        if is_at_leader && service.urls != [cluster.leader()?] {
            round.why.get_or_insert(LEADER_CHANGED.into());
        }
        let majority = Copies::majority(etcd::MEMBERS as u64);
        let (on_disk, copies) = match self.load.operation {
            Operation::Extend(_) | Operation::Hold(_) => ("nothing", Copies { synced: 0, ..majority }),
            Operation::Claim(_) if is_grouped => ("log entry", majority),
            Operation::Claim(_) => ("two log entries", majority),
        };
        Ok((round, self.profile(etcd::version(program)?, on_disk, Some(copies))))
    }

    fn postgres(&self) -> Result<(Round, Profile), RunError> {
        let store = self.options.store.clone().unwrap_or_default();
        let (database, connections) = (rows::create(&store)?, self.schedule.pool.unwrap_or(rows::POOL));
        let round = on_one_thread(async {
            let pool = Rc::new(Pool::open(&database.url, connections).await?);
            self.measure(&pool, Vec::from_iter(database.pid()), self.wal_syncs(&database.url)).await
        })?;
        let profile =
            self.profile(rows::version(&database, connections)?, "WAL record", postgres_copies(&store));
        Ok((round, Profile { connections, ..profile }))
    }

    fn redis(&self) -> Result<(Round, Profile), RunError> {
        let program = self.form.program.unwrap_or_else(redis::default_program);
        let server = RedisServer::start(program)?;
        let round = on_one_thread(self.measure(&server, vec![server.pid()], SyncCounter::Missing))?;
        Ok((round, self.profile(redis::version(program)?, "AOF record", Some(Copies::majority(1)))))
    }

    /// Runs the load against the servers with these process ids.
    async fn measure(
        &self,
        service: &impl Service,
        pids: Vec<u32>,
        syncs: SyncCounter,
    ) -> Result<Round, RunError> {
        match self.load.operation {
            Operation::Hold(leases) => {
                keep_alive::round(self.load, leases, service, &Meter { pids, syncs }).await
            }
            Operation::Extend(_) | Operation::Claim(_) => self.load.round(service, &pids).await,
        }
    }

    /// The syncs of an external database may include those of other programs.
    fn wal_syncs(&self, url: &Url) -> SyncCounter {
        match self.options.store {
            Some(Store::External(_)) => SyncCounter::Missing,
            Some(Store::Temporary) | None => SyncCounter::Wal(Box::new(url.clone())),
        }
    }

    fn profile(&self, version: String, on_disk: &'static str, copies: Option<Copies>) -> Profile {
        Profile { version, connections: self.load.connections, on_disk, copies }
    }
}

/// An external database may have standbys, or may not sync at all.
fn postgres_copies(store: &Store) -> Option<Copies> {
    (*store == Store::Temporary).then(|| Copies::majority(1))
}
