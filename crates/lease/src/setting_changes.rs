//! Applies the commands that begin a cluster, and that change its settings.

use crate::error::broken;
use crate::table::BatchState;
use crate::{Change, EventKind, Outcome, Table, Token, planted};

impl Table {
    pub(crate) fn initialize(&mut self, cluster_version: u32, first_token: Option<Token>) -> Outcome {
        self.settings.cluster_version = self.settings.cluster_version.max(cluster_version);
        self.enable_keys();
        if let Some(first) = first_token.filter(|_| !planted!(TokensStartAtOne)) {
            // PostgreSQL's terms must not run ahead of the database's clock, so its epoch stays.
            let epoch = if self.next_token.epoch() == 0 { first.epoch() } else { self.next_token.epoch() };
            self.next_token = self.next_token.max(Token::new(epoch, first.as_u64() as u32));
        }
        Outcome::Done
    }

    pub(crate) fn set(&mut self, version: u64, changes: &[Change], step: &mut BatchState) -> Outcome {
        let Ok(next) = self.validate_set(version, changes) else {
            broken("a validated settings change failed")
        };
        self.settings = next;
        self.name_prefixes.take();
        self.enable_keys();
        for namespace in changes.iter().filter_map(Change::namespace) {
            let settings = self.settings.of(namespace);
            let id = self.spaces.get_or_create(namespace, settings);
            self.spaces.get_mut(id).settings = settings;
            self.trim(id);
        }
        let version = self.settings.version;
        self.emit(EventKind::Settings { version }, step);
        Outcome::Set { version }
    }
}
