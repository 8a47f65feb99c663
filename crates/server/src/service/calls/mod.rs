//! The calls of clients. This file lists the right that each call needs, and its handler. The
//! handlers are methods of [`Service`], one subject to a module.

pub(super) mod bulk;
pub(super) mod by_name;
pub(super) mod cluster;
mod inline_task;
pub(super) mod jobs;
mod keys;
pub(super) mod queues;
pub(super) mod reads;
pub(super) mod settings;
mod shards;
mod start;
pub(super) mod tokens;
pub(super) mod waits;

use std::sync::Arc;

use api::calls::{Call, Composite, Reply};
use api::wire::{Code, ListJobs, NAMESPACE_DEFAULT, Problem};
use auth::identity::{CallPermit, Caller, Operation, Scope};

use self::jobs::Listing;
use super::responder::AuditedResponder;
use super::rights::{
    is_secret, lease, many, one_or_many, operation_of_step, release, scope_of_watch, scopes_of,
};
use super::{CallResult, Responder, Service, prepare, stopping};

impl Service {
    /// Like [`Service::execute`], and also for a [`Composite`] call.
    pub(crate) async fn answer(&self, caller: &Arc<Caller>, call: Call) -> Reply {
        let composite = match Composite::try_from(call) {
            Ok(composite) => composite,
            Err(simple) => return self.execute(caller, simple).await,
        };
        let result = match composite {
            Composite::Queue(it) => self.queue(caller, it).await.map(Reply::Queue),
            Composite::Queues(it) => self.queues(caller, it).await.map(Reply::Queues),
            Composite::Shards(it) => self.shards(caller, it).await.map(Reply::Shards),
            Composite::Schedule(it) => {
                self.plan(caller, it.into()).await.map(|plan| Reply::Schedule(plan.step))
            }
            Composite::Plan(it) => self.plan(caller, *it).await.map(Reply::Plan),
            Composite::MayStart(it) => self.may_start(caller, *it).await.map(Reply::Verdict),
            Composite::JoinJobs(it) => self.join_jobs(caller, it).await.map(Reply::Joined),
            Composite::Start(it) => self.start_run(caller, *it).await.map(|it| Reply::Started(Box::new(it))),
            Composite::RunJob(it) => self.run_job(caller, it).await,
            Composite::ForgetJob(it) => self.forget_job(caller, it).await,
            Composite::PauseJob(it) => self.pause_job(caller, it).await,
            Composite::Tokens(it) => Ok(self.list_tokens(caller, it.deadline_ms).await),
        };
        result.unwrap_or_else(Reply::Error)
    }

