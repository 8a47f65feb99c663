//! The server's lifecycle: startup and graceful shutdown.
//!
//! ```text
//! start: config ─▶ client port ─▶ store and replica ─▶ front ends ─▶ "listening on …"
//! stop:  SIGTERM or SIGINT ─▶ reject new requests ─▶ drain, with a timeout ─▶ stop the replica
//! ```

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use auth::bindings::Bindings;
use auth::identity::{AccessControl, Audit, LocalIdentities};
use auth::tls::{HandshakeCounters, Reload, TicketKeys};
use member::config::{Config, Throttle};
use member::connection_limit::{self as admission, ConcurrencyLimit};
use member::data::DataFolder;
use member::error::ServeError;
use member::setup::init::endpoint_of;
use member::store::Store;
use member::store::replica_thread::ReplicaThread;
use os::clock::wall_millis;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::sync::watch;

use super::certificates::{Certificates, keep_current};
use super::redirect::redirect_while_unhealthy;
use super::{access_file, backups, credentials, leaseholders, problems};
use crate::lease_log::{BOUNDS, LeaseLog};
use crate::loss_log::LossLog;
use crate::metrics::{BackupState, DiskProbe, Resources};
use crate::protocols::juju::{JujuState, Listeners};
use crate::protocols::listener::connection_admission::ConnectionAdmission;
use crate::protocols::listener::handshake::Handshakes;
use crate::protocols::listener::listen::{accept, bind};
use crate::protocols::{self, GoAway, Registry, RouterState, SessionTimeouts};
use crate::service::{InvitationService, KeyExchange, Monitor, Service, UpgradePolicy};

/// Extra time after the sessions' drain period, for close frames and the last requests.
const STOP_SLACK: Duration = Duration::from_millis(1_500);

/// A running server. Dropping it without [`Server::stop`] closes its log, but does not notify
/// clients.
pub struct Server {
    runtime: Runtime,
    address: SocketAddr,
    etcd_address: Option<SocketAddr>,
    protocols: RouterState,
    gate: Arc<ConcurrencyLimit>,
    certificates: Vec<Arc<dyn Reload>>,
    stop: watch::Sender<bool>,
    stop_within: Duration,
    replica: ReplicaThread,
    // Dropped after the replica, so that the last events are logged.
    lease_log: Option<LeaseLog>,
    loss_log: LossLog,
    // Dropped last: the folder must stay locked until the replica has stopped.
    data: Option<DataFolder>,
}

