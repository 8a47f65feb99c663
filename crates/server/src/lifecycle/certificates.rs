//! Loads the certificates of both ports, and keeps them current.

use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::tls::{self, ClientPort, PeerConfigs, Reload, ReloadingCert, Role, TlsError};
use member::config::Config;
use member::setup::init::Renewer;

const RELOAD_EVERY: Duration = Duration::from_secs(60);
const WARN_EVERY: Duration = Duration::from_hours(24);
/// A renewal is due with a third of the lifetime left, and a warning with a quarter. This many
/// reloads in a lifetime put two between them.
const RELOADS_MIN: u32 = 24;

/// The TLS configurations of the ports that have one.
pub(super) struct Certificates {
    pub(super) client: Option<Arc<ReloadingCert<Arc<ClientPort>>>>,
    pub(super) peer: Option<Arc<ReloadingCert<PeerConfigs>>>,
    pub(super) all: Vec<Arc<dyn Reload>>,
}

impl Certificates {
    /// Renews managed certificates first, because they may have expired.
    pub(super) fn load(config: &Config) -> Result<Certificates, TlsError> {
        let client_renewer =
            Renewer::start(config.tls.as_ref(), Role::ClientCa, config.managed, config.cluster_name.as_ref());
        let peer_renewer = Renewer::start(config.peer_tls.as_ref(), Role::PeerCa, config.managed, None);
        let client = config.tls.clone().map(tls::client_port).transpose()?.map(Arc::new);
        let peer = config.peer_tls.clone().map(|files| tls::peer_port(files, config.cluster, config.member));
        let peer = peer.transpose()?.map(Arc::new);
        let all = [
            client.clone().map(|port| Renewer::attach(client_renewer, port)),
            peer.clone().map(|port| Renewer::attach(peer_renewer, port)),
        ];
        Ok(Certificates { client, peer, all: all.into_iter().flatten().collect() })
    }
}

/// Renews managed certificates, and picks up changed files. Warns daily if a certificate expires soon.
pub(super) async fn keep_current(certificates: Vec<Arc<dyn Reload>>, lifetime: Option<Duration>) {
    let interval = lifetime.map_or(RELOAD_EVERY, |lifetime| RELOAD_EVERY.min(lifetime / RELOADS_MIN));
    loop {
        certificates.iter().for_each(|cert| cert.warn_of_expiry());
        let warned = Instant::now();
        while warned.elapsed() < WARN_EVERY {
            tokio::time::sleep(interval).await;
            // A slow file system must not block a thread that serves clients.
            let certificates = certificates.clone();
            let reload = move || certificates.iter().for_each(|cert| cert.reload_and_log(false));
            drop(tokio::task::spawn_blocking(reload).await);
        }
    }
}
