//! The reference model's changes of the settings.

use lease::*;

use super::Twin;

impl Twin {
    pub(super) fn set(&mut self, version: u64, changes: &[Change]) -> Result<Outcome, Refusal> {
        if version != self.settings.version {
            return Err(Refusal::Version { current: self.settings.version });
        }
        for change in changes {
            match change {
                Change::ClusterVersion(version) if *version < self.settings.cluster_version => {
                    let current = self.settings.cluster_version;
                    return Err(Refusal::Settings(format!(
                        "cluster_version is {current} and cannot be lowered to {version}"
                    )));
                }
                Change::ClusterVersion(version) => self.settings.cluster_version = *version,
                Change::ReleaseCooldownMax(namespace, max) => {
                    self.require(4)?;
                    self.settings.release_cooldown_limits.insert(namespace.clone(), *max);
                    self.settings.release_cooldown_limits.retain(|_, max| *max < RELEASE_COOLDOWN_MAX);
                }
                Change::Credential(..) | Change::FirstToken(_) | Change::Invitation(..) => {
                    return Err(Refusal::Settings("the model has none".to_owned()));
                }
                Change::Namespace(namespace, limits) => {
                    self.settings.namespaces.remove(namespace);
                    let limits = limits.filter(|limits| *limits != NamespaceSettings::default());
                    self.settings.namespaces.extend(limits.map(|limits| (namespace.clone(), limits)));
                }
            }
        }
        self.settings.version += 1;
        let version = self.settings.version;
        self.event(EventKind::Settings { version });
        Ok(Outcome::Set { version })
    }
}