impl Server {
    /// Starts a server. It accepts clients when this returns.
    ///
    /// # Errors
    /// The server could not start. Everything that it opened is closed again.
    pub fn start(config: &Config) -> Result<Server, ServeError> {
        config.check_exposure()?;
        let system = |what| move |error| ServeError::System { what, error };
        let runtime = super::client_threads::runtime().map_err(system("creating the runtime for clients"))?;
        let Certificates { client: tls, peer: peer_tls, all: certificates } = Certificates::load(config)?;
        let in_runtime = runtime.enter();
        let listener = listen_for_clients(config)?;
        let etcd_listener = config.etcd_listen.map(|at| listen_at("etcd.listen", at)).transpose()?;
        let juju_listener = config.juju.listen.map(|at| listen_at("juju.listen", at)).transpose()?;
        drop(in_runtime);
        let juju_address = juju_listener.as_ref().map(|(_, address)| *address);
        let etcd_address = etcd_listener.as_ref().map(|(_, address)| *address);
        let address = listener.local_addr().map_err(system("reading the listener's address"))?;
        // The ports are bound first, so that no data folder or schema is created if one is in use.
        let (Store { data, mut replica, peer_address }, database) = Store::open(config, peer_tls)?;
        let loss_log =
            LossLog::start(&replica.handle()).map_err(system("starting the thread that logs lost grants"))?;
        runtime.spawn(replica.handle().relay());
        let identity = replica.identity();
        let has_joined = data.as_ref().is_some_and(|data| data.identity().joined);

        let (stop, stopping) = watch::channel(false);
        let unopened = |key, path: &Path| {
            let path = path.to_owned();
            move |error| ServeError::Audit { key, path, error }
        };
        let audit = config
            .audit
            .as_deref()
            .map(|path| Audit::open(path, config.audit_bytes_max).map_err(unopened("audit.file", path)));
        let lease_log = config.lease_log.as_deref().map(|path| {
            LeaseLog::open(path, BOUNDS, replica.handle()).map_err(unopened("audit.lease_log", path))
        });
        let lease_log = lease_log.transpose()?;
        let mut access_control =
            AccessControl::new(identity.cluster, !config.authenticates(), audit.transpose()?)
                .with_queue_capacity(config.commands);
        access_control.admin_audit =
            config.audit.as_deref().and_then(|path| Audit::open_administrative(path, config.audit_bytes_max));
        access_control.bindings = Bindings::new(&config.bindings, &config.keys_cache);
        access_control.bindings.follow_keys(&runtime);
        access_control.local = LocalIdentities::new(config.store.as_ref(), identity.cluster);
        if let Some(sidecar) = config.sidecar() {
            let token = access_file::write(sidecar, address).map_err(ServeError::AccessFile)?;
            access_control.local.add_sidecar(&token, &sidecar.app, &sidecar.namespace, &sidecar.leases);
        }
        let activity = Arc::clone(&access_control.activity);
        let job_changes = Arc::new(crate::service::JobChanges::default());
        let changes = Arc::clone(&job_changes);
        replica.handle().on_batches(move |applied, table| {
            activity.on_events(&applied.events, wall_millis);
            changes.on_batch(applied, table);
        });
        let (limit, capacity) = connection_limits(config);
        access_control.shares = replica::shares::Shares::new(limit, capacity);
        let gate = ConcurrencyLimit::new(capacity);
        let counters = Arc::new(HandshakeCounters::default());
        let backup_state = config.backup.as_ref().map(|it| watch::Sender::new(BackupState::new(it.every)));
        let managed = config.managed.and(tls.clone());
        let name = config.cluster_name.clone();
        let resources = Resources {
            disk: data.as_ref().map(|data| DiskProbe::new(data.log(), data.snapshots())),
            connections: Arc::clone(&gate),
            connections_configured: config.connections,
            certificates: certificates.clone(),
            endpoint: Box::new(move || {
                endpoint_of(&managed.as_ref()?.leaf()?, address.port(), name.as_ref())
            }),
            cluster_name: config.cluster_name.as_ref().map(ToString::to_string),
            cluster_endpoint: config.cluster_name.as_ref().map(|name| name.endpoint(address.port())),
            initial_voters: config.peer_voters.clone(),
            address_overrides: config.peer_addresses.clone(),
            backup: backup_state.as_ref().map(watch::Sender::subscribe),
            handshakes: Arc::clone(&counters),
        };
        let service = Arc::new(
            Service::new(Arc::new(replica.handle()), identity.cluster, identity.member)
                .joining(has_joined || config.peer_join)
                .accepting_clients_of(config.former_clusters.clone())
                .with_peer_ca(config.peer_tls.as_ref().and_then(|files| files.ca.clone()))
                .with_job_changes(job_changes)
                .with_extend_after_max(config.extend_after_max)
                .with_access_control(access_control)
                .awaiting_migration(UpgradePolicy {
                    after: config.upgrade_after,
                    is_postponed: config.postpones_upgrade,
                }),
        );
        service.problems.settings.send_replace(config.notify.clone());
        let migrating = Arc::clone(&service);
        runtime.spawn(async move { migrating.keep_current().await });
        let hinting = Arc::clone(&service);
        runtime.spawn(async move { hinting.give_hints().await });
        leaseholders::keep(&runtime, config, Arc::clone(&service), replica.handle());
        let protocols = Arc::new(protocols::Protocols {
            monitor: Arc::new(Monitor::new(Arc::clone(&service), resources, database)),
            service,
            sessions: Arc::new(Registry::default()),
            times: times(config),
            juju: JujuState::open(&config.juju, Listeners { clients: address, dedicated: juju_address }),
            managed: (config.managed.is_some() && config.authenticates()).then(|| Arc::new(config.clone())),
            stop: stopping.clone(),
        });
        let names = protocols::origin::AllowedHosts::of(address, tls.is_some());
        let key_exchange = start_key_exchange(&runtime, config, &protocols.service);
        let ticket_keys = key_exchange.as_ref().map(|exchange| Arc::clone(&exchange.keys));
        let handshakes =
            tls.clone().map(|tls| Arc::new(Handshakes::new(tls, ticket_keys, Arc::clone(&counters))));
        let router = protocols::router(protocols.clone(), names);
        let connection_admission = ConnectionAdmission::new(
            Arc::clone(&gate),
            handshakes,
            Arc::clone(&protocols.service),
            &protocols.times,
        );
        // This precedes the listeners, which would otherwise refuse the first token as unknown.
        if config.authenticates() {
            credentials::keep(&runtime, &protocols, config.first_token.clone());
        }
        if let Some((listener, address)) = etcd_listener {
            let router =
                protocols::etcd_port::router(&runtime, config, address, &protocols, replica.handle());
            runtime.spawn(accept(listener, router, connection_admission.for_etcd(), stopping.clone()));
        }
        if let Some((listener, _)) = juju_listener {
            let admission = connection_admission
                .for_juju(counters)
                .map_err(system("creating the certificate of juju.listen"))?;
            runtime.spawn(accept(
                listener,
                protocols::juju_router(protocols.clone()),
                admission,
                stopping.clone(),
            ));
        }
        if let Some(juju) = protocols.juju.clone() {
            runtime.spawn(juju.follow_members(Arc::clone(&protocols.service)));
        }
        runtime.spawn(accept(listener, router, connection_admission, stopping));
        runtime.spawn(redirect_while_unhealthy(protocols.clone(), replica.handle()));
        problems::keep(&runtime, protocols.clone());
        if let Some(queries) = replica.queries.take() {
            runtime.spawn(protocols::http::status::answer_queries(protocols.clone(), key_exchange, queries));
        }
        tracing::info!(
            %address,
            etcd = etcd_address.map(tracing::field::display),
            juju = juju_address.map(tracing::field::display),
            peers = peer_address.map(tracing::field::display),
            cluster = format!("{:032x}", identity.cluster),
            member = identity.member,
            data = data.is_some().then(|| tracing::field::display(config.data.display())),
            store = config.store.as_ref().map(tracing::field::display),
            connections = gate.limit().min(config.connections),
            tls = tls.is_some(),
            authenticates = config.authenticates(),
            "serving"
        );
        if let Some((schedule, state)) = config.backup.clone().zip(backup_state) {
            runtime.spawn(backups::keep(Arc::clone(&protocols.service), config.clone(), schedule, state));
        }
        runtime.spawn(keep_current(certificates.clone(), config.managed));
        // Any member may lead, whether its own certificates are managed or not.
        let service = Arc::clone(&protocols.service);
        runtime.spawn(InvitationService { service, uses_raft: config.store.is_none() }.pursue());
        Ok(Server {
            runtime,
            address,
            etcd_address,
            protocols,
            gate,
            certificates,
            stop,
            stop_within: config.stop_within,
            replica,
            lease_log,
            loss_log,
            data,
        })
    }

