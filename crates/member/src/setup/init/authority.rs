//! Creates or opens a certificate authority (CA), and issues certificates.

use std::path::{Path, PathBuf};

use auth::tls::{Fingerprint, Leaf, Name, Role, generate_key};
use input::pem;
use os::clock::wall_seconds;
use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData, SanType, SerialNumber,
};
use rustls::pki_types::PrivateKeyDer;
use time::{Duration, OffsetDateTime};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::{Host, InitError};

/// The validity period of a CA.
const CA_DAYS: i64 = 3_653;
/// The same with managed certificates. Nothing renews a CA, because every access file has a copy.
const MANAGED_CA_DAYS: i64 = 36_525;
/// The validity period of an issued certificate.
const ISSUED_DAYS: i64 = 365;
/// The gap between the expiry dates of consecutive members. Jitter may reduce it by up to a day.
const SPREAD: Duration = Duration::days(4);
/// The number of distinct expiry dates: one for each possible voter, and one for a replacement.
const SPREAD_MEMBERS: u64 = 8;
/// Certificates are backdated by this much, because another machine's clock may be behind.
const BEFORE: Duration = Duration::hours(1);

/// Managed certificates are backdated by this much, because their issuer's clock may be ahead. Apple's
/// systems refuse a certificate that is valid for more than 825 days.
const BEFORE_MANAGED: Duration = Duration::days(450);

/// The host name that Juju's Go clients expect in every controller's certificate.
const JUJU_HOST: &str = "juju-apiserver";

/// A certificate and its key, as PEM.
pub(crate) struct PemPair {
    pub(super) cert: String,
    pub(in crate::setup) key: String,
}

/// The side of a connection on which a certificate may be presented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Client,
    Server,
    /// Members both open and accept connections.
    Both,
}

/// A CA with its private key.
pub(in crate::setup) struct Authority {
    cluster: u128,
    /// Its own certificate.
    cert: String,
    /// The certificates to trust: this CA's, and during a CA rotation also the other CA's.
    trusted: String,
    issuer: Issuer<'static, KeyPair>,
    /// The lifetime of its certificates, if they are managed.
    pub(in crate::setup) managed: Option<std::time::Duration>,
}

impl Authority {
    /// Creates a CA.
    pub(super) fn new(
        cluster: u128,
        role: Role,
        managed: Option<std::time::Duration>,
    ) -> Result<Authority, InitError> {
        let name = Name { cluster, role };
        let mut params = params(&name, &[], if managed.is_some() { MANAGED_CA_DAYS } else { CA_DAYS })?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = generate_key()?;
        let cert = params.self_signed(&key)?.pem();
        Ok(Authority { cluster, trusted: cert.clone(), cert, issuer: Issuer::new(params, key), managed })
    }

    /// Opens `NAME.crt` and `NAME.key` in `from`, and checks the CA's role. If `NAME.crt` has
    /// several certificates, the one that matches the key is used for signing.
    pub(super) fn open(from: &Path, name: &str, wanted: &Role) -> Result<Authority, InitError> {
        Authority::at(from.join(format!("{name}.crt")), wanted)
    }

    /// Like [`Authority::open`], with the path of the certificates.
    pub(in crate::setup) fn at(cert_path: PathBuf, wanted: &Role) -> Result<Authority, InitError> {
        let certs = input::file::read(&cert_path)
            .map_err(|error| InitError::Authority { path: cert_path.clone(), cause: error.to_string() })?;
        Authority::with_key(&certs, &cert_path, &cert_path.with_extension("key"), wanted)
    }

    /// Like [`Authority::open`], with certificates that were read from `cert_path`.
    pub(in crate::setup) fn with_key(
        certs: &[u8],
        cert_path: &Path,
        key_path: &Path,
        wanted: &Role,
    ) -> Result<Authority, InitError> {
        let wrong = |path: &Path, cause: String| InitError::Authority { path: path.to_owned(), cause };
        let key = input::file::read(key_path).map_err(|error| wrong(key_path, error.to_string()))?;
        let certs = pem::certificate_texts(certs).map_err(|fault| wrong(cert_path, fault.to_string()))?;
        let key = pem::private_key(&key).map_err(|fault| wrong(key_path, fault.to_string()))?;
        let cluster = certs.iter().filter_map(|cert| name_in(cert.as_bytes()));
        let cluster = cluster.filter(|name| name.role == *wanted).map(|name| name.cluster).next();
        let cluster = cluster
            .ok_or_else(|| wrong(cert_path, "it is not the certificate of the expected CA".to_owned()))?;
        // rcgen would read other formats too, but pass them on to a joiner with the label of PKCS #8.
        let key = Some(key).filter(|key| matches!(key, PrivateKeyDer::Pkcs8(_)));
        // Omit the library's error, which may quote the key.
        let key = key.and_then(|key| KeyPair::try_from(&key).ok()).ok_or_else(|| {
            wrong(key_path, "this type of key is not supported for signing: use PKCS #8".to_owned())
        })?;
        let cert = certs
            .iter()
            .find(|cert| belong_together(cert, &key))
            .ok_or_else(|| wrong(key_path, format!("it is not the key of {}", cert_path.display())))?;
        let issuer =
            Issuer::from_ca_cert_pem(cert, key).map_err(|error| wrong(cert_path, error.to_string()))?;
        Ok(Authority { cluster, cert: cert.clone(), trusted: certs.concat(), issuer, managed: None })
    }

    /// The CA's cluster.
    pub(in crate::setup) fn cluster(&self) -> u128 {
        self.cluster
    }

