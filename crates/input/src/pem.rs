//! Certificates and private keys in PEM ([RFC 7468](https://www.rfc-editor.org/rfc/rfc7468)).
//!
//! rustls decodes them. Its errors are dropped, because they may quote a line of a key.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::text::BYTE_ORDER_MARK;

/// The bytes that a line of 64 characters encodes.
const LINE_BYTES: usize = 48;

/// What a rejected file must hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPem {
    /// The file has no certificate, or a damaged one.
    #[error(
        "it holds no certificate, or a damaged one: it must be PEM in UTF-8, with all its lines from \
         -----BEGIN CERTIFICATE----- to -----END CERTIFICATE-----"
    )]
    Certificate,
    /// The file's key is missing, damaged or encrypted.
    #[error(
        "it holds no private key, or a damaged one: it must be PEM in UTF-8, without a password, with all \
         its lines from -----BEGIN PRIVATE KEY----- to -----END PRIVATE KEY-----"
    )]
    Key,
}

/// Parses all certificates, in file order.
///
/// # Errors
/// The file has no certificate, or a damaged one.
pub fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, InvalidPem> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(without_mark(bytes)).collect();
    all.ok().filter(|all| !all.is_empty()).ok_or(InvalidPem::Certificate)
}

/// Returns each certificate as a PEM text of its own, in file order.
///
/// # Errors
/// The file has no certificate, or a damaged one.
pub fn certificate_texts(bytes: &[u8]) -> Result<Vec<String>, InvalidPem> {
    let text = |der: &CertificateDer<'_>| {
        let lines: String =
            der.chunks(LINE_BYTES).map(|line| data_encoding::BASE64.encode(line) + "\n").collect();
        format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
    };
    Ok(certificates(bytes)?.iter().map(text).collect())
}

/// Parses the first private key of a file.
///
/// # Errors
/// The key is missing, damaged or encrypted.
pub fn private_key(bytes: &[u8]) -> Result<PrivateKeyDer<'static>, InvalidPem> {
    PrivateKeyDer::from_pem_slice(without_mark(bytes)).map_err(|_| InvalidPem::Key)
}

fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn section(label: &str, base64: &str) -> String {
        format!("-----BEGIN {label}-----\n{base64}\n-----END {label}-----\n")
    }

    #[test]
    fn file_from_windows_may_hold_several_certificates_and_a_key() {
        let first = section("CERTIFICATE", &format!("{}\nAA==", "A".repeat(64)));
        let second = section("CERTIFICATE", "BBBB");
        let file = format!("\u{feff}{first}{}{second}", section("PRIVATE KEY", "BBBB")).replace('\n', "\r\n");
        assert_eq!(certificate_texts(file.as_bytes()).unwrap(), [first, second]);
        assert_eq!(private_key(file.as_bytes()).unwrap().secret_der(), [4, 16, 65]);
    }

    #[test]
    fn missing_damaged_or_encrypted_section_is_refused() {
        let key = section("PRIVATE KEY", "BBBB");
        let locked = section("ENCRYPTED PRIVATE KEY", "BBBB");
        for text in ["", &key[..35], &key.replace('\n', ""), &key.replace("BBBB", "B?BB"), &locked] {
            assert_eq!(private_key(text.as_bytes()), Err(InvalidPem::Key), "{text}");
        }
        for text in [key, section("CERTIFICATE", "AAAA") + &section("CERTIFICATE", "AA*A")] {
            assert_eq!(certificates(text.as_bytes()), Err(InvalidPem::Certificate), "{text}");
        }
    }
}
