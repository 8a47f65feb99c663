//! Errors in certificate, key and CA files. Each names the file or its setting, the problem and a remedy.

use std::fmt;
use std::path::{Path, PathBuf};

use input::pem::InvalidPem;
use time::OffsetDateTime;

/// Why a port's TLS files cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// A file cannot be read.
    #[error(
        "{path} cannot be read: {cause}; correct the path, or restore the file. `tenure init` creates a member's own"
    )]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// Other users can change a key.
    #[error(
        "the key {path} has mode {mode:04o}, so other users can change it; it should have mode \
         0600: chmod 600 {path}"
    )]
    InsecureMode {
        /// The key.
        path: PathBuf,
        /// The file's mode.
        mode: u32,
    },
    /// A setting's file cannot be read. The message omits the path, which may be a pasted key.
    #[error("{setting}: {cause}. `tenure init` creates a member's own")]
    UnreadableSetting {
        /// The setting that names the file.
        setting: &'static str,
        /// The setting's value.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// A file does not hold what its setting needs.
    #[error("{path}: {fault}")]
    Pem {
        /// The file.
        path: PathBuf,
        /// What it must hold.
        fault: InvalidPem,
    },
    /// A file is malformed.
    #[error("{path} is malformed: {cause}; replace it with the correct file")]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// A private key cannot sign.
    #[error("{key}: {}", pki::UNSUPPORTED_KEY)]
    UnsupportedKey {
        /// The file.
        key: PathBuf,
    },
    /// The CAs for members exclude this member's own certificate.
    #[error(
        "no CA in {ca} issued this member's certificate {cert}, so members with that file would refuse \
         it: keep the certificate's CA in the file, or renew the certificate first"
    )]
    OwnCaMissing {
        /// The certificate.
        cert: PathBuf,
        /// The file with the CAs.
        ca: PathBuf,
    },
    /// A key does not match the certificate.
    #[error("the key {key} does not match the certificate {cert}: use a matching pair")]
    Mismatch {
        /// The certificate.
        cert: PathBuf,
        /// The key.
        key: PathBuf,
    },
    /// A certificate is no longer valid.
    #[error(
        "the certificate {path} was valid until {}, and it is {} by this machine's clock: renew it, or \
         correct the clock",
        Date(*until),
        Date(*now)
    )]
    Expired {
        /// The file.
        path: PathBuf,
        /// The end of its validity, in Unix seconds.
        until: i64,
        /// Now, by this machine's clock.
        now: i64,
    },
    /// A certificate is not yet valid.
    #[error(
        "the certificate {path} is not valid before {}, and it is {} by this machine's clock: correct the \
         clock, or create a new certificate",
        Date(*from),
        Date(*now)
    )]
    NotYetValid {
        /// The file.
        path: PathBuf,
        /// The start of its validity, in Unix seconds.
        from: i64,
        /// Now, by this machine's clock.
        now: i64,
    },
    /// A certificate is not for this member.
    #[error(
        "{path} is {found}, but this member is {wanted}: use this member's certificate, or correct the \
         settings cluster and member"
    )]
    WrongIdentity {
        /// The file.
        path: PathBuf,
        /// A description of the certificate.
        found: String,
        /// The expected name.
        wanted: String,
    },
}

impl TlsError {
    /// The file at fault. For a mismatch, this is the key.
    pub fn path(&self) -> &Path {
        match self {
            TlsError::Unreadable { path, .. }
            | TlsError::InsecureMode { path, .. }
            | TlsError::UnreadableSetting { path, .. }
            | TlsError::Pem { path, .. }
            | TlsError::Malformed { path, .. }
            | TlsError::Mismatch { key: path, .. }
            | TlsError::UnsupportedKey { key: path }
            | TlsError::OwnCaMissing { ca: path, .. }
            | TlsError::Expired { path, .. }
            | TlsError::NotYetValid { path, .. }
            | TlsError::WrongIdentity { path, .. } => path,
        }
    }

    /// Sets the error's `now` field to 0, so that repeated errors compare equal and are logged
    /// once.
    pub(super) fn timeless(mut self) -> TlsError {
        if let TlsError::Expired { now, .. } | TlsError::NotYetValid { now, .. } = &mut self {
            *now = 0;
        }
        self
    }
}

/// The wall-clock time in RFC 3339 format. For display only.
pub fn instant_now() -> String {
    let at = OffsetDateTime::now_utc();
    let (month, day) = (u8::from(at.month()), at.day());
    let (hour, minute, second, millis) = (at.hour(), at.minute(), at.second(), at.millisecond());
    format!("{:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millis:03}Z", at.year())
}

/// Displays Unix seconds as a UTC date and time.
pub(super) struct Date(pub(super) i64);

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match OffsetDateTime::from_unix_timestamp(self.0) {
            Ok(at) => {
                let (month, minute) = (u8::from(at.month()), at.minute());
                write!(f, "{}-{month:02}-{:02} {:02}:{minute:02} UTC", at.year(), at.day(), at.hour())
            }
            Err(_) => write!(f, "{} s after 1970", self.0),
        }
    }
}