    /// The client address, with the actual port if port 0 was configured.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address of the etcd port, if it is on.
    pub fn etcd_address(&self) -> Option<SocketAddr> {
        self.etcd_address
    }

    /// The runtime that serves clients.
    pub(crate) fn runtime(&self) -> tokio::runtime::Handle {
        self.runtime.handle().clone()
    }

    /// The service behind all protocols.
    pub(crate) fn service(&self) -> Arc<Service> {
        Arc::clone(&self.protocols.service)
    }

    /// The monitor of the service.
    pub(crate) fn monitor(&self) -> Arc<Monitor> {
        Arc::clone(&self.protocols.monitor)
    }

    /// How many client connections are open.
    pub fn connections(&self) -> usize {
        self.gate.inside()
    }

    /// The member's status.
    pub fn status(&self) -> replica::Status {
        self.protocols.service.status()
    }

    /// Reloads the certificate files and logs the result. New connections use the new certificates,
    /// and an invalid file changes nothing. The server also does this every minute.
    pub fn reread_certificates(&self) {
        self.certificates.iter().for_each(|cert| cert.reload_and_log(true));
    }

    /// Reopens the audit log and the lease log, if enabled, after an external tool has renamed
    /// them.
    pub fn reopen_audit(&self) {
        self.protocols.service.access_control.reopen_audit();
        if let Some(lease_log) = &self.lease_log {
            lease_log.reopen();
        }
    }

