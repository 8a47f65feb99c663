//! Compatibility with leases that the first release stored under names that are not normalized.
//!
//! The service asks [`LegacySpelling::may_affect`] before each proposal, and likewise before each
//! wait and acquire. For ASCII names, the answer is no once the member has caught up, unless a
//! legacy key normalizes to ASCII. The call then goes directly to the replica.
//!
//! Reads go through [`LegacyKeys`], which adds the other spellings.

mod deferred;
pub(super) mod legacy_keys;
mod respell;

use std::sync::Arc;

use lease::{DEADLINE_DEFAULT, Table};
use replica::{Read, Reading};

use self::legacy_keys::LegacyKeys;
use super::{Backend, Service};

/// The way to the replica for calls whose names may be stored under another spelling.
pub(super) struct LegacySpelling {
    backend: Arc<dyn Backend>,
    /// Loaded once this member has caught up with the leader.
    pub(super) keys: Arc<LegacyKeys>,
}

impl LegacySpelling {
    pub(super) fn new(backend: Arc<dyn Backend>) -> LegacySpelling {
        LegacySpelling { backend, keys: Arc::default() }
    }

    /// Loads the legacy keys after a read barrier, unless they are already loaded.
    fn load_keys(&self) {
        if self.keys.is_loaded() || !self.backend.status().serving {
            return;
        }
        let known = Arc::clone(&self.keys);
        let reply = Box::new(move |table: Result<(&Table, Reading), _>| {
            if let Ok((table, _)) = table {
                known.load(table);
            }
        });
        self.backend.read(Read { stale: false, deadline: DEADLINE_DEFAULT, reply });
    }
}

impl Service {
    /// Maintains the index of legacy keys, and copies namespace settings to their normalized names.
    pub(super) fn maintain_legacy_spellings(&self) {
        self.legacy.load_keys();
        self.backend.peek(&mut |table, _| self.legacy.keys.maintain(table));
        self.copy_namespaces();
    }
}
