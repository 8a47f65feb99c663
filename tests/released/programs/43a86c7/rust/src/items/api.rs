//! The public items of `tenure_client::api`.

use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::fmt::Debug;
use std::fmt::Display;
use std::hash::Hash;

use tenure_client::api::wire;
use tenure_client::api::{
    ADDRESS_DEFAULT, Acquire, Call, CallerIdentity, Cancel, ChangeMembers, ChangeNamespaces, ChangeTokens,
    Check, Checked, Claim, ClientFrame, ClusterStatus, Code, Cooldown, Count, Counted, CreateToken,
    DiskUsage, End, EndOf, Ending, Ends, ErrorBody, Event, EventEnding, EventGrant, EventPin, EventToken,
    EventValue, Events, Extend, Free, Get, GetQueue, Going, Grant, GrantAge, HealthReason, Held, Hello,
    History, JUJU_INSTANCE, JujuNamespace, Kind, LatencyHistogram, Lease, LeaseQueue, List, Member,
    MemberChange, MemberReport, MemberStatus, Members, NAMESPACE_DEFAULT, NamespaceChange, NamespaceUsage,
    NamespaceView, Namespaces, NamespacesInUse, PORT_DEFAULT, Page, Pin, Pinned, Problem, Push, QueuedWaiter,
    Release, Released, Reply, Revoke, ServerFrame, Severity, Span, Stale, Step, TokenChange, TokenView,
    Tokens, Transfer, Unpin, VERSION, Wait, Watch, Watching, Welcome, What, YamlText, is_model_uuid,
    juju_uuid,
};

use super::{Json, Shared};

constants! {
    ADDRESS_DEFAULT: &str;
    Code::ALL: &[Code];
    JUJU_INSTANCE: u64;
    JujuNamespace::ALL: [JujuNamespace; 2];
    NAMESPACE_DEFAULT: &str;
    PORT_DEFAULT: u16;
    VERSION: u32;
}

