//! The new public items of `tenure_client::api::rules`.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use tenure_client::api::rules::keys;
use tenure_client::api::rules::{
    APP_LEASES_MAX, APP_ROLE_SINCE, Attempt, AttemptEnd, AttemptOutcome, BatchResult, COOLDOWN_LIMIT_SINCE,
    Change, Command, Credential, End, EndReason, Filter, GrantNext, GrantView, Holder, Instance,
    JOB_ATTEMPTS_MAX, JOBS_MAX, JOBS_SINCE, Job, Jobs, JournalCursor, KEY_BYTES_MAX, KEY_HISTORY_BYTES_MAX,
    KEY_HISTORY_MAX, KEY_RESPONSE_BYTES_MAX, KEY_VISITS_MAX, KEYS_SINCE, KEYSPACE_BYTES_MAX,
    KEYSPACE_KEYS_MAX, KEYSPACES_MAX, Key, LATE_CLAIMS_SINCE, LeaseView, MARKER_INFIX, Name, Namespace,
    Outcome, PATIENCE_MAX, RANGE_WATCHES_MAX, Record, Records, Refusal, Report, Resource, Role, Seq,
    Settings, StoredTexts, TXN_BYTES_MAX, TXN_DEPTH_MAX, TXN_OPERATIONS_MAX, Table, Token, Ttl, is_under,
    patience_for, slot_number,
};

use super::Shared;

constants! {
    APP_LEASES_MAX: usize;
    APP_ROLE_SINCE: u32;
    AttemptOutcome::KNOWN: &[AttemptOutcome];
    COOLDOWN_LIMIT_SINCE: u32;
    JOBS_MAX: usize;
    JOBS_SINCE: u32;
    JOB_ATTEMPTS_MAX: usize;
    KEYSPACES_MAX: usize;
    KEYSPACE_BYTES_MAX: usize;
    KEYSPACE_KEYS_MAX: usize;
    KEYS_SINCE: u32;
    KEY_BYTES_MAX: usize;
    KEY_HISTORY_BYTES_MAX: usize;
    KEY_HISTORY_MAX: usize;
    KEY_RESPONSE_BYTES_MAX: usize;
    KEY_VISITS_MAX: usize;
    LATE_CLAIMS_SINCE: u32;
    MARKER_INFIX: &str;
    PATIENCE_MAX: Ttl;
    RANGE_WATCHES_MAX: usize;
    Role::KNOWN: &[Role];
    TXN_BYTES_MAX: usize;
    TXN_DEPTH_MAX: usize;
    TXN_OPERATIONS_MAX: usize;
}

growing_structs! {
    Attempt { token: Token, holder: Holder, report: Report }
    AttemptEnd { outcome: AttemptOutcome, ran_ms: u64, exit_code: Option<u8> }
    BatchResult { changed_keys: Vec<(Namespace, keys::KeyChange)> }
    Credential { leases: Vec<Name> }
    Filter { roots: Option<Vec<String>> }
    GrantNext { seq: Seq }
    Report { occurrence: Name, started_at_ms: u64, end: Option<AttemptEnd> }
    Settings { release_cooldown_limits: BTreeMap<Namespace, Ttl> }
    StoredTexts { namespace: &Namespace, name: &str, holder: &str }
}

growing_enums! {
    AttemptOutcome { Succeeded, Failed, Terminated }
    Change { ReleaseCooldownMax(Namespace, Ttl) }
    Command { Report { token: Token, report: Report }, ForgetJob { key: Key }, Txn(keys::Txn) }
    Outcome { Written { revision: i64 } }
    Refusal { Unchanged { revision: i64 }, Keys(keys::KeyError) }
    Resource { Jobs }
    Role { App }
}

functions! {
    fn Attempt::has_succeeded(&Attempt) -> bool;
    fn AttemptOutcome::as_str(AttemptOutcome) -> &str;
    fn Filter::has_root_of(&Filter, &str) -> bool;
    fn Filter::has_key(&Filter, &Key) -> bool;
    fn Job::recent(&Job) -> &[Attempt];
    fn Job::last_success(&Job) -> Option<&Attempt>;
    fn Jobs::get(&Jobs, &Namespace, &str) -> Option<&Arc<Job>>;
    iterator Jobs::iter(&Jobs) -> (&Namespace, &Name, &Job);
    iterator Jobs::list(&Jobs, &Filter, Option<&Key>) -> (Key, Arc<Job>);
    fn Record::texts(Record) -> StoredTexts;
    fn Record::is_held(Record) -> bool;
    fn Record::is_pinned(Record) -> bool;
    fn Record::cooldown_cause(Record) -> Option<&EndReason>;
    fn Record::last_end(Record) -> Option<&End>;
    fn Record::view(Record) -> LeaseView;
    iterator Records::all(&Records) -> Record;
    fn Records::list(&Records, fn(StoredTexts) -> bool, Option<&Key>, usize) -> Vec<LeaseView>;
    fn Records::count(&Records, fn(StoredTexts) -> bool) -> u64;
    fn Settings::release_cooldown_max(&Settings, &Namespace) -> Ttl;
    fn StoredTexts::to_key(&StoredTexts) -> Key;
    fn StoredTexts::to_holder(&StoredTexts) -> Holder;
    fn Table::jobs(&Table) -> &Jobs;
    fn Table::keyspace(&Table, &Namespace) -> keys::KeyspaceView;
    iterator Table::keyspaces(&Table) -> (&Namespace, keys::KeyspaceView);
    fn Table::read_keys(&Table, &keys::Txn) -> Result<keys::TxnResponse, keys::KeyError>;
    fn Table::txn_response(&Table, &keys::Txn, keys::Decided) -> Result<keys::TxnResponse, keys::KeyError>;
    fn Table::etcd_lease(&Table, &Namespace, i64) -> Option<GrantView>;
    fn Table::etcd_leases(&Table, &Namespace) -> Vec<i64>;
    fn Table::ended_seq(&Table, &Key, &Holder, Instance) -> Option<Seq>;
    fn Table::visit_non_ascii(&Table, &mut JournalCursor, fn(StoredTexts));
    fn Table::records(&Table) -> Records;
    fn Table::list_within(&Table, &Filter, Option<&Key>, usize, usize) -> Option<Vec<LeaseView>>;
    fn Table::count_within(&Table, &Filter, usize) -> Option<u64>;
    fn is_under(&str, &str) -> bool;
    fn patience_for(Ttl) -> Ttl;
    fn slot_number(&str) -> Option<u32>;
}

traits! {
    Attempt, Report: [Clone + Debug + Eq + Shared];
    AttemptEnd, AttemptOutcome: [Copy + Debug + Eq + Shared];
    Job, Jobs: [Clone + Debug + Default + Eq + Shared];
    JournalCursor: [Clone + Debug + Default + Shared];
    Record, StoredTexts: [Copy + Debug + Shared];
    Records: [Debug + Shared];
}
