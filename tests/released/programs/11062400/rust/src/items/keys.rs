//! The new public items of `tenure_client::api::rules::keys`.

use std::error::Error as StdError;
use std::fmt::Debug;
use std::sync::Arc;

use tenure_client::api::rules;
use tenure_client::api::rules::keys::{
    Branch, BranchResponse, Bytes, ChangePage, Compare, Decided, Entry, InvalidTxn, KeyChange, KeyError,
    KeyRange, KeyspaceView, LeaseRef, Operation, PutLease, Relation, Response, Target, Txn, TxnResponse,
    lease_id, lease_name, marked_instance,
};

use super::Shared;

constants! {
    KeyError::KNOWN: [KeyError; 6];
}

aliases! {
    Bytes = Arc<[u8]>;
}

growing_structs! {
    Branch { compares: Vec<Compare>, success: Vec<Operation>, failure: Vec<Operation> }
    BranchResponse { succeeded: bool, responses: Vec<Response> }
    ChangePage { changes: Vec<KeyChange>, next: i64 }
    Compare { keys: KeyRange, relation: Relation, target: Target }
    Entry { key: Bytes, value: Bytes, create_revision: i64, mod_revision: i64, version: i64, lease:
        Option<LeaseRef> }
    KeyChange { revision: i64, key: Bytes, before: Option<Arc<Entry>>, after: Option<Arc<Entry>> }
    KeyRange { key: Bytes, end: Bytes }
    LeaseRef { id: i64, token: rules::Token }
    TxnResponse { revision: i64, branch: BranchResponse }
}

growing_enums! {
    Decided { Written(i64), Unchanged(i64) }
    InvalidTxn { EmptyKey, KeyTooLong { bytes: usize }, TooManyOperations, TooDeep, TooLarge { bytes: usize },
        DuplicateKey, PastRevision }
    KeyError { LeaseNotFound, KeyNotFound, Full, TooManyVisits, Compacted, FutureRevision }
    Operation { Range { keys: KeyRange, revision: i64 }, Put { key: Bytes, value: Option<Bytes>, lease:
        PutLease }, Delete(KeyRange), Branch(Branch) }
    PutLease { None, Keep, Grant(LeaseRef) }
    Relation { Equal, Greater, Less, NotEqual }
    Response { Range { revision: i64, entries: Vec<Arc<Entry>> }, Put { revision: i64, before:
        Option<Arc<Entry>> }, Delete { revision: i64, before: Vec<Arc<Entry>> }, Branch(BranchResponse) }
    Target { Version(i64), Create(i64), Mod(i64), Value(Bytes), Lease(i64) }
}

functions! {
    fn Decided::revision(Decided) -> i64;
    fn KeyRange::one(Bytes) -> KeyRange;
    fn KeyRange::prefix(Bytes) -> KeyRange;
    fn KeyRange::is_one(&KeyRange) -> bool;
    fn KeyRange::contains(&KeyRange, &[u8]) -> bool;
    fn KeyspaceView::revision(KeyspaceView) -> i64;
    fn KeyspaceView::first(KeyspaceView) -> i64;
    fn KeyspaceView::len(KeyspaceView) -> usize;
    fn KeyspaceView::is_empty(KeyspaceView) -> bool;
    fn KeyspaceView::bytes(KeyspaceView) -> usize;
    iterator KeyspaceView::keys_of(KeyspaceView, rules::Token) -> &Bytes;
    fn KeyspaceView::changes(KeyspaceView, &KeyRange, i64, usize) -> Option<ChangePage>;
    fn Txn::new(rules::Namespace, Branch) -> Result<Txn, InvalidTxn>;
    fn Txn::namespace(&Txn) -> &rules::Namespace;
    fn Txn::branch(&Txn) -> &Branch;
    fn Txn::writes(&Txn) -> bool;
    fn Txn::puts(&Txn) -> bool;
    fn Txn::scans(&Txn) -> bool;
    fn Txn::size(&Txn) -> usize;
    fn lease_id(&str) -> Option<i64>;
    fn lease_name(i64) -> rules::Name;
    fn marked_instance(u32) -> rules::Instance;
}

traits! {
    Branch: [Clone + Debug + Default + Eq + Shared];
    BranchResponse, ChangePage, Compare, Entry, KeyChange, KeyRange, Operation, Response, Target, Txn,
        TxnResponse: [Clone + Debug + Eq + Shared];
    Decided, KeyError, LeaseRef, PutLease, Relation: [Copy + Debug + Eq + Shared];
    InvalidTxn: [Copy + Eq + StdError + Shared];
    KeyspaceView: [Copy + Debug + Shared];
}
