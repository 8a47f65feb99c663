//! Starts a stateless server on a PostgreSQL database.
//!
//! ```text
//! peer port ─▶ connect, open the schema ─▶ draw an id, make a certificate ─▶ register ─▶ follow
//! ```
//!
//! The database connections run on the replica's thread, so that clients cannot delay an append.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use auth::tls;
use database::{Postgres, Url};
use replica::Handle;
use replica::postgres::{self, Database, ENTRIES_KEPT, Member, Options, Parts, StoreError};

use super::replica_thread::{Replica, ReplicaThread, Startup};
use super::{Process, Store, advertise, bind_peer_port, first_start, start_clock};
use crate::config::Config;
use crate::error::{DatabaseError, ServeError};
use crate::peers::{PeerIdentity, Pinning, SERVERS_MAX, Security, TcpNetwork};

/// Ids are below this limit, so that a JSON number holds them exactly.
const ID_LIMIT: u64 = 1 << 53;
/// A running server renews its registration every second. An older one belongs to a dead server.
const RUNNING_FOR: Duration = Duration::from_secs(5);

/// Returns once the server is registered. It loads the state in the background. `opened` receives
/// the database.
pub(super) fn open(config: &Config, url: &Url, opened: Arc<OnceLock<Postgres>>) -> Result<Store, ServeError> {
    let listener = bind_peer_port(advertise::listen_address(config, url))?;
    let bound = listener
        .local_addr()
        .map_err(|error| ServeError::System { what: "reading the peer listener's address", error })?;
    let address = advertise::address(config, url, bound);
    let (within, config, url) = (config.start_within, config.clone(), url.clone());
    let replica = ReplicaThread::start(Some(listener), within, async move || {
        start(&config, &url, address, &opened).await
    })?;
    Ok(Store { replica, data: None, peer_address: Some(bound) })
}

async fn start(
    config: &Config,
    url: &Url,
    address: String,
    opened: &OnceLock<Postgres>,
) -> Result<Startup<Member<Process>>, ServeError> {
    if config.sidecar().is_some() {
        database::check_free_connections(url).await.map_err(DatabaseError::from)?;
    }
    // This comes first, so that a refused first start can be repeated.
    database::check_durability(url).await.map_err(DatabaseError::from)?;
    let database = open_schema(config, url).await?;
    opened.get_or_init(|| database.clone());
    let identity = PeerIdentity { cluster: database.cluster(), member: rand::random_range(1..ID_LIMIT) };
    let (configs, fingerprint) = tls::self_signed(identity.cluster, identity.member)
        .map_err(|error| ServeError::System { what: "creating the peer certificate", error })?;
    let database: Arc<dyn Database> = Arc::new(database);
    let security = Security::Pinned(Arc::new(Pinning::new(configs, Arc::clone(&database))));
    let options = Options {
        cluster: identity.cluster,
        server: postgres::Server {
            id: identity.member,
            address,
            certificate: Some(fingerprint.0.to_vec()),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            drains: false,
        },
        window: config.window(),
        snapshot_log_bytes: config.snapshot_log_bytes,
        entries_kept: ENTRIES_KEPT,
        commands: config.commands,
    };
    take_place(&*database, &options.server).await?;
    let parts =
        Parts { clock: start_clock()?, network: TcpNetwork::new(identity, security.clone()), database };
    let replica = postgres::start(options, parts).await.map_err(DatabaseError::from)?;
    Ok(Startup { replica, identity, security })
}

/// Registers the server unless the cluster is full. It counts after it has registered, so that
/// servers that start together cannot exceed the limit.
async fn take_place(database: &dyn Database, server: &postgres::Server) -> Result<(), DatabaseError> {
    database.register(server.clone()).await.map_err(StoreError::from)?;
    let rows = database.servers().await.map_err(StoreError::from)?;
    if rows.iter().filter(|row| row.seen_ago < RUNNING_FOR).count() <= SERVERS_MAX {
        return Ok(());
    }
    database.unregister(server.id).await.map_err(StoreError::from)?;
    Err(DatabaseError::TooManyServers)
}

/// Opens the cluster's schema, and creates it only at a first start.
async fn open_schema(config: &Config, url: &Url) -> Result<Postgres, DatabaseError> {
    if config.first_start && !config.dev && database::inspect_store(url, config.cluster).await.is_ok() {
        return Err(DatabaseError::NotFirstStart);
    }
    let database = match first_start::check(config, url) {
        Ok(()) => Postgres::open(url, config.cluster).await?,
        Err(reason) => {
            let creation = if config.sidecar().is_some() {
                "create it with `tenure init --sidecar`".to_owned()
            } else {
                format!(
                    "start one server once with --first-start, or with a future time in --first-start-until ({reason})"
                )
            };
            let remedy = format!(
                "nothing was created, because an empty cluster would grant leases that may still be held. Check \
                 store.url, or restore the database. If the cluster has never run, {creation}"
            );
            Postgres::open_existing(url, config.cluster, &remedy).await?
        }
    };
    first_start::finish(config);
    Ok(database)
}

impl Replica for Member<Process> {
    type Peers = postgres::Peers;

    const MEDIUM: &str = "database";

    fn interfaces(&self) -> (Handle, postgres::Peers) {
        (self.handle(), self.peers())
    }

    async fn ended(&mut self) -> Option<String> {
        Member::ended(self).await
    }

    async fn stop(self) {
        Member::stop(self).await;
    }
}
