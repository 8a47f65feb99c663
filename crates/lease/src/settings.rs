//! The replicated settings. [`Command::Set`](crate::batches::Command::Set) changes them atomically, with a
//! compare-and-set on their version.
//!
//! A change never ends a grant or a cooldown. A lower limit applies from the next command on, but
//! a grant keeps its ttl. A shorter history is trimmed immediately.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::{
    COOLDOWN_LIMIT_SINCE, COOLDOWN_MAX, CREDENTIAL_HISTORY_SINCE, CREDENTIALS_MAX, CREDENTIALS_SINCE, Change,
    Credential, CredentialId, HISTORY_MAX, INVITATIONS_MAX, INVITATIONS_SINCE, Invitation,
    LEASES_MAX_DEFAULT, NAMESPACES_MAX, Namespace, RELEASE_COOLDOWN_MAX, Refusal, Resource, TTL_MAX, TTL_MIN,
    TTL_MIN_DEFAULT, Ttl,
};

/// The replicated settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// Raised by every change.
    pub version: u64,
    /// Gates newer kinds of command.
    pub cluster_version: u32,
    /// The namespaces with non-default limits.
    pub namespaces: BTreeMap<Namespace, NamespaceSettings>,
    /// The longest cooldown of a release, for the namespaces that allow less than
    /// [`RELEASE_COOLDOWN_MAX`].
    pub release_cooldown_limits: BTreeMap<Namespace, Ttl>,
    /// The credentials. There may be many, so readers share the map instead of copying it.
    pub credentials: Arc<BTreeMap<CredentialId, Credential>>,
    /// The tokens that members have had as `auth.first_token`. No member installs one of these again,
    /// even if it is missing from `credentials`.
    pub first_tokens: BTreeSet<CredentialId>,
    /// The invitations that still admit members, or whose purpose is not reached.
    pub invitations: BTreeMap<CredentialId, Invitation>,
}

/// A namespace's limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamespaceSettings {
    /// The shortest ttl.
    pub ttl_min: Ttl,
    /// The longest ttl.
    pub ttl_max: Ttl,
    /// How long after an expiry only the same holder may claim.
    pub cooldown: Ttl,
    /// The maximum number of leases. Unheld keys with pins or cooldowns count.
    pub leases_max: u64,
    /// The maximum number of ended grants in the history.
    pub history_max: u32,
}

impl Default for NamespaceSettings {
    fn default() -> NamespaceSettings {
        NamespaceSettings {
            ttl_min: TTL_MIN_DEFAULT,
            ttl_max: TTL_MAX,
            cooldown: Ttl::ZERO,
            leases_max: LEASES_MAX_DEFAULT,
            history_max: HISTORY_MAX as u32,
        }
    }
}

impl NamespaceSettings {
    /// Rejects values outside the global limits.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let NamespaceSettings { ttl_min, ttl_max, cooldown, history_max, leases_max: _ } = self;
        let why = match self {
            s if s.ttl_min < TTL_MIN => format!("ttl_min is {ttl_min}, but the minimum is {TTL_MIN}"),
            s if s.ttl_max > TTL_MAX => format!("ttl_max is {ttl_max}, but the maximum is {TTL_MAX}"),
            s if s.ttl_min > s.ttl_max => format!("ttl_min is {ttl_min}, but ttl_max is only {ttl_max}"),
            s if s.cooldown > COOLDOWN_MAX => {
                format!("cooldown is {cooldown}, but the maximum is {COOLDOWN_MAX}")
            }
            s if s.history_max as usize > HISTORY_MAX => {
                format!("history_max is {history_max}, but the maximum is {HISTORY_MAX}")
            }
            _ => return Ok(()),
        };
        Err(Refusal::Settings(why))
    }

    /// Refuses a ttl outside this namespace's range.
    ///
    /// # Errors
    /// [`Refusal::Ttl`].
    pub fn check_ttl(&self, ttl: Ttl) -> Result<(), Refusal> {
        if (self.ttl_min..=self.ttl_max).contains(&ttl) {
            Ok(())
        } else {
            Err(Refusal::Ttl { ttl, min: self.ttl_min, max: self.ttl_max })
        }
    }
}

impl Settings {
    /// The limits of `namespace`.
    pub fn of(&self, namespace: &Namespace) -> NamespaceSettings {
        self.namespaces.get(namespace).copied().unwrap_or_default()
    }

    /// The longest cooldown that a release in `namespace` may start.
    pub fn release_cooldown_max(&self, namespace: &Namespace) -> Ttl {
        self.release_cooldown_limits.get(namespace).copied().unwrap_or(RELEASE_COOLDOWN_MAX)
    }

    /// Checks that the cluster version is at least `needed`.
    ///
    /// # Errors
    /// [`Refusal::ClusterVersion`].
    pub fn require(&self, needed: u32) -> Result<(), Refusal> {
        let current = self.cluster_version;
        if current < needed { Err(Refusal::ClusterVersion { needed, current }) } else { Ok(()) }
    }

