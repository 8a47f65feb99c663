//! The public items of `tenure_client::api::wire`.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::error::Error as StdError;
use std::fmt::Debug;
use std::fmt::Display;
use std::hash::Hash;

use tenure_client::api::wire::{
    Acquire, AnyClaim, Blocked, Call, CallerIdentity, Cancel, ChangeMembers, ChangeNamespaces, ChangeTokens,
    Check, Checked, Claim, ClaimAll, ClientFrame, ClusterStatus, Code, Cooldown, Count, Counted, CreateToken,
    DiskUsage, End, EndOf, Ending, Ends, ErrorBody, Event, EventEnding, EventGrant, EventPin, EventToken,
    EventValue, Events, Extend, Free, Get, GetQueue, Going, Grant, GrantAge, Grants, HealthReason, Held,
    Hello, History, Kind, LOCKS_CLUSTER_VERSION, LatencyHistogram, Lease, LeaseQueue, List, Member,
    MemberChange, MemberReport, MemberStatus, Members, NAMESPACE_DEFAULT, NamespaceChange, NamespaceUsage,
    NamespaceView, Namespaces, NamespacesInUse, NewerMessage, Page, Pin, Pinned, Problem, Push, QueuedWaiter,
    Release, Released, Reply, Revoke, ServerFrame, Severity, Span, Stale, Step, TokenChange, TokenView,
    Tokens, Transfer, Unpin, Upgrade, Upgraded, VERSION, Wait, Watch, Watching, Welcome, What,
};

use super::{Json, Shared};

constants! {
    Code::ALL: &[Code];
    LOCKS_CLUSTER_VERSION: u32;
    NAMESPACE_DEFAULT: &str;
    VERSION: u32;
}

growing_structs! {
    Acquire { namespace: String, name: String, slots: Option<u32>, holder: String, instance: Option<u64>, seq:
        Option<u64>, ttl_ms: Option<u64>, value: Option<String>, timeout_ms: Option<u64> }
    Blocked { name: String, problem: Problem }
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
    ClaimAll { namespace: String, names: Vec<String>, holder: String, instance: Option<u64>, seq: Option<u64>,
        ttl_ms: Option<u64>, value: Option<String>, deadline_ms: Option<u64> }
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
    Extend { namespace: String, name: String, token: u64, instance: Option<u64>, ttl_ms: Option<u64>, value:
        Option<String>, deadline_ms: Option<u64> }
    Free { revision: u64 }
    Get { namespace: String, name: String, stale: bool }
    GetQueue { namespace: String, name: String, limit: Option<u64> }
    Going { why: String, reconnect_after_ms: u64 }
    Grant { namespace: String, name: String, slot: Option<u32>, token: u64, ttl_ms: u64, hold_ms: u64,
        extend_after_ms: u64, confirmed: bool }
    GrantAge { token: u64, held_for_ms: u64, exact: bool }
    Grants { grants: Vec<Grant> }
    HealthReason { code: String, severity: Severity, message: String }
    Held { holder: String, token: u64, ttl_ms: u64, held_for_ms: Option<u64>, remaining_ms: u64, confirmed:
        bool, ending: Option<String>, ending_heir: Option<String>, value: Option<String> }
    Hello { version: u32, agent: String, needs: Option<u32> }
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
    Release { namespace: String, name: String, token: u64, instance: Option<u64>, cooldown_ms: Option<u64>,
        deadline_ms: Option<u64> }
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
    Upgrade { to: Option<u32>, deadline_ms: Option<u64> }
    Upgraded { cluster_version: u32 }
    Wait { namespace: String, name: String, after: Option<u64>, timeout_ms: Option<u64> }
    Watch { namespace: String, name: Option<String>, prefix: Option<String>, after: Option<u64> }
    Watching { revision: u64 }
    Welcome { version: u32, server: String, cluster: String, predecessors: Vec<String>, member: u64,
        cluster_version: Option<u32>, cluster_version_max: Option<u32> }
}

