//! Evaluates a transaction. Apply, the leader's dry run and the response all use this code, so they
//! cannot disagree.

use std::cmp::Ordering;
use std::sync::Arc;

use super::branch::{Branch, Compare, Operation, PutLease, Relation, Target};
use super::entry::{Bytes, Entry, KeyChange, KeyRange};
use super::keyspace::Keyspace;
use super::response::{BranchResponse, KeyError, Response, TxnResponse};
use super::view::{View, Visits};
use crate::{KEY_VISITS_MAX, Token};

/// The changes that `branch` makes to `space`. It runs no ranges.
pub(crate) fn changes(
    space: &Keyspace,
    branch: &Branch,
    takes_keys: &dyn Fn(Token) -> bool,
) -> Result<Vec<KeyChange>, KeyError> {
    let view = View::at(space, space.revision, |_| true);
    let mut evaluation = Evaluation::new(space, view, space.revision, Purpose::Changes(takes_keys));
    evaluation.branch(branch)?;
    Ok(evaluation.changes)
}

/// The response to `branch` in `space` as it was at `revision`, which is at least `first - 1`.
pub(crate) fn response(space: &Keyspace, branch: &Branch, revision: i64) -> Result<TxnResponse, KeyError> {
    // A busy keyspace has many newer changes, and most concern other keys.
    let mut hull = Hull::default();
    hull.add_branch(branch);
    let view = View::at(space, revision, |key| hull.contains(key));
    let mut evaluation = Evaluation::new(space, view, revision, Purpose::Response);
    let branch = evaluation.branch(branch)?;
    Ok(TxnResponse { revision: evaluation.revision(), branch })
}

enum Purpose<'a> {
    /// The function says whether a grant can take keys.
    Changes(&'a dyn Fn(Token) -> bool),
    /// The table has already checked the grants, which may have ended since.
    Response,
}

struct Evaluation<'a> {
    space: &'a Keyspace,
    purpose: Purpose<'a>,
    /// The revision of `before`.
    base: i64,
    /// The state before the transaction.
    before: View<'a>,
    /// `before` with `changes`.
    current: View<'a>,
    changes: Vec<KeyChange>,
    visits: Visits,
}

