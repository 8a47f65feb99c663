//! Converts between a snapshot and Tenure's claims and pins.
//!
//! An imported lease keeps its remaining time, rounded up to a millisecond, and gets at least the
//! default minimum TTL. An expired lease without a pin is skipped, because Juju's next tick would
//! have ended it.

use std::collections::BTreeSet;
use std::time::Duration;

use api::rules::{TTL_MAX, TTL_MIN_DEFAULT};
use input::duration::GoDuration;

use super::{Entry, Key, Moment, Snapshot};
use crate::JujuNamespace;

/// The plan for importing a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Import {
    /// The leases to import, in key order.
    pub wanted: Vec<LeaseImport>,
    /// The number of expired leases that were skipped.
    pub over: usize,
}

/// One lease: what to claim, and what to pin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseImport {
    /// The Tenure namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The holder and remaining time, or `None` if the lease is only pinned.
    pub held: Option<(String, Duration)>,
    /// The entities that pin the lease.
    pub pins: BTreeSet<String>,
}

impl Snapshot {
    /// Plans the claims and pins that recreate these leases.
    pub fn import(&self) -> Import {
        let keys: BTreeSet<&Key> = self.entries.keys().chain(self.pinned.keys()).collect();
        let mut import = Import::default();
        for key in keys {
            // Parsing has already validated the namespace.
            let Some(namespace) = JujuNamespace::parse(&key.namespace) else { continue };
            let pins = self.pinned.get(key).cloned().unwrap_or_default();
            let entry = self.entries.get(key);
            let held = entry.and_then(|entry| self.remaining(entry, !pins.is_empty()));
            import.over += usize::from(entry.is_some() && held.is_none());
            if held.is_some() || !pins.is_empty() {
                let namespace = namespace.of_model(&key.model);
                import.wanted.push(LeaseImport { namespace, name: key.lease.clone(), held, pins });
            }
        }
        import
    }

    fn remaining(&self, entry: &Entry, pinned: bool) -> Option<(String, Duration)> {
        let remaining = self.global_time.until(entry.start, entry.duration).as_nanos();
        // A lease is still valid exactly at its deadline.
        let nanos = u64::try_from(remaining).ok().or_else(|| pinned.then_some(0))?;
        let millis = nanos.div_ceil(1_000_000).clamp(TTL_MIN_DEFAULT.as_millis(), TTL_MAX.as_millis());
        Some((entry.holder.clone(), Duration::from_millis(millis)))
    }

    /// Adds a Tenure lease, unless it is outside Juju's namespaces. `held` is the holder, the TTL
    /// and the remaining time.
    pub fn export(
        &mut self,
        namespace: &str,
        name: &str,
        held: Option<(&str, Duration, Duration)>,
        pins: BTreeSet<String>,
    ) {
        let Some((juju, model)) = JujuNamespace::read(namespace) else { return };
        let key =
            Key { namespace: juju.as_str().to_owned(), model: model.to_owned(), lease: name.to_owned() };
        if let Some((holder, ttl, remaining)) = held {
            let passed = GoDuration::from(ttl.saturating_sub(remaining)).as_nanos();
            let start = Moment::from_nanos(self.global_time.as_nanos() - passed).unwrap_or_default();
            let duration =
                self.global_time.as_nanos() - start.as_nanos() + GoDuration::from(remaining).as_nanos();
            let entry =
                Entry { holder: holder.to_owned(), start, duration: GoDuration::from_nanos(duration) };
            self.entries.insert(key.clone(), entry);
        }
        if !pins.is_empty() {
            self.pinned.insert(key, pins);
        }
    }

    /// An empty snapshot. Its clock starts at the maximum TTL instead of zero, so that no start
    /// time is negative.
    pub fn empty() -> Snapshot {
        let reading = i64::try_from(TTL_MAX.as_nanos()).ok().and_then(Moment::from_nanos);
        Snapshot { global_time: reading.unwrap_or_default(), ..Snapshot::default() }
    }
}
