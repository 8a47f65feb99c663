//! A peer certificate that a server makes for itself. Its key never leaves the process, and it does
//! not expire.
//!
//! A handshake with these configurations proves only that the peer has the key of the certificate
//! that it presents. The caller must then compare that certificate with a trusted fingerprint.

use std::io;
use std::sync::Arc;

use pki::verify_signatures;
use rcgen::{CertificateParams, SanType};
use rustls::client::Resumption;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{ClientConfig, DistinguishedName, Error, ServerConfig, version};

use super::{Fingerprint, Name, PeerConfigs, Role, generate_key, provider};

/// Creates a member's certificate. Returns the configurations that present it, and its fingerprint.
///
/// # Errors
/// The key or the certificate could not be generated.
pub fn self_signed(cluster: u128, member: u64) -> io::Result<(PeerConfigs, Fingerprint)> {
    let (cert, key) = generate(&Name { cluster, role: Role::Member(member) }).map_err(io::Error::other)?;
    let fingerprint = Fingerprint::of(&cert);
    Ok((configs(cert, key, (cluster, member)).map_err(io::Error::other)?, fingerprint))
}

fn generate(name: &Name) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), rcgen::Error> {
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI(name.to_string().try_into()?)];
    let key = generate_key()?;
    Ok((params.self_signed(&key)?.der().clone(), PrivateKeyDer::Pkcs8(key.serialize_der().into())))
}

fn configs(
    cert: CertificateDer<'static>,
    key: PrivateKeyDer<'static>,
    identity: (u128, u64),
) -> Result<PeerConfigs, Error> {
    let mut inbound = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13])?
        .with_client_cert_verifier(Arc::new(AnyIssuer))
        .with_single_cert(vec![cert.clone()], key.clone_key())?;
    inbound.send_tls13_tickets = 0;
    let mut outbound = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyIssuer))
        .with_client_auth_cert(vec![cert], key)?;
    outbound.resumption = Resumption::disabled();
    Ok(PeerConfigs {
        inbound: Arc::new(inbound),
        outbound: Arc::new(outbound),
        issuers: Arc::default(),
        identity,
    })
}

/// Requires a certificate and its key, and ignores its issuer.
#[derive(Debug)]
pub(super) struct AnyIssuer;

impl ServerCertVerifier for AnyIssuer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}

impl ClientCertVerifier for AnyIssuer {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures!();
}
