//! The calls, replies and frames of version 0.1.3, which [`crate::wire`] exports.

#![allow(unreachable_patterns, reason = "the wildcards are for later variants")]

use super::{NewerMessage, each, optional, try_each};
use crate::calls as current;
use crate::{
    call::*, claim_all::*, frame::*, inspect::*, jobs::*, members::*, namespaces::*, problem::*, read::*,
    reply::*, schedule::*, search::*, tokens::*, upgrade::*,
};

frozen_enum! {
    Call {
        Hello(Hello), Claim(Claim), ClaimAll(ClaimAll), Extend(Extend), Release(Release), Acquire(Acquire),
        Transfer(Transfer), Revoke(Revoke), Pin(Pin), Unpin(Unpin), Wait(Wait), Watch(Watch), Get(Get),
        List(List), Count(Count), History(History), Queue(GetQueue), Queues(ListQueues), Search(Search),
        Report(Report), Jobs(ListJobs), Schedule(GetSchedule), ForgetJob(ForgetJob), Check(Check),
        Members(ChangeMembers), Tokens(ChangeTokens), Namespaces(ChangeNamespaces), Upgrade(Upgrade),
        Bulk(Vec<Step>), Cancel(Cancel);;
    } lacks {
        _ => Err(NewerMessage("call")),
    }
}

frozen_enum! {
    Reply {
        Welcome(Welcome), Granted(Grant), Grants(Vec<Grant>), Released(Released), Ending(Ending),
        Free(Free), Lease(Box<Lease>), Page(Page), Counted(Counted), Watching(Watching), Ends(Ends),
        Queue(LeaseQueue), Queues(Contention), Rows(SearchPage), Jobs(JobPage), Schedule(SchedulePlan),
        Members(Members), Tokens(Tokens), Namespaces(Namespaces), Upgraded(Upgraded), Checked(Checked),
        Error(Problem), Blocked(Blocked);
        Bulk(Vec<Reply>) => each | try_each;
        Done, Cancelled
    } lacks {
        _ => Err(NewerMessage("reply")),
    }
}

frozen_frames!();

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
}
