//! The lease rules: which holder has which key, until when, and with which fencing token.
//!
//! This crate is pure: no I/O, clock, randomness, async or threads, and no dependency but `std`.
//! Every member calls [`Table::apply_batch`] for each committed [`batches::Batch`] and gets the same result.
//!
//! # Terms
//!
//! * A **grant** is one holder's tenure of a key. Its [`Token`] identifies it.
//! * A **stamp** is the timestamp of a batch. The highest applied stamp is the **lease clock**.
//! * A holder's **belief** is the period in which it may act on its grant.
//! * A **successor** gets a grant at a time that it did not choose: from the queue, a transfer or a
//!   revoke. That grant is **unconfirmed** until its first extend.
//! * A revoked grant is **ending** until its deadline. It cannot be extended.
//! * A **pin** keeps a confirmed grant from expiring.
//! * A **cooldown** is a period in which claims of an unheld key are refused. After an expiry, it
//!   still admits the last holder. A key is **done** during a cooldown that was started by a
//!   release.
//! * A **pool** is the set of leases `NAME/0`, `NAME/1` and so on. The table does not store it.
//! * An [`End`] records how a grant ended. A namespace's **history** holds its newest ends.
//!
//! # Modules, in reading order
//!
//! | modules | purpose |
//! |---|---|
//! | `types`, `time`, `text`, `limits`, [`batches`], `command`, `outcome`, `event` | inputs and outputs |
//! | `versions` | which features a cluster may use |
//! | `table`, `claim_all`, `endings`, `rename` | apply a batch |
//! | `rules`, `overtaken` | decide which commands are refused |
//! | `expiry` | ends grants and cooldowns |
//! | `name_prefix`, `reserve`, `reclaim`, `usage` | keep room in the shared limits |
//! | `record`, `namespace`, `history`, `settings`, `access`, `invitation`, `attempt`, `jobs`, `job_grants`, [`job_records`], `problems` | the state |
//! | [`keys`], `key_writes`, `key_reads` | the keys of etcd's API |
//! | `slab`, `span`, `names`, `tokens`, `deadline`, `retention` | storage and indexes |
//! | `views`, `scan`, `pool` | reads |
//! | `codec`, `snapshot` | binary formats |
//! | `recover`, `lineage` | restore from a backup, and recovery from a lost quorum |
//! | `check`, [`mutants`] | invariants, and planted bugs that test the simulations |

mod access;
mod attempt;
pub mod batches;
mod check;
mod claim_all;
mod codec;
mod command;
mod deadline;
mod endings;
mod error;
mod event;
mod expiry;
mod history;
mod invitation;
mod job_grants;
pub mod job_records;
mod job_runs;
mod jobs;
mod key_reads;
mod key_writes;
pub mod keys;
mod limits;
mod lineage;
pub mod mutants;
mod name_prefix;
mod names;
mod namespace;
mod outcome;
mod overtaken;
mod pause;
mod pool;
mod pool_index;
mod problems;
mod reclaim;
mod record;
mod recover;
mod rename;
mod reserve;
mod retention;
mod rules;
mod scan;
mod setting_changes;
mod settings;
mod slab;
mod snapshot;
mod span;
mod table;
mod text;
mod time;
mod tokens;
mod types;
mod usage;
mod versions;
mod views;

pub use access::*;
pub use attempt::*;
pub use command::*;
pub use error::*;
pub use event::*;
pub use invitation::*;
pub use job_runs::*;
pub use jobs::*;
pub use limits::*;
pub use outcome::*;
pub use pool::slot_number;
pub use problems::*;
pub use recover::Recovery;
pub use scan::{Record, Records, StoredTexts};
pub use settings::*;
pub use snapshot::FrozenTable;
pub use table::Table;
pub use text::*;
pub use time::*;
pub use types::*;
pub use usage::{SharedLimit, Usage};
pub use versions::*;
pub use views::*;
