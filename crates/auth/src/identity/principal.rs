//! An authenticated identity, independent of the authentication method.

use std::fmt;
use std::sync::Arc;

use input::spelling::composed;
use lease::{CredentialId, Role, is_under};

/// The name of every caller when authentication is disabled.
const ANYONE: &str = "anyone";

/// An identity and its role. Its names are in NFC ([`input::spelling`]), like all names they are
/// compared with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    /// The name in the audit log. For a unit it is the holder name; for an app or an app-admin,
    /// the application.
    pub name: Arc<str>,
    /// The role, which determines the permitted operations.
    pub role: Role,
    /// The namespace that the principal is restricted to, if any.
    pub namespace: Option<Arc<str>>,
    /// The leases that an app or a unit owns, with all names that start with one of them and a
    /// slash. A unit has one. Empty for other roles.
    pub leases: Vec<String>,
    /// The limit on claims per second at each member, if any.
    pub claims_per_second: Option<u32>,
    /// How the principal was authenticated.
    pub source: Source,
}

/// An authentication method.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Source {
    /// A token. Its credential can be revoked at any time.
    #[display("token {_0}")]
    Token(CredentialId),
    /// A TLS client certificate.
    #[display("certificate")]
    Certificate {
        /// The last second of its validity, in Unix time.
        until: u64,
    },
    /// A JWT with a binding.
    #[display("jwt")]
    Jwt {
        /// The last second of its validity, in Unix time.
        until: u64,
    },
    /// The token in this sidecar's access file.
    #[display("sidecar")]
    Sidecar,
    /// A token from `tenure login`.
    #[display("login")]
    Login {
        /// The last second of its validity, in Unix time.
        until: u64,
    },
    /// Authentication is disabled.
    #[display("unasked")]
    Unasked,
}

impl Principal {
    /// A unit. It may act as `holder`, on its application's lease and the names under it.
    #[cfg(any(test, feature = "testing"))]
    pub fn unit(holder: &str, namespace: &str, source: Source) -> Principal {
        Principal { source, ..Principal::certified(Role::Unit, Some(namespace), holder, 0) }
    }

    /// The principal of a certificate that is valid until `until`.
    pub fn certified(role: Role, namespace: Option<&str>, who: &str, until: u64) -> Principal {
        let who = composed(who);
        let leases = default_leases(role, &who);
        let namespace = namespace.map(|namespace| (*composed(namespace)).into());
        Principal {
            name: (*who).into(),
            role,
            namespace,
            leases,
            claims_per_second: None,
            source: Source::Certificate { until },
        }
    }

    /// The principal used when authentication is disabled. It may do anything.
    pub fn anyone() -> Arc<Principal> {
        Arc::new(Principal {
            name: ANYONE.into(),
            role: Role::Operator,
            namespace: None,
            leases: Vec::new(),
            claims_per_second: None,
            source: Source::Unasked,
        })
    }

    /// The name under which the principal uses a member's limits. An application's units share one.
    pub(super) fn credential_name(&self) -> Arc<str> {
        if self.role == Role::Unit { application(&self.name).into() } else { Arc::clone(&self.name) }
    }

    /// Whether a full member still serves this principal.
    pub fn is_privileged(&self) -> bool {
        self.source != Source::Unasked && matches!(self.role, Role::Operator | Role::Auditor)
    }

    /// False for the roles of people, and for those that hold no lease. Their errors raise no alert.
    pub(super) fn may_be_service(&self) -> bool {
        match self.role {
            Role::Operator => self.namespace.is_some(),
            Role::Reader | Role::Auditor | Role::Backup => false,
            Role::App | Role::Unit | Role::AppAdmin => true,
        }
    }

    /// Whether some leases are hidden from this principal, and must not appear in its errors.
    pub fn is_restricted(&self) -> bool {
        self.namespace.is_some()
    }

    /// Whether `name` is one of the principal's leases, or under one.
    pub(super) fn owns(&self, name: &str) -> bool {
        let name = composed(name);
        self.leases.iter().any(|root| is_under(root, &name))
    }

    /// The leases to which a read of many must be limited, with the names under them. `None` if the
    /// principal may see its whole namespace.
    pub fn roots(&self) -> Option<&[String]> {
        matches!(self.role, Role::App | Role::Unit).then_some(&self.leases)
    }

    /// Whether a read of many leases may show this one. Does not check its namespace.
    pub fn sees(&self, name: &str) -> bool {
        self.roots().is_none() || self.owns(name)
    }

    /// The namespace to read: the requested one, or else the principal's own.
    pub fn narrowed(&self, asked: Option<String>) -> Option<String> {
        asked.or_else(|| self.namespace.as_deref().map(str::to_owned))
    }
}

/// The leases of a principal whose credential names none.
pub(super) fn default_leases(role: Role, name: &str) -> Vec<String> {
    match role {
        Role::App => vec![name.to_owned()],
        Role::Unit => vec![application(name).to_owned()],
        _ => Vec::new(),
    }
}

/// The application of a unit: `mysql` for `mysql/0`.
fn application(holder: &str) -> &str {
    holder.rsplit_once('/').map_or(holder, |(application, _)| application)
}

/// Whether a holder is a unit of the application: `mysql/0` of `mysql`.
pub(super) fn is_unit_of(application: &str, holder: &str) -> bool {
    let number = holder.strip_prefix(application).and_then(|rest| rest.strip_prefix('/'));
    number.is_some_and(is_number)
}

/// Whether `text` is a valid unit or machine number: digits without leading zeros.
pub(crate) fn is_number(text: &str) -> bool {
    let is_digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_digits && (text == "0" || !text.starts_with('0'))
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role, lease::Quoted(&self.name))?;
        match &self.namespace {
            Some(namespace) => write!(f, " of namespace {}", lease::Quoted(namespace)),
            None => Ok(()),
        }
    }
}
