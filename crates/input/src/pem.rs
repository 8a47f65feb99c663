//! A tolerant parser for certificates and private keys in PEM ([RFC
//! 7468](https://www.rfc-editor.org/rfc/rfc7468)).
//!
//! ```text
//! bytes ──▶ sections (BEGIN, body, END) ──▶ strip white space and `\n` ──▶ rustls decoder
//! ```
//!
//! Environment variables, JSON and `tr -d '\n'` remove line breaks, escape them as `\n`, or replace
//! them with spaces. None of this changes the Base64 body, so the parser accepts all these forms.
//!
//! [`InvalidPem`] never quotes the file. The decoder's own errors quote a line, which may be part
//! of the key.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::text::{EncodingError, is_utf16};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
/// Characters of Base64 on a line.
const LINE_LENGTH: usize = 64;

/// Why a PEM file was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidPem {
    /// The file is empty.
    #[error("it is empty")]
    Empty,
    /// The file is in UTF-16.
    #[error("{}", EncodingError::Utf16)]
    Utf16,
    /// The file is binary, such as DER or PKCS #12.
    #[error(
        "it is binary, such as DER (.der, .cer) or PKCS #12 (.pfx, .p12), but must be PEM: convert it \
         with openssl"
    )]
    Binary,
    /// The whole PEM file is encoded in Base64.
    #[error("it is PEM in Base64, as Kubernetes shows a secret: decode it once, with `base64 -d`")]
    DoubleEncoded,
    /// The file contains no certificate.
    #[error("it holds no certificate: a PEM certificate begins with -----BEGIN CERTIFICATE-----")]
    NoCertificate,
    /// The file contains no private key.
    #[error("it holds no private key: a PEM key begins with -----BEGIN PRIVATE KEY-----")]
    NoKey,
    /// The private key is encrypted with a password.
    #[error("the private key is locked with a password: store it without one, with mode 0600")]
    Locked,
    /// A section has no END line.
    #[error("it was cut off: a section begins with -----BEGIN and has no -----END; copy the whole file")]
    Truncated,
    /// A section is not Base64.
    #[error("it is damaged: the text between -----BEGIN and -----END is not Base64; copy the file again")]
    Damaged,
}

/// Parses all certificates, in file order.
///
/// # Errors
/// The file has no certificate, or a damaged one.
pub fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, InvalidPem> {
    let texts = certificate_texts(bytes)?;
    texts.iter().map(|text| CertificateDer::from_pem_slice(text.as_bytes()).map_err(damaged)).collect()
}

/// Returns each certificate as a separate, normalized PEM text, in file order.
///
/// # Errors
/// The file has no certificate, or a damaged one.
pub fn certificate_texts(bytes: &[u8]) -> Result<Vec<String>, InvalidPem> {
    let text = text(bytes, InvalidPem::NoCertificate)?;
    let sections = sections(&text)?;
    let certificates = sections.iter().filter(|section| section.label == "CERTIFICATE");
    let certificates = certificates.map(Section::pem).collect::<Result<Vec<_>, _>>()?;
    if certificates.is_empty() { Err(InvalidPem::NoCertificate) } else { Ok(certificates) }
}

/// Parses the first private key of a file.
///
/// # Errors
/// The key is missing, damaged or encrypted.
pub fn private_key(bytes: &[u8]) -> Result<PrivateKeyDer<'static>, InvalidPem> {
    let text = text(bytes, InvalidPem::NoKey)?;
    let sections = sections(&text)?;
    let key = sections.iter().find(|section| section.label.ends_with("PRIVATE KEY"));
    let key = key.ok_or(InvalidPem::NoKey)?;
    // PKCS #8 marks encryption in the label. The older format uses a header.
    if key.label.contains("ENCRYPTED") || key.body.contains("ENCRYPTED") {
        return Err(InvalidPem::Locked);
    }
    PrivateKeyDer::from_pem_slice(key.pem()?.as_bytes()).map_err(|error| match error {
        // A kind of key that the decoder does not know, such as OPENSSH PRIVATE KEY.
        rustls::pki_types::pem::Error::NoItemsFound => InvalidPem::NoKey,
        error => damaged(error),
    })
}

/// Drops the decoder's error, which may quote what it read.
fn damaged(_: rustls::pki_types::pem::Error) -> InvalidPem {
    InvalidPem::Damaged
}

/// Decodes a file that should contain PEM sections. Text around them may be in any encoding.
fn text(bytes: &[u8], none: InvalidPem) -> Result<String, InvalidPem> {
    let text = String::from_utf8_lossy(bytes);
    let start = text.trim_start_matches('\u{feff}').trim_start();
    match bytes {
        _ if text.contains(BEGIN) => Ok(text.into_owned()),
        _ if is_utf16(bytes) => Err(InvalidPem::Utf16),
        _ if start.is_empty() => Err(InvalidPem::Empty),
        // A DER sequence of more than 127 bytes.
        [0x30, 0x81..=0x84, ..] => Err(InvalidPem::Binary),
        // `-----BEGIN ` in Base64.
        _ if start.starts_with("LS0tLS1CRUdJTi") => Err(InvalidPem::DoubleEncoded),
        _ => Err(none),
    }
}

/// The text between a BEGIN line and its END line.
struct Section<'a> {
    label: &'a str,
    body: &'a str,
}

impl Section<'_> {
    /// Rewrites the section in the strict form of RFC 7468, which the decoder accepts.
    fn pem(&self) -> Result<String, InvalidPem> {
        let mut base64 = Vec::with_capacity(self.body.len());
        let mut characters = self.body.chars();
        while let Some(character) = characters.next() {
            match character {
                // A line break escaped once or twice, or a shell line continuation.
                '\\' => {
                    let escaped = characters.find(|character| *character != '\\');
                    if !escaped.is_some_and(|character| "nrt\n\r".contains(character)) {
                        return Err(InvalidPem::Damaged);
                    }
                }
                '+' | '/' | '=' => base64.push(character),
                _ if character.is_ascii_alphanumeric() => base64.push(character),
                _ if character.is_whitespace() || character == '\u{feff}' => {}
                _ => return Err(InvalidPem::Damaged),
            }
        }
        let label = self.label;
        let lines = base64.chunks(LINE_LENGTH).flat_map(|line| line.iter().chain(&['\n']));
        let lines: String = lines.collect();
        Ok(format!("{BEGIN}{label}{DASHES}\n{lines}{END}{label}{DASHES}\n"))
    }
}

fn sections(text: &str) -> Result<Vec<Section<'_>>, InvalidPem> {
    let mut sections = Vec::new();
    let mut rest = text;
    while let Some((_, behind)) = rest.split_once(BEGIN) {
        let (label, behind) = behind.split_once(DASHES).ok_or(InvalidPem::Truncated)?;
        let (body, behind) = behind.split_once(END).ok_or(InvalidPem::Truncated)?;
        let behind = behind.strip_prefix(label).and_then(|behind| behind.strip_prefix(DASHES));
        rest = behind.filter(|_| !body.contains(BEGIN)).ok_or(InvalidPem::Truncated)?;
        sections.push(Section { label, body });
    }
    Ok(sections)
}

#[cfg(test)]
mod tests;
