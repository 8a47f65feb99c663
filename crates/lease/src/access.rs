//! Credentials and roles, as stored in the replicated settings. The server authorizes a request
//! before proposing it. The table only stores the data that all members must agree on.
//!
//! A credential holds the hash of a secret, never the secret. A fast hash is enough: the secret is
//! 256 random bits, so dictionary attacks do not apply. A slow hash would make it expensive for a
//! whole fleet to log in at once.

use std::fmt;

use crate::{
    APP_LEASES_MAX, APP_ROLE_SINCE, BACKUP_ROLE_SINCE, CREDENTIAL_HISTORY_SINCE, CREDENTIALS_SINCE, Holder,
    Name, Namespace, Refusal,
};

/// A principal's role, which determines its permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Claims, extends and waits for its own leases, only under its own name.
    Unit,
    /// Reads, pins and revokes in its namespace. Claims and extends its application's leases on
    /// behalf of the application's units.
    AppAdmin,
    /// Reads its namespace.
    Reader,
    /// May do everything, limited to its namespace if it has one.
    Operator,
    /// Reads everything, and changes nothing.
    Auditor,
    /// Takes backups, and does nothing else.
    Backup,
    /// Holds and reads an application's leases, under any holder name. It cannot end another
    /// holder's grant before its deadline.
    App,
}

impl Role {
    /// Every role. A role's position is its stored number.
    pub const KNOWN: &[Role] =
        &[Role::Unit, Role::AppAdmin, Role::Reader, Role::Operator, Role::Auditor, Role::Backup, Role::App];

    /// The role's name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Role::Unit => "unit",
            Role::AppAdmin => "app-admin",
            Role::Reader => "reader",
            Role::Operator => "operator",
            Role::Auditor => "auditor",
            Role::Backup => "backup",
            Role::App => "app",
        }
    }

    /// Parses a role's name.
    pub fn parse(text: &str) -> Option<Role> {
        Role::KNOWN.iter().copied().find(|role| role.as_str() == text)
    }

    /// Whether the role must be limited to one namespace.
    pub const fn needs_namespace(self) -> bool {
        matches!(self, Role::Unit | Role::AppAdmin | Role::App)
    }

    /// The first `cluster_version` that supports this role.
    pub const fn since(self) -> u32 {
        match self {
            Role::Backup => BACKUP_ROLE_SINCE,
            Role::App => APP_ROLE_SINCE,
            _ => CREDENTIALS_SINCE,
        }
    }

    pub(crate) fn number(self) -> u8 {
        Role::KNOWN.iter().zip(0..).find_map(|(role, at)| (*role == self).then_some(at)).unwrap_or_default()
    }

    pub(crate) fn numbered(number: u8) -> Option<Role> {
        Role::KNOWN.get(usize::from(number)).copied()
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A credential's random, public id, used to revoke it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CredentialId(pub u64);

impl fmt::Display for CredentialId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The SHA-256 of a secret. It grants no access, but is still never displayed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SecretHash(pub [u8; 32]);

impl fmt::Debug for SecretHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretHash(…)")
    }
}

/// The identity, role and expiry that belong to a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credential {
    /// The hash of the secret.
    pub hash: SecretHash,
    /// The principal's name. For a unit, this is its holder name. For an app or an app-admin, it is
    /// the application's name.
    pub principal: Holder,
    /// The principal's role.
    pub role: Role,
    /// The namespace in which the role applies. `None` means all namespaces.
    pub namespace: Option<Namespace>,
    /// The lease that a unit may use, including the names under it. Defaults to the unit's
    /// application: `mysql` for `mysql/0`.
    pub lease: Option<Name>,
    /// The leases that an app may use, including the names under them. If this is empty, the app
    /// uses the lease of its own name. Always empty for other roles.
    pub leases: Vec<Name>,
    /// The id of the cluster in which the credential is valid.
    pub audience: u128,
    /// The creation time in milliseconds since 1970. `None` if the credential predates
    /// [`CREDENTIAL_HISTORY_SINCE`].
    pub created_ms: Option<u64>,
    /// The expiry time in seconds since 1970, if any.
    pub expires: Option<u64>,
    /// Whether it was revoked. It stays stored so that later attempts to use it can be attributed.
    pub revoked: bool,
    /// The rate limit for claims at each member. `None` means unlimited.
    pub claims_per_second: Option<u32>,
}

impl Credential {
    /// The first `cluster_version` that can store this credential.
    pub(crate) fn since(&self) -> u32 {
        self.role.since().max(self.created_ms.map_or(0, |_| CREDENTIAL_HISTORY_SINCE))
    }

    /// Rejects inconsistent fields.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let why = match self {
            it if it.role.needs_namespace() && it.namespace.is_none() => {
                format!("a credential of role {} has no namespace: give it one", it.role)
            }
            it if it.lease.is_some() && it.role != Role::Unit => {
                format!("a credential of role {} names a lease, which only a unit has: leave it out", it.role)
            }
            it if !it.leases.is_empty() && it.role != Role::App => {
                format!(
                    "a credential of role {} has a list of leases, which only an app has: leave it out",
                    it.role
                )
            }
            it if it.leases.len() > APP_LEASES_MAX => format!(
                "the credential names {} leases, and the limit is {APP_LEASES_MAX}: put them under one \
                 name, such as billing/a and billing/b",
                it.leases.len()
            ),
            it if it.role == Role::Backup && it.namespace.is_some() => {
                "a credential of role backup has a namespace, but a backup covers all namespaces: \
                 leave it out"
                    .to_owned()
            }
            it if it.claims_per_second == Some(0) => {
                "claims_per_second is 0: give 1 or more, or omit it for no limit".to_owned()
            }
            _ => return Ok(()),
        };
        Err(Refusal::Settings(why))
    }
}

/// Whether `name` equals `root` or starts with `root/`.
pub fn is_under(root: &str, name: &str) -> bool {
    name.strip_prefix(root).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_round_trip() {
        for &role in Role::KNOWN {
            assert_eq!(Role::parse(role.as_str()), Some(role));
            assert_eq!(Role::numbered(role.number()), Some(role));
        }
        assert_eq!((Role::parse("Unit"), Role::numbered(7)), (None, None));
    }

    #[test]
    fn debug_output_hides_the_hash() {
        let shown = format!("{:?}", SecretHash([0xab; 32]));
        assert_eq!(shown, "SecretHash(…)");
    }
}