exact_structs! {
    Acquire { namespace: String, name: String, holder: String, instance: Option<u64>, seq: Option<u64>,
        ttl_ms: Option<u64>, value: Option<String>, timeout_ms: Option<u64> }
    CallerIdentity { principal: String, role: String, namespace: Option<String>, lease: Option<String>,
        authentication: String }
    Cancel { id: u64 }
    ChangeMembers { change: Option<MemberChange>, stale: bool, deadline_ms: Option<u64> }
    ChangeNamespaces { change: Option<NamespaceChange>, deadline_ms: Option<u64> }
    ChangeTokens { change: Option<TokenChange>, deadline_ms: Option<u64> }
    Check { namespace: String, name: String, token: u64 }
    Checked { token: u64, holder: String, remaining_ms: u64, revision: u64 }
    Claim { namespace: String, name: String, holder: String, instance: Option<u64>, seq: Option<u64>, ttl_ms:
        Option<u64>, value: Option<String>, deadline_ms: Option<u64> }
    ClientFrame { id: u64, call: Call }
    ClusterStatus { cluster: String, store: String, member: u64, leader: Option<u64>, health: Severity,
        reasons: Vec<HealthReason>, held: u64, waiters: Option<u64>, latency_bounds_ms: Vec<f64>, members:
        Vec<MemberStatus> }
    Cooldown { admitted: Option<String>, remaining_ms: u64 }
    Count { namespace: Option<String>, prefix: Option<String>, holder: Option<String>, stale: bool }
    Counted { held: u64, revision: u64, stale: Option<Stale> }
    CreateToken { id: String, hash: String, principal: String, role: String, namespace: Option<String>, lease:
        Option<String>, valid_for_ms: Option<u64>, claims_per_second: Option<u32> }
    DiskUsage { free_bytes: u64, size_bytes: u64, log_bytes: u64, snapshot_bytes: u64 }
    End { token: u64, holder: String, why: String, reason: Option<String>, ago_ms: u64, remained_ms: u64 }
    EndOf { namespace: String, name: String, end: End }
    Ending { token: u64, remaining_ms: u64 }
    Ends { ends: Vec<EndOf>, revision: u64 }
    ErrorBody { error: Problem }
    Event { revision: u64, namespace: String, name: String, what: What }
    EventEnding { token: u64, reason: String, heir: Option<String> }
    EventGrant { token: u64, holder: String, confirmed: bool, value: Option<String> }
    EventPin { entity: String }
    EventToken { token: u64 }
    EventValue { token: u64, value: String }
    Events { id: u64, events: Vec<Event> }
    Extend { namespace: String, name: String, token: u64, instance: Option<u64>, ttl_ms: Option<u64>,
        deadline_ms: Option<u64> }
    Free { revision: u64 }
    Get { namespace: String, name: String, stale: bool }
    GetQueue { namespace: String, name: String, limit: Option<u64> }
    Going { why: String, reconnect_after_ms: u64 }
    Grant { namespace: String, name: String, token: u64, ttl_ms: u64, hold_ms: u64, extend_after_ms: u64,
        confirmed: bool }
    GrantAge { token: u64, held_for_ms: u64, exact: bool }
    HealthReason { code: String, severity: Severity, message: String }
    Held { holder: String, token: u64, ttl_ms: u64, remaining_ms: u64, confirmed: bool, ending:
        Option<String>, ending_heir: Option<String>, value: Option<String> }
    Hello { version: u32, agent: String }
    History { namespace: String, name: Option<String>, limit: Option<u64> }
    LatencyHistogram { count: u64, sum_ms: u64, buckets: Vec<u64> }
    Lease { namespace: String, name: String, held: Option<Held>, cooldown: Option<Cooldown>, pins:
        Vec<Pinned>, last_end: Option<End>, revision: u64, stale: Option<Stale> }
    LeaseQueue { waiters: Vec<QueuedWaiter>, total: u64, grant: Option<GrantAge> }
    List { namespace: Option<String>, prefix: Option<String>, holder: Option<String>, limit: Option<u64>,
        after: Option<String>, stale: bool }
    Member { id: u64, address: String, voter: bool, leads: bool, draining: bool, lacks: Option<u64>,
        heard_ago_ms: Option<u64> }
    MemberReport { version: String, uptime_ms: u64, leads: bool, term: u64, applied: u64, held: u64, waiters:
        u64, sessions: u64, connections: u64, connections_limit: u64, memory_bytes: Option<u64>, cpu_ms:
        Option<u64>, disk: Option<DiskUsage>, certificate_expires_in_ms: Option<i64>, token_expires_in_ms:
        Option<i64>, audit_lines_lost: u64, grants: u64, ends: BTreeMap<String, u64>, rejections:
        BTreeMap<String, u64>, latency: BTreeMap<String, LatencyHistogram> }
    MemberStatus { id: u64, address: String, role: String, draining: bool, lag_entries: Option<u64>, health:
        Severity, reasons: Vec<HealthReason>, report: Option<MemberReport> }
    Members { members: Vec<Member>, cluster: String, removed: Vec<u64>, peer_ca: Vec<String>, stale:
        Option<Stale> }
    NamespaceChange { namespace: String, from_defaults: bool, ttl_ms_min: Option<u64>, ttl_ms_max:
        Option<u64>, cooldown_ms: Option<u64>, leases_max: Option<u64>, history_max: Option<u32> }
    NamespaceUsage { namespace: String, held: u64 }
    NamespaceView { namespace: String, ttl_ms_min: u64, ttl_ms_max: u64, cooldown_ms: u64, leases_max: u64,
        history_max: u32 }
    Namespaces { namespaces: Vec<NamespaceView> }
    NamespacesInUse { namespaces: Vec<NamespaceUsage> }
    Page { leases: Vec<Lease>, next: Option<String>, revision: u64, stale: Option<Stale> }
    Pin { namespace: String, name: String, entity: String, why: String, deadline_ms: Option<u64> }
    Pinned { entity: String, why: String }
    Problem { code: Code, message: String, field: Option<String>, holder: Option<String>, token: Option<u64>,
        remaining_ms: Option<u64>, by_you: Option<bool>, end: Option<Box<End>>, retry_after_ms: Option<u64>,
        revision: Option<u64> }
    QueuedWaiter { holder: String, connected: bool }
    Release { namespace: String, name: String, token: u64, instance: Option<u64>, deadline_ms: Option<u64> }
    Released { token: u64 }
    Revoke { namespace: String, name: String, token: u64, why: String, now: bool, heir: Option<String>,
        heir_ttl_ms: Option<u64>, deadline_ms: Option<u64> }
    ServerFrame { id: Option<u64>, reply: Option<Reply>, push: Option<Push> }
    Span { 0: u64 }
    Stale { member: u64, heard_ago_ms: Option<u64> }
    TokenView { id: String, principal: String, role: String, namespace: Option<String>, lease: Option<String>,
        expires_in_ms: Option<u64>, revoked: bool, claims_per_second: Option<u32> }
    Tokens { tokens: Vec<TokenView> }
    Transfer { namespace: String, name: String, token: u64, instance: u64, to: String, force: bool, ttl_ms:
        Option<u64>, deadline_ms: Option<u64> }
    Unpin { namespace: String, name: String, entity: String, deadline_ms: Option<u64> }
    Wait { namespace: String, name: String, after: Option<u64>, timeout_ms: Option<u64> }
    Watch { namespace: String, name: Option<String>, prefix: Option<String>, after: Option<u64> }
    Watching { revision: u64 }
    Welcome { version: u32, server: String, cluster: String, member: u64 }
    YamlText { 0: &str }
}

