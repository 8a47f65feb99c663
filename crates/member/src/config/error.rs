//! Configuration errors. Each names the value, where it was set, and what is expected.

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;

use auth::tls::TlsError;
use lease::Quoted;

/// Where a value was set.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Origin {
    /// In the configuration file. Lines and columns count from 1.
    #[display("{}:{line}:{column}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The line.
        line: usize,
        /// The column.
        column: usize,
    },
    /// In this environment variable.
    Env(String),
    /// By this command-line flag.
    Flag(&'static str),
}

impl Origin {
    /// The line number, if the value was set in a file.
    pub fn line(&self) -> Option<usize> {
        if let Origin::File { line, .. } = self { Some(*line) } else { None }
    }
}

/// An invalid configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigError {
    /// The file cannot be read.
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// The file is not valid TOML.
    Syntax {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// The column, from 1.
        column: usize,
        /// The parser's message.
        cause: String,
    },
    /// There is no such setting.
    UnknownKey {
        /// Where the key appears.
        origin: Origin,
        /// The unknown key.
        key: String,
        /// The most similar known key.
        nearest: Option<&'static str>,
    },
    /// An environment variable is probably misspelt. Ignoring it would silently drop a setting.
    UnknownVariable {
        /// Its name.
        name: String,
        /// The most similar known variable.
        meant: String,
    },
    /// An environment variable is not UTF-8.
    NotUtf8 {
        /// Its name.
        name: String,
    },
    /// A value is invalid.
    WrongValue {
        /// The setting.
        key: &'static str,
        /// The value.
        value: String,
        /// A description of the valid values.
        expected: String,
        /// Where it was set.
        origin: Origin,
        /// The origin of the value that this one overrides.
        overrides: Option<Origin>,
    },
    /// An entry of `auth.bindings` is invalid.
    Binding {
        /// Where the list was set.
        origin: Origin,
        /// The entry's number, and what is wrong with it.
        fault: String,
    },
    /// Two settings conflict.
    Conflict {
        /// The rule that they violate.
        rule: String,
        /// Both values, and where each was set.
        values: String,
        /// The reason for the rule.
        why: &'static str,
    },
    /// A setting requires another setting, which is missing.
    Incomplete {
        /// The missing setting.
        missing: &'static str,
        /// The setting that requires it.
        set: &'static str,
        /// The origin of `set`, in parentheses.
        origin: String,
    },
    /// No data folder is configured.
    NoData,
    /// The client port has no way to authenticate callers, and no flag accepts that.
    NoAuthentication,
    /// The peer port has no TLS, and no flag accepts that.
    NoPeerAuthentication,
    /// Every user can read a private key.
    PublicKeyFile {
        /// The setting that names it.
        setting: &'static str,
    },
    /// A URL on the command line has a password.
    PasswordInFlag {
        /// The flag.
        flag: &'static str,
        /// The variable that can replace it.
        variable: &'static str,
    },
    /// A certificate, key or CA file is unusable. Only `check_file` returns this: a starting server
    /// reads these files later.
    Tls(TlsError),
    /// `--dev` was given with a non-loopback address.
    DevBeyondLoopback {
        /// The setting with the address.
        key: &'static str,
        /// The address.
        listen: SocketAddr,
    },
    /// A non-loopback address has no TLS, and therefore no authentication.
    PlainBeyondLoopback {
        /// The setting with the address.
        key: &'static str,
        /// The address.
        listen: SocketAddr,
    },
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigError::Syntax { path, line, column, .. } => {
                write!(f, "{}:{line}:{column}: ", path.display())?
            }
            ConfigError::UnknownKey { origin, .. }
            | ConfigError::WrongValue { origin, .. }
            | ConfigError::Binding { origin, .. } => write!(f, "{origin}: ")?,
            _ => {}
        }
        self.write_message(f)
    }
}