impl<'a> Evaluation<'a> {
    fn new(space: &'a Keyspace, before: View<'a>, base: i64, purpose: Purpose<'a>) -> Evaluation<'a> {
        let (current, visits) = (before.clone(), Visits(KEY_VISITS_MAX));
        Evaluation { space, purpose, base, before, current, changes: Vec::new(), visits }
    }

    /// The keyspace's revision after the operations so far.
    fn revision(&self) -> i64 {
        self.base + i64::from(!self.changes.is_empty())
    }

    fn branch(&mut self, branch: &Branch) -> Result<BranchResponse, KeyError> {
        let mut succeeded = true;
        for compare in &branch.compares {
            succeeded = succeeded && self.holds(compare)?;
        }
        let operations = if succeeded { &branch.success } else { &branch.failure };
        let responses = operations.iter().map(|it| self.operation(it)).collect::<Result<_, _>>()?;
        Ok(BranchResponse { succeeded, responses })
    }

    fn holds(&mut self, compare: &Compare) -> Result<bool, KeyError> {
        let entries = self.before.range(&compare.keys, &mut self.visits)?;
        if entries.is_empty() {
            return Ok(holds_for(compare, None));
        }
        Ok(entries.into_iter().all(|entry| holds_for(compare, Some(entry))))
    }

    fn operation(&mut self, operation: &Operation) -> Result<Response, KeyError> {
        Ok(match operation {
            Operation::Range { keys, revision } => {
                Response::Range { entries: self.range(keys, *revision)?, revision: self.revision() }
            }
            Operation::Put { key, value, lease } => {
                Response::Put { before: self.put(key, value.as_ref(), *lease)?, revision: self.revision() }
            }
            Operation::Delete(keys) => {
                Response::Delete { before: self.delete(keys)?, revision: self.revision() }
            }
            Operation::Branch(branch) => Response::Branch(self.branch(branch)?),
        })
    }

    fn range(&mut self, keys: &KeyRange, revision: i64) -> Result<Vec<Arc<Entry>>, KeyError> {
        let past;
        let view = match revision {
            _ if matches!(self.purpose, Purpose::Changes(_)) => return Ok(Vec::new()),
            ..=0 => &self.current,
            _ if revision > self.base => return Err(KeyError::FutureRevision),
            _ if revision < self.space.first => return Err(KeyError::Compacted),
            _ => {
                self.visits.spend(self.space.changes_from(revision + 1).len())?;
                past = View::at(self.space, revision, |key| keys.contains(key));
                &past
            }
        };
        Ok(view.range(keys, &mut self.visits)?.into_iter().cloned().collect())
    }

    fn put(
        &mut self,
        key: &Bytes,
        value: Option<&Bytes>,
        lease: PutLease,
    ) -> Result<Option<Arc<Entry>>, KeyError> {
        let before = self.current.get(key).cloned();
        let existing = || before.as_deref().ok_or(KeyError::KeyNotFound);
        let value = match value {
            Some(value) => value.clone(),
            None => existing()?.value.clone(),
        };
        let lease = match (lease, &self.purpose) {
            (PutLease::None, _) => None,
            (PutLease::Keep, _) => existing()?.lease,
            (PutLease::Grant(lease), Purpose::Changes(takes_keys)) if !takes_keys(lease.token) => {
                return Err(KeyError::LeaseNotFound);
            }
            (PutLease::Grant(lease), _) => Some(lease),
        };
        let mod_revision = self.base + 1;
        let (create_revision, version) =
            before.as_ref().map_or((mod_revision, 1), |entry| (entry.create_revision, entry.version + 1));
        let after = Entry { key: key.clone(), value, create_revision, mod_revision, version, lease };
        self.change(key.clone(), before.clone(), Some(Arc::new(after)));
        Ok(before)
    }

    fn delete(&mut self, keys: &KeyRange) -> Result<Vec<Arc<Entry>>, KeyError> {
        let entries: Vec<_> = self.current.range(keys, &mut self.visits)?.into_iter().cloned().collect();
        for entry in &entries {
            self.change(entry.key.clone(), Some(Arc::clone(entry)), None);
        }
        Ok(entries)
    }

    fn change(&mut self, key: Bytes, before: Option<Arc<Entry>>, after: Option<Arc<Entry>>) {
        self.current.set(key.clone(), after.clone());
        self.changes.push(KeyChange { revision: self.base + 1, key, before, after });
    }
}

/// Whether `compare` holds for one entry, or for a missing key.
fn holds_for(compare: &Compare, entry: Option<&Entry>) -> bool {
    let number = |field: fn(&Entry) -> i64, operand: &i64| entry.map_or(0, field).cmp(operand);
    let ordering = match (&compare.target, entry) {
        (Target::Value(_), None) => return false,
        (Target::Value(value), Some(entry)) => entry.value.cmp(value),
        (Target::Version(operand), _) => number(|entry| entry.version, operand),
        (Target::Create(operand), _) => number(|entry| entry.create_revision, operand),
        (Target::Mod(operand), _) => number(|entry| entry.mod_revision, operand),
        (Target::Lease(operand), _) => number(|entry| entry.lease.map_or(0, |lease| lease.id), operand),
    };
    match compare.relation {
        Relation::Equal => ordering == Ordering::Equal,
        Relation::Greater => ordering == Ordering::Greater,
        Relation::Less => ordering == Ordering::Less,
        Relation::NotEqual => ordering != Ordering::Equal,
    }
}

/// An interval that contains every key of a transaction.
#[derive(Default)]
struct Hull<'a> {
    lowest: Option<&'a [u8]>,
    highest: &'a [u8],
    has_no_end: bool,
}

impl<'a> Hull<'a> {
    fn add_branch(&mut self, branch: &'a Branch) {
        branch.compares.iter().for_each(|compare| self.add(&compare.keys.key, &compare.keys.end));
        for operation in branch.success.iter().chain(&branch.failure) {
            match operation {
                Operation::Range { keys, .. } | Operation::Delete(keys) => self.add(&keys.key, &keys.end),
                Operation::Put { key, .. } => self.add(key, &[]),
                Operation::Branch(branch) => self.add_branch(branch),
            }
        }
    }

    fn add(&mut self, key: &'a [u8], end: &'a [u8]) {
        self.lowest = Some(self.lowest.map_or(key, |lowest| lowest.min(key)));
        self.highest = self.highest.max(key).max(end);
        self.has_no_end |= end == [0];
    }

    fn contains(&self, key: &[u8]) -> bool {
        self.lowest.is_some_and(|lowest| lowest <= key) && (self.has_no_end || key <= self.highest)
    }
}
