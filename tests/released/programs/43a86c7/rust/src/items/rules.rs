//! The public items of `tenure_client::api::rules`.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::fmt::Debug;
use std::fmt::Display;
use std::hash::Hash;
use std::sync::Arc;

use tenure_client::api::rules::{
    ACQUIRES_MAX, Applied, BACKUP_ROLE_SINCE, BATCH_BYTES_SEAL, BATCH_COMMANDS_MAX, Batch, BatchResult,
    CLAIM_NAMES_MAX, CLAIMS_WAIT_MAX, CLAMP, CLUSTER_VERSION_KNOWN, CONFIRM_MAX, CONFIRM_MIN,
    CONNECTIONS_MAX, CONNECTIONS_PRESSED_A_SECOND, COOLDOWN_MAX, CREDENTIALS_MAX, CREDENTIALS_SINCE, Change,
    Claim, ClaimAll, Command, CooldownView, Credential, CredentialId, DEADLINE_DEFAULT, DEADLINE_MAX,
    DecodeError, End, EndReason, Entity, EscapedText, Event, EventKind, FRAME_BYTES_MAX, FRAME_DEPTH_MAX,
    FRAME_OPERATIONS_MAX, Filter, Frozen, FrozenTable, Full, GrantInfo, GrantNext, GrantOf, GrantOwner,
    GrantView, Granted, HANDSHAKES_MAX, HANDSHAKES_OF_SOURCE_MAX, HISTORY_MAX, Heir, Holder, Instance,
    InvalidName, JOIN_TOKEN_LIFE_DEFAULT, JOIN_TOKEN_LIFE_MAX, JUJU_CALLS_MAX, JUJU_FRAME_BYTES_MAX,
    JUJU_ITEMS_MAX, Key, LEASE_JSON_BYTES_MAX, LEASES_APPS_MAX, LEASES_MAX_DEFAULT, LOCKS_SINCE, LeaseView,
    NAME_BYTES_MAX, NAMESPACE_BYTES_MAX, NAMESPACES_MAX, Name, Namespace, NamespaceSettings, Outcome,
    PAGE_BYTES_MAX, PAGE_LEASES_DEFAULT, PAGE_LEASES_MAX, PINS_MAX, POOL_SLOTS_MAX, QUEUE_MAX, Quoted,
    READS_MAX, READS_PRESSED_MAX, RELEASE_COOLDOWN_MAX, REPLY_BYTES_MAX, RETRY_AFTER_MAX, RETRY_AFTER_MIN,
    RHO_PER_MILLE, Reason, Recovery, Refusal, Request, Resource, Revision, RevokeWhen, Role,
    SESSION_CALLS_MAX, SESSION_READS_MAX, SESSION_STEPS_MAX, SESSION_WAITS_MAX, SESSION_WATCHES_MAX,
    SHOWN_CHARS_MAX, SLOTS_MAX, SWEEP_MAX, SecretHash, Seq, Settings, Shown, Succeed, Successor, TTL_DEFAULT,
    TTL_MAX, TTL_MIN, TTL_MIN_DEFAULT, Table, Time, Token, Ttl, VALUE_BYTES_MAX, Value, WAIT_DEFAULT,
    WAIT_MAX, WAITS_MAX, WATCHES_MAX, WHY_BYTES_MAX, What, Why, is_hidden, surely_around, surely_within,
};

use super::Shared;

