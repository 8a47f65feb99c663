//! A member's folder that is set up already: what it was made for, and whether its member is ready.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::https::{self, AnyError, Connection};
use auth::tls::{Leaf, TlsFiles, fingerprints};
use axum::http::Request;

use super::init::{Host, hosts_in};
use super::join::{InvitationText, PinnedCa, runtime};
use crate::config::Config;
use crate::data::identity_of;

const PROBE_PAUSE: Duration = Duration::from_millis(200);

/// A complete folder from `tenure init`, `tenure join` or `tenure restore`.
#[derive(Debug)]
pub struct ExistingMember {
    config: Config,
    tls: TlsFiles,
}

impl ExistingMember {
    /// Returns `None` if the folder has no valid configuration with TLS, or if the data is lost.
    pub fn in_folder(folder: &Path) -> Option<ExistingMember> {
        let config = Config::of_file(&folder.join("tenure.toml")).ok()?;
        let has_data = identity_of(&config.data).is_some_and(|found| {
            config.member == Some(found.member) && config.cluster == Some(found.cluster)
        });
        let tls = config.tls.clone()?;
        (has_data || config.store.is_some()).then_some(ExistingMember { config, tls })
    }

    /// Its configuration.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Whether clients can use all of these hosts for it.
    pub fn has_hosts(&self, hosts: &[Host]) -> bool {
        let chain = Leaf::read_all(&input::file::read(&self.tls.cert).unwrap_or_default());
        let own = chain.first().map(hosts_in).unwrap_or_default();
        hosts.iter().all(|host| own.contains(host))
    }

    /// Whether an invitation is from its cluster. A restored cluster keeps the CA, so this also reads the
    /// cluster's id from the first of the inviting members that responds.
    pub fn is_in_cluster_of(&self, invitation: &InvitationText) -> bool {
        let trusted = self.tls.ca.as_ref().and_then(|ca| fingerprints(ca).ok()).unwrap_or_default();
        let cluster_at = |address| {
            let url = https::url(&format!("https://{address}/"))?;
            let open = Connection::open(url, Arc::new(PinnedCa(invitation.ca)));
            let runtime = runtime().ok()?;
            Some(Leaf::read(runtime.block_on(open).ok()?.certificate()?).ok()?.name()?.cluster)
        };
        let is_own = |id| self.config.cluster == Some(id) || self.config.former_clusters.contains(&id);
        trusted.contains(&invitation.ca)
            && invitation.addresses.iter().find_map(cluster_at).is_none_or(is_own)
    }

    /// Waits until a managed member on this machine is ready for clients.
    ///
    /// # Errors
    /// Why the last probe failed.
    pub fn wait_until_ready(&self, timeout: Duration) -> Result<(), String> {
        let runtime = runtime().map_err(|error| error.to_string())?;
        let began = Instant::now();
        loop {
            match runtime.block_on(self.probe()) {
                Err(_) if began.elapsed() < timeout => std::thread::sleep(PROBE_PAUSE),
                result => return result.map_err(|error| error.to_string()),
            }
        }
    }

    async fn probe(&self) -> Result<(), AnyError> {
        let mut address = self.config.listen;
        match address.ip() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
            _ => {}
        }
        let ca = *fingerprints(&self.tls.cert)?.get(1).ok_or("its certificate is not managed")?;
        let url = https::url(&format!("https://{address}/readyz")).ok_or("its address is malformed")?;
        let connection = Connection::open(url, Arc::new(PinnedCa(ca))).await?;
        let (status, _) = connection.send(Request::get("/"), String::new()).await?;
        if status.is_success() { Ok(()) } else { Err(format!("/readyz answers {status}").into()) }
    }
}
