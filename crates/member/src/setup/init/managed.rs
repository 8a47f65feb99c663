//! Renews a member's certificates. With *managed* certificates, a member has the CAs' keys, and
//! renews its own. That needs no quorum.
//!
//! A renewal keeps the private key, so it replaces one file, atomically. A new key would protect
//! nothing, because the same disk has the CA's.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use auth::https::AnyError;
use auth::tls::{Expiry, Fingerprint, Leaf, Name, OwnCa, Reload, Role, TlsFiles};
use input::pem;
use nix::unistd::{AccessFlags, access};
use os::clock::wall_seconds;
use os::files;
use rcgen::KeyPair;

use super::authority::{Authority, hosts_in};
use super::{Host, InitError, Side, StagedFolder, authorities, store_in};
use crate::config::ClusterName;

/// Renews the certificate of one port.
pub struct Renewer {
    files: TlsFiles,
    ca: PathBuf,
    ca_role: Role,
    lifetime: Duration,
    /// The cluster's name, which the certificate must have besides its hosts.
    name: Option<Host>,
    /// Held during a renewal, because a signal and the timer can both start one.
    turn: Mutex<()>,
    /// Why the last attempt failed.
    error: Mutex<Option<String>>,
}

/// A port that is renewed before each reload.
struct ManagedPort {
    renewer: Renewer,
    port: Arc<dyn Reload>,
}

impl Renewer {
    /// Renews the certificate if it is due. Returns `None` for a port that is not managed.
    pub fn start(
        files: Option<&TlsFiles>,
        ca_role: Role,
        lifetime: Option<Duration>,
        name: Option<&ClusterName>,
    ) -> Option<Renewer> {
        let ca = files?.ca.clone()?;
        let renewer = Renewer {
            files: files?.clone(),
            ca,
            ca_role,
            lifetime: lifetime?,
            name: name.and_then(|name| name.host().parse().ok()),
            turn: Mutex::default(),
            error: Mutex::default(),
        };
        renewer.renew_and_log();
        Some(renewer)
    }

    /// Ties a port to its renewer, if it has one.
    pub fn attach(renewer: Option<Renewer>, port: Arc<dyn Reload>) -> Arc<dyn Reload> {
        match renewer {
            Some(renewer) => Arc::new(ManagedPort { renewer, port }),
            None => port,
        }
    }

    fn renew_and_log(&self) {
        let _turn = self.turn.lock();
        let path = self.files.cert.display();
        let error =
            self.renew().err().map(|cause| format!("{path} cannot be renewed (tls.managed): {cause}"));
        let mut last = self.error.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(message) = error.as_ref().filter(|_| error != *last) {
            tracing::error!("{message}");
        }
        *last = error;
    }

    /// Checks everything that a renewal needs even if none is due, so that a fault shows at once.
    fn renew(&self) -> Result<(), AnyError> {
        let path = &self.files.cert;
        let mut authority = Authority::at(self.ca.clone(), &self.ca_role)?;
        authority.managed = Some(self.lifetime);
        access(files::above(path), AccessFlags::W_OK)
            .map_err(|errno| format!("{}; let the service write to its folder", errno.desc()))?;
        let chain = pem::certificates(&input::file::read(path)?)?;
        let old = Leaf::read(&chain[0])?;
        let name = old.name().ok_or("it is not from `tenure init`")?;
        let key = pem::private_key(&input::file::read(&self.files.key)?)?;
        let key = KeyPair::try_from(&key).map_err(|_| "its type of key is not supported")?;
        let is_fresh = (old.from..old.until - self.lifetime.as_secs() as i64 / 3).contains(&wall_seconds());
        let mut hosts = hosts_in(&old);
        let missing = self.name.clone().filter(|name| !hosts.contains(name));
        if is_fresh
            && missing.is_none()
            && chain.get(1).map(|ca| Fingerprint::of(ca)) == authority.fingerprint()
        {
            return Ok(());
        }
        hosts.extend(missing);
        let side = if self.ca_role == Role::PeerCa { Side::Both } else { Side::Server };
        files::replace(path, &authority.certify(&key, &name, &hosts, side, Some(&old))?)?;
        tracing::info!(path = %path.display(), "renewed a certificate");
        Ok(())
    }
}

impl Reload for ManagedPort {
    fn reload_and_log(&self, asked: bool) {
        self.renewer.renew_and_log();
        self.port.reload_and_log(asked);
    }

    fn warn_of_expiry(&self) {
        if self.expiries().iter().any(|it| it.until - wall_seconds() < it.notice()) {
            self.port.warn_of_expiry();
        }
    }

    /// A managed certificate is backdated, so its dates overstate its lifetime.
    fn expiries(&self) -> Vec<Expiry> {
        let lifetime = self.renewer.lifetime.as_secs() as i64;
        let correct = |it: Expiry| if it.kind == "ca" { it } else { Expiry { lifetime, ..it } };
        self.port.expiries().into_iter().map(correct).collect()
    }

    fn own_ca(&self) -> Option<OwnCa> {
        self.port.own_ca()
    }

    fn renewal_error(&self) -> Option<String> {
        self.renewer
            .error
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
            .or_else(|| self.reload_error())
    }

    fn reload_error(&self) -> Option<String> {
        self.port.reload_error()
    }
}

/// The URL with the first host in a client port's certificate file.
pub(super) fn endpoint_in(cert: &Path, port: u16) -> Option<String> {
    endpoint_of(Leaf::read_all(&input::file::read(cert).ok()?).first()?, port, None)
}