    /// Its own certificate and key.
    pub(in crate::setup) fn issued(&self) -> PemPair {
        PemPair { cert: self.cert.clone(), key: self.issuer.key().serialize_pem() }
    }

    /// The certificates that members and clients should trust.
    pub(in crate::setup) fn trusted(&self) -> &str {
        &self.trusted
    }

    /// The fingerprint of its own certificate.
    pub(super) fn fingerprint(&self) -> Option<Fingerprint> {
        Some(Fingerprint::of(pem::certificates(self.cert.as_bytes()).ok()?.first()?))
    }

    /// Issues a certificate with a new key.
    pub(super) fn issue(&self, name: &Name, hosts: &[Host], side: Side) -> Result<PemPair, InitError> {
        let key = generate_key()?;
        Ok(PemPair { cert: self.certify(&key, name, hosts, side, None)?, key: key.serialize_pem() })
    }

    /// Issues a certificate for a key. A managed one is followed by the CA's, which a joining machine
    /// compares with its invitation.
    ///
    /// The successor of `old` is also valid from the day of that certificate's issue to its expiry.
    /// If this machine's clock is wrong, the others therefore still accept it.
    pub(super) fn certify(
        &self,
        key: &KeyPair,
        name: &Name,
        hosts: &[Host],
        side: Side,
        old: Option<&Leaf>,
    ) -> Result<String, InitError> {
        let mut params = params(name, hosts, ISSUED_DAYS)?;
        if side == Side::Server {
            params.subject_alt_names.push(SanType::DnsName(ia5(JUJU_HOST)?));
        }
        let now = params.not_before + BEFORE;
        match self.managed {
            Some(lifetime) => {
                params.not_before = now - BEFORE_MANAGED;
                params.not_after = now + lifetime;
            }
            None => params.not_after -= earlier(&name.role),
        }
        if let Some(old_end) = old.and_then(|old| OffsetDateTime::from_unix_timestamp(old.until).ok()) {
            let span = params.not_after - now + BEFORE;
            params.not_before = params.not_before.min(old_end - span);
            params.not_after = params.not_after.max(old_end);
        }
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = match side {
            Side::Client => vec![ExtendedKeyUsagePurpose::ClientAuth],
            Side::Server => vec![ExtendedKeyUsagePurpose::ServerAuth],
            Side::Both => vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth],
        };
        let cert = params.signed_by(key, &self.issuer)?.pem();
        Ok(if self.managed.is_some() { cert + &self.cert } else { cert })
    }
}

/// The hosts in a member's certificate, without the fixed name for Juju.
pub(in crate::setup) fn hosts_in(leaf: &Leaf) -> Vec<Host> {
    leaf.names.iter().filter(|name| *name != JUJU_HOST).filter_map(|name| name.parse().ok()).collect()
}

/// The Tenure name in a certificate file, if any.
pub(super) fn owner(path: &Path) -> Option<Name> {
    name_in(&input::file::read(path).ok()?)
}

/// The Tenure name in the first certificate of a PEM text, if any.
pub(super) fn name_in(text: &[u8]) -> Option<Name> {
    Leaf::read(pem::certificates(text).ok()?.first()?).ok()?.name()
}

/// How much to shorten a certificate's [`ISSUED_DAYS`], so that a forgotten renewal stops one
/// member and not the whole cluster. Members expire days apart if their ids differ by less than
/// [`SPREAD_MEMBERS`], even if one command created them all.
fn earlier(role: &Role) -> Duration {
    let slot = if let Role::Member(id) = role { (id % SPREAD_MEMBERS) as i32 } else { 0 };
    SPREAD * slot + Duration::seconds(rand::random_range(0..86_400))
}

fn params(name: &Name, hosts: &[Host], days: i64) -> Result<CertificateParams, InitError> {
    let mut params = CertificateParams::default();
    // The distinguished name is only for human readers.
    params.distinguished_name.remove(DnType::CommonName);
    params.distinguished_name.push(DnType::OrganizationName, format!("tenure {:032x}", name.cluster));
    params.distinguished_name.push(DnType::CommonName, name.role.to_string());
    params.subject_alt_names = vec![SanType::URI(ia5(&name.to_string())?)];
    for host in hosts {
        params.subject_alt_names.push(match host {
            Host::Name(name) => SanType::DnsName(ia5(name)?),
            Host::Address(address) => SanType::IpAddress(*address),
        });
    }
    params.serial_number = Some(serial());
    let now = OffsetDateTime::from_unix_timestamp(wall_seconds())
        .map_err(|error| InitError::Certificate { cause: format!("this machine's clock: {error}") })?;
    params.not_before = now - BEFORE;
    params.not_after = now + Duration::days(days);
    Ok(params)
}

fn ia5(text: &str) -> Result<Ia5String, InitError> {
    Ok(Ia5String::try_from(text)?)
}

/// A random serial number, unique without coordination. Serial numbers must be positive.
fn serial() -> SerialNumber {
    let mut bytes = rand::random::<[u8; 16]>();
    bytes[0] = bytes[0] & 0x7f | 0x40;
    SerialNumber::from_slice(&bytes)
}

fn belong_together(cert: &str, key: &KeyPair) -> bool {
    let Ok(certificates) = pem::certificates(cert.as_bytes()) else { return false };
    let found = X509Certificate::from_der(&certificates[0]).map(|(_, found)| found.public_key().raw.to_vec());
    found.is_ok_and(|found| found == key.subject_public_key_info())
}
