//! Builds etcd's responses from the table's. The table returns every key of a range. Counting,
//! filtering, sorting and limiting happen here, outside its lock.

use std::cmp::Ordering;
use std::sync::Arc;

use lease::KEY_RESPONSE_BYTES_MAX;
use lease::keys::{BranchResponse, Entry, Response};

use crate::error::Error;
use crate::wire::{DeleteRangeResponse, KeyValue, PutResponse, RangeRequest, RangeResponse, RequestOp};
use crate::wire::{ResponseHeader, ResponseOp, SortOrder, SortTarget, TxnRequest, TxnResponse};

/// About the bytes that a key's revisions and field names take in JSON.
pub(crate) const KEY_OVERHEAD_BYTES: usize = 128;
/// Sorting one key takes about as long as encoding this many bytes.
const SORT_COST_BYTES: usize = 32;

pub(crate) fn key_value(entry: &Entry) -> KeyValue {
    KeyValue { value: entry.value.to_vec(), ..without_value(entry) }
}

fn without_value(entry: &Entry) -> KeyValue {
    KeyValue {
        key: entry.key.to_vec(),
        create_revision: entry.create_revision,
        mod_revision: entry.mod_revision,
        version: entry.version,
        value: Vec::new(),
        lease: entry.lease.as_ref().map_or(0, |lease| lease.id),
    }
}

/// About the size of the entry in a response.
pub(crate) fn entry_bytes(entry: &Entry) -> usize {
    entry.key.len() + entry.value.len() + KEY_OVERHEAD_BYTES
}

/// About the most bytes that [`txn`] returns.
pub(crate) fn estimate(request: &TxnRequest, response: &BranchResponse) -> usize {
    let estimate_one = |(request, response): (&RequestOp, &Response)| match (request, response) {
        (RequestOp { request_range: Some(range), .. }, Response::Range { entries, .. }) => {
            entries.len() * SORT_COST_BYTES + estimate_range(range, entries)
        }
        (RequestOp { request_put: Some(put), .. }, Response::Put { before: Some(before), .. })
            if put.prev_kv =>
        {
            entry_bytes(before)
        }
        (RequestOp { request_delete_range: Some(it), .. }, Response::Delete { before, .. }) if it.prev_kv => {
            before.iter().map(|entry| entry_bytes(entry)).sum()
        }
        (RequestOp { request_txn: Some(txn), .. }, Response::Branch(nested)) => estimate(txn, nested),
        _ => 0,
    };
    side(request, response.succeeded).iter().zip(&response.responses).map(estimate_one).sum()
}

fn estimate_range(request: &RangeRequest, entries: &[Arc<Entry>]) -> usize {
    if request.count_only {
        return 0;
    }
    let sizes = entries.iter().map(|it| entry_bytes(it) - if request.keys_only { it.value.len() } else { 0 });
    let (sum, largest) = sizes.fold((0, 0), |(sum, largest), size| (sum + size, size.max(largest)));
    limit(request).map_or(sum, |limit| sum.min(limit.saturating_mul(largest)))
}

/// The response to `request`. As in etcd, its own header is empty, and the headers of its operations
/// have only a revision.
pub(crate) fn txn(request: &TxnRequest, response: BranchResponse) -> Result<TxnResponse, Error> {
    Builder { room: KEY_RESPONSE_BYTES_MAX }.txn(request, response)
}

fn side(request: &TxnRequest, succeeded: bool) -> &[RequestOp] {
    if succeeded { &request.success } else { &request.failure }
}

/// Copies keys and values until the response is full.
struct Builder {
    /// The bytes of keys and values that the response may still take.
    room: usize,
}

impl Builder {
    fn txn(&mut self, request: &TxnRequest, response: BranchResponse) -> Result<TxnResponse, Error> {
        let BranchResponse { succeeded, responses } = response;
        let pairs = side(request, succeeded).iter().zip(responses);
        let responses = pairs.map(|(request, it)| self.operation(request, it)).collect::<Result<_, _>>()?;
        Ok(TxnResponse { header: Some(ResponseHeader::default()), succeeded, responses })
    }