impl ConfigError {
    /// Writes the message without its leading location.
    pub(super) fn write_message(&self, f: &mut impl fmt::Write) -> fmt::Result {
        match self {
            ConfigError::File { path, cause } => {
                write!(f, "the configuration file {} cannot be used: {cause}", path.display())
            }
            ConfigError::Syntax { cause, .. } => {
                write!(f, "invalid TOML: {cause}")
            }
            ConfigError::UnknownKey { key, nearest, .. } => {
                let key = Quoted(key).to_string();
                write!(f, "there is no setting {}", input::secret::hidden(&key))?;
                match nearest {
                    Some(nearest) => write!(f, "; did you mean \"{nearest}\"?"),
                    None => f.write_str("; `tenure serve --print-config` lists them"),
                }
            }
            ConfigError::UnknownVariable { name, meant } => write!(
                f,
                "there is no variable {}; did you mean {meant}? Rename it, or unset it",
                Quoted(name)
            ),
            ConfigError::NotUtf8 { name } => write!(f, "{name} is not UTF-8: correct it, or unset it"),
            ConfigError::WrongValue { key, value, expected, overrides, .. } => {
                write!(f, "{key} is {value}; give {expected}")?;
                match overrides {
                    Some(overridden) => {
                        write!(
                            f,
                            " (it overrides {overridden}: flags override the environment, which overrides the \
                             file)"
                        )
                    }
                    None => Ok(()),
                }
            }
            ConfigError::Binding { fault, .. } => {
                write!(f, "auth.bindings: {}", input::secret::hidden(fault))
            }
            ConfigError::Conflict { rule, values, why } => write!(f, "{rule}, but {values}; {why}"),
            ConfigError::Incomplete { missing, set, origin } => {
                write!(
                    f,
                    "{set} is set{origin}, but {missing} is not: set both, or neither; `tenure init` \
                     creates the files"
                )
            }
            ConfigError::NoData => f.write_str(
                "no data folder: give --data DIR, TENURE_DATA or `data` in the file, or use --dev to \
                 try Tenure out. To keep the leases in PostgreSQL instead, give --store URL",
            ),
            ConfigError::NoAuthentication => f.write_str(
                "not started, because no authentication is configured: every user of this machine could \
                 take any lease, or download a backup. Use a configuration from `tenure init`, --app for a \
                 sidecar on PostgreSQL, or --dev to try Tenure out. To serve without authentication, pass --insecure-no-authentication",
            ),
            ConfigError::NoPeerAuthentication => f.write_str(
                "not started, because the peer port has no TLS: every user of this machine could act as a \
                 member. Set peer.tls.cert, peer.tls.key and peer.tls.ca (`tenure init` creates the \
                 files), or pass --insecure-plain-listener",
            ),
            ConfigError::PublicKeyFile { setting } => write!(
                f,
                "not started, because every user of this machine can read the file of {setting}: use \
                 chmod o-r, and consider a new key"
            ),
            ConfigError::PasswordInFlag { flag, variable } => write!(
                f,
                "not started, because {flag} has a password, and every user of this machine can read a \
                 command line. Put the URL into {variable}, or the password into a password file"
            ),
            ConfigError::Tls(error) => write!(f, "{error}"),
            ConfigError::DevBeyondLoopback { key, listen } => write!(
                f,
                "--dev listens on loopback only, but {key} is {listen}: use 127.0.0.1 or [::1], or \
                 omit --dev{}",
                match *key {
                    "peer.listen" => "",
                    _ => ". In a container, pass --insecure-plain-listener, and set no tls or auth keys",
                }
            ),
            ConfigError::PlainBeyondLoopback { key, listen } => write!(
                f,
                "{key} is {listen}, which other machines can reach, but it has no TLS: anyone who \
                 connects could take any lease. Set {} (`tenure init` creates the files), listen on \
                 127.0.0.1 or [::1], or pass --insecure-plain-listener",
                match *key {
                    "listen" | "etcd.listen" => "tls.cert, tls.key and tls.client_ca",
                    _ => "peer.tls.cert, peer.tls.key and peer.tls.ca",
                }
            ),
        }
    }
}

impl std::error::Error for ConfigError {}