constants! {
    ACQUIRES_MAX: usize;
    BACKUP_ROLE_SINCE: u32;
    BATCH_BYTES_SEAL: usize;
    BATCH_COMMANDS_MAX: usize;
    CLAIMS_WAIT_MAX: Ttl;
    CLAIM_NAMES_MAX: usize;
    CLAMP: Ttl;
    CLUSTER_VERSION_KNOWN: u32;
    CONFIRM_MAX: Ttl;
    CONFIRM_MIN: Ttl;
    CONNECTIONS_MAX: usize;
    CONNECTIONS_PRESSED_A_SECOND: u32;
    COOLDOWN_MAX: Ttl;
    CREDENTIALS_MAX: usize;
    CREDENTIALS_SINCE: u32;
    DEADLINE_DEFAULT: Ttl;
    DEADLINE_MAX: Ttl;
    FRAME_BYTES_MAX: usize;
    FRAME_DEPTH_MAX: usize;
    FRAME_OPERATIONS_MAX: usize;
    HANDSHAKES_MAX: usize;
    HANDSHAKES_OF_SOURCE_MAX: usize;
    HISTORY_MAX: usize;
    JOIN_TOKEN_LIFE_DEFAULT: Ttl;
    JOIN_TOKEN_LIFE_MAX: Ttl;
    JUJU_CALLS_MAX: usize;
    JUJU_FRAME_BYTES_MAX: usize;
    JUJU_ITEMS_MAX: usize;
    LEASES_APPS_MAX: usize;
    LEASES_MAX_DEFAULT: u64;
    LEASE_JSON_BYTES_MAX: usize;
    LOCKS_SINCE: u32;
    NAMESPACES_MAX: usize;
    NAMESPACE_BYTES_MAX: usize;
    NAME_BYTES_MAX: usize;
    PAGE_BYTES_MAX: usize;
    PAGE_LEASES_DEFAULT: usize;
    PAGE_LEASES_MAX: usize;
    PINS_MAX: usize;
    POOL_SLOTS_MAX: u32;
    QUEUE_MAX: usize;
    READS_MAX: usize;
    READS_PRESSED_MAX: usize;
    RELEASE_COOLDOWN_MAX: Ttl;
    REPLY_BYTES_MAX: usize;
    RETRY_AFTER_MAX: Ttl;
    RETRY_AFTER_MIN: Ttl;
    RHO_PER_MILLE: u64;
    Role::ALL: [Role; 6];
    SESSION_CALLS_MAX: usize;
    SESSION_READS_MAX: usize;
    SESSION_STEPS_MAX: usize;
    SESSION_WAITS_MAX: usize;
    SESSION_WATCHES_MAX: usize;
    SHOWN_CHARS_MAX: usize;
    SLOTS_MAX: u32;
    SWEEP_MAX: u32;
    TTL_DEFAULT: Ttl;
    TTL_MAX: Ttl;
    TTL_MIN: Ttl;
    TTL_MIN_DEFAULT: Ttl;
    Time::ZERO: Time;
    Ttl::ZERO: Ttl;
    VALUE_BYTES_MAX: usize;
    WAITS_MAX: usize;
    WAIT_DEFAULT: Ttl;
    WAIT_MAX: Ttl;
    WATCHES_MAX: usize;
    WHY_BYTES_MAX: usize;
}

aliases! {
    Applied = BatchResult;
    Frozen = FrozenTable;
    Full = Resource;
    GrantOf<'_> = GrantOwner<'_>;
    Granted = GrantInfo;
    Heir = Successor;
    Shown<'_> = EscapedText<'_>;
    Succeed = GrantNext;
    What = EventKind;
    Why = EndReason;
}

