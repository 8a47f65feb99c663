//! The version 0.1.0 definitions of messages that have since gained fields or variants.
//!
//! Programs build these structs with literals and match these enums exhaustively, so a new field or
//! variant would break them. Each type converts to and from its namesake in [`crate::wire`], and
//! has that type's JSON. `envelopes` and `binary` do the same for version 0.1.3.

#[macro_use]
mod macros;

pub mod binary;
pub(crate) mod credentials;
pub(crate) mod envelopes;

use std::convert::Infallible;

use crate::debug::debug_without_instance;
use crate::{
    Cancel, ChangeMembers, ChangeTokens, Check, Checked, Claim, Cooldown, Count, Counted, End, Ending, Ends,
    Free, Get, GrantAge, History, List, Members, Pin, Pinned, Problem, Push, Released, Revoke, Stale, Tokens,
    Transfer, Unpin, Wait, Watch, Watching,
};

mod current {
    pub(super) use super::envelopes::*;
    pub(super) use crate::{call::*, frame::*, inspect::*, namespaces::*, reply::*, tokens::*};
}

/// A message uses a field or variant that a released type lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is newer than this type: use the type of the same name in api::wire or api::calls")]
pub struct NewerMessage(&'static str);

impl From<Infallible> for NewerMessage {
    fn from(never: Infallible) -> NewerMessage {
        match never {}
    }
}

frozen_request! {
    #[derive(Debug)]
    Hello { version: u32, agent: String } lacks needs
}

frozen_request! {
    #[derive(Default)]
    Extend {
        namespace: String, name: String, token: u64, instance: Option<u64>, ttl_ms: Option<u64>,
        deadline_ms: Option<u64>
    } lacks value, patience_ms
}

frozen_request! {
    #[derive(Default)]
    Release {
        namespace: String, name: String, token: u64, instance: Option<u64>, deadline_ms: Option<u64>
    } lacks cooldown_ms
}

frozen_request! {
    #[derive(Default)]
    Acquire {
        namespace: String, name: String, holder: String, instance: Option<u64>, seq: Option<u64>,
        ttl_ms: Option<u64>, value: Option<String>, timeout_ms: Option<u64>
    } lacks slots, standby, direct
}

debug_without_instance! {
    Extend { namespace, name, token, ttl_ms, deadline_ms }
    Release { namespace, name, token, deadline_ms }
    Acquire { namespace, name, holder, seq, ttl_ms, value, timeout_ms }
}

frozen_response! {
    Welcome {
        version: u32, server: String, cluster: String, member: u64
    } lacks predecessors, cluster_version, cluster_version_max, holder
}

frozen_response! {
    Grant {
        namespace: String, name: String, token: u64, ttl_ms: u64, hold_ms: u64, extend_after_ms: u64,
        confirmed: bool
    } lacks slot
}

frozen_response! {
    Held {
        holder: String, token: u64, ttl_ms: u64, remaining_ms: u64, confirmed: bool,
        ending: Option<String>, ending_heir: Option<String>, value: Option<String>
    } lacks held_for_ms
}

frozen_response! {
    Lease {
        namespace: String, name: String, held: Option<Held> => optional, cooldown: Option<Cooldown>,
        pins: Vec<Pinned>, last_end: Option<End>, revision: u64, stale: Option<Stale>
    } lacks release_cooldown_ms_max, keys
}

frozen_request! {
    #[derive(Debug, Default)]
    NamespaceChange {
        namespace: String, from_defaults: bool, ttl_ms_min: Option<u64>, ttl_ms_max: Option<u64>,
        cooldown_ms: Option<u64>, leases_max: Option<u64>, history_max: Option<u32>
    } lacks release_cooldown_ms_max
}

frozen_struct! {
    #[derive(Debug, Default)]
    ChangeNamespaces { change: Option<NamespaceChange> => optional, deadline_ms: Option<u64> }
}

impl TryFrom<current::ChangeNamespaces> for ChangeNamespaces {
    type Error = NewerMessage;

    fn try_from(call: current::ChangeNamespaces) -> Result<ChangeNamespaces, NewerMessage> {
        let change = call.change.map(NamespaceChange::try_from).transpose()?;
        Ok(ChangeNamespaces { change, deadline_ms: call.deadline_ms })
    }
}

frozen_response! {
    NamespaceView {
        namespace: String, ttl_ms_min: u64, ttl_ms_max: u64, cooldown_ms: u64, leases_max: u64,
        history_max: u32
    } lacks release_cooldown_ms_max
}

frozen_response! {
    Namespaces { namespaces: Vec<NamespaceView> => each }
}

frozen_response! {
    Page { leases: Vec<Lease> => each, next: Option<String>, revision: u64, stale: Option<Stale> }
}

frozen_response! {
    #[derive(Default)]
    QueuedWaiter { holder: String, connected: bool } lacks waited_ms, exact
}

frozen_response! {
    #[derive(Default)]
    LeaseQueue { waiters: Vec<QueuedWaiter> => each, total: u64, grant: Option<GrantAge> } lacks pool
}

frozen_enum! {
    Step { Claim(Claim), Extend(Extend), Release(Release);; }
}

frozen_enum! {
    Call {
        Hello(Hello), Claim(Claim), Extend(Extend), Release(Release), Acquire(Acquire), Transfer(Transfer),
        Revoke(Revoke), Pin(Pin), Unpin(Unpin), Wait(Wait), Watch(Watch), Get(Get), List(List), Count(Count),
        History(History), Check(Check), Members(ChangeMembers), Tokens(ChangeTokens),
        Namespaces(ChangeNamespaces), Cancel(Cancel);
        Bulk(Vec<Step>) => each | try_each;
    } lacks {
        current::Call::ClaimAll(_) => Err(NewerMessage("names")),
        current::Call::Queue(_) => Err(NewerMessage("queue")),
        current::Call::Queues(_) => Err(NewerMessage("queues")),
        current::Call::Search(_) => Err(NewerMessage("search")),
        current::Call::Report(_) => Err(NewerMessage("report")),
        current::Call::Schedule(_) => Err(NewerMessage("schedule")),
        current::Call::Jobs(_) => Err(NewerMessage("jobs")),
        current::Call::ForgetJob(_) => Err(NewerMessage("forget_job")),
        current::Call::Upgrade(_) => Err(NewerMessage("upgrade")),
    }
}

frozen_enum! {
    Reply {
        Welcome(Welcome), Granted(Grant), Released(Released), Ending(Ending), Free(Free), Page(Page),
        Counted(Counted), Watching(Watching), Ends(Ends), Members(Members), Tokens(Tokens),
        Namespaces(Namespaces), Checked(Checked), Error(Problem);
        Lease(Box<Lease>) => boxed | try_boxed, Bulk(Vec<Reply>) => each | try_each;
        Done, Cancelled
    } lacks {
        current::Reply::Blocked(blocked) => Ok(Reply::Error(blocked.problem)),
        current::Reply::Grants(_) => Err(NewerMessage("grants")),
        current::Reply::Queue(_) => Err(NewerMessage("queue")),
        current::Reply::Queues(_) => Err(NewerMessage("queues")),
        current::Reply::Rows(_) => Err(NewerMessage("rows")),
        current::Reply::Schedule(_) => Err(NewerMessage("schedule")),
        current::Reply::Jobs(_) => Err(NewerMessage("jobs")),
        current::Reply::Upgraded(_) => Err(NewerMessage("upgraded")),
    }
}

frozen_frames!();

fn optional<A, B: From<A>>(message: Option<A>) -> Option<B> {
    message.map(B::from)
}

fn each<A, B: From<A>>(messages: Vec<A>) -> Vec<B> {
    messages.into_iter().map(B::from).collect()
}

fn try_each<A, B: TryFrom<A>>(messages: Vec<A>) -> Result<Vec<B>, B::Error> {
    messages.into_iter().map(B::try_from).collect()
}

#[allow(clippy::boxed_local, reason = "the variant contains a box")]
fn boxed<A, B: From<A>>(message: Box<A>) -> Box<B> {
    Box::new(B::from(*message))
}

fn try_boxed<A, B: From<A>>(message: Box<A>) -> Result<Box<B>, Infallible> {
    Ok(boxed(message))
}
