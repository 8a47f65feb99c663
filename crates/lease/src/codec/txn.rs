//! Encodes and decodes transactions. The parent module describes the format.

use crate::codec::{Reader, Writer};
use crate::keys::{Branch, Bytes, Compare, KeyRange, LeaseRef, Operation, PutLease, Relation, Target, Txn};
use crate::{DecodeError, Namespace, TXN_BYTES_MAX, TXN_DEPTH_MAX, TXN_OPERATIONS_MAX};

/// The position of a relation is its number.
const RELATIONS: [Relation; 4] = [Relation::Equal, Relation::Greater, Relation::Less, Relation::NotEqual];

impl Writer<'_> {
    pub(crate) fn txn(&mut self, txn: &Txn) {
        let start = self.0.len();
        self.text(txn.namespace().as_str());
        self.branch(txn.branch());
        debug_assert_eq!(self.0.len() - start, txn.size());
    }

    fn branch(&mut self, branch: &Branch) {
        self.u32(branch.compares.len() as u32);
        branch.compares.iter().for_each(|compare| self.compare(compare));
        for operations in [&branch.success, &branch.failure] {
            self.u32(operations.len() as u32);
            operations.iter().for_each(|operation| self.operation(operation));
        }
    }

    fn compare(&mut self, compare: &Compare) {
        self.key_range(&compare.keys);
        self.u8(compare.relation as u8);
        let (target, operand) = match &compare.target {
            Target::Version(operand) => (0, operand),
            Target::Create(operand) => (1, operand),
            Target::Mod(operand) => (2, operand),
            Target::Value(value) => {
                self.u8(3);
                return self.blob(value);
            }
            Target::Lease(operand) => (4, operand),
        };
        self.u8(target);
        self.i64(*operand);
    }

    fn operation(&mut self, operation: &Operation) {
        match operation {
            Operation::Range { keys, revision } => {
                self.u8(1);
                self.key_range(keys);
                self.i64(*revision);
            }
            Operation::Put { key, value, lease } => {
                self.u8(2);
                self.blob(key);
                self.option(value.as_deref(), Writer::blob);
                match lease {
                    PutLease::None => self.u8(0),
                    PutLease::Keep => self.u8(1),
                    PutLease::Grant(lease) => {
                        self.u8(2);
                        self.lease_ref(*lease);
                    }
                }
            }
            Operation::Delete(keys) => {
                self.u8(3);
                self.key_range(keys);
            }
            Operation::Branch(branch) => {
                self.u8(4);
                self.branch(branch);
            }
        }
    }

    fn key_range(&mut self, keys: &KeyRange) {
        self.blob(&keys.key);
        self.blob(&keys.end);
    }

    pub(crate) fn lease_ref(&mut self, lease: LeaseRef) {
        self.i64(lease.id);
        self.u64(lease.token.as_u64());
    }

    pub(crate) fn i64(&mut self, number: i64) {
        self.u64(number.cast_unsigned());
    }

    pub(crate) fn blob(&mut self, bytes: &[u8]) {
        self.bytes(&(bytes.len() as u16).to_le_bytes());
        self.bytes(bytes);
    }
}

impl Reader<'_> {
    pub(crate) fn txn(&mut self) -> Result<Txn, DecodeError> {
        let least_left = self.left().saturating_sub(TXN_BYTES_MAX);
        let (namespace, branch) = (self.text(Namespace::stored)?, self.branch(TXN_DEPTH_MAX, least_left)?);
        Txn::new(namespace, branch).or_else(|_| self.damaged())
    }

    /// Fewer bytes than `least_left` remain only if the transaction is too large.
    fn branch(&mut self, levels: usize, least_left: usize) -> Result<Branch, DecodeError> {
        if levels == 0 || self.left() < least_left {
            return self.damaged();
        }
        let operation = |reader: &mut Self| reader.operation(levels - 1, least_left);
        Ok(Branch {
            compares: self.list(Reader::compare)?,
            success: self.list(operation)?,
            failure: self.list(operation)?,
        })
    }

    fn list<T>(&mut self, read: impl Fn(&mut Self) -> Result<T, DecodeError>) -> Result<Vec<T>, DecodeError> {
        match self.u32()? as usize {
            count if count > TXN_OPERATIONS_MAX => self.damaged_before(4),
            count => (0..count).map(|_| read(self)).collect(),
        }
    }

    fn compare(&mut self) -> Result<Compare, DecodeError> {
        let keys = self.key_range()?;
        let Some(&relation) = RELATIONS.get(usize::from(self.u8()?)) else { return self.damaged_before(1) };
        let target = match self.u8()? {
            0 => Target::Version(self.i64()?),
            1 => Target::Create(self.i64()?),
            2 => Target::Mod(self.i64()?),
            3 => Target::Value(self.blob()?),
            4 => Target::Lease(self.i64()?),
            _ => return self.damaged_before(1),
        };
        Ok(Compare { keys, relation, target })
    }

    fn operation(&mut self, levels: usize, least_left: usize) -> Result<Operation, DecodeError> {
        Ok(match self.u8()? {
            1 => Operation::Range { keys: self.key_range()?, revision: self.i64()? },
            2 => Operation::Put {
                key: self.blob()?,
                value: self.option(Reader::blob)?,
                lease: self.put_lease()?,
            },
            3 => Operation::Delete(self.key_range()?),
            4 => Operation::Branch(self.branch(levels, least_left)?),
            _ => return self.damaged_before(1),
        })
    }

    fn put_lease(&mut self) -> Result<PutLease, DecodeError> {
        match self.u8()? {
            0 => Ok(PutLease::None),
            1 => Ok(PutLease::Keep),
            2 => self.lease_ref().map(PutLease::Grant),
            _ => self.damaged_before(1),
        }
    }

    fn key_range(&mut self) -> Result<KeyRange, DecodeError> {
        Ok(KeyRange { key: self.blob()?, end: self.blob()? })
    }

    pub(crate) fn lease_ref(&mut self) -> Result<LeaseRef, DecodeError> {
        Ok(LeaseRef { id: self.i64()?, token: self.token()? })
    }

    pub(crate) fn i64(&mut self) -> Result<i64, DecodeError> {
        self.u64().map(u64::cast_signed)
    }

    pub(crate) fn blob(&mut self) -> Result<Bytes, DecodeError> {
        let len = usize::from(u16::from_le_bytes(self.array()?));
        self.take(len).map(Bytes::from)
    }
}
