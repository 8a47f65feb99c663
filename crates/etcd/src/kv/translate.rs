//! Translates etcd's transactions into the table's. The checks run in etcd's order, so that a request
//! with two faults gets the same error.

use lease::keys::{Branch, Compare, KeyRange, LeaseRef, Operation, PutLease, Relation, Target};
use lease::{TXN_OPERATIONS_MAX, Token};

use crate::error::Error;
use crate::transport::decode::{Request, TXN_ITEMS_MAX};
use crate::wire::{
    self, CompareResult, CompareTarget, PutRequest, RequestOp, SortOrder, SortTarget, TxnRequest,
};

/// No grant has this token.
pub(crate) const NO_TOKEN: Token = Token::from_u64(0);

/// The transaction, with [`NO_TOKEN`] for each lease.
pub(crate) fn branch(request: &TxnRequest) -> Result<Branch, Error> {
    if request.items() > TXN_ITEMS_MAX {
        return Err(Error::TooManyOperations);
    }
    nested(request, TXN_OPERATIONS_MAX)
}

/// The lease `id` of a put, before its token is known.
pub(crate) fn unresolved(id: i64) -> PutLease {
    PutLease::Grant(LeaseRef { id, token: NO_TOKEN })
}

/// Whether the client accepts a stale response. etcd also gives one to a transaction without
/// operations. We do not, because such a transaction may check the ownership of a lock.
pub(crate) fn is_serializable(request: &TxnRequest) -> bool {
    let mut operations = request.success.iter().chain(&request.failure).peekable();
    operations.peek().is_some()
        && operations
            .all(|operation| operation.request_range.as_ref().is_some_and(|range| range.serializable))
}

/// A nested transaction has only the `room` that its parents leave.
fn nested(request: &TxnRequest, room: usize) -> Result<Branch, Error> {
    let longest = request.compare.len().max(request.success.len()).max(request.failure.len());
    let room = room.checked_sub(longest).ok_or(Error::TooManyOperations)?;
    let operations = |side: &[RequestOp]| side.iter().map(|it| operation(it, room)).collect::<Result<_, _>>();
    Ok(Branch {
        compares: request.compare.iter().map(compare).collect::<Result<_, _>>()?,
        success: operations(&request.success)?,
        failure: operations(&request.failure)?,
    })
}

fn compare(request: &wire::Compare) -> Result<Compare, Error> {
    let keys = key_range(&request.key, &request.range_end)?;
    let relation = match known("result", request.result)? {
        CompareResult::Equal => Relation::Equal,
        CompareResult::Greater => Relation::Greater,
        CompareResult::Less => Relation::Less,
        CompareResult::NotEqual => Relation::NotEqual,
    };
    let target = match known("target", request.target)? {
        CompareTarget::Version => Target::Version(request.version()),
        CompareTarget::Create => Target::Create(request.create_revision()),
        CompareTarget::Mod => Target::Mod(request.mod_revision()),
        CompareTarget::Value => Target::Value(request.value().into()),
        CompareTarget::Lease => Target::Lease(request.lease()),
    };
    Ok(Compare { keys, relation, target })
}

/// If several members of the `oneof` are set, the first counts, as in `shape`.
fn operation(request: &RequestOp, room: usize) -> Result<Operation, Error> {
    if let Some(range) = &request.request_range {
        let keys = key_range(&range.key, &range.range_end)?;
        known::<SortOrder>("sort_order", range.sort_order)?;
        known::<SortTarget>("sort_target", range.sort_target)?;
        Ok(Operation::Range { keys, revision: range.revision })
    } else if let Some(request) = &request.request_put {
        put(request)
    } else if let Some(delete) = &request.request_delete_range {
        key_range(&delete.key, &delete.range_end).map(Operation::Delete)
    } else if let Some(txn) = &request.request_txn {
        nested(txn, room).map(Operation::Branch)
    } else {
        // etcd's error for an empty operation.
        Err(Error::KeyNotFound)
    }
}

fn put(request: &PutRequest) -> Result<Operation, Error> {
    if request.key.is_empty() {
        return Err(Error::EmptyKey);
    }
    if request.ignore_value && !request.value.is_empty() {
        return Err(Error::ValueProvided);
    }
    let lease = match (request.ignore_lease, request.lease) {
        (true, 0) => PutLease::Keep,
        (true, _) => return Err(Error::LeaseProvided),
        (false, 0) => PutLease::None,
        (false, id) => unresolved(id),
    };
    let value = (!request.ignore_value).then(|| request.value.as_slice().into());
    Ok(Operation::Put { key: request.key.as_slice().into(), value, lease })
}

fn key_range(key: &[u8], end: &[u8]) -> Result<KeyRange, Error> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(KeyRange { key: key.into(), end: end.into() }) }
}

fn known<E: TryFrom<i32>>(field: &str, number: i32) -> Result<E, Error> {
    E::try_from(number)
        .map_err(|_| Error::Invalid(format!("{field} is {number}, which etcd's API does not define")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::RangeRequest;

    #[test]
    fn nested_operations_count_towards_one_limit() {
        let txn = |operation, times| TxnRequest { success: vec![operation; times], ..TxnRequest::default() };
        let range = RangeRequest { key: b"a".to_vec(), ..RangeRequest::default() };
        let inner = txn(RequestOp { request_range: Some(range), ..RequestOp::default() }, 63);
        let operation = RequestOp { request_txn: Some(inner), ..RequestOp::default() };
        assert!(branch(&txn(operation.clone(), TXN_ITEMS_MAX / 64)).is_ok());
        assert_eq!(branch(&txn(operation, TXN_ITEMS_MAX / 64 + 1)).err(), Some(Error::TooManyOperations));
    }
}
