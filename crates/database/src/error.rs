//! Errors of the database, each with its remedy.

use std::error::Error as _;
use std::fmt::Display;
use std::io;

use lease::EscapedText;
use rustls::CertificateError;
use tokio_postgres::error::{DbError, Severity, SqlState};

/// A failure to connect or to run a statement. The message never contains a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{cause}; {remedy}")]
pub struct Error {
    kind: ErrorKind,
    cause: String,
    remedy: String,
    /// The SQLSTATE, if PostgreSQL rolled the statement back and kept the connection.
    rollback: Option<SqlState>,
}

/// The class of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The server is down, starting, silent or out of connections. A statement may have committed.
    Unreachable,
    /// The server rejected the role, its password or its certificate.
    Authentication,
    /// The database does not exist.
    NoDatabase,
    /// The role lacks a privilege.
    Permission,
    /// The schema needs a newer version of Tenure.
    NewerSchema,
    /// The schema or one of its tables does not exist.
    NoSchema,
    /// A table lacks its primary key, as during `pg_restore`.
    IncompleteSchema,
    /// The server is a standby, or its transactions are read-only.
    ReadOnly,
    /// The TLS handshake failed.
    Tls,
    /// An environment variable, or a file that the URL names, is invalid.
    Configuration,
    /// The schema belongs to another cluster.
    OtherCluster,
    /// A statement failed for another reason.
    Statement,
}

impl ErrorKind {
    fn remedy(self) -> &'static str {
        match self {
            ErrorKind::Unreachable => {
                "check that PostgreSQL runs and accepts connections at the URL's host and port"
            }
            ErrorKind::Authentication => {
                "check the URL's user, the password (in the URL, PGPASSWORD or the password file) and \
                 the server's pg_hba.conf"
            }
            ErrorKind::NoDatabase => "create it with CREATE DATABASE, or name another database in the URL",
            ErrorKind::Permission => {
                "connect as the role that owns the schema, or GRANT the missing privilege"
            }
            ErrorKind::NewerSchema => "upgrade Tenure on this machine",
            ErrorKind::NoSchema => {
                "check the URL's database and its ?schema= parameter. If the schema was lost, restore it"
            }
            ErrorKind::IncompleteSchema => {
                "nothing is written while a primary key is missing. Wait until pg_restore has finished. If it \
                 has failed, stop all servers and restore the dump again"
            }
            ErrorKind::ReadOnly => {
                "connect to the primary, or list all servers in the URL (postgres://host1,host2/database)"
            }
            ErrorKind::Tls => {
                "check sslmode, sslrootcert, sslcert and sslkey. The server needs ssl = on and TLS 1.2 or 1.3, \
                 and for verify-full the host among its certificate's subject alternative names"
            }
            ErrorKind::Configuration => "correct the URL, the PG* environment variables or the file",
            ErrorKind::OtherCluster => "give each cluster its own schema, with ?schema=NAME in the URL",
            ErrorKind::Statement => "see PostgreSQL's log",
        }
    }

    fn of_response(error: &DbError) -> ErrorKind {
        match error.code().code() {
            "28000" | "28P01" => ErrorKind::Authentication,
            "3D000" => ErrorKind::NoDatabase,
            // The statement names a primary key: see the module `keys`.
            "42P01" if error.message().contains("_pkey") => ErrorKind::IncompleteSchema,
            "3F000" | "42P01" => ErrorKind::NoSchema,
            "42501" => ErrorKind::Permission,
            "25006" => ErrorKind::ReadOnly,
            // pgbouncer has one code for all its errors.
            "08P01" if error.message().contains("authentication failed") => ErrorKind::Authentication,
            "08P01" if error.message().contains("no such database") => ErrorKind::NoDatabase,
            "53300" => ErrorKind::Unreachable,
            code if code.starts_with("08") || code.starts_with("57P") => ErrorKind::Unreachable,
            _ => ErrorKind::Statement,
        }
    }

    fn of_driver(error: &tokio_postgres::Error) -> ErrorKind {
        if let Some(io) = error.source().and_then(|source| source.downcast_ref::<io::Error>()) {
            let is_tls = io.get_ref().is_some_and(|inner| inner.is::<rustls::Error>());
            return if is_tls { ErrorKind::Tls } else { ErrorKind::Unreachable };
        }
        // The driver exposes the kinds of its own errors only as text.
        match error.to_string().as_str() {
            "error performing TLS handshake" => ErrorKind::Tls,
            // The only configuration that can be missing is the password.
            "authentication error" | "invalid configuration" => ErrorKind::Authentication,
            _ if error.is_closed() => ErrorKind::Unreachable,
            _ => ErrorKind::Statement,
        }
    }
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, cause: impl Display) -> Error {
        Error { kind, cause: cause.to_string(), remedy: kind.remedy().to_owned(), rollback: None }
    }

    pub(crate) fn with_remedy(self, remedy: impl Display) -> Error {
        Error { remedy: remedy.to_string(), ..self }
    }

    pub(crate) fn context(self, context: impl Display) -> Error {
        Error { cause: format!("{context}: {}", self.cause), ..self }
    }

    /// Combines the errors of two connection attempts. The kind is that of the error that is more
    /// likely to need attention: a standby among several hosts is normal.
    pub(crate) fn merge(self, other: Error) -> Error {
        if self == other {
            return self;
        }
        let rank = |error: &Error| match error.kind {
            ErrorKind::ReadOnly => 0,
            ErrorKind::Unreachable => 1,
            _ => 2,
        };
        let cause = format!("{}; {}", self.cause, other.cause);
        Error { cause, ..if rank(&other) > rank(&self) { other } else { self } }
    }

    /// The class of the error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// What happened, without the remedy.
    pub fn description(&self) -> &str {
        &self.cause
    }

    /// What to do about it.
    pub fn remedy(&self) -> &str {
        &self.remedy
    }

    /// Whether a later attempt may succeed without a change of the configuration.
    pub fn is_transient(&self) -> bool {
        // Conflicts, exhausted resources, lock timeouts and cancellations.
        let may_pass = |code: &str| ["40", "53", "55P03", "57"].iter().any(|class| code.starts_with(class));
        self.kind == ErrorKind::Unreachable || self.rollback_code().is_some_and(may_pass)
    }

    /// The SQLSTATE, if the statement certainly had no effect.
    pub(crate) fn rollback_code(&self) -> Option<&str> {
        self.rollback.as_ref().map(SqlState::code)
    }
}

