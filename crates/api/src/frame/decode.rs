//! Decodes calls and replies. The tags `claim` and `error` each stand for two variants, which
//! serde cannot derive. So it decodes an enum with one variant for each tag, and `From` converts
//! that.

use super::*;

/// Defines the enum of tags. A tag becomes the variant of the same name, unless `=>` names a
/// function that chooses the variant.
macro_rules! tags {
    ($json:ident for $enum:ident { $($tag:ident($body:ty) $(=> $choose:path)?),*; $($unit:ident),* }) => {
        #[derive(Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub(super) enum $json { $($tag($body),)* $($unit,)* }

        impl From<$json> for $enum {
            #[inline]
            fn from(json: $json) -> $enum {
                match json {
                    $($json::$tag(body) => tags!(@first $($choose,)? $enum::$tag)(body),)*
                    $($json::$unit => $enum::$unit,)*
                }
            }
        }
    };
    (@first $function:path $(, $unused:path)?) => { $function };
}

tags! {
    CallJson for Call {
        Hello(Hello), Claim(AnyClaim) => Call::from, Extend(Extend), Release(Release), Acquire(Acquire),
        Transfer(Transfer), Revoke(Revoke), Pin(Pin), Unpin(Unpin), Wait(Wait), Watch(Watch), Get(Get),
        List(List), Count(Count), History(History), Check(Check), Members(ChangeMembers),
        Tokens(ChangeTokens), Namespaces(ChangeNamespaces), Upgrade(Upgrade), Bulk(Vec<Step>),
        Cancel(Cancel), Queue(GetQueue), Queues(ListQueues), Search(Search), Report(Report),
        Jobs(ListJobs), Schedule(GetSchedule), ForgetJob(ForgetJob);
    }
}

tags! {
    ReplyJson for Reply {
        Welcome(Welcome), Granted(Grant), Grants(Vec<Grant>), Released(Released), Ending(Ending),
        Free(Free), Lease(Box<Lease>), Page(Page), Counted(Counted), Watching(Watching), Ends(Ends),
        Members(Members), Tokens(Tokens), Namespaces(Namespaces), Upgraded(Upgraded), Checked(Checked),
        Queue(LeaseQueue), Queues(Contention), Rows(SearchPage), Jobs(JobPage), Schedule(SchedulePlan),
        Bulk(Vec<Reply>), Error(ErrorJson) => error_reply;
        Done, Cancelled
    }
}

#[derive(Deserialize)]
pub(super) struct ErrorJson {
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
