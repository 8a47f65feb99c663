//! The calls and replies, and the frames that carry them. [`crate::wire`] has most payloads.

#[macro_use]
mod macros;

pub mod binary;
mod frames;
mod job_records;
mod plans;
mod shards;
mod stuck;

pub use frames::{ClientFrame, ServerFrame};
pub use job_records::*;
pub use plans::*;
use serde::{Deserialize, Serialize};
pub use shards::*;
pub use stuck::*;

pub use crate::runs::*;
pub use crate::subscriptions::*;

use crate::{
    call::*, claim_all::*, frame::*, inspect::*, jobs::*, members::*, namespaces::*, problem::*, read::*,
    reply::*, schedule::*, search::*, tokens::*,
};

// Tag(request) -> replies, effect [kind], the request's field for its deadline;
// A call without a kind is simple: the server starts it in one step. See `Composite` for the others.
calls! {
    /// Identifies the client program and its API version. Optional; answered by `welcome`.
    Hello(Hello) -> Welcome, read;
    /// Answered by `granted`.
    Claim(Claim) [skip] -> Granted, write, deadline_ms;
    /// Answered by `grants`.
    #[serde(rename = "claim")]
    ClaimAll(ClaimAll) [skip] -> Grants, write, deadline_ms;
    /// Answered by `granted`.
    Extend(Extend) -> Granted, write, deadline_ms;
    /// Answered by `released`.
    Release(Release) -> Released, write, deadline_ms;
    /// Answered by `granted` when the waiter gets the lease.
    Acquire(Acquire) -> Granted, write;
    /// Answered by `released`, which names the grant that ended.
    Transfer(Transfer) -> Released, write, deadline_ms;
    /// Answered by `ending`, or with `now` by `released`.
    Revoke(Revoke) -> Ending | Released, write, deadline_ms;
    /// Answered by `done`.
    Pin(Pin) -> Done, write, deadline_ms;
    /// Answered by `done`.
    Unpin(Unpin) -> Done, write, deadline_ms;
    /// Answered by `free` when the lease is free.
    Wait(Wait) -> Free, read;
    /// Answered by `watching`, followed by `events` pushes with this call's id. The watch ends when
    /// the client cancels it, or with a second reply, which is an error.
    Watch(Watch) -> Watching, read;
    /// Answered by `lease`.
    Get(Get) -> Lease, read;
    /// Answered by `page`.
    List(List) -> Page, read;
    /// Answered by `counted`.
    Count(Count) -> Counted, read;
    /// Answered by `ends`.
    History(History) -> Ends, read;
    /// Answered by `queue`.
    Queue(GetQueue) -> Queue, read [composite];
    /// Answered by `queues`.
    Queues(ListQueues) -> Queues, read [composite];
    /// Answered by `rows`.
    Search(Search) -> Rows, read;
    /// Answered by `done`.
    Report(Report) -> Done, write, deadline_ms;
    /// Answered by `jobs`.
    Jobs(ListJobs) -> Jobs, read;
    /// Answered by `schedule`.
    Schedule(GetSchedule) -> Schedule, read [composite];
    /// Answered by `done`.
    ForgetJob(ForgetJob) -> Done, write [composite], deadline_ms;
    /// Answered by `checked`. Refused with `stale_token` or `lost` if the token does not belong to
    /// the current grant.
    Check(Check) -> Checked, read;
    /// Answered by `members`.
    Members(ChangeMembers) -> Members, write_if_change, deadline_ms;
    /// Answered by `tokens`.
    Tokens(ChangeTokens) -> Tokens, write_if_change [composite_if_read], deadline_ms;
    /// Answered by `namespaces`.
    Namespaces(ChangeNamespaces) -> Namespaces, write_if_change, deadline_ms;
    /// Answered by `upgraded`.
    Upgrade(Upgrade) -> Upgraded, write, deadline_ms;
    /// Answered by `done`.
    ResumeGrants(ResumeGrants) -> Done, write, deadline_ms;
    /// Up to 10,000 steps in one frame. Answered by `bulk`, with one outcome per step, in order.
    Bulk(Vec<Step>) -> Bulk, write;
    /// Cancels a wait, an acquire, a watch or a subscription. Answered by `cancelled`; the cancelled call gets no
    /// further reply, unless it is a direct acquire.
    Cancel(Cancel) -> Cancelled, read;
    /// The successor of `schedule`. Answered by `plan`.
    Plan(Box<GetPlan>) -> Plan, read [composite];
    /// Answered by `verdict`.
    MayStart(Box<GetPlan>) -> Verdict, read [composite];
    /// Answered by `done`.
    RegisterJob(RegisterJob) -> Done, write, deadline_ms;
    /// The successor of `report`. Answered by `done`.
    ReportAttempt(ReportAttempt) -> Done, write, deadline_ms;
    /// The successor of `jobs`. Answered by `job_records`.
    JobRecords(ListJobs) -> JobRecords, read;
    /// Answered by `requested`.
    RunJob(RunJob) -> Requested, write [composite], deadline_ms;
    /// Answered by `done`.
    PauseJob(PauseJob) -> Done, write [composite], deadline_ms;
    /// Answered by `shards`.
    Shards(GetShards) -> Shards, read [composite];
    /// Answered by `done`. It changes no lease, and needs no leader.
    Stuck(ReportStuck) -> Done, read;
    /// Answered by `subscribed`, followed by `hints` pushes with this call's id. It ends like a watch.
    Subscribe(Subscribe) -> Subscribed, read;
    /// Answered by `joined`.
    JoinJobs(JoinJobs) -> Joined, read [composite];
    /// Answered by `started`.
    Start(Box<StartRun>) -> Started, write [composite], deadline_ms;
    /// Answered by `done`.
    Finish(Box<FinishRun>) -> Done, write, deadline_ms;
}

