//! The frames of a session WebSocket. Each text frame contains one JSON object.

mod decode;

use serde::{Deserialize, Serialize};

use crate::call::{Acquire, Claim, Extend, Pin, Release, Revoke, Transfer, Unpin};
use crate::claim_all::{AnyClaim, Blocked, ClaimAll};
use crate::inspect::{Contention, GetQueue, LeaseQueue, ListQueues};
use crate::jobs::{ForgetJob, JobPage, ListJobs, Report};
use crate::namespaces::{ChangeNamespaces, Namespaces};
use crate::read::{Check, Count, Get, History, List, Wait, Watch};
use crate::reply::{Checked, Counted, Ending, Ends, Free, Grant, Lease, Page, Released, Watching, Welcome};
use crate::schedule::{GetSchedule, SchedulePlan};
use crate::search::{Search, SearchPage};
use crate::tokens::{ChangeTokens, Tokens};
use crate::upgrade::{Upgrade, Upgraded};
use crate::{ChangeMembers, Events, Members, Problem};

/// A frame from the client: a call and its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ClientFrame {
    /// An id that the client chooses. The reply repeats it.
    pub id: u64,
    /// The request.
    pub call: Call,
}

/// A request on a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case", from = "decode::CallJson")]
pub enum Call {
    /// Identifies the client program and its API version. Optional; answered by `welcome`.
    Hello(Hello),
    /// Answered by `granted`.
    Claim(Claim),
    /// Answered by `grants`.
    #[serde(rename = "claim")]
    ClaimAll(ClaimAll),
    /// Answered by `granted`.
    Extend(Extend),
    /// Answered by `released`.
    Release(Release),
    /// Answered by `granted` when the waiter gets the lease.
    Acquire(Acquire),
    /// Answered by `released`, which names the grant that ended.
    Transfer(Transfer),
    /// Answered by `ending`, or with `now` by `released`.
    Revoke(Revoke),
    /// Answered by `done`.
    Pin(Pin),
    /// Answered by `done`.
    Unpin(Unpin),
    /// Answered by `free` when the lease is free.
    Wait(Wait),
    /// Answered by `watching`, followed by `events` pushes with this call's id. The watch ends when
    /// the client cancels it, or with a second reply, which is an error.
    Watch(Watch),
    /// Answered by `lease`.
    Get(Get),
    /// Answered by `page`.
    List(List),
    /// Answered by `counted`.
    Count(Count),
    /// Answered by `ends`.
    History(History),
    /// Answered by `queue`.
    Queue(GetQueue),
    /// Answered by `queues`.
    Queues(ListQueues),
    /// Answered by `rows`.
    Search(Search),
    /// Answered by `done`.
    Report(Report),
    /// Answered by `jobs`.
    Jobs(ListJobs),
    /// Answered by `schedule`.
    Schedule(GetSchedule),
    /// Answered by `done`.
    ForgetJob(ForgetJob),
    /// Answered by `checked`. Refused with `stale_token` or `lost` if the token does not belong to
    /// the current grant.
    Check(Check),
    /// Answered by `members`.
    Members(ChangeMembers),
    /// Answered by `tokens`.
    Tokens(ChangeTokens),
    /// Answered by `namespaces`.
    Namespaces(ChangeNamespaces),
    /// Answered by `upgraded`.
    Upgrade(Upgrade),
    /// Up to 10,000 steps in one frame. Answered by `bulk`, with one outcome per step, in order.
    Bulk(Vec<Step>),
    /// Cancels a wait, an acquire or a watch. Answered by `cancelled`; the cancelled call gets no
    /// further reply, unless it is a direct acquire.
    Cancel(Cancel),
}

impl Call {
    /// Whether the call can change state. If such a call gets no reply, its outcome is unknown.
    pub fn has_effect(&self) -> bool {
        match self {
            Call::Claim(_)
            | Call::ClaimAll(_)
            | Call::Extend(_)
            | Call::Release(_)
            | Call::Acquire(_)
            | Call::Transfer(_)
            | Call::Revoke(_)
            | Call::Pin(_)
            | Call::Unpin(_)
            | Call::Report(_)
            | Call::ForgetJob(_)
            | Call::Upgrade(_)
            | Call::Bulk(_) => true,
            Call::Members(members) => members.change.is_some(),
            Call::Tokens(tokens) => tokens.change.is_some(),
            Call::Namespaces(namespaces) => namespaces.change.is_some(),
            Call::Hello(_)
            | Call::Wait(_)
            | Call::Watch(_)
            | Call::Get(_)
            | Call::List(_)
            | Call::Count(_)
            | Call::History(_)
            | Call::Queue(_)
            | Call::Queues(_)
            | Call::Search(_)
            | Call::Jobs(_)
            | Call::Schedule(_)
            | Call::Check(_)
            | Call::Cancel(_) => false,
        }
    }
}

impl From<AnyClaim> for Call {
    fn from(claim: AnyClaim) -> Call {
        match claim {
            AnyClaim::One(claim) => Call::Claim(claim),
            AnyClaim::All(claim) => Call::ClaimAll(claim),
        }
    }
}

/// One step of a bulk call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// A claim.
    Claim(Claim),
    /// An extend.
    Extend(Extend),
    /// A release.
    Release(Release),
}

/// The client's greeting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Hello {
    /// The API version that the client uses.
    pub version: u32,
    /// The client's program and version, for the server's log.
    pub agent: String,
    /// The cluster version that the client needs. A cluster below it refuses with `version`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<u32>,
}

/// Cancel a wait, an acquire or a watch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Cancel {
    /// The id of the call to cancel.
    pub id: u64,
}

/// A frame from the server: a reply with its call's id, or a push.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ServerFrame {
    /// Which call this answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// The answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<Reply>,
    /// A notification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push: Option<Push>,
}

impl ServerFrame {
    /// The frame that answers call `id`.
    pub fn reply(id: u64, reply: Reply) -> ServerFrame {
        ServerFrame { id: Some(id), reply: Some(reply), push: None }
    }

    /// The frame for a notification.
    pub fn push(push: Push) -> ServerFrame {
        ServerFrame { id: None, reply: None, push: Some(push) }
    }
}

/// A response on a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case", from = "decode::ReplyJson")]
pub enum Reply {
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
    /// The reply to pin, unpin, report and forget_job.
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
    /// The reply to any call: an error.
    Error(Problem),
    /// The reply to a claim of several leases: an error that one of them causes.
    // `skip_deserializing` only omits the variant from the OpenAPI schema, where `error` covers it.
    #[serde(rename = "error", skip_deserializing)]
    Blocked(Blocked),
}

impl Reply {
    /// The error, if the call failed.
    pub fn problem(&self) -> Option<&Problem> {
        match self {
            Reply::Error(problem) | Reply::Blocked(Blocked { problem, .. }) => Some(problem),
            _ => None,
        }
    }
}

/// A notification from the server that is not a reply to a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Push {
    /// The server is about to close this session, or asks the client to move. Connect to another
    /// member, or reconnect after the session has closed.
    Going(Going),
    /// Events of a watch, in order.
    Events(Events),
    /// The server could not parse a frame, so it does not know the call's id. The frame had no
    /// effect.
    Unreadable(Problem),
}

/// Why and when a session should move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Going {
    /// The reason.
    pub why: String,
    /// How long to wait before reconnecting, in milliseconds. The server adds jitter.
    pub reconnect_after_ms: u64,
}
