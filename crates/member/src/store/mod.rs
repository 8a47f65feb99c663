//! Starts the replica on the configured store. The rest of the server is the same for both stores.
//!
//! | | `raft` | `postgres` |
//! |---|---|---|
//! | log and snapshots | in each member's data folder | in the database |
//! | cluster id | in the data folder | in the database |
//! | member id | chosen once by the operator | random at each start |
//! | peer certificates | optional, from a CA | self-signed, pinned through the database |

mod advertise;
pub mod first_start;
mod health;
mod postgres;
mod raft;
pub mod replica_thread;

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use auth::tls::{PeerConfigs, ReloadingCert};
use openraft_rt_tokio::TokioRuntime;
use os::clock::MachineClock;
use os::system;
use replica::{Clock, World};

use self::replica_thread::{PeerListener, ReplicaThread};
use crate::config::Config;
use crate::data::DataFolder;
use crate::error::ServeError;
use crate::peers::{self, TcpNetwork};
pub use health::DatabaseProbe;
pub use health::DatabaseState;

/// A snapshot has a lower priority than the client threads, but still gets about a tenth of a busy
/// processor. With less, the log would grow for minutes.
const SNAPSHOT_THREAD_NICE: i32 = 10;

/// The replica's production environment: tokio and TCP.
struct Process;

impl World for Process {
    type Runtime = TokioRuntime;
    type Network = TcpNetwork;

    fn first_token() -> Option<lease::Token> {
        os::clock::wall_token()
    }

    // `TokioRuntime` starts a new thread for each blocking call, so no other work is affected.
    fn on_snapshot_thread() {
        // Otherwise profiles count it as the replica's thread, whose name it inherits.
        system::rename_thread(c"snapshot");
        system::lower_thread_priority(SNAPSHOT_THREAD_NICE);
    }
}

/// An open store with its running replica.
pub struct Store {
    /// The thread that runs the replica.
    pub replica: ReplicaThread,
    /// The locked data folder of a Raft member. It must be dropped after the replica.
    pub data: Option<DataFolder>,
    /// The address of the peer listener, if there is one.
    pub peer_address: Option<SocketAddr>,
}

impl Store {
    /// Binds the peer port, opens the store and starts the replica. Also returns the probe of the
    /// store's or the mirror's database.
    ///
    /// # Errors
    /// One of these steps failed, or they took longer than `config.start_within`.
    pub fn open(
        config: &Config,
        peer_tls: Option<Arc<ReloadingCert<PeerConfigs>>>,
    ) -> Result<(Store, Option<DatabaseProbe>), ServeError> {
        let opened = Arc::new(OnceLock::new());
        let store = match &config.store {
            Some(url) => postgres::open(config, url, Arc::clone(&opened))?,
            None => raft::open(config, peer_tls)?,
        };
        store.replica.handle().set_election_timeout_min(config.election_timeout_min.unwrap_or_default());
        let cluster = store.replica.identity().cluster;
        Ok((store, DatabaseProbe::of(config).map(|probe| probe.running(cluster, opened.get().cloned()))))
    }
}

fn bind_peer_port(address: SocketAddr) -> Result<PeerListener, ServeError> {
    peers::bind(address).map_err(|error| ServeError::Listen { listener: "peer.listen", address, error })
}

fn start_clock() -> Result<Arc<dyn Clock>, ServeError> {
    let clock = MachineClock::start()
        .map_err(|errno| ServeError::System { what: "reading the machine's clocks", error: errno.into() })?;
    Ok(Arc::new(clock))
}
