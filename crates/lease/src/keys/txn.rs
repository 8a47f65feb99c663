//! A transaction, and the checks that need no state.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::branch::{Branch, Operation, PutLease, Target};
use super::entry::{Bytes, KeyRange};
use crate::{KEY_BYTES_MAX, Namespace, TXN_BYTES_MAX, TXN_DEPTH_MAX, TXN_OPERATIONS_MAX, Token};

/// Why a transaction is invalid in any state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidTxn {
    /// A compare or an operation has an empty key.
    EmptyKey,
    /// A put's key exceeds [`KEY_BYTES_MAX`].
    KeyTooLong {
        /// Its length.
        bytes: usize,
    },
    /// The compares or operations exceed [`TXN_OPERATIONS_MAX`].
    TooManyOperations,
    /// The nesting exceeds [`TXN_DEPTH_MAX`].
    TooDeep,
    /// The encoding exceeds [`TXN_BYTES_MAX`].
    TooLarge {
        /// Its length.
        bytes: usize,
    },
    /// One path through the transaction puts a key twice, or puts and deletes it.
    DuplicateKey,
    /// A transaction that can write names a revision to read.
    PastRevision,
}

impl fmt::Display for InvalidTxn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InvalidTxn::EmptyKey => f.write_str("a key is empty"),
            InvalidTxn::KeyTooLong { bytes } => {
                write!(f, "a key has {bytes} bytes, and the limit is {KEY_BYTES_MAX}: shorten it")
            }
            InvalidTxn::TooManyOperations => {
                write!(f, "a transaction has more than {TXN_OPERATIONS_MAX} compares or operations: split it")
            }
            InvalidTxn::TooDeep => {
                write!(f, "a transaction has more than {TXN_DEPTH_MAX} levels: nest it less deeply")
            }
            InvalidTxn::TooLarge { bytes } => write!(
                f,
                "a transaction has {bytes} bytes, and the limit is {TXN_BYTES_MAX}: store less, or split it"
            ),
            InvalidTxn::DuplicateKey => f.write_str("a transaction writes a key twice"),
            InvalidTxn::PastRevision => {
                f.write_str("a transaction that writes cannot read a given revision: read it in another call")
            }
        }
    }
}

impl std::error::Error for InvalidTxn {}

/// A valid transaction on the keyspace of one namespace. It is cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Txn(Arc<Validated>);

#[derive(Debug, PartialEq, Eq)]
struct Validated {
    namespace: Namespace,
    branch: Branch,
    summary: Summary,
}

impl Txn {
    /// Validates `branch`.
    ///
    /// # Errors
    /// The transaction exceeds a limit, or is invalid in any state.
    pub fn new(namespace: Namespace, branch: Branch) -> Result<Txn, InvalidTxn> {
        let mut summary =
            Summary { bytes: size_of_bytes(namespace.as_str().as_bytes()), ..Summary::default() };
        summary.add_branch(&branch, TXN_OPERATIONS_MAX, TXN_DEPTH_MAX)?;
        if summary.bytes > TXN_BYTES_MAX {
            return Err(InvalidTxn::TooLarge { bytes: summary.bytes });
        }
        Writes::of_branch(&branch)?;
        if summary.reads_revision && (summary.puts || summary.deletes) {
            return Err(InvalidTxn::PastRevision);
        }
        Ok(Txn(Arc::new(Validated { namespace, branch, summary })))
    }

    /// The namespace of its keyspace.
    pub fn namespace(&self) -> &Namespace {
        &self.0.namespace
    }

    /// Its compares and operations.
    pub fn branch(&self) -> &Branch {
        &self.0.branch
    }

    /// Whether any branch has a put or a delete.
    pub fn writes(&self) -> bool {
        self.0.summary.puts || self.0.summary.deletes
    }

    /// Whether any branch has a put.
    pub fn puts(&self) -> bool {
        self.0.summary.puts
    }

    /// Whether any branch compares or deletes a range. Its cost then depends on the keyspace, and not
    /// only on its own size.
    pub fn scans(&self) -> bool {
        self.0.summary.scans
    }

    /// The length of its encoding in the log.
    pub fn size(&self) -> usize {
        self.0.summary.bytes
    }

    /// The grants that its puts name, in any branch.
    pub(crate) fn tokens(&self) -> &[Token] {
        &self.0.summary.tokens
    }
}

