//! The keys of etcd's API: a small sorted map for each namespace, whose keys can end with a grant.
//!
//! ```text
//!   Txn ──▶ evaluate ──▶ changes ──▶ keyspace { entries, history } ──▶ watches
//!              ▲                        ▲     │
//!              └── view at a revision ──┼─────┘
//!                        end of a grant ┘
//! ```
//!
//! * A **keyspace** holds the keys of one namespace. Its first write creates it, and it can be
//!   reclaimed once it is empty. A missing keyspace reads as empty.
//! * Its **revision** rises by one for each [`Txn`] that changes something, and for each ended grant
//!   that has keys. It is unrelated to [`Revision`](crate::Revision), and signed as in etcd's API.
//! * Its **history** has every change from revision `first` on. Watches and reads of past revisions
//!   use it.
//! * The **floor** is the lowest revision of any keyspace. A recovery raises it above every revision
//!   that may have been issued, so that none repeats.
//! * The **start** is the revision of a missing keyspace: the floor, or a revision above those of all
//!   reclaimed keyspaces.
//!
//! Keys and values are bytes, and are not normalized. The keys of an overdue grant stay until the
//! sweep or a command ends that grant.

mod branch;
mod entry;
pub(crate) mod evaluate;
mod keyspace;
pub(crate) mod leases;
mod read;
mod response;
mod spaces;
mod txn;
mod view;

pub use branch::{Branch, Compare, Operation, PutLease, Relation, Target};
pub use entry::{Bytes, Entry, KeyChange, KeyRange, LeaseRef};
pub(crate) use keyspace::Keyspace;
pub use leases::{lease_id, lease_name, marked_instance};
pub use read::{ChangePage, KeyspaceView};
pub use response::{BranchResponse, Decided, KeyError, Response, TxnResponse};
pub(crate) use spaces::Keys;
pub use txn::{InvalidTxn, Txn};