growing_structs! {
    Batch { term: u64, stamp: Time, sweep: u32, requests: Vec<Request> }
    BatchResult { outcomes: Vec<Outcome>, events: Vec<Event>, freed: Vec<Key> }
    Claim { key: Key, holder: Holder, instance: Instance, seq: Seq, ttl: Ttl, value: Option<Value> }
    CooldownView { until: Time, admitted: Option<Holder>, why: EndReason }
    Credential { hash: SecretHash, principal: Holder, role: Role, namespace: Option<Namespace>, lease:
        Option<Name>, audience: u128, expires: Option<u64>, revoked: bool, claims_per_second: Option<u32> }
    CredentialId { 0: u64 }
    DecodeError { what: &'static str, offset: usize, newer: Option<(u8, u8)> }
    End { token: Token, holder: Holder, instance: Instance, seq: Seq, why: EndReason, at: Time, remained: Ttl
        }
    EscapedText { 0: &str }
    Event { revision: Revision, what: EventKind }
    Filter { namespace: Option<Namespace>, prefix: Option<String>, holder: Option<Holder>, other_holders:
        Vec<Holder> }
    GrantInfo { token: Token, ttl: Ttl, deadline: Time, confirmed: bool }
    GrantNext { key: Key, to: Successor }
    GrantOwner { namespace: &Namespace, name: &str, instance: Instance }
    GrantView { holder: Holder, instance: Instance, seq: Seq, token: Token, ttl: Ttl, deadline: Time, since:
        Option<Time>, confirmed: bool, ending: Option<Reason>, heir: Option<Holder>, value: Option<Value> }
    Instance { 0: u64 }
    Key { namespace: Namespace, name: Name }
    LeaseView { key: Key, grant: Option<GrantView>, cooldown: Option<CooldownView>, pins: Vec<(Entity,
        Reason)>, last_end: Option<End> }
    NamespaceSettings { ttl_min: Ttl, ttl_max: Ttl, cooldown: Ttl, leases_max: u64, history_max: u32 }
    Quoted { 0: &str }
    Request { not_after: Option<Time>, command: Command }
    Revision { 0: u64 }
    SecretHash { 0: [u8; 32] }
    Seq { 0: u64 }
    Settings { version: u64, cluster_version: u32, namespaces: BTreeMap<Namespace, NamespaceSettings>,
        credentials: Arc<BTreeMap<CredentialId, Credential>> }
    Successor { holder: Holder, instance: Instance, ttl: Ttl, confirm: Ttl }
}

growing_enums! {
    Change { ClusterVersion(u32), Namespace(Namespace, Option<NamespaceSettings>), Credential(CredentialId,
        Option<Credential>) }
    Command { Claim(Claim), ClaimAll(ClaimAll), GrantNext(GrantNext), Extend { token: Token, ttl: Ttl },
        ExtendWithValue { token: Token, ttl: Ttl, value: Value }, Release { token: Token },
        ReleaseWithCooldown { token: Token, cooldown: Ttl }, Transfer { token: Token, to: Successor }, Revoke
        { token: Token, why: Reason, when: RevokeWhen, heir: Option<Successor> }, Pin { key: Key, entity:
        Entity, why: Reason }, Unpin { key: Key, entity: Entity }, Set { version: u64, changes: Vec<Change> },
        Initialize { cluster_version: u32 } }
    EndReason { Expired, Unconfirmed, Released, Transferred, Revoked(Reason), Restored }
    EventKind { Granted { key: Key, holder: Holder, token: Token, confirmed: bool, value: Option<Value> },
        Confirmed { key: Key, token: Token }, Valued { key: Key, token: Token, value: Value }, Ended { key:
        Key, end: End }, Ending { key: Key, token: Token, why: Reason, heir: Option<Holder> }, Pinned { key:
        Key, entity: Entity }, Unpinned { key: Key, entity: Entity }, Settings { version: u64 } }
    InvalidName { Empty, TooLong { bytes: usize, limit: usize }, Forbidden { offset: usize, character: char },
        Surrounded { offset: usize }, Dots { offset: usize, segment: &'static str } }
    Outcome { Granted(GrantInfo), GrantedAll(Vec<GrantInfo>), Extended(GrantInfo), Released { token: Token },
        Ending { token: Token, deadline: Time }, Done, Set { version: u64 }, Refused(Refusal) }
    Recovery { Restore, SoleSurvivor, DiscardGrants }
    Refusal { Held { holder: Holder, token: Token, remaining: Ttl, by_you: bool }, Cooldown { holder:
        Option<Holder>, remaining: Ttl }, Done { remaining: Ttl, end: Box<End> }, OneOf { name: Name, refusal:
        Box<Refusal> }, ClusterVersion { needed: u32, current: u32 }, StaleToken { current: Token }, Lost {
        end: Option<End> }, NeverGiven { newest: Option<Token> }, Ending { deadline: Time }, Late, Retry, Ttl
        { ttl: Ttl, min: Ttl, max: Ttl }, Full { what: Resource, limit: u64 }, Version { current: u64 },
        Settings(String) }
    Resource { Leases, Pins, Namespaces }
    RevokeWhen { AtDeadline, Now }
    Role { Unit, AppAdmin, Reader, Operator, Auditor, Backup }
}

functions! {
    fn Batch::encode(&Batch, &mut Vec<u8>);
    fn Batch::decode(&[u8]) -> Result<Batch, DecodeError>;
    fn ClaimAll::new(Vec<Claim>) -> Option<ClaimAll>;
    fn ClaimAll::claims(&ClaimAll) -> &[Claim];
    fn Command::token(&Command) -> Option<Token>;
    fn Command::claims(&Command) -> &[Claim];
    fn Command::since(&Command) -> u32;
    fn DecodeError::damaged(&'static str, usize) -> DecodeError;
    fn Entity::parse(&str) -> Result<Entity, InvalidName>;
    fn Entity::as_str(&Entity) -> &str;
    fn Event::encode(&Event, &mut Vec<u8>);
    fn Event::decode(&[u8]) -> Result<Event, DecodeError>;
    fn Event::encoded_key(&[u8]) -> Option<(&str, &str)>;
    fn EventKind::key(&EventKind) -> Option<&Key>;
    iterator FrozenTable::sections(&FrozenTable) -> Vec<u8>;
    fn GrantOwner::is_of(&GrantOwner<'_>, &Key) -> bool;
    fn Holder::parse(&str) -> Result<Holder, InvalidName>;
    fn Holder::as_str(&Holder) -> &str;
    fn Key::pool_slot(&Key, u32) -> Option<Key>;
    fn Key::pool(&Key) -> Option<(Key, u32)>;
    fn Name::parse(&str) -> Result<Name, InvalidName>;
    fn Name::as_str(&Name) -> &str;
    fn Namespace::parse(&str) -> Result<Namespace, InvalidName>;
    fn Namespace::as_str(&Namespace) -> &str;
    fn NamespaceSettings::check_ttl(&NamespaceSettings, Ttl) -> Result<(), Refusal>;
    fn Outcome::encode(&Outcome, &mut Vec<u8>);
    fn Outcome::decode(&[u8]) -> Result<Outcome, DecodeError>;
    fn Reason::parse(&str) -> Result<Reason, InvalidName>;
    fn Reason::as_str(&Reason) -> &str;
    fn Request::encode(&Request, &mut Vec<u8>);
    fn Request::decode(&[u8]) -> Result<Request, DecodeError>;
    fn Role::as_str(Role) -> &'static str;
    fn Role::parse(&str) -> Option<Role>;
    fn Role::needs_namespace(Role) -> bool;
    fn Role::since(Role) -> u32;
    iterator Settings::predecessors(&Settings) -> u128;
    fn Settings::of(&Settings, &Namespace) -> NamespaceSettings;
    fn Settings::require(&Settings, u32) -> Result<(), Refusal>;
    fn Table::check(&Table) -> Result<(), String>;
    fn Table::whose(&Table, Token) -> Option<GrantOwner<'_>>;
    fn Table::next_deadline(&mut Table) -> Option<Time>;
    fn Table::upcoming_deadline(&mut Table) -> Option<Time>;
    fn Table::sweep_ahead(&Table, Time, u32) -> Vec<Option<Key>>;
    fn Table::follow(&mut Table, u128, Recovery);
    fn Table::held_pool_slot(&Table, &Claim, u32) -> Option<(u32, GrantView)>;
    fn Table::recover(&mut Table, u32, Recovery) -> BatchResult;
    fn Table::begin_term(&mut Table, u32, bool);
    fn Table::readdress(&mut Table, u128, Recovery);
    fn Table::refusal(&Table, Time, &Command) -> Option<Refusal>;
    fn Table::is_open(&Table, Time, &Key) -> bool;
    fn Table::done(&Table, &Key) -> Option<Refusal>;
    fn Table::thaw(std::iter::Empty<Result<Vec<u8>, DecodeError>>) -> Result<Table, DecodeError>;
    fn Table::freeze(&Table) -> FrozenTable;
    fn Table::new(u32) -> Table;
    fn Table::apply(&mut Table, u64, &Batch) -> BatchResult;
    fn Table::warm(&Table, std::iter::Empty<&Command>);
    fn Table::now(&Table) -> Time;
    fn Table::revision(&Table) -> Revision;
    fn Table::next_token(&Table) -> Token;
    fn Table::newest_token(&Table) -> Option<Token>;
    fn Table::unclaimable(&Table) -> u64;
    fn Table::settings(&Table) -> &Settings;
    fn Table::needs_ticks(&Table) -> bool;
    fn Table::get(&Table, &Key) -> Option<LeaseView>;
    fn Table::keys(&Table, fn(&str) -> bool) -> Vec<Key>;
    fn Table::is_free(&Table, &Key) -> bool;
    fn Table::grant(&Table, Token) -> Option<(Key, GrantView)>;
    fn Table::grant_owner(&Table, Token) -> Option<GrantOwner<'_>>;
    fn Table::list(&Table, &Filter, Option<&Key>, usize) -> Vec<LeaseView>;
    fn Table::count(&Table, &Filter) -> u64;
    iterator Table::held_by_namespace(&Table) -> (&Namespace, u64);
    fn Table::history(&Table, &Namespace, Option<&Name>, usize) -> Vec<(Key, End)>;
    fn Time::from_nanos(u64) -> Time;
    fn Time::as_nanos(Time) -> u64;
    fn Time::after(Time, Ttl) -> Time;
    fn Time::until(Time, Time) -> Ttl;
    fn Token::from_u64(u64) -> Token;
    fn Token::epoch(Token) -> u32;
    fn Token::as_u64(Token) -> u64;
    fn Ttl::from_millis(u64) -> Ttl;
    fn Ttl::from_nanos(u64) -> Ttl;
    fn Ttl::as_nanos(Ttl) -> u64;
    fn Ttl::as_millis(Ttl) -> u64;
    fn Value::parse(&str) -> Result<Value, InvalidName>;
    fn Value::as_str(&Value) -> &str;
    fn is_hidden(char) -> bool;
    fn surely_around(Ttl) -> Ttl;
    fn surely_within(Ttl) -> Ttl;
}

traits! {
    Batch, Change, Claim, ClaimAll, Command, CooldownView, Credential, End, EndReason, Event, EventKind,
        GrantNext, GrantView, LeaseView, Outcome, Refusal, Request, Successor: [Clone + Debug + Eq + Shared];
    BatchResult, Filter, Settings: [Clone + Debug + Default + Eq + Shared];
    CredentialId, Role: [Copy + Debug + Ord + Hash + Display + Shared];
    DecodeError, InvalidName: [Clone + Eq + StdError + Shared];
    Entity, Holder, Name, Namespace, Reason, Value: [Clone + Debug + Ord + Hash + Borrow<str> + Display +
        Shared];
    EscapedText<'_>, Quoted<'_>: [Copy + Debug + Display + Shared];
    FrozenTable: [Debug + Shared];
    GrantInfo, GrantOwner<'_>, Recovery, Resource, RevokeWhen: [Copy + Debug + Eq + Shared];
    Instance: [Copy + Default + Ord + Hash + Debug + Shared];
    Key: [Clone + Ord + Hash + Display + Debug + Shared];
    NamespaceSettings: [Copy + Debug + Eq + Default + Shared];
    Revision, Seq: [Copy + Debug + Default + Ord + Hash + Shared];
    SecretHash: [Copy + Eq + Debug + Shared];
    Table: [Debug + Default + Shared];
    Time, Token, Ttl: [Copy + Debug + Default + Ord + Hash + Display + Shared];
}