    /// Changes the login limits for Juju's agents, if Juju's API is enabled.
    pub fn throttle_juju(&self, throttle: &Throttle) {
        if let Some(juju) = &self.protocols.juju {
            juju.throttle(throttle);
        }
    }

    /// The number of open sessions, including Juju connections.
    pub fn sessions(&self) -> usize {
        self.protocols.sessions.count()
    }

    /// Stops gracefully. Rejects new requests, notifies sessions and waiters, delivers pending
    /// responses within the configured timeout, and closes the replica's log.
    pub fn stop(self) {
        tracing::info!(connections = self.gate.inside(), sessions = self.sessions(), "stopping");
        self.protocols.service.stop();
        let _ = self.stop.send(true);
        let going = GoAway::Graceful("this member is stopping".into());
        self.protocols.sessions.drain(&going, going.clone());
        let all_gone = async {
            self.protocols.sessions.empty().await;
            self.gate.empty().await;
        };
        let bound = self.stop_within + STOP_SLACK;
        let gone = self.runtime.block_on(async { tokio::time::timeout(bound, all_gone).await });
        if gone.is_err() {
            tracing::warn!(connections = self.gate.inside(), "closing connections that did not end in time");
        }
        self.replica.stop();
        self.protocols.service.access_control.activity.rows.log_longest(wall_millis());
        drop(self.lease_log);
        drop(self.loss_log);
        self.runtime.shutdown_timeout(Duration::from_millis(200));
        // This also flushes the audit log.
        drop(self.protocols);
        drop(self.data);
        tracing::info!("stopped");
    }
}

/// Binds the client port. If it is in use, tries the spare addresses, if there are any.
fn listen_for_clients(config: &Config) -> Result<TcpListener, ServeError> {
    let bound = bind(config.listen).or_else(|error| {
        if error.kind() != ErrorKind::AddrInUse {
            return Err(error);
        }
        config.spare_listen.iter().find_map(|address| bind(*address).ok()).ok_or(error)
    });
    bound.map_err(|error| ServeError::Listen { listener: "listen", address: config.listen, error })
}

/// Binds the port of the setting `key`, and returns its actual address.
fn listen_at(key: &'static str, address: SocketAddr) -> Result<(TcpListener, SocketAddr), ServeError> {
    let bound = bind(address).and_then(|listener| listener.local_addr().map(|actual| (listener, actual)));
    bound.map_err(|error| ServeError::Listen { listener: key, address, error })
}

/// Starts to maintain the keys of session tickets, if the client port resumes TLS sessions.
fn start_key_exchange(runtime: &Runtime, config: &Config, service: &Arc<Service>) -> Option<KeyExchange> {
    if config.tls.is_none() || !config.tls_resumption {
        return None;
    }
    let exchange = KeyExchange {
        service: Arc::clone(service),
        keys: Arc::new(TicketKeys::new(config.ticket_lifetime)),
        // The servers of the PostgreSQL store always use mutual TLS.
        has_peer_tls: config.peer_tls.is_some() || config.store.is_some(),
    };
    runtime.spawn(exchange.clone().run());
    Some(exchange)
}

/// The most connections without and with the reserve.
fn connection_limits(config: &Config) -> (usize, usize) {
    let fits = admission::connections_max(config.connections);
    let limit = config.connections.min(fits);
    if !config.authenticates() || config.has_connections_set {
        return (limit, limit);
    }
    admission::reserve(limit, fits)
}

fn times(config: &Config) -> SessionTimeouts {
    SessionTimeouts {
        ping_every: config.ping_every,
        dead_after: config.dead_after,
        stall_after: config.stall_after,
        going_for: config.stop_within,
    }
}

#[cfg(test)]
mod tests {
    use member::config::Flags;

    use super::*;

    #[tokio::test]
    async fn busy_client_port_falls_back_to_a_spare_address() {
        let busy = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut config = Config::load(&Flags { dev: true, ..Flags::default() }).unwrap();
        config.listen = busy.local_addr().unwrap();
        assert!(matches!(listen_for_clients(&config), Err(ServeError::Listen { .. })));
        config.spare_listen = vec![config.listen, "127.0.0.1:0".parse().unwrap()];
        assert_ne!(listen_for_clients(&config).unwrap().local_addr().unwrap(), config.listen);
    }
}
