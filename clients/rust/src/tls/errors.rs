//! Describes connection failures, with a remedy.
//!
//! Errors in the member's certificate come from local verification. Errors in the client
//! certificate arrive from the member as TLS alerts.

use std::io::{Error, ErrorKind};

use api::wire::Span;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::{AlertDescription, CertificateError, Error as TlsFailure};

use super::Tls;

/// The most names of a certificate that a message shows.
const NAMES_MAX: usize = 8;

/// Describes an I/O error.
pub(crate) fn cause(error: &Error, tls: Option<&Tls>) -> String {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<TlsFailure>());
    match (inner, tls) {
        (Some(failure), Some(tls)) => describe_tls_error(failure, tls),
        _ => describe_socket_error(error),
    }
}

fn describe_socket_error(error: &Error) -> String {
    match error.kind() {
        ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => "connection reset".to_owned(),
        ErrorKind::UnexpectedEof => "closed by the server".to_owned(),
        ErrorKind::TimedOut => "timed out".to_owned(),
        _ => error.to_string(),
    }
}

fn describe_tls_error(failure: &TlsFailure, tls: &Tls) -> String {
    match failure {
        TlsFailure::InvalidMessage(_) => {
            "it does not speak TLS: if that is intended, use http:// instead of https://".to_owned()
        }
        TlsFailure::InvalidCertificate(cause) => describe_server_certificate(cause, tls.settings.ca),
        TlsFailure::AlertReceived(alert) => {
            describe_alert(*alert, tls.files.own.as_ref().map(|_| tls.settings.cert))
        }
        failure => failure.to_string(),
    }
}

/// Describes an error in the member's certificate.
fn describe_server_certificate(cause: &CertificateError, ca: &str) -> String {
    match cause {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => format!(
            "the CA in {ca} did not issue its certificate: use that cluster's CA, or check which server \
             has this address"
        ),
        CertificateError::NotValidForNameContext { expected, presented } => {
            // A URI names an identity, not a host.
            let names = presented.iter().map(|name| name_in(name)).filter(|name| !name.contains("://"));
            let names: Vec<&str> = names.take(NAMES_MAX).collect();
            format!(
                "its certificate is not for {}, but for {}: use one of those, or issue a new one with \
                 `tenure init --host`",
                shown(expected),
                if names.is_empty() { "no host".to_owned() } else { names.join(", ") }
            )
        }
        CertificateError::ExpiredContext { time, not_after } => format!(
            "its certificate expired {} ago, by this machine's clock: renew it, or correct the clock",
            between(*not_after, *time)
        ),
        CertificateError::NotValidYetContext { time, not_before } => format!(
            "its certificate is not valid for another {}, by this machine's clock: correct the clock",
            between(*time, *not_before)
        ),
        CertificateError::InvalidPurposeContext { .. } => {
            "its certificate is not a server certificate".to_owned()
        }
        cause => format!("its certificate is invalid: {cause}"),
    }
}

/// Describes an alert from the member. An alert is only a code; the member's log has the details.
/// `own` is the setting of the client certificate, if there is one.
fn describe_alert(alert: AlertDescription, own: Option<&str>) -> String {
    let Some(setting) = own else {
        return match alert {
            AlertDescription::CertificateRequired => {
                "it requires a client certificate: use --cert and --key, or TENURE_CERT and TENURE_KEY"
                    .to_owned()
            }
            alert => format!("it ended the handshake: {alert:?}; its log says more"),
        };
    };
    let cert = format!("the certificate in {setting}");
    match alert {
        AlertDescription::CertificateRequired => {
            format!(
                "it requires a different kind of client certificate than {cert}: use one that its \
                 client CA issued"
            )
        }
        AlertDescription::UnknownCA => {
            format!(
                "it does not know the CA that issued {cert}: give a certificate of that cluster's client CA"
            )
        }
        AlertDescription::CertificateExpired => {
            format!(
                "by the member's clock, {cert} has expired, or is not yet valid: renew it, or correct \
                 the clock"
            )
        }
        AlertDescription::BadCertificate
        | AlertDescription::CertificateRevoked
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::DecryptError
        | AlertDescription::AccessDenied => {
            format!("it refuses {cert} ({alert:?}): its log says more")
        }
        alert => format!("it ended the handshake: {alert:?}; its log says more"),
    }
}

/// Extracts the name from rustls's notation, such as `DnsName("a")` or `IpAddress(10.0.0.7)`.
fn name_in(told: &str) -> &str {
    let inside = told.split_once('(').and_then(|(_, rest)| rest.strip_suffix(')'));
    inside.map_or(told, |name| name.trim_matches('"'))
}

fn shown(name: &ServerName<'_>) -> String {
    name.to_str().into_owned()
}

fn between(from: UnixTime, to: UnixTime) -> Span {
    Span(to.as_secs().saturating_sub(from.as_secs()).saturating_mul(1_000))
}