growing_enums! {
    AnyClaim { One(Claim), All(ClaimAll) }
    Call { Hello(Hello), Claim(Claim), ClaimAll(ClaimAll), Extend(Extend), Release(Release), Acquire(Acquire),
        Transfer(Transfer), Revoke(Revoke), Pin(Pin), Unpin(Unpin), Wait(Wait), Watch(Watch), Get(Get),
        List(List), Count(Count), History(History), Check(Check), Members(ChangeMembers),
        Tokens(ChangeTokens), Namespaces(ChangeNamespaces), Upgrade(Upgrade), Bulk(Vec<Step>), Cancel(Cancel)
        }
    Code { Held, Cooldown, Queued, StaleToken, Lost, Ending, NotYours, Full, Version, Conflict, NotWaiting,
        Members, StillHeld, Unauthenticated, Forbidden, BadRequest, BadName, BadTtl, TooLarge, NotFound,
        IndexAhead, Compacted, Overloaded, Late, Behind, NoLeader, Draining, Stopping, DiskFull, DiskStalled,
        Unknown }
    Kind { Refused, Usage, Unavailable, Unknown }
    MemberChange { Add { id: u64, address: String }, Promote { ids: Vec<u64> }, Remove { ids: Vec<u64> },
        Replace { old: u64, new: u64 }, SetAddress { id: u64, address: String }, Drain { id: u64, end: bool },
        TransferLeadership { to: Option<u64> } }
    Push { Going(Going), Events(Events), Unreadable(Problem) }
    Reply { Welcome(Welcome), Granted(Grant), Grants(Vec<Grant>), Released(Released), Ending(Ending), Done,
        Free(Free), Lease(Box<Lease>), Page(Page), Counted(Counted), Watching(Watching), Ends(Ends),
        Members(Members), Tokens(Tokens), Namespaces(Namespaces), Upgraded(Upgraded), Checked(Checked),
        Bulk(Vec<Reply>), Cancelled, Error(Problem), Blocked(Blocked) }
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
    fn Problem::new(Code, &str) -> Problem;
    fn Problem::new(Code, String) -> Problem;
    fn Problem::in_field(Problem, &str) -> Problem;
    fn Problem::in_field(Problem, String) -> Problem;
    fn Problem::retry_after_ms(Problem, u64) -> Problem;
    fn Reply::problem(&Reply) -> Option<&Problem>;
    fn ServerFrame::reply(u64, Reply) -> ServerFrame;
    fn ServerFrame::push(Push) -> ServerFrame;
    fn Severity::as_str(Severity) -> &'static str;
}

traits! {
    Acquire, Claim, ClaimAll, Extend, Release, Transfer: [Clone + Default + Eq + Json + Debug + Shared];
    AnyClaim, Blocked, Cancel, Checked, ClientFrame, Cooldown, Counted, End, EndOf, Ending, Ends, ErrorBody,
        Event, EventEnding, EventGrant, EventPin, EventToken, EventValue, Events, Free, Going, Member,
        MemberChange, Members, NamespaceView, Namespaces, Pinned, Push, Released, Reply, ServerFrame, Step,
        TokenChange, TokenView, Tokens, Watching, What: [Clone + Debug + Eq + Json + Shared];
    Call: [Clone + Debug + Eq + Json + From<AnyClaim> + Shared];
    CallerIdentity, ChangeMembers, ChangeNamespaces, ChangeTokens, Check, Count, CreateToken, DiskUsage, Get,
        GetQueue, Grant, GrantAge, Grants, HealthReason, Held, Hello, History, LatencyHistogram, Lease,
        LeaseQueue, List, MemberReport, MemberStatus, NamespaceChange, NamespaceUsage, NamespacesInUse, Page,
        Pin, QueuedWaiter, Revoke, Unpin, Upgrade, Upgraded, Wait, Watch, Welcome: [Clone + Debug + Default +
        Eq + Json + Shared];
    ClusterStatus: [Clone + Debug + Default + PartialEq + Json + Shared];
    Code: [Copy + Debug + Eq + Hash + Json + Display + Shared];
    Kind: [Copy + Debug + Eq + Shared];
    NewerMessage: [Copy + Eq + StdError + From<Infallible> + Shared];
    Problem: [Clone + Eq + Json + StdError + Shared];
    Severity: [Copy + Debug + Default + Ord + Json + Shared];
    Span: [Copy + Debug + Display + Shared];
    Stale: [Copy + Debug + Eq + Json + Shared];
}