    /// Whether grants record their [options](crate::GrantOptions). If not, a command must have the
    /// default ones.
    pub fn has_grant_options(&self) -> bool {
        self.cluster_version >= crate::GRANT_OPTIONS_SINCE
    }

    /// Whether new grants can be paused.
    pub fn can_pause(&self) -> bool {
        self.cluster_version >= crate::PAUSE_SINCE
    }

    /// Returns a copy with `changes` applied, if `version` is current and all changes are valid.
    pub(crate) fn changed(&self, version: u64, changes: &[Change]) -> Result<Settings, Refusal> {
        if version != self.version {
            return Err(Refusal::Version { current: self.version });
        }
        let mut next = self.clone();
        for change in changes {
            next.change(change)?;
        }
        next.version += 1;
        Ok(next)
    }

    fn change(&mut self, change: &Change) -> Result<(), Refusal> {
        match change {
            // Newer kinds of command may already have been applied, and cannot be undone.
            Change::ClusterVersion(version) if *version < self.cluster_version => {
                let why =
                    format!("cluster_version is {} and cannot be lowered to {version}", self.cluster_version);
                return Err(Refusal::Settings(why));
            }
            Change::ClusterVersion(version) => self.cluster_version = *version,
            Change::Credential(id, credential) => self.change_credential(*id, credential.as_ref())?,
            Change::ReleaseCooldownMax(namespace, max) => self.limit_cooldown(namespace, *max)?,
            Change::Invitation(id, invitation) => self.change_invitation(*id, invitation.as_ref())?,
            Change::FirstToken(id) => {
                self.require(CREDENTIAL_HISTORY_SINCE)?;
                self.first_tokens.insert(*id);
            }
            Change::Namespace(namespace, None) => {
                self.namespaces.remove(namespace);
            }
            Change::Namespace(namespace, Some(settings)) => {
                settings.check()?;
                // The defaults are not stored, so that equal settings have the same encoding.
                if *settings == NamespaceSettings::default() {
                    self.namespaces.remove(namespace)
                } else {
                    self.namespaces.insert(namespace.clone(), *settings)
                };
            }
        }
        Ok(())
    }

    fn limit_cooldown(&mut self, namespace: &Namespace, max: Ttl) -> Result<(), Refusal> {
        self.require(COOLDOWN_LIMIT_SINCE)?;
        let limits = &mut self.release_cooldown_limits;
        match max.cmp(&RELEASE_COOLDOWN_MAX) {
            Ordering::Less => limits.insert(namespace.clone(), max),
            Ordering::Equal => limits.remove(namespace),
            Ordering::Greater => {
                let why = format!("release_cooldown_max is {max}, but the maximum is {RELEASE_COOLDOWN_MAX}");
                return Err(Refusal::Settings(why));
            }
        };
        if limits.len() > NAMESPACES_MAX {
            return Err(Refusal::Full { what: Resource::Namespaces, limit: NAMESPACES_MAX as u64 });
        }
        Ok(())
    }

    fn change_invitation(
        &mut self,
        id: CredentialId,
        invitation: Option<&Invitation>,
    ) -> Result<(), Refusal> {
        self.require(INVITATIONS_SINCE)?;
        match invitation {
            Some(invitation) => self.invitations.insert(id, invitation.clone()),
            None => self.invitations.remove(&id),
        };
        if self.invitations.len() > INVITATIONS_MAX {
            return Err(Refusal::Settings(format!(
                "the limit of {INVITATIONS_MAX} invitations is reached: end one with `tenure members \
                 invite --revoke ID`"
            )));
        }
        Ok(())
    }

    fn change_credential(
        &mut self,
        id: CredentialId,
        credential: Option<&Credential>,
    ) -> Result<(), Refusal> {
        let since = credential.map_or(CREDENTIALS_SINCE, |credential| credential.role.since());
        if self.cluster_version < since {
            let what =
                credential.filter(|_| since > CREDENTIALS_SINCE).map(|it| format!(" of role {}", it.role));
            let why = format!(
                "cluster_version is {}, but credentials{} need {since}: raise it once every member \
                 runs a version that supports them",
                self.cluster_version,
                what.unwrap_or_default()
            );
            return Err(Refusal::Settings(why));
        }
        self.require(credential.map_or(0, Credential::since))?;
        let credentials = Arc::make_mut(&mut self.credentials);
        match credential {
            None => drop(credentials.remove(&id)),
            Some(credential) => {
                credential.check()?;
                credentials.insert(id, credential.clone());
            }
        }
        if credentials.len() > CREDENTIALS_MAX {
            Err(Refusal::Settings(format!(
                "the limit of {} credentials is reached: forget some that are revoked or expired, \
                 with `tenure token forget ID`",
                CREDENTIALS_MAX
            )))
        } else {
            Ok(())
        }
    }
}

const _: () = assert!(HISTORY_MAX <= u32::MAX as usize);
