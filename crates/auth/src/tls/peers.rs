//! The rustls configurations for mutual TLS between members.
//!
//! Each side checks that a CA in `peer.tls.ca` signed the other side's certificate. These CAs issue
//! certificates only to members. After the handshake, the caller checks that the listener's
//! certificate names the expected member. The listener checks that the caller's certificate matches
//! the caller's hello.
//!
//! Host names and addresses are not verified, because they do not identify a member.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls::client::Resumption;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, Error, RootCertStore, ServerConfig, version};

use super::files::PemFiles;
use super::issuer::{Authorities, TrustedIds, has_signed};
use super::logging_verifier::ClientAuth;
use super::port::{client_verifier, mismatch, server_config, unusable};
use super::{Leaf, Name, PEER_CA, ReloadingCert, Role, TlsError, TlsFiles, provider, rejection};

/// A member's TLS configurations for both directions.
#[derive(Clone)]
pub struct PeerConfigs {
    /// For inbound connections.
    pub inbound: Arc<ServerConfig>,
    /// For outbound connections.
    pub outbound: Arc<ClientConfig>,
    /// The CAs of `peer.tls.ca`. Empty if certificates are pinned.
    pub issuers: Arc<Authorities>,
    /// The cluster and member in the certificate.
    pub(crate) identity: (u128, u64),
}

impl PeerConfigs {
    /// Checks the certificate against the member's identity, once that is known.
    ///
    /// # Errors
    /// The certificate is for another member.
    pub fn check(&self, files: &TlsFiles, cluster: u128, member: u64) -> Result<(), TlsError> {
        if self.identity == (cluster, member) {
            return Ok(());
        }
        let name = |(cluster, member)| Name { cluster, role: Role::Member(member) }.to_string();
        let found = format!("the certificate of {}", name(self.identity));
        Err(TlsError::WrongIdentity { path: files.cert.clone(), found, wanted: name((cluster, member)) })
    }
}

/// Loads the peer port's TLS configurations. The certificate must match `cluster` and `member`, if
/// given.
///
/// # Errors
/// The files are unreadable or invalid.
pub fn peer_port(
    files: TlsFiles,
    cluster: Option<u128>,
    member: Option<u64>,
) -> Result<ReloadingCert<PeerConfigs>, TlsError> {
    let trusted = TrustedIds::default();
    let had_own_ca = AtomicBool::new(false);
    ReloadingCert::read("peer", files, move |files, texts| {
        let identity = own_identity(files, texts, cluster, member)?;
        check_own_ca(files, texts, &had_own_ca)?;
        Ok(PeerConfigs {
            inbound: Arc::new(server_config(
                files,
                texts,
                client_verifier(files, texts, PEER_CA, ClientAuth::Required)?,
            )?),
            outbound: Arc::new(client_config(files, texts)?),
            issuers: Arc::new(Authorities::install(texts.roots(files)?, &trusted)),
            identity,
        })
    })
}

/// The cluster and member in the certificate that a peer presented.
///
/// # Errors
/// A message, if the certificate is missing or not a member's.
pub fn member_of(presented: Option<&[CertificateDer<'_>]>) -> Result<(u128, u64), String> {
    let leaf = presented.and_then(<[_]>::first).ok_or("it presented no certificate")?;
    let leaf = Leaf::read(leaf)?;
    match leaf.name() {
        Some(Name { cluster, role: Role::Member(member) }) => Ok((cluster, member)),
        _ => Err(format!(
            "it presented {leaf}, but a member's certificate (tenure://CLUSTER/member/N) is required"
        )),
    }
}

/// Returns the cluster and member in this member's certificate, after checking them against the
/// configured ones.
fn own_identity(
    files: &TlsFiles,
    texts: &PemFiles,
    cluster: Option<u128>,
    member: Option<u64>,
) -> Result<(u128, u64), TlsError> {
    let pair = texts.pair(files)?;
    let leaf = Leaf::read(&pair.chain[0]).map_err(|cause| unusable(&files.cert, cause))?;
    if let Some(Name { cluster: of, role: Role::Member(identity) }) = leaf.name()
        && cluster.is_none_or(|cluster| cluster == of)
        && member.is_none_or(|member| member == identity)
    {
        return Ok((of, identity));
    }
    let wanted = match (cluster, member) {
        (Some(cluster), Some(member)) => Name { cluster, role: Role::Member(member) }.to_string(),
        (Some(cluster), None) => format!("tenure://{cluster:032x}/member/N"),
        (None, Some(member)) => format!("tenure://CLUSTER/member/{member}"),
        (None, None) => "tenure://CLUSTER/member/N".to_owned(),
    };
    Err(TlsError::WrongIdentity { path: files.cert.clone(), found: leaf.to_string(), wanted })
}

/// Refuses CAs that have dropped or replaced the issuer of this member's certificate. A file that
/// never had that issuer stays valid, because each member may have a CA of its own.
fn check_own_ca(files: &TlsFiles, texts: &PemFiles, had_own_ca: &AtomicBool) -> Result<(), TlsError> {
    let (Some(store), Some(ca)) = (texts.roots(files)?, &files.ca) else { return Ok(()) };
    let chain = texts.pair(files)?.chain;
    if store.roots.iter().any(|anchor| has_signed(anchor, &chain)) {
        had_own_ca.store(true, Ordering::Relaxed);
        return Ok(());
    }
    let is_replaced = texts.leaf().is_some_and(|leaf| leaf.has_replaced_issuer(&texts.authorities()));
    if is_replaced || had_own_ca.load(Ordering::Relaxed) {
        return Err(TlsError::OwnCaMissing { cert: files.cert.clone(), ca: ca.clone() });
    }
    Ok(())
}

fn client_config(files: &TlsFiles, texts: &PemFiles) -> Result<ClientConfig, TlsError> {
    let pair = texts.pair(files)?;
    let roots = texts.roots(files)?.unwrap_or_else(RootCertStore::empty);
    let builder = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13])
        .map_err(|error| unusable(&files.cert, error))?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(PeerVerifier(roots)));
    let paired = builder.with_client_auth_cert(pair.chain, pair.key);
    let mut config = paired.map_err(|error| mismatch(files, &error))?;
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// Verifies that a peer CA issued the listener's certificate. Its name is checked after the
/// handshake.
#[derive(Debug)]
struct PeerVerifier(RootCertStore);

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let algorithms = pki::ALGORITHMS.all;
        let verified = ParsedCertificate::try_from(end_entity).and_then(|parsed| {
            verify_server_cert_signed_by_trust_anchor(&parsed, &self.0, intermediates, now, algorithms)
        });
        if let Err(Error::InvalidCertificate(cause)) = &verified {
            rejection::log(PEER_CA, end_entity, cause);
        }
        verified.map(|()| ServerCertVerified::assertion())
    }

    pki::verify_signatures!();
}