    fn operation(&mut self, request: &RequestOp, response: Response) -> Result<ResponseOp, Error> {
        let header = |revision| Some(ResponseHeader { revision, ..ResponseHeader::default() });
        let mut shaped = ResponseOp::default();
        match (request, response) {
            (RequestOp { request_range: Some(range), .. }, Response::Range { revision, mut entries }) => {
                let count = entries.len() as i64;
                let more = select(range, &mut entries);
                let kvs = self.copy(&entries, range.keys_only)?;
                shaped.response_range = Some(RangeResponse { header: header(revision), kvs, more, count });
            }
            (RequestOp { request_put: Some(put), .. }, Response::Put { revision, before }) => {
                let prev_kv = self.copy(before.filter(|_| put.prev_kv).as_slice(), false)?.pop();
                shaped.response_put = Some(PutResponse { header: header(revision), prev_kv });
            }
            (RequestOp { request_delete_range: Some(delete), .. }, Response::Delete { revision, before }) => {
                let prev_kvs = if delete.prev_kv { self.copy(&before, false)? } else { Vec::new() };
                let (header, deleted) = (header(revision), before.len() as i64);
                shaped.response_delete_range = Some(DeleteRangeResponse { header, deleted, prev_kvs });
            }
            (RequestOp { request_txn: Some(txn), .. }, Response::Branch(nested)) => {
                shaped.response_txn = Some(self.txn(txn, nested)?);
            }
            // The table responds to each operation with its own kind.
            _ => {}
        }
        Ok(shaped)
    }

    fn copy(&mut self, entries: &[Arc<Entry>], keys_only: bool) -> Result<Vec<KeyValue>, Error> {
        let bytes = entries.iter().map(|it| it.key.len() + if keys_only { 0 } else { it.value.len() }).sum();
        self.room = self.room.checked_sub(bytes).ok_or(Error::ResponseTooLarge)?;
        Ok(entries.iter().map(|it| if keys_only { without_value(it) } else { key_value(it) }).collect())
    }
}

fn limit(request: &RangeRequest) -> Option<usize> {
    usize::try_from(request.limit).ok().filter(|limit| *limit > 0)
}

/// Filters, sorts and limits `entries`, which are in key order. Returns whether the limit cut any.
fn select(request: &RangeRequest, entries: &mut Vec<Arc<Entry>>) -> bool {
    if request.count_only {
        entries.clear();
        return false;
    }
    let mods = [request.min_mod_revision, request.max_mod_revision];
    let creates = [request.min_create_revision, request.max_create_revision];
    let limit = limit(request).unwrap_or(usize::MAX);
    if mods != [0, 0] || creates != [0, 0] {
        entries.retain(|entry| within(mods, entry.mod_revision) && within(creates, entry.create_revision));
    } else if request.sort_order() == SortOrder::None {
        // etcd 3.5 reads only one key more than the limit here, even if it then sorts by a target.
        entries.truncate(limit.saturating_add(1));
    }
    let more = entries.len() > limit;
    // The first keys are found in linear time. Each waiter of a lock asks for one of all waiters.
    if more {
        entries.select_nth_unstable_by(limit, |a, b| order(request, a, b));
        entries.truncate(limit);
    }
    entries.sort_unstable_by(|a, b| order(request, a, b));
    more
}

/// A bound of zero is no bound.
fn within([min, max]: [i64; 2], revision: i64) -> bool {
    (min == 0 || revision >= min) && (max == 0 || revision <= max)
}

/// Equal targets are in ascending key order, in both directions.
fn order(request: &RangeRequest, a: &Entry, b: &Entry) -> Ordering {
    let ascending = match request.sort_target() {
        SortTarget::Key => a.key.cmp(&b.key),
        SortTarget::Version => a.version.cmp(&b.version),
        SortTarget::Create => a.create_revision.cmp(&b.create_revision),
        SortTarget::Mod => a.mod_revision.cmp(&b.mod_revision),
        SortTarget::Value => a.value.cmp(&b.value),
    };
    let directed = if request.sort_order() == SortOrder::Descend { ascending.reverse() } else { ascending };
    directed.then_with(|| a.key.cmp(&b.key))
}

#[cfg(test)]
mod tests;