exact_enums! {
    Call { Hello(Hello), Claim(Claim), Extend(Extend), Release(Release), Acquire(Acquire), Transfer(Transfer),
        Revoke(Revoke), Pin(Pin), Unpin(Unpin), Wait(Wait), Watch(Watch), Get(Get), List(List), Count(Count),
        History(History), Check(Check), Members(ChangeMembers), Tokens(ChangeTokens),
        Namespaces(ChangeNamespaces), Cancel(Cancel), Bulk(Vec<Step>) }
    Code { Held, Cooldown, Queued, StaleToken, Lost, Ending, NotYours, Full, Version, Conflict, NotWaiting,
        Members, StillHeld, Unauthenticated, Forbidden, BadRequest, BadName, BadTtl, TooLarge, NotFound,
        IndexAhead, Compacted, Overloaded, Late, Behind, NoLeader, Draining, Stopping, DiskFull, DiskStalled,
        Unknown }
    JujuNamespace { ApplicationLeadership, SingularController }
    Kind { Refused, Usage, Unavailable, Unknown }
    MemberChange { Add { id: u64, address: String }, Promote { ids: Vec<u64> }, Remove { ids: Vec<u64> },
        Replace { old: u64, new: u64 }, SetAddress { id: u64, address: String }, Drain { id: u64, end: bool },
        TransferLeadership { to: Option<u64> } }
    Push { Going(Going), Events(Events), Unreadable(Problem) }
    Reply { Welcome(Welcome), Granted(Grant), Released(Released), Ending(Ending), Free(Free), Page(Page),
        Counted(Counted), Watching(Watching), Ends(Ends), Members(Members), Tokens(Tokens),
        Namespaces(Namespaces), Checked(Checked), Error(Problem), Lease(Box<Lease>), Bulk(Vec<Reply>), Done,
        Cancelled }
    Severity { Ok, Unknown, Warning, Critical }
    Step { Claim(Claim), Extend(Extend), Release(Release) }
    TokenChange { Create(CreateToken), Revoke { id: String }, Forget { id: String } }
    What { Granted(EventGrant), Confirmed(EventToken), Valued(EventValue), Ended(End), Ending(EventEnding),
        Pinned(EventPin), Unpinned(EventPin) }
}

