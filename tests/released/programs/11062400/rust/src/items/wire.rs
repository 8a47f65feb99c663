//! The new public items of `tenure_client::api::wire`.

use std::collections::BTreeMap;
use std::fmt::Debug;

use tenure_client::api;
use tenure_client::api::wire::{
    Acquire, Call, CallerIdentity, ChangeNamespaces, ChangeTokens, ClientFrame, ClusterStatus, Contention,
    CounterSample, CreateToken, Extend, Folder, ForgetJob, GetQueue, Grant, Held, HeldSlot, Hello,
    JOBS_CLUSTER_VERSION, JobAttempt, JobPage, JobView, LatencyHistogram, Lease, LeaseKeys, LeaseQueue,
    ListJobs, ListQueues, MemberSamples, MemberTiming, NamespaceChange, NamespaceView, Namespaces, Overview,
    PATIENCE_OFFER_HEADER, Page, PoolQueue, QueueSummary, QueuedWaiter, RecentStatus, Release, Reply, Report,
    RoundTrip, Search, SearchPage, SearchRow, ServerFrame, Stale, Step, TokenChange, TokenView, Tokens,
    Welcome,
};

use super::Json;
use super::Shared;

constants! {
    JOBS_CLUSTER_VERSION: u32;
    PATIENCE_OFFER_HEADER: &str;
}

growing_structs! {
    CallerIdentity { leases: Option<Vec<String>> }
    Contention { queues: Vec<QueueSummary>, total: u64, truncated: bool }
    CounterSample { ago_ms: u64, uptime_ms: u64, grants: u64, ends: BTreeMap<String, u64>, rejections:
        BTreeMap<String, u64>, latency: BTreeMap<String, LatencyHistogram> }
    CreateToken { leases: Option<Vec<String>> }
    Extend { patience_ms: Option<u64> }
    Folder { leases: u64, held: u64, pool: bool }
    ForgetJob { namespace: String, name: String, deadline_ms: Option<u64> }
    HeldSlot { slot: u32, holder: String, token: u64 }
    JobAttempt { occurrence: String, holder: String, token: u64, started_at_ms: u64, ran_ms: Option<u64>,
        state: String, exit_code: Option<u8> }
    JobPage { jobs: Vec<JobView>, next: Option<String>, now_ms: u64 }
    JobView { namespace: String, name: String, attempts: Vec<JobAttempt>, last_success: Option<JobAttempt> }
    Lease { release_cooldown_ms_max: Option<u64>, keys: Option<LeaseKeys> }
    LeaseKeys { count: u64, first: Vec<String> }
    LeaseQueue { pool: Option<PoolQueue> }
    ListJobs { namespace: Option<String>, name: Option<String>, prefix: Option<String>, limit: Option<u64>,
        after: Option<String>, attempts: Option<u64> }
    ListQueues { namespace: Option<String>, prefix: Option<String>, limit: Option<u64> }
    MemberSamples { id: u64, samples: Vec<CounterSample> }
    MemberTiming { member: u64, round_trips: Vec<RoundTrip>, database_round_trip_ms: Option<u64>, write_ms:
        u64, election_timeout_ms: u64, stall_timeout_ms: u64 }
    NamespaceChange { release_cooldown_ms_max: Option<u64> }
    NamespaceView { release_cooldown_ms_max: Option<u64> }
    Overview { status: ClusterStatus, timing: Vec<MemberTiming> }
    PoolQueue { slots: Option<u32>, held: Vec<HeldSlot>, waiters: Vec<QueuedWaiter>, total: u64 }
    QueueSummary { namespace: String, name: String, slots: Option<u32>, held: u64, holder: Option<String>,
        waiters: u64, first: QueuedWaiter }
    QueuedWaiter { waited_ms: Option<u64>, exact: Option<bool> }
    RecentStatus { members: Vec<MemberSamples> }
    Report { namespace: String, name: String, token: u64, instance: Option<u64>, occurrence: String,
        started_at_ms: u64, ran_ms: Option<u64>, outcome: Option<String>, exit_code: Option<u8>, deadline_ms:
        Option<u64> }
    RoundTrip { member: u64, round_trip_ms: u64 }
    Search { namespace: Option<String>, prefix: Option<String>, text: Option<String>, holder: Option<String>,
        state: Option<String>, tree: bool, markers: bool, limit: Option<u64>, after: Option<String>, stale:
        bool }
    SearchPage { rows: Vec<SearchRow>, matches: u64, next: Option<String>, revision: u64, stale: Option<Stale>
        }
    SearchRow { namespace: String, name: String, lease: Option<Lease>, folder: Option<Folder> }
    TokenView { leases: Option<Vec<String>> }
    Welcome { holder: Option<String> }
}

growing_enums! {
    Call { Queue(GetQueue), Queues(ListQueues), Search(Search), Report(Report), Jobs(ListJobs),
        ForgetJob(ForgetJob) }
    Reply { Queue(LeaseQueue), Queues(Contention), Rows(SearchPage), Jobs(JobPage) }
}

traits! {
    Acquire: [From<api::Acquire>];
    Call: [From<api::Call>];
    CallerIdentity: [From<api::CallerIdentity>];
    ChangeNamespaces: [From<api::ChangeNamespaces>];
    ChangeTokens: [From<api::ChangeTokens>];
    ClientFrame: [From<api::ClientFrame>];
    Contention, CounterSample, Folder, ForgetJob, HeldSlot, JobAttempt, JobPage, JobView, LeaseKeys, ListJobs,
        ListQueues, MemberSamples, MemberTiming, PoolQueue, QueueSummary, RecentStatus, Report, RoundTrip,
        Search, SearchPage, SearchRow: [Clone + Debug + Default + Eq + Json + Shared];
    CreateToken: [From<api::CreateToken>];
    Extend: [From<api::Extend>];
    Grant: [From<api::Grant>];
    Held: [From<api::Held>];
    Hello: [From<api::Hello>];
    Lease: [From<api::Lease>];
    LeaseQueue: [From<api::LeaseQueue>];
    NamespaceChange: [From<api::NamespaceChange>];
    NamespaceView: [From<api::NamespaceView>];
    Namespaces: [From<api::Namespaces>];
    Overview: [Clone + Debug + Default + PartialEq + Json + Shared];
    Page: [From<api::Page>];
    QueuedWaiter: [From<api::QueuedWaiter>];
    Release: [From<api::Release>];
    Reply: [From<api::Reply>];
    ServerFrame: [From<api::ServerFrame>];
    Step: [From<api::Step>];
    TokenChange: [From<api::TokenChange>];
    TokenView: [From<api::TokenView>];
    Tokens: [From<api::Tokens>];
    Welcome: [From<api::Welcome>];
}
