//! The parts of a transaction: compares and operations.

use super::entry::{Bytes, KeyRange, LeaseRef};

/// Compares, and the operations for both of their results.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Branch {
    /// The conditions. They see the state before the whole transaction.
    pub compares: Vec<Compare>,
    /// The operations that run if all conditions hold. Each sees the earlier ones.
    pub success: Vec<Operation>,
    /// The operations that run otherwise.
    pub failure: Vec<Operation>,
}

/// A condition on every key in a range. A range without keys has zeros, and no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compare {
    /// The keys.
    pub keys: KeyRange,
    /// How each key's field must relate to the operand.
    pub relation: Relation,
    /// The field and the operand.
    pub target: Target,
}

/// How a key's field must relate to the operand of a compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// `=`
    Equal,
    /// `>`
    Greater,
    /// `<`
    Less,
    /// `≠`
    NotEqual,
}

/// The field that a compare reads, with its operand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// The number of puts since the key was created.
    Version(i64),
    /// The revision that created the key.
    Create(i64),
    /// The revision of the last put.
    Mod(i64),
    /// The value.
    Value(Bytes),
    /// The lease's id.
    Lease(i64),
}

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Reads keys.
    Range {
        /// The keys.
        keys: KeyRange,
        /// The revision to read. Zero or less means the newest.
        revision: i64,
    },
    /// Writes a key.
    Put {
        /// The key.
        key: Bytes,
        /// The value. `None` keeps the value of a key that must exist.
        value: Option<Bytes>,
        /// The lease.
        lease: PutLease,
    },
    /// Deletes keys.
    Delete(KeyRange),
    /// A nested transaction.
    Branch(Branch),
}

/// The lease that a put gives its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutLease {
    /// The key has no lease.
    None,
    /// The key must exist, and keeps its lease.
    Keep,
    /// The key ends with this grant, which must be live, not ending, and in the same namespace.
    Grant(LeaseRef),
}
