//! Starts a member of a Raft cluster from its data folder.

#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use auth::tls::{PeerConfigs, ReloadingCert};
use os::files;
use replica::log::UnprovableTail;
use replica::{BootstrapMode, Handle, Member, Options, Parts, Peer, WriteMark};

use super::replica_thread::{EXIT_BROKEN, PeerListener, Replica, ReplicaThread, Startup};
use super::{Process, Store, bind_peer_port, start_clock};
use crate::config::{Config, ConfigError, PEER_LISTEN_DEFAULT};
use crate::data::{DataFolder, has_joined, remembered_peer_listen};
use crate::error::ServeError;
use crate::peers::{PeerIdentity, Security, TcpNetwork};

/// Opens the data folder, and returns once the replica has loaded its state from it.
pub(super) fn open(
    config: &Config,
    peer_tls: Option<Arc<ReloadingCert<PeerConfigs>>>,
) -> Result<Store, ServeError> {
    let listener = listen_for_peers(config)?;
    if listener.is_some() && peer_tls.is_none() && !config.allows_open_ports() {
        return Err(ConfigError::NoPeerAuthentication.into());
    }
    let peer_address = listener.as_ref().and_then(|listener| listener.local_addr().ok());
    // The port is bound first, so that no data folder is created if the port is in use.
    let data = DataFolder::open(config)?;
    if let Some(address) = peer_address {
        data.keep_peer_listen(address)?;
    }
    let identity = data.identity();
    if let (Some(cert), Some(files)) = (&peer_tls, &config.peer_tls) {
        cert.get().check(files, identity.cluster, identity.member)?;
    }
    let security = peer_tls.map_or(Security::Plain, Security::Mutual);
    let mut parts = parts(&data, security.clone())?;
    parts.network = parts.network.with_overrides(config.peer_addresses.clone());
    let replica =
        run(options(config, &data), parts, data.on_data_lost(), listener, security, config.start_within)?;
    Ok(Store { replica, data: Some(data), peer_address })
}

fn run(
    options: Options,
    parts: Parts<Process>,
    on_data_lost: WriteMark,
    listener: Option<PeerListener>,
    security: Security,
    within: Duration,
) -> Result<ReplicaThread, ServeError> {
    ReplicaThread::start(listener, within, async move || {
        let identity = PeerIdentity { cluster: options.cluster, member: options.member };
        let replica = replica::start(options, parts).await.map_err(ServeError::Replica)?;
        replica.on_data_lost(on_data_lost);
        if let Some(cut) = replica.cut() {
            tracing::error!("THE LOG'S END WAS CUT: {cut}");
        }
        Ok(Startup { replica, identity, security })
    })
}

impl Replica for Member<Process> {
    type Peers = replica::Peers<Process>;

    const MEDIUM: &str = "disk";

    fn interfaces(&self) -> (Handle, Self::Peers) {
        (self.handle(), self.peers())
    }

    async fn ended(&mut self) -> Option<String> {
        Member::ended(self).await
    }

    async fn stop(self) {
        Member::stop(self).await;
    }
}

/// Binds the peer port, if needed, at the configured address or else the one used last.
fn listen_for_peers(config: &Config) -> Result<Option<PeerListener>, ServeError> {
    if let Some(address) = config.peer_listen {
        return bind_peer_port(address).map(Some);
    }
    let joined = has_joined(&config.data);
    match (remembered_peer_listen(config), joined) {
        // A bind failure is only a warning here. The only member of a cluster may have used this
        // port just once, and another process may have taken it since.
        (Some(address), false) => Ok(bind_peer_port(address)
            .inspect_err(
                |error| tracing::warn!(%error, "no other member can reach this one: set peer.listen"),
            )
            .ok()),
        (Some(address), true) => bind_peer_port(address).map(Some),
        (None, true) => bind_peer_port(PEER_LISTEN_DEFAULT).map(Some),
        (None, false) => Ok(None),
    }
}

fn options(config: &Config, data: &DataFolder) -> Options {
    let identity = data.identity();
    Options {
        cluster: identity.cluster,
        member: identity.member,
        first: first(config, identity.joined),
        begun: identity.begun,
        unprovable_tail: if config.accept_torn_tail { UnprovableTail::Cut } else { UnprovableTail::Refuse },
        segment_bytes: None,
        window: config.window(),
        snapshot_log_bytes: config.snapshot_log_bytes,
        commands: config.commands,
    }
}

fn first(config: &Config, joined: bool) -> BootstrapMode {
    let peer = |(id, address): (&u64, &String)| (*id, Peer::at(address));
    match config.peer_voters.is_empty() {
        _ if config.peer_join || joined => BootstrapMode::Added,
        true => BootstrapMode::Alone,
        false => BootstrapMode::With(config.peer_voters.iter().map(peer).collect()),
    }
}

fn parts(data: &DataFolder, security: Security) -> Result<Parts<Process>, ServeError> {
    let disk = |path| {
        files::disk(path).map_err(|error| ServeError::System {
            what: "opening the folder of the log or the snapshots",
            error,
        })
    };
    let identity = data.identity();
    Ok(Parts {
        clock: start_clock()?,
        log_disk: disk(&data.log())?,
        snapshot_disk: disk(&data.snapshots())?,
        network: TcpNetwork::new(
            PeerIdentity { cluster: identity.cluster, member: identity.member },
            security,
        ),
        on_begun: data.on_begun(),
        on_fatal: Box::new(end_at_once),
    })
}

/// Exits the process after a failed write or sync. The state of the disk is unknown, so nothing
/// more may be sent, not even for a graceful shutdown.
fn end_at_once(error: &io::Error) {
    tracing::error!(%error, "THE LOG FAILED: exiting now, without acknowledging anything more");
    eprintln!("tenure: the log failed: {error}. Exiting now; check the disk, then restart the process");
    std::process::exit(EXIT_BROKEN);
}