    /// Starts a call and sends its result to `responder`. Waits, acquires, watches, cancels and
    /// [`Composite`] calls have their own entry points.
    pub(crate) fn submit(&self, caller: &Arc<Caller>, call: Call, responder: impl Responder) {
        if self.is_stopping() {
            return responder.reject(stopping());
        }
        let call = narrowed(caller, call);
        let permitted = match operation_of(&call) {
            Some((operation, scope)) => self.permit(caller, operation, scope),
            None => self.reauthenticate(caller).map(|()| CallPermit::default()),
        };
        let responder = match permitted {
            Ok(permit) => AuditedResponder::new(self.describe(caller, permit, &call), responder),
            Err(problem) => return responder.reject(problem),
        };
        match call {
            Call::Claim(claim) => self.propose(caller, prepare::claim(claim), responder),
            Call::ClaimAll(claim) => self.claim_all(caller, claim, responder),
            Call::Extend(extend) => self.propose(caller, prepare::extend(extend), responder),
            Call::Release(release) => self.propose(caller, prepare::release(release), responder),
            Call::Bulk(steps) => bulk::begin(self, caller, steps, responder),
            Call::Get(get) => self.get(caller, &get, responder),
            Call::List(list) => self.list(caller, &list, responder),
            Call::Count(count) => self.count(caller, &count, responder),
            Call::Transfer(transfer) => self.propose(caller, prepare::transfer(transfer), responder),
            Call::Revoke(revoke) => self.propose(caller, prepare::revoke_as(caller, revoke), responder),
            Call::Pin(pin) => self.propose(caller, prepare::pin(pin), responder),
            Call::Unpin(unpin) => self.propose(caller, prepare::unpin(unpin), responder),
            Call::Search(search) => self.find(caller, &search, responder),
            Call::Report(report) => self.propose(caller, self.prepare_report(caller, report), responder),
            Call::ReportAttempt(it) => self.propose(caller, self.prepare_attempt(caller, it), responder),
            Call::Finish(it) => self.propose(caller, self.prepare_finish(*it), responder),
            Call::RegisterJob(it) => self.propose(caller, self.prepare_registration(caller, &it), responder),
            Call::Jobs(jobs) => self.jobs(caller, &jobs, Listing::Attempts, responder),
            Call::JobRecords(jobs) => self.jobs(caller, &jobs, Listing::Records, responder),
            Call::History(history) => self.history(caller, &history, responder),
            Call::Check(check) => self.check(caller, check, responder),
            Call::Members(members) => self.members(caller.credential(), members, responder),
            Call::Tokens(tokens) => self.tokens(caller.credential(), tokens, responder),
            Call::Namespaces(namespaces) => self.namespaces(caller.credential(), namespaces, responder),
            Call::Upgrade(upgrade) => self.upgrade(caller.credential(), &upgrade, responder),
            Call::ResumeGrants(resume) => self.propose(caller, prepare::resume_grants(&resume), responder),
            Call::Stuck(report) => match self.record_stuck(&report) {
                Ok(()) => responder.respond(CallResult::Reply(Reply::Done)),
                Err(problem) => responder.reject(problem),
            },
            Call::Hello(hello) => self.hello_with_needs(caller, &hello, responder),
            Call::Wait(_)
            | Call::Acquire(_)
            | Call::Watch(_)
            | Call::Cancel(_)
            | Call::Queue(_)
            | Call::Queues(_)
            | Call::Shards(_)
            | Call::Schedule(_)
            | Call::Plan(_)
            | Call::MayStart(_)
            | Call::Subscribe(_)
            | Call::JoinJobs(_)
            | Call::Start(_)
            | Call::RunJob(_)
            | Call::ForgetJob(_)
            | Call::PauseJob(_) => {
                responder.reject(Problem::new(Code::NotFound, "this member has no handler for the call"))
            }
        }
    }

    /// Audits a change that a connection rejected as overloaded. Each step of a bulk call gets its
    /// own entry.
    pub(crate) fn audit_rejection(&self, caller: &Caller, call: &Call, problem: &Problem) {
        if problem.code != Code::Overloaded {
            return;
        }
        if let Call::ClaimAll(claim) = call {
            for scope in scopes_of(claim).take(lease::CLAIM_NAMES_MAX) {
                self.access_control.audit_overload(caller, Operation::Claim, scope);
            }
        }
        let steps = match call {
            Call::Bulk(steps) => &steps[..steps.len().min(lease::FRAME_OPERATIONS_MAX)],
            _ => &[],
        };
        for (operation, scope) in steps.iter().map(operation_of_step).chain(operation_of(call)) {
            self.access_control.audit_overload(caller, operation, scope);
        }
    }
}