functions! {
    fn Call::has_effect(&Call) -> bool;
    fn Code::as_str(Code) -> &'static str;
    fn Code::kind(Code) -> Kind;
    fn Code::status(Code) -> u16;
    fn JujuNamespace::parse(&str) -> Option<JujuNamespace>;
    fn JujuNamespace::as_str(JujuNamespace) -> &'static str;
    fn JujuNamespace::of_model(JujuNamespace, &str) -> String;
    fn JujuNamespace::read(&str) -> Option<(JujuNamespace, &str)>;
    fn Problem::new(Code, &str) -> Problem;
    fn Problem::new(Code, String) -> Problem;
    fn Problem::in_field(Problem, &str) -> Problem;
    fn Problem::in_field(Problem, String) -> Problem;
    fn Problem::retry_after_ms(Problem, u64) -> Problem;
    fn ServerFrame::reply(u64, Reply) -> ServerFrame;
    fn ServerFrame::push(Push) -> ServerFrame;
    fn Severity::as_str(Severity) -> &'static str;
    fn is_model_uuid(&str) -> bool;
    fn juju_uuid(u128) -> String;
}

traits! {
    Acquire: [Clone + Debug + Eq + Json + Default + Into<wire::Acquire> + TryFrom<wire::Acquire> + Shared];
    Call: [Clone + Debug + Eq + Json + Into<wire::Call> + TryFrom<wire::Call> + Shared];
    CallerIdentity, ChangeMembers, ChangeNamespaces, ChangeTokens, Check, Count, CreateToken, DiskUsage, Get,
        GetQueue, GrantAge, HealthReason, History, LatencyHistogram, LeaseQueue, List, MemberReport,
        MemberStatus, NamespaceChange, NamespaceUsage, NamespacesInUse, Pin, QueuedWaiter, Revoke, Unpin,
        Wait, Watch: [Clone + Debug + Default + Eq + Json + Shared];
    Cancel, Checked, Cooldown, Counted, End, EndOf, Ending, Ends, ErrorBody, Event, EventEnding, EventGrant,
        EventPin, EventToken, EventValue, Events, Free, Going, Member, MemberChange, Members, NamespaceView,
        Namespaces, Pinned, Push, Released, TokenChange, TokenView, Tokens, Watching, What: [Clone + Debug +
        Eq + Json + Shared];
    Claim, Transfer: [Clone + Default + Eq + Json + Debug + Shared];
    ClientFrame: [Clone + Debug + Eq + Json + TryFrom<wire::ClientFrame> + Into<wire::ClientFrame> + Shared];
    ClusterStatus: [Clone + Debug + Default + PartialEq + Json + Shared];
    Code: [Copy + Debug + Eq + Hash + Json + Display + Shared];
    Extend: [Clone + Debug + Eq + Json + Default + Into<wire::Extend> + TryFrom<wire::Extend> + Shared];
    Grant: [Clone + Debug + Eq + Json + Into<wire::Grant> + From<wire::Grant> + Shared];
    Held: [Clone + Debug + Eq + Json + Into<wire::Held> + From<wire::Held> + Shared];
    Hello: [Clone + Debug + Eq + Json + Into<wire::Hello> + TryFrom<wire::Hello> + Shared];
    JujuNamespace: [Copy + Debug + Ord + Shared];
    Kind: [Copy + Debug + Eq + Shared];
    Lease: [Clone + Debug + Eq + Json + Into<wire::Lease> + From<wire::Lease> + Shared];
    Page: [Clone + Debug + Eq + Json + Into<wire::Page> + From<wire::Page> + Shared];
    Problem: [Clone + Eq + Json + StdError + Shared];
    Release: [Clone + Debug + Eq + Json + Default + Into<wire::Release> + TryFrom<wire::Release> + Shared];
    Reply: [Clone + Debug + Eq + Json + Into<wire::Reply> + TryFrom<wire::Reply> + Shared];
    ServerFrame: [Clone + Debug + Eq + Json + TryFrom<wire::ServerFrame> + Into<wire::ServerFrame> + Shared];
    Severity: [Copy + Debug + Default + Ord + Json + Shared];
    Span, YamlText<'_>: [Copy + Debug + Display + Shared];
    Stale: [Copy + Debug + Eq + Json + Shared];
    Step: [Clone + Debug + Eq + Json + Into<wire::Step> + TryFrom<wire::Step> + Shared];
    Welcome: [Clone + Debug + Eq + Json + Into<wire::Welcome> + From<wire::Welcome> + Shared];
}
