//! Extracts the names, the issuer, the validity period and the fingerprint from a certificate.

use std::fmt;
use std::net::IpAddr;
use std::path::Path;

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use lease::Quoted;
use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, GeneralName, ParsedExtension, X509Certificate};

use super::{Name, TlsError};

/// The maximum number of alternative names shown in a message.
const SHOWN_MAX: usize = 8;

/// The fields of a certificate that Tenure uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaf {
    /// Its alternative names, as text: URIs, host names and addresses.
    pub names: Vec<String>,
    /// Its URI, if it has exactly one, as SPIFFE requires.
    pub(crate) uri: Option<String>,
    /// Its common name, if it has exactly one.
    pub(crate) common_name: Option<String>,
    /// The issuer's distinguished name.
    pub(crate) issuer: String,
    /// Its own distinguished name.
    pub(crate) subject: String,
    /// Its subject key identifier, in hexadecimal (RFC 5280, 4.2.1.2).
    pub key_id: Option<String>,
    /// That of its issuer. The CAs before and after a rotation differ in this, but not in name.
    pub issuer_key_id: Option<String>,
    /// The start of its validity, in Unix seconds.
    pub from: i64,
    /// The end of its validity, in Unix seconds.
    pub until: i64,
}

impl Leaf {
    /// Parses a certificate.
    ///
    /// # Errors
    /// A description of what is malformed.
    pub fn read(der: &CertificateDer<'_>) -> Result<Leaf, String> {
        let (_, certificate) =
            X509Certificate::from_der(der).map_err(|error| format!("not a certificate: {error}"))?;
        let names = match certificate.subject_alternative_name() {
            Ok(Some(names)) => &names.value.general_names[..],
            Ok(None) => &[],
            Err(error) => return Err(format!("invalid alternative names: {error}")),
        };
        let extensions = || certificate.extensions().iter().map(|it| it.parsed_extension());
        let key_id = extensions().find_map(|extension| match extension {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id),
            _ => None,
        });
        let issuer_key_id = extensions().find_map(|extension| match extension {
            ParsedExtension::AuthorityKeyIdentifier(issuer) => issuer.key_identifier.as_ref(),
            _ => None,
        });
        let validity = certificate.validity();
        Ok(Leaf {
            names: names.iter().filter_map(shown).collect(),
            uri: sole(names.iter().filter(|name| matches!(name, GeneralName::URI(_)))).and_then(shown),
            common_name: sole(certificate.subject().iter_common_name())
                .and_then(|name| Some(name.as_str().ok()?.to_owned())),
            issuer: certificate.issuer().to_string(),
            subject: certificate.subject().to_string(),
            key_id: key_id.map(|id| HEXLOWER.encode(id.0)),
            issuer_key_id: issuer_key_id.map(|id| HEXLOWER.encode(id.0)),
            from: validity.not_before.timestamp(),
            until: validity.not_after.timestamp(),
        })
    }

    /// Parses a PEM text, and skips malformed certificates.
    pub fn read_all(text: &[u8]) -> Vec<Leaf> {
        input::pem::certificates(text).iter().flatten().filter_map(|der| Leaf::read(der).ok()).collect()
    }

    /// The first alternative name that is a valid `tenure://` URI.
    pub fn name(&self) -> Option<Name> {
        self.names.iter().find_map(|name| name.parse().ok())
    }

    /// Whether the newest CA with the issuer's name has another key than the issuer.
    pub(super) fn has_replaced_issuer(&self, authorities: &[Leaf]) -> bool {
        let newest = authorities.iter().filter(|ca| ca.subject == self.issuer).max_by_key(|ca| ca.from);
        let ids = newest.and_then(|ca| ca.key_id.as_ref()).zip(self.issuer_key_id.as_ref());
        ids.is_some_and(|(newest, issuer)| newest != issuer)
    }

    /// Its issuer among `authorities`. If that CA was renewed with the same key, the latest counts.
    pub(super) fn issuer_in<'a>(&self, authorities: &'a [Leaf]) -> Option<&'a Leaf> {
        let has_key = |ca: &Leaf| {
            ca.key_id.as_ref().zip(self.issuer_key_id.as_ref()).is_none_or(|(id, wanted)| id == wanted)
        };
        authorities.iter().filter(|ca| ca.subject == self.issuer && has_key(ca)).max_by_key(|ca| ca.until)
    }

    /// Checks that the certificate is valid at `now`.
    ///
    /// # Errors
    /// It has expired, or is not yet valid.
    pub(super) fn check_dates(&self, path: &Path, now: i64) -> Result<(), TlsError> {
        let path = || path.to_owned();
        match now {
            now if now > self.until => Err(TlsError::Expired { path: path(), until: self.until, now }),
            now if now < self.from => Err(TlsError::NotYetValid { path: path(), from: self.from, now }),
            _ => Ok(()),
        }
    }
}

/// Describes an untrusted certificate, with its names escaped and truncated.
impl fmt::Display for Leaf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.names.as_slice() {
            [] => f.write_str("a certificate without a name")?,
            names => {
                f.write_str("the certificate of ")?;
                for (at, name) in names.iter().take(SHOWN_MAX).enumerate() {
                    write!(f, "{}{}", if at == 0 { "" } else { ", " }, Quoted(name))?;
                }
                f.write_str(if names.len() > SHOWN_MAX { ", …" } else { "" })?;
            }
        }
        write!(f, ", issued by {}", Quoted(&self.issuer))
    }
}

fn sole<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    items.next().filter(|_| items.next().is_none())
}

fn shown(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::URI(uri) => Some((*uri).to_owned()),
        GeneralName::DNSName(host) => Some((*host).to_owned()),
        GeneralName::IPAddress(bytes) => match bytes.len() {
            4 => <[u8; 4]>::try_from(*bytes).ok().map(|bytes| IpAddr::from(bytes).to_string()),
            _ => <[u8; 16]>::try_from(*bytes).ok().map(|bytes| IpAddr::from(bytes).to_string()),
        },
        _ => None,
    }
}

/// The length of a fingerprint.
pub(crate) const FINGERPRINT_BYTES: usize = 32;

/// The SHA-256 of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint(pub [u8; FINGERPRINT_BYTES]);

impl Fingerprint {
    /// The fingerprint of a certificate in DER.
    pub fn of(der: &[u8]) -> Fingerprint {
        let mut bytes = [0; FINGERPRINT_BYTES];
        bytes.copy_from_slice(digest(&SHA256, der).as_ref());
        Fingerprint(bytes)
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}
