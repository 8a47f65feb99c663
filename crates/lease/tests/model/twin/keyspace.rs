//! The reference model's keyspace. It keeps a whole copy of its map for each revision, and never
//! drops a change.

use std::collections::BTreeMap;
use std::sync::Arc;

use lease::keys::*;
use lease::{KEY_HISTORY_BYTES_MAX, KEY_HISTORY_MAX, Token};

pub(crate) type Map = BTreeMap<Bytes, Arc<Entry>>;

#[derive(Clone, Debug)]
pub(crate) struct Keyspace {
    pub(crate) floor: i64,
    /// The map at the floor, and at each later revision.
    pub(crate) states: Vec<Map>,
    pub(crate) changes: Vec<KeyChange>,
}

impl Keyspace {
    pub(super) fn new(floor: i64, state: Map) -> Keyspace {
        Keyspace { floor, states: vec![state], changes: Vec::new() }
    }

    pub(crate) fn revision(&self) -> i64 {
        self.floor + self.states.len() as i64 - 1
    }

    pub(crate) fn at(&self, revision: i64) -> &Map {
        &self.states[(revision - self.floor) as usize]
    }

    pub(crate) fn newest(&self) -> &Map {
        self.at(self.revision())
    }

    /// The oldest revision that the limits of the history leave.
    pub(crate) fn first(&self) -> i64 {
        let mut bytes = 0;
        for (newer, change) in self.changes.iter().rev().enumerate() {
            let entries = change.before.iter().chain(&change.after);
            bytes += entries.map(|entry| entry.key.len() + entry.value.len()).sum::<usize>();
            if newer >= KEY_HISTORY_MAX || bytes > KEY_HISTORY_BYTES_MAX {
                return self.revision().min(change.revision + 1);
            }
        }
        self.floor
    }

    /// The response to `txn` in the newest state, and its changes.
    pub(crate) fn evaluate(
        &self,
        txn: &Txn,
        takes_keys: &dyn Fn(Token) -> bool,
    ) -> Result<(TxnResponse, Vec<KeyChange>), KeyError> {
        let mut run = Run { space: self, takes_keys, current: self.newest().clone(), changes: Vec::new() };
        let branch = run.branch(txn.branch())?;
        Ok((TxnResponse { revision: run.revision(), branch }, run.changes))
    }
}

pub(crate) fn is_within(keys: &KeyRange, key: &Bytes) -> bool {
    if keys.end.is_empty() {
        *key == keys.key
    } else {
        *key >= keys.key && (*keys.end == [0] || *key < keys.end)
    }
}

fn select(map: &Map, keys: &KeyRange) -> Vec<Arc<Entry>> {
    map.values().filter(|entry| is_within(keys, &entry.key)).cloned().collect()
}

/// A transaction in progress.
struct Run<'a> {
    space: &'a Keyspace,
    takes_keys: &'a dyn Fn(Token) -> bool,
    current: Map,
    changes: Vec<KeyChange>,
}

impl Run<'_> {
    fn revision(&self) -> i64 {
        self.space.revision() + i64::from(!self.changes.is_empty())
    }

    fn branch(&mut self, branch: &Branch) -> Result<BranchResponse, KeyError> {
        let succeeded = branch.compares.iter().all(|compare| holds(self.space.newest(), compare));
        let mut responses = Vec::new();
        for operation in if succeeded { &branch.success } else { &branch.failure } {
            responses.push(match operation {
                Operation::Range { keys, revision } => self.range(keys, *revision)?,
                Operation::Put { key, value, lease } => self.put(key, value.as_ref(), *lease)?,
                Operation::Delete(keys) => self.delete(keys),
                Operation::Branch(nested) => Response::Branch(self.branch(nested)?),
            });
        }
        Ok(BranchResponse { succeeded, responses })
    }

    fn range(&self, keys: &KeyRange, revision: i64) -> Result<Response, KeyError> {
        let map = match revision {
            ..=0 => &self.current,
            _ if revision > self.space.revision() => return Err(KeyError::FutureRevision),
            _ if revision < self.space.first() => return Err(KeyError::Compacted),
            _ => self.space.at(revision),
        };
        Ok(Response::Range { revision: self.revision(), entries: select(map, keys) })
    }

    fn put(&mut self, key: &Bytes, value: Option<&Bytes>, lease: PutLease) -> Result<Response, KeyError> {
        let (revision, before) = (self.space.revision() + 1, self.current.get(key).cloned());
        let mut entry = match (&before, value) {
            (Some(before), _) => Entry::clone(before),
            (None, Some(value)) if lease != PutLease::Keep => {
                let (key, value) = (key.clone(), value.clone());
                Entry { key, value, create_revision: revision, mod_revision: 0, version: 0, lease: None }
            }
            (None, _) => return Err(KeyError::KeyNotFound),
        };
        match lease {
            PutLease::None => entry.lease = None,
            PutLease::Keep => {}
            PutLease::Grant(lease) if (self.takes_keys)(lease.token) => entry.lease = Some(lease),
            PutLease::Grant(_) => return Err(KeyError::LeaseNotFound),
        }
        entry.value = value.cloned().unwrap_or(entry.value);
        (entry.mod_revision, entry.version) = (revision, entry.version + 1);
        let after = Arc::new(entry);
        self.current.insert(key.clone(), after.clone());
        self.changes.push(KeyChange {
            revision,
            key: key.clone(),
            before: before.clone(),
            after: Some(after),
        });
        Ok(Response::Put { revision, before })
    }

    fn delete(&mut self, keys: &KeyRange) -> Response {
        let (revision, entries) = (self.space.revision() + 1, select(&self.current, keys));
        for entry in &entries {
            let before = self.current.remove(&entry.key);
            self.changes.push(KeyChange { revision, key: entry.key.clone(), before, after: None });
        }
        Response::Delete { revision: self.revision(), before: entries }
    }
}

fn holds(map: &Map, compare: &Compare) -> bool {
    let mut entries = select(map, &compare.keys);
    if entries.is_empty() {
        if matches!(compare.target, Target::Value(_)) {
            return false;
        }
        let (key, value) = Default::default();
        entries.push(Arc::new(Entry {
            key,
            value,
            create_revision: 0,
            mod_revision: 0,
            version: 0,
            lease: None,
        }));
    }
    entries.iter().all(|entry| {
        let ordering = match &compare.target {
            Target::Version(operand) => entry.version.cmp(operand),
            Target::Create(operand) => entry.create_revision.cmp(operand),
            Target::Mod(operand) => entry.mod_revision.cmp(operand),
            Target::Value(operand) => entry.value.cmp(operand),
            Target::Lease(operand) => entry.lease.map_or(0, |lease| lease.id).cmp(operand),
        };
        match compare.relation {
            Relation::Equal => ordering.is_eq(),
            Relation::Greater => ordering.is_gt(),
            Relation::Less => ordering.is_lt(),
            Relation::NotEqual => ordering.is_ne(),
        }
    })
}