/// The operation and scope of a call. `None` if the call needs only authentication.
fn operation_of(call: &Call) -> Option<(Operation, Scope<'_>)> {
    Some(match call {
        Call::Claim(it) => (Operation::Claim, lease(&it.namespace, &it.name, Some(&it.holder))),
        Call::Acquire(it) => (Operation::Claim, lease(&it.namespace, &it.name, Some(&it.holder))),
        Call::Extend(it) => (Operation::Extend, lease(&it.namespace, &it.name, None)),
        Call::Release(it) => (release(it.instance), lease(&it.namespace, &it.name, None)),
        // A forced transfer creates a grant that the successor did not request, so the successor is
        // checked too.
        Call::Transfer(it) => {
            let operation = if is_secret(it.instance) { Operation::Transfer } else { Operation::TransferAny };
            (operation, lease(&it.namespace, &it.name, it.force.then_some(it.to.as_str())))
        }
        Call::Revoke(it) => {
            let operation = match (it.now, &it.heir) {
                (false, _) => Operation::Revoke,
                // `Service::prepare_revoke` checks whether the call may also end a grant.
                (true, None) => Operation::EndCooldown,
                (true, Some(_)) => Operation::RevokeNow,
            };
            (operation, lease(&it.namespace, &it.name, it.heir.as_deref()))
        }
        Call::Pin(it) => (Operation::Pin, lease(&it.namespace, &it.name, None)),
        Call::Unpin(it) => (Operation::Unpin, lease(&it.namespace, &it.name, None)),
        Call::Wait(it) => (Operation::Wait, lease(&it.namespace, &it.name, None)),
        Call::Get(it) => (Operation::Get, lease(&it.namespace, &it.name, None)),
        Call::Schedule(it) => (Operation::Get, lease(&it.namespace, &it.name, None)),
        Call::Queue(it) => (Operation::Get, lease(&it.namespace, &it.name, None)),
        Call::Shards(it) => (Operation::Get, lease(&it.namespace, &it.name, None)),
        Call::Queues(it) => (Operation::List, many(it.namespace.as_deref(), it.prefix.as_deref())),
        Call::Search(it) => (Operation::List, many(it.namespace.as_deref(), it.prefix.as_deref())),
        Call::Report(it) => (Operation::Extend, lease(&it.namespace, &it.name, None)),
        Call::ReportAttempt(it) => (Operation::Extend, lease(&it.report.namespace, &it.report.name, None)),
        Call::Stuck(it) => (Operation::Extend, lease(&it.namespace, &it.name, Some(&it.holder))),
        Call::Plan(it) | Call::MayStart(it) => (Operation::Get, lease(&it.namespace, &it.name, None)),
        Call::RegisterJob(it) => (Operation::RegisterJob, lease(&it.namespace, &it.name, None)),
        Call::Start(it) => (Operation::Claim, lease(&it.runner.namespace, &it.runner.name, Some(&it.holder))),
        Call::Finish(it) => (release(Some(it.instance)), lease(&it.namespace, &it.name, None)),
        Call::RunJob(it) => (Operation::RunJob, lease(&it.namespace, &it.name, None)),
        Call::PauseJob(it) if it.paused => (Operation::PauseJob, lease(&it.namespace, &it.name, None)),
        Call::PauseJob(it) => (Operation::ResumeJob, lease(&it.namespace, &it.name, None)),
        Call::Jobs(ListJobs { namespace, name: Some(name), .. })
        | Call::JobRecords(ListJobs { namespace, name: Some(name), .. }) => {
            (Operation::Get, lease(namespace.as_deref().unwrap_or(NAMESPACE_DEFAULT), name, None))
        }
        Call::Jobs(it) | Call::JobRecords(it) => {
            (Operation::List, many(it.namespace.as_deref(), it.prefix.as_deref()))
        }
        Call::ForgetJob(it) => (Operation::ForgetJob, lease(&it.namespace, &it.name, None)),
        Call::Check(it) => (Operation::Check, lease(&it.namespace, &it.name, None)),
        Call::Watch(it) => (Operation::Watch, scope_of_watch(it)),
        Call::History(it) => (Operation::History, one_or_many(&it.namespace, it.name.as_deref(), None)),
        Call::List(it) => (Operation::List, many(it.namespace.as_deref(), it.prefix.as_deref())),
        Call::Count(it) => (Operation::Count, many(it.namespace.as_deref(), it.prefix.as_deref())),
        Call::Members(it) if it.change.is_some() => (Operation::ChangeMembers, Scope::Cluster),
        Call::Members(_) => (Operation::Members, Scope::Cluster),
        Call::Tokens(it) if it.change.is_some() => (Operation::ChangeTokens, Scope::Cluster),
        Call::Tokens(_) => (Operation::Tokens, Scope::Cluster),
        Call::Namespaces(it) if it.change.is_some() => (Operation::ChangeNamespaces, Scope::Cluster),
        Call::Namespaces(_) => (Operation::Namespaces, Scope::Cluster),
        Call::Upgrade(_) | Call::ResumeGrants(_) => (Operation::ChangeMembers, Scope::Cluster),
        Call::Hello(_) | Call::Cancel(_) | Call::Subscribe(_) => return None,
        // Their parts are authorized individually.
        Call::Bulk(_) | Call::ClaimAll(_) | Call::JoinJobs(_) => return None,
    })
}

/// Restricts a read of many leases or jobs without a namespace to the caller's namespace, if it has one.
fn narrowed(caller: &Caller, mut call: Call) -> Call {
    match &mut call {
        Call::List(list) => list.namespace = caller.principal.narrowed(list.namespace.take()),
        Call::Count(count) => count.namespace = caller.principal.narrowed(count.namespace.take()),
        Call::Search(search) => search.namespace = caller.principal.narrowed(search.namespace.take()),
        Call::Jobs(jobs) | Call::JobRecords(jobs) => {
            jobs.namespace = caller.principal.narrowed(jobs.namespace.take())
        }
        _ => {}
    }
    call
}
