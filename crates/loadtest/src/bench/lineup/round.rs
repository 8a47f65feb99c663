//! One round of a form: starts its servers, runs the load, and describes their durability.

use std::rc::Rc;

use super::form::{Form, Sharing, Software};
use crate::bench::closed_loop::{Load, Operation};
use crate::bench::comparison::Schedule;
use crate::bench::etcd::Etcd;
use crate::bench::rounds::Round;
use crate::bench::standings::{Copies, Profile};
use crate::bench::tenure::{FRAME_STEPS, Tenure};
use crate::bench::{Deployment, Environment, ServerOptions};
use crate::etcd::servers::{self as etcd, EtcdCluster};
use crate::postgres::rows::{self, Pool};
use crate::redis::server::{self as redis, RedisServer};
use crate::{RunError, Store, on_one_thread};

const LEADER_CHANGED: &str = "the leader changed during a round, so its holders ended at a follower";

/// Fails if the form's etcd or Redis cannot be run.
pub(super) fn check_installed(form: Form) -> Result<(), RunError> {
    match form.software {
        Software::Etcd => etcd::version(form.program.unwrap_or(etcd::PROGRAM)).map(drop),
        Software::Redis => redis::version(form.program.unwrap_or(redis::PROGRAM)).map(drop),
        Software::Tenure | Software::Postgres => Ok(()),
    }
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
        let mut deployment = Deployment::find(self.options, self.schedule.members)?;
        *setting = deployment.environment();
        let leader = if self.form.is_at_leader { deployment.leader_port()? } else { None };
        if let Some(port) = leader {
            deployment.connector.endpoints.retain(|endpoint| endpoint.port() == port);
        }
        let frame = self.load.frame.or(self.form.is_grouped.then_some(FRAME_STEPS));
        let service = Tenure::at(&deployment).with_frame(frame);
        let mut round = on_one_thread(self.load.round(&service, &deployment.pids()))?;
        if leader.is_some() && deployment.leader_port()? != leader {
            round.why.get_or_insert(LEADER_CHANGED.into());
        }
        let profile = if deployment.is_external() {
            self.profile("tenure at --endpoints".into(), "log entry", None)
        } else if let Some(store) = &self.options.store {
            self.profile(setting.software(), "log entry in the WAL", postgres_copies(store))
        } else {
            self.profile(setting.software(), "log entry", Some(Copies::majority(self.schedule.members)))
        };
        Ok((round, profile))
    }

    fn etcd(&self) -> Result<(Round, Profile), RunError> {
        let Form { is_at_leader, sharing, is_grouped, program, .. } = self.form;
        let program = program.unwrap_or(etcd::PROGRAM);
        let mut cluster = EtcdCluster::start(program)?;
        let urls = if is_at_leader { vec![cluster.leader()?] } else { cluster.urls.clone() };
        let service = Etcd { urls, shares_stream: sharing == Sharing::Stream, shares_lease: is_grouped };
        let mut round = on_one_thread(self.load.round(&service, &cluster.pids()))?;
        if is_at_leader && service.urls != [cluster.leader()?] {
            round.why.get_or_insert(LEADER_CHANGED.into());
        }
        let majority = Copies::majority(etcd::MEMBERS as u64);
        let (on_disk, copies) = match self.load.operation {
            Operation::Extend(_) => ("nothing", Copies { synced: 0, ..majority }),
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
            self.load.round(&pool, database.pid().as_slice()).await
        })?;
        let profile =
            self.profile(rows::version(&database, connections)?, "WAL record", postgres_copies(&store));
        Ok((round, Profile { connections, ..profile }))
    }

    fn redis(&self) -> Result<(Round, Profile), RunError> {
        let program = self.form.program.unwrap_or(redis::PROGRAM);
        let server = RedisServer::start(program)?;
        let round = on_one_thread(self.load.round(&server, &[server.pid()]))?;
        Ok((round, self.profile(redis::version(program)?, "AOF record", Some(Copies::majority(1)))))
    }

    fn profile(&self, version: String, on_disk: &'static str, copies: Option<Copies>) -> Profile {
        Profile { version, connections: self.load.connections, on_disk, copies }
    }
}

/// An external database may have standbys, or may not sync at all.
fn postgres_copies(store: &Store) -> Option<Copies> {
    (*store == Store::Temporary).then(|| Copies::majority(1))
}