/// The error with which our own verifier has rejected a certificate.
fn certificate_error(error: &tokio_postgres::Error) -> Option<&Error> {
    match error.source()?.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref()? {
        rustls::Error::InvalidCertificate(CertificateError::Other(other)) => other.0.downcast_ref(),
        _ => None,
    }
}

/// Describes an error that is no response. For a server that has died, rustls blames its protocol,
/// and adds a link to its manual.
fn describe_driver_error(error: &tokio_postgres::Error) -> String {
    let Some(source) = error.source() else { return error.to_string() };
    if source.downcast_ref::<io::Error>().is_some_and(|io| io.kind() == io::ErrorKind::UnexpectedEof) {
        "connection closed by the server".to_owned()
    } else {
        source.to_string()
    }
}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Error {
        if let Some(explanation) = certificate_error(&error) {
            return explanation.clone();
        }
        let Some(response) = error.as_db_error() else {
            return Error::new(ErrorKind::of_driver(&error), describe_driver_error(&error));
        };
        let kind = ErrorKind::of_response(response);
        let cause = format!("{} (SQLSTATE {})", EscapedText(response.message()), response.code().code());
        // FATAL, PANIC and a pooler's errors can arrive after the commit.
        let is_rollback =
            response.parsed_severity() == Some(Severity::Error) && kind != ErrorKind::Unreachable;
        Error { rollback: is_rollback.then(|| response.code().clone()), ..Error::new(kind, cause) }
    }
}
