//! Messages about rejected certificates and failed handshakes.

use std::time::{Duration, Instant};

use os::log::LogLimiter;
use rustls::pki_types::CertificateDer;
use rustls::{AlertDescription, CertificateError};

use super::Leaf;
use super::error::Date;

/// The setting that names the peer CAs.
pub const PEER_CA: &str = "peer.tls.ca";

/// Keeps unauthenticated clients from flooding the log.
static REFUSED: LogLimiter = LogLimiter::new(Duration::from_secs(1));
/// A longer interval for members, which retry four times a second.
static MEMBER_REFUSED: LogLimiter = LogLimiter::new(Duration::from_secs(60));

/// Logs a rejected certificate with its names, its issuer and the reason. `ca` names the CA
/// setting.
pub(super) fn log(ca: &'static str, der: &CertificateDer<'_>, cause: &CertificateError) {
    let limiter = if ca == PEER_CA { &MEMBER_REFUSED } else { &REFUSED };
    let Some(held_back) = limiter.pass(Instant::now()) else { return };
    let subject = Leaf::read(der).map_or_else(|cause| cause, |leaf| leaf.to_string());
    tracing::warn!(why = why(ca, cause), held_back, "refused {subject}");
}

/// Describes a failed handshake between members, or returns `None` if `error` is not a TLS error.
/// `ca` names this side's CA setting.
pub fn describe_handshake_error(ca: &'static str, error: &std::io::Error) -> Option<String> {
    let inner = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    Some(match inner {
        rustls::Error::InvalidCertificate(cause) => format!("its certificate is refused: {}", why(ca, cause)),
        rustls::Error::NoCertificatesPresented => "it presents no certificate".to_owned(),
        rustls::Error::InvalidMessage(_) => {
            "it does not speak TLS: set peer.tls.* on both members or on neither".to_owned()
        }
        rustls::Error::AlertReceived(AlertDescription::UnknownCA) => {
            "it does not trust the CA of this member's certificate: give both members certificates \
             from the same cluster"
                .to_owned()
        }
        rustls::Error::AlertReceived(AlertDescription::UnsupportedCertificate) => {
            "this member's certificate is not a peer certificate: use the one for its peer port".to_owned()
        }
        rustls::Error::AlertReceived(AlertDescription::CertificateExpired) => {
            "by the peer's clock, this member's certificate has expired or is not yet valid".to_owned()
        }
        rustls::Error::AlertReceived(alert) => {
            format!("it aborted the TLS handshake: {alert:?}; see its log for details")
        }
        other => format!("the TLS handshake failed: {other}"),
    })
}

/// Describes why a certificate was rejected.
fn why(ca: &'static str, cause: &CertificateError) -> String {
    match cause {
        CertificateError::UnknownIssuer => format!("no CA in {ca} issued it"),
        CertificateError::BadSignature => {
            format!("it names a CA in {ca} as its issuer, but that CA did not sign it")
        }
        CertificateError::ExpiredContext { time, not_after } => {
            format!("it was valid until {}; the time is {}", date(not_after.as_secs()), date(time.as_secs()))
        }
        CertificateError::NotValidYetContext { time, not_before } => {
            format!("it is valid from {}; the time is {}", date(not_before.as_secs()), date(time.as_secs()))
        }
        CertificateError::InvalidPurposeContext { .. } => {
            "its key usage does not allow this side of a connection".to_owned()
        }
        other => other.to_string(),
    }
}

fn date(seconds: u64) -> String {
    Date(i64::try_from(seconds).unwrap_or(i64::MAX)).to_string()
}
