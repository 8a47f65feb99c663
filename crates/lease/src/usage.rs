//! Reports how full the table's shared limits are, and who fills them.

use std::collections::BTreeMap;

use crate::name_prefix::stem;
use crate::{
    CREDENTIALS_MAX, JOBS_MAX, JOBS_RESERVE, KEY_BYTES_RESERVE, KEYS_RESERVE, KEYSPACE_BYTES_MAX,
    KEYSPACE_KEYS_MAX, KEYSPACES_MAX, NAMESPACES_MAX, Namespace, Table,
};

/// An estimate looks at no fewer items than this.
const SAMPLES: usize = 512;

/// A limit that several applications share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SharedLimit {
    /// A namespace's names that are held, pinned or in a cooldown.
    Leases,
    /// A namespace's jobs with reports.
    Jobs,
    /// A keyspace's keys.
    Keys,
    /// The bytes of a keyspace's keys and values.
    KeyBytes,
    /// Namespaces with leases, history or settings.
    Namespaces,
    /// Namespaces with reports of jobs.
    JobNamespaces,
    /// Keyspaces.
    Keyspaces,
    /// Credentials, including revoked and expired ones.
    Credentials,
}

impl SharedLimit {
    /// The limit's name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            SharedLimit::Leases => "leases",
            SharedLimit::Jobs => "jobs",
            SharedLimit::Keys => "keys",
            SharedLimit::KeyBytes => "key_bytes",
            SharedLimit::Namespaces => "namespaces",
            SharedLimit::JobNamespaces => "job_namespaces",
            SharedLimit::Keyspaces => "keyspaces",
            SharedLimit::Credentials => "tokens",
        }
    }
}

/// How full one limit is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Usage {
    /// The limit.
    pub limit: SharedLimit,
    /// `None` for a limit of the whole cluster.
    pub namespace: Option<Namespace>,
    /// The amount in use.
    pub used: u64,
    /// The amount that any client may fill.
    pub max: u64,
    /// The further amount for light users.
    pub reserve: u64,
}

impl Table {
    /// The usage of each limit in each namespace. It reads only counters.
    pub fn usage(&self) -> Vec<Usage> {
        let mut all = Vec::new();
        let mut add = |limit, namespace: Option<&Namespace>, used: usize, max: usize, reserve: usize| {
            let reserve = if self.has_reserves() { reserve as u64 } else { 0 };
            all.push(Usage {
                limit,
                namespace: namespace.cloned(),
                used: used as u64,
                max: max as u64,
                reserve,
            });
        };
        add(SharedLimit::Namespaces, None, self.spaces.len(), NAMESPACES_MAX, 0);
        add(SharedLimit::JobNamespaces, None, self.jobs.counts().len(), NAMESPACES_MAX, 0);
        add(SharedLimit::Keyspaces, None, self.keys.spaces.len(), KEYSPACES_MAX, 0);
        add(SharedLimit::Credentials, None, self.settings.credentials.len(), CREDENTIALS_MAX, 0);
        for (namespace, jobs) in self.jobs.counts() {
            add(SharedLimit::Jobs, Some(namespace), jobs, JOBS_MAX, JOBS_RESERVE.size);
        }
        for (namespace, space) in self.keyspaces() {
            let namespace = Some(namespace);
            add(SharedLimit::Keys, namespace, space.len(), KEYSPACE_KEYS_MAX, KEYS_RESERVE.size);
            add(SharedLimit::KeyBytes, namespace, space.bytes(), KEYSPACE_BYTES_MAX, KEY_BYTES_RESERVE.size);
        }
        all.extend(self.spaces.iter().map(|(_, space)| Usage {
            limit: SharedLimit::Leases,
            namespace: Some(space.namespace.clone()),
            used: space.leases,
            max: space.settings.leases_max,
            reserve: self.lease_reserve(space.settings.leases_max),
        }));
        all
    }

    /// The prefix of the names that use most of a limit, and their amount. From 1,024 items on, both
    /// are estimates. Credentials are grouped by their principals' names.
    pub fn largest_application(&self, usage: &Usage) -> Option<(String, u64)> {
        let namespace = usage.namespace.as_ref();
        let by_root = |name: &str| Some((self.name_prefixes().of(namespace?, name), 1));
        let by_stem = |name: &str| Some((stem_text(name.as_bytes()), 1));
        let used = usage.used as usize;
        let (user, amount) = match usage.limit {
            SharedLimit::Leases => largest(self.spaces.find(namespace?)?.names.slots(), used, |slot| {
                by_root(self.slab.get(slot).filter(|lease| lease.counts())?.name())
            }),
            SharedLimit::Jobs => largest(self.jobs.names(namespace?, ""), used, by_root),
            SharedLimit::Keys | SharedLimit::KeyBytes => {
                let entries = &self.keys.get(namespace?).entries;
                largest(entries.values(), entries.len(), |entry| {
                    let amount = if usage.limit == SharedLimit::Keys { 1 } else { entry.size() };
                    Some((stem_text(&entry.key), amount))
                })
            }
            SharedLimit::Namespaces => {
                largest(self.spaces.range(None), used, |it| by_stem(it.namespace.as_str()))
            }
            SharedLimit::JobNamespaces => largest(self.jobs.counts(), used, |(it, _)| by_stem(it.as_str())),
            SharedLimit::Keyspaces => largest(self.keys.spaces.keys(), used, |it| by_stem(it.as_str())),
            SharedLimit::Credentials => {
                largest(self.settings.credentials.values(), used, |it| by_stem(it.principal.as_str()))
            }
        }?;
        Some((user, usage.used.min(amount as u64)))
    }
}

fn stem_text(name: &[u8]) -> String {
    String::from_utf8_lossy(stem(name)).into_owned()
}

/// Estimates the largest group from evenly spaced samples. `weigh` gives the group and amount of
/// `count` of the items, and `None` for the rest.
fn largest<T>(
    items: impl Iterator<Item = T>,
    count: usize,
    weigh: impl Fn(T) -> Option<(String, usize)>,
) -> Option<(String, usize)> {
    let step = (count / SAMPLES).max(1);
    let mut groups: BTreeMap<String, usize> = BTreeMap::new();
    for (group, amount) in items.step_by(step).filter_map(weigh) {
        *groups.entry(group).or_default() += amount * step;
    }
    groups.into_iter().max_by_key(|(_, amount)| *amount)
}