replies! {
    /// The reply to hello.
    Welcome(Welcome),
    /// The reply to claim, acquire and extend.
    Granted(Grant),
    /// The reply to a claim of several leases, in the order of its `names`.
    Grants(Vec<Grant>),
    /// The reply to release, transfer, and revoke with `now`: the grant has ended.
    Released(Released),
    /// The reply to revoke: the grant ends at its deadline.
    Ending(Ending),
    /// The reply to a change that has no result.
    Done,
    /// The reply to wait.
    Free(Free),
    /// The reply to get.
    Lease(Box<Lease>),
    /// The reply to list.
    Page(Page),
    /// The reply to count.
    Counted(Counted),
    /// The reply to watch.
    Watching(Watching),
    /// The reply to history.
    Ends(Ends),
    /// The reply to queue.
    Queue(LeaseQueue),
    /// The reply to queues.
    Queues(Contention),
    /// The reply to search.
    Rows(SearchPage),
    /// The reply to jobs.
    Jobs(JobPage),
    /// The reply to schedule.
    Schedule(SchedulePlan),
    /// The reply to members.
    Members(Members),
    /// The reply to tokens: the tokens after the change.
    Tokens(Tokens),
    /// The reply to namespaces: the settings after the change.
    Namespaces(Namespaces),
    /// The reply to upgrade.
    Upgraded(Upgraded),
    /// The reply to check: the token belongs to the current grant.
    Checked(Checked),
    /// The reply to bulk: one outcome per step, in order.
    #[cfg_attr(feature = "openapi", schema(no_recursion))]
    Bulk(Vec<Reply>),
    /// The reply to cancel.
    Cancelled,
    /// The reply to plan.
    Plan(Plan),
    /// The reply to may_start.
    Verdict(StartVerdict),
    /// The reply to job_records.
    JobRecords(JobRecordPage),
    /// The reply to run_job.
    Requested(RequestedRun),
    /// The reply to shards.
    Shards(ShardAdvice),
    /// The reply to subscribe.
    Subscribed(Subscribed),
    /// The reply to join_jobs.
    Joined(JoinedJobs),
    /// The reply to start.
    Started(Box<Started>),
}

impl From<AnyClaim> for Call {
    fn from(claim: AnyClaim) -> Call {
        match claim {
            AnyClaim::One(claim) => Call::Claim(claim),
            AnyClaim::All(claim) => Call::ClaimAll(claim),
        }
    }
}

impl Reply {
    /// The error, if the call failed.
    pub fn problem(&self) -> Option<&Problem> {
        match self {
            Reply::Error(problem) | Reply::Blocked(Blocked { problem, .. }) => Some(problem),
            _ => None,
        }
    }

    /// The reply without its tag, as in the body of an HTTP response.
    pub fn payload(&self) -> impl Serialize {
        Payload(self)
    }
}

struct Payload<'a>(&'a Reply);

#[derive(Deserialize)]
struct ErrorJson {
    name: Option<String>,
    #[serde(flatten)]
    problem: Problem,
}

fn error_reply(ErrorJson { name, problem }: ErrorJson) -> Reply {
    match name {
        Some(name) => Reply::Blocked(Blocked { name, problem }),
        None => Reply::Error(problem),
    }
}