/// The URL with the first host in a client port's certificate that is not the cluster's `name`.
pub fn endpoint_of(cert: &Leaf, port: u16, name: Option<&ClusterName>) -> Option<String> {
    let hosts = hosts_in(cert);
    let own = hosts.iter().find(|host| name.is_none_or(|name| !name.is(&host.to_string())));
    Some(format!("https://{}:{port}", own.or(hosts.first())?.in_url()))
}

/// Options for renewing certificates.
#[derive(Clone, Debug)]
pub struct Renew {
    /// The folder to create, with `ca/*.crt` and `node/`.
    pub folder: PathBuf,
    /// The member, which need not be an initial voter.
    pub member: u64,
    /// The hosts at which clients reach it. If empty, those of the old certificate are used.
    pub hosts: Vec<Host>,
    /// The member's old `node/server.crt`. Defaults to the one in the folder with the CAs.
    pub old: Option<PathBuf>,
}

impl Renew {
    /// Issues the certificates with the CAs in `from`, and returns their hosts.
    ///
    /// # Errors
    /// The options are invalid, or the file system failed. Nothing is left behind.
    pub fn make(&self, from: &Path) -> Result<Vec<Host>, InitError> {
        let (clients, peers) = authorities(from)?;
        let owner = Name { cluster: peers.cluster(), role: Role::Member(self.member) };
        let hosts = if self.hosts.is_empty() {
            self.old_hosts(from, &owner, clients.cluster())?
        } else {
            self.hosts.clone()
        };
        let folder = StagedFolder::begin(&self.folder)?;
        folder.write("ca/client.crt", clients.trusted())?;
        folder.write("ca/peer.crt", peers.trusted())?;
        folder.write_pair("node/server", &clients.issue(&owner, &hosts, Side::Server)?)?;
        if store_in(from).is_none() {
            folder.write_pair("node/peer", &peers.issue(&owner, &[], Side::Both)?)?;
        }
        folder.commit()?;
        Ok(hosts)
    }

    /// The hosts in the member's old certificate. After a recovery, that certificate may still name
    /// the former cluster. `before` is that cluster's id, taken from the client CA.
    fn old_hosts(&self, from: &Path, owner: &Name, before: u128) -> Result<Vec<Host>, InitError> {
        let path = self.old.clone().unwrap_or_else(|| from.join("node/server.crt"));
        let unknown = |cause: String| InitError::OldHosts { member: self.member, path: path.clone(), cause };
        let text = input::file::read(&path).map_err(|error| unknown(error.to_string()))?;
        let chain = pem::certificates(&text).map_err(|fault| unknown(fault.to_string()))?;
        let leaf = Leaf::read(&chain[0]).map_err(unknown)?;
        let is_theirs =
            |name: Name| name.role == owner.role && [owner.cluster, before].contains(&name.cluster);
        if !leaf.name().is_some_and(is_theirs) {
            return Err(unknown(format!("it is {leaf}")));
        }
        let hosts = hosts_in(&leaf);
        if hosts.is_empty() { Err(unknown("it names no host".to_owned())) } else { Ok(hosts) }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rcgen::{CertificateParams, SanType};
    use time::OffsetDateTime;

    use super::*;
    use crate::config::MANAGED_LIFETIME_DEFAULT as YEAR;
    use crate::setup::init::Init;

    const DAY: i64 = 86_400;

    #[test]
    fn renewal_under_a_wrong_clock_covers_the_true_time() {
        let parent = tempfile::tempdir().unwrap();
        let init =
            Init { folder: parent.path().join("a"), hosts: vec!["localhost".parse().unwrap()], listen: None };
        init.managed_cluster("admin", None, None, YEAR, None).unwrap();
        let [cert, key, ca] =
            ["node/server.crt", "node/server.key", "ca/client.crt"].map(|it| init.folder.join(it));
        let files = TlsFiles { cert, key, ca: Some(ca.clone()), binding_cas: Vec::new() };
        let leaf = || Leaf::read_all(&fs::read(&files.cert).unwrap()).remove(0);
        let renew = || {
            Renewer::start(Some(&files), Role::ClientCa, Some(YEAR), None)
                .unwrap()
                .error
                .into_inner()
                .unwrap()
        };
        assert!(Leaf::read_all(&fs::read(&ca).unwrap())[0].until > wall_seconds() + 99 * 365 * DAY);
        assert!(leaf().from < wall_seconds() - 365 * DAY, "the clock may be ahead from the start");
        for (days_ahead, is_due) in [(240, false), (245, true), (3_000, true), (-3_000, true)] {
            let true_time = wall_seconds() - days_ahead * DAY;
            let mut params = CertificateParams::default();
            params.subject_alt_names = vec![SanType::URI(leaf().names[0].parse().unwrap())];
            params.not_before = OffsetDateTime::from_unix_timestamp(true_time).unwrap();
            params.not_after = params.not_before + YEAR;
            let good = params.self_signed(&auth::tls::generate_key().unwrap()).unwrap().pem();
            fs::write(&files.cert, good + &fs::read_to_string(&ca).unwrap()).unwrap();
            let old = leaf();
            assert_eq!(renew(), None);
            let new = leaf();
            assert!(!is_due || auth::tls::client_port(files.clone()).is_ok());
            assert_eq!(new != old, is_due, "{days_ahead}");
            assert!(
                new.from <= true_time.min(wall_seconds())
                    && new.until > true_time.max(wall_seconds()) + 120 * DAY
            );
        }
        fs::remove_file(ca.with_extension("key")).unwrap();
        assert!(renew().unwrap().contains("client.key"), "a fault shows before the renewal is due");
    }
}