/// What all branches of a transaction contain.
#[derive(Debug, Default, PartialEq, Eq)]
struct Summary {
    /// The length of the encoding. It must follow `codec/txn.rs`.
    bytes: usize,
    puts: bool,
    deletes: bool,
    scans: bool,
    reads_revision: bool,
    tokens: Vec<Token>,
}

impl Summary {
    /// As in etcd, a nested transaction has only the `room` that its parents leave.
    fn add_branch(&mut self, branch: &Branch, room: usize, levels: usize) -> Result<(), InvalidTxn> {
        let longest = branch.compares.len().max(branch.success.len()).max(branch.failure.len());
        let room = room.checked_sub(longest).ok_or(InvalidTxn::TooManyOperations)?;
        let levels = levels.checked_sub(1).ok_or(InvalidTxn::TooDeep)?;
        self.bytes += 3 * 4;
        for compare in &branch.compares {
            self.add_range(&compare.keys)?;
            self.scans |= !compare.keys.is_one();
            self.bytes +=
                2 + if let Target::Value(value) = &compare.target { size_of_bytes(value) } else { 8 };
        }
        for operation in branch.success.iter().chain(&branch.failure) {
            self.bytes += 1;
            match operation {
                Operation::Range { keys, revision } => {
                    self.add_range(keys)?;
                    self.bytes += 8;
                    self.reads_revision |= *revision > 0;
                }
                Operation::Put { key, value, lease } => self.add_put(key, value.as_deref(), *lease)?,
                Operation::Delete(keys) => {
                    self.add_range(keys)?;
                    self.deletes = true;
                    self.scans |= !keys.is_one();
                }
                Operation::Branch(branch) => self.add_branch(branch, room, levels)?,
            }
        }
        Ok(())
    }

    fn add_range(&mut self, keys: &KeyRange) -> Result<(), InvalidTxn> {
        self.bytes += size_of_bytes(&keys.key) + size_of_bytes(&keys.end);
        if keys.key.is_empty() { Err(InvalidTxn::EmptyKey) } else { Ok(()) }
    }

    fn add_put(&mut self, key: &[u8], value: Option<&[u8]>, lease: PutLease) -> Result<(), InvalidTxn> {
        match key.len() {
            0 => return Err(InvalidTxn::EmptyKey),
            bytes if bytes > KEY_BYTES_MAX => return Err(InvalidTxn::KeyTooLong { bytes }),
            _ => self.puts = true,
        }
        self.bytes += size_of_bytes(key) + 1 + value.map_or(0, size_of_bytes) + 1;
        if let PutLease::Grant(lease) = lease {
            self.bytes += 2 * 8;
            self.tokens.push(lease.token);
        }
        Ok(())
    }
}

fn size_of_bytes(bytes: &[u8]) -> usize {
    2 + bytes.len()
}

/// The keys that some operations may put or delete.
#[derive(Default)]
struct Writes<'a> {
    puts: BTreeMap<Bytes, ()>,
    deletes: Vec<&'a KeyRange>,
}

impl<'a> Writes<'a> {
    /// Only one side of a branch runs, so both may write the same key.
    fn of_branch(branch: &'a Branch) -> Result<Writes<'a>, InvalidTxn> {
        let mut writes = Writes::of_operations(&branch.success)?;
        writes.add(Writes::of_operations(&branch.failure)?);
        Ok(writes)
    }

    fn of_operations(operations: &'a [Operation]) -> Result<Writes<'a>, InvalidTxn> {
        let mut all = Writes::default();
        for operation in operations {
            let next = match operation {
                Operation::Range { .. } => continue,
                Operation::Put { key, .. } => {
                    Writes { puts: [(key.clone(), ())].into(), deletes: Vec::new() }
                }
                Operation::Delete(keys) => Writes { puts: BTreeMap::new(), deletes: vec![keys] },
                Operation::Branch(branch) => Writes::of_branch(branch)?,
            };
            let puts_twice = next.puts.keys().any(|key| all.puts.contains_key(key));
            if puts_twice || all.deletes_put_of(&next) || next.deletes_put_of(&all) {
                return Err(InvalidTxn::DuplicateKey);
            }
            all.add(next);
        }
        Ok(all)
    }

    fn deletes_put_of(&self, other: &Writes<'_>) -> bool {
        self.deletes.iter().any(|keys| keys.select(&other.puts).next().is_some())
    }

    fn add(&mut self, other: Writes<'a>) {
        self.puts.extend(other.puts);
        self.deletes.extend(other.deletes);
    }
}
