//! Converts a call to a proposal: the command, the grant that it targets, and the deadline.

use api::wire::{Code, Problem, Step};
use auth::identity::{Caller, Operation, Scope, authorize};
use lease::batches::Command;
use lease::job_records::{AttemptDetails, JobChange};
use lease::{Claim, GrantOptions, Holder, Instance, Key, RevokeWhen, Seq, Successor, Ttl};
use replica::{GrantIdentity, Patience, Proposal, TransferPolicy, WatchTarget};

use super::{CallResult, LeaseAction, LeaseRequest, Responder, parse};

/// A proposal without a responder.
pub(super) struct Draft {
    command: Command,
    expected_grant: Option<GrantIdentity>,
    transfer_policy: TransferPolicy,
    deadline: Ttl,
    pub(super) patience: Option<Patience>,
}

pub(super) type PrepareResult<T> = Result<(LeaseRequest, T), Problem>;

impl Draft {
    fn new(command: Command, deadline_ms: Option<u64>) -> Result<Draft, Problem> {
        Ok(Draft {
            command,
            expected_grant: None,
            transfer_policy: TransferPolicy::Wait,
            deadline: parse::deadline(deadline_ms)?,
            patience: None,
        })
    }

    /// A draft for a command that identifies its grant by token.
    fn of(
        request: &LeaseRequest,
        instance: Option<u64>,
        command: Command,
        deadline_ms: Option<u64>,
    ) -> Result<Draft, Problem> {
        let key = parse::key(&request.namespace, &request.name)?;
        let expected_grant = GrantIdentity { key, instance: instance.map(Instance), holder: None };
        Ok(Draft { expected_grant: Some(expected_grant), ..Draft::new(command, deadline_ms)? })
    }

    /// Completes the proposal. If `only_holder` is set, the leader refuses the command for a grant
    /// of any other holder.
    pub(super) fn into_proposal(
        self,
        caller: &Caller,
        only_holder: Option<Holder>,
        request: LeaseRequest,
        responder: impl Responder,
    ) -> Proposal {
        let Draft { command, expected_grant, transfer_policy, deadline, patience } = self;
        let expected_grant =
            expected_grant.map(|expected_grant| GrantIdentity { holder: only_holder, ..expected_grant });
        let request = request.seen_by(caller);
        let reply = Box::new(move |answer| responder.respond(CallResult::Answered { request, answer }));
        Proposal {
            command,
            expected_grant,
            transfer_policy,
            credential: caller.credential(),
            deadline,
            patience,
            reply,
        }
    }
}

/// Prepares a claim, extend or release.
pub(super) fn step(step: Step) -> PrepareResult<Draft> {
    match step {
        Step::Claim(claim) => self::claim(claim),
        Step::Extend(extend) => self::extend(extend),
        Step::Release(release) => self::release(release),
    }
}

pub(super) fn extend(extend: api::wire::Extend) -> PrepareResult<Draft> {
    // Zero makes the leader use the grant's current ttl.
    let ttl = extend.ttl_ms.map_or(Ok(Ttl::ZERO), parse::ttl)?;
    let token = parse::token(extend.token)?;
    let request = LeaseRequest::of(extend.namespace, extend.name, LeaseAction::Extend(token));
    let command = match &extend.value {
        Some(value) => Command::ExtendWithValue { token, ttl, value: parse::value(value)? },
        None => Command::Extend { token, ttl },
    };
    let draft = Draft::of(&request, extend.instance, command, extend.deadline_ms)?;
    let wanted_ms = extend.patience_ms.filter(|_| extend.value.is_none());
    let patience = wanted_ms.and_then(|wanted_ms| keep_alive_delay(wanted_ms, ttl, draft.deadline));
    Ok((request, Draft { patience, ..draft }))
}

/// The keep-alive delay of an extend that asks for `wanted_ms`. `ttl` is zero if the extend names none, and
/// the extend then does not wait.
fn keep_alive_delay(wanted_ms: u64, ttl: Ttl, deadline: Ttl) -> Option<Patience> {
    let most = lease::patience_for(ttl);
    let limit_ms = wanted_ms.min(most.as_millis()).min(deadline.as_millis() / 4);
    (limit_ms > 0).then(|| Patience::new(Ttl::from_millis(limit_ms)))
}

pub(super) fn release(release: api::wire::Release) -> PrepareResult<Draft> {
    let token = parse::token(release.token)?;
    let request = LeaseRequest::of(release.namespace, release.name, LeaseAction::Release(token));
    let command = match parse::cooldown(release.cooldown_ms)? {
        Some(cooldown) => Command::ReleaseWithCooldown { token, cooldown },
        None => Command::Release { token },
    };
    let draft = Draft::of(&request, release.instance, command, release.deadline_ms)?;
    Ok((request, draft))
}

pub(super) fn claim(claim: api::wire::Claim) -> PrepareResult<Draft> {
    let api::wire::Claim { namespace, name, holder, instance, seq, ttl_ms, value, deadline_ms, manual } =
        claim;
    let request = LeaseRequest::of(namespace, name, LeaseAction::Claim);
    let claim = claimed(&request, &holder, instance, seq, ttl_ms, value.as_deref(), manual)?;
    let draft = Draft::new(Command::Claim(claim), deadline_ms)?;
    Ok((request, draft))
}

/// The claim that an acquire begins with.
pub(super) fn acquire(acquire: api::wire::Acquire) -> PrepareResult<Claim> {
    let api::wire::Acquire { namespace, name, holder, instance, seq, ttl_ms, value, manual, .. } = acquire;
    let request = LeaseRequest::of(namespace, name, LeaseAction::Claim);
    let claim = claimed(&request, &holder, instance, seq, ttl_ms, value.as_deref(), manual)?;
    Ok((request, claim))
}

fn claimed(
    request: &LeaseRequest,
    holder: &str,
    instance: Option<u64>,
    seq: Option<u64>,
    ttl_ms: Option<u64>,
    value: Option<&str>,
    is_manual: bool,
) -> Result<Claim, Problem> {
    let identity = parse::instance(instance, seq, rand::random)?;
    let key = parse::key(&request.namespace, &request.name)?;
    claim_of(key, holder, identity, ttl_ms, value, grant_options(instance, is_manual))
}

/// The options of a claim. A caller that names no instance can release only by the token.
pub(super) fn grant_options(instance: Option<u64>, is_manual: bool) -> GrantOptions {
    GrantOptions { pool_size: None, needs_instance: instance.is_some() && !is_manual }
}

/// Validates the remaining fields of a claim of `key`.
pub(super) fn claim_of(
    key: Key,
    holder: &str,
    (instance, seq): (Instance, Seq),
    ttl_ms: Option<u64>,
    value: Option<&str>,
    options: GrantOptions,
) -> Result<Claim, Problem> {
    Ok(Claim {
        options,
        key,
        holder: parse::holder(holder)?,
        instance,
        seq,
        ttl: parse::ttl_or_default(ttl_ms)?,
        value: value.map(parse::value).transpose()?,
    })
}

pub(super) fn transfer(transfer: api::wire::Transfer) -> PrepareResult<Draft> {
    let token = parse::token(transfer.token)?;
    let request = LeaseRequest::of(transfer.namespace, transfer.name, LeaseAction::Transfer(token));
    let to = heir("to", &transfer.to, transfer.ttl_ms)?;
    let command = Command::Transfer { token, to };
    let mut draft = Draft::of(&request, Some(transfer.instance), command, transfer.deadline_ms)?;
    if transfer.force {
        draft.transfer_policy = TransferPolicy::Claim;
    }
    Ok((request, draft))
}

fn revoke(revoke: api::wire::Revoke) -> PrepareResult<Draft> {
    let token = parse::token(revoke.token)?;
    let request = LeaseRequest::of(revoke.namespace, revoke.name, LeaseAction::Revoke(token));
    let when = if revoke.now { RevokeWhen::Now } else { RevokeWhen::AtDeadline };
    let heir = revoke.heir.as_deref().map(|holder| heir("heir", holder, revoke.heir_ttl_ms)).transpose()?;
    let command = Command::Revoke { token, why: parse::reason(&revoke.why)?, when, heir };
    let draft = Draft::of(&request, None, command, revoke.deadline_ms)?;
    Ok((request, draft))
}

/// A revoke that can end only the cooldown of a release.
pub(super) fn end_cooldown(call: api::wire::Revoke) -> PrepareResult<Draft> {
    let command = Command::EndCooldown { token: parse::token(call.token)? };
    revoke(call).map(|(request, draft)| (request, Draft { command, ..draft }))
}

pub(super) fn pin(pin: api::wire::Pin) -> PrepareResult<Draft> {
    let request = LeaseRequest::of(pin.namespace, pin.name, LeaseAction::Pin);
    let key = parse::key(&request.namespace, &request.name)?;
    let (entity, why) = (parse::entity(&pin.entity)?, parse::reason(&pin.why)?);
    let draft = Draft::new(Command::Pin { key, entity, why }, pin.deadline_ms)?;
    Ok((request, draft))
}

pub(super) fn unpin(unpin: api::wire::Unpin) -> PrepareResult<Draft> {
    let request = LeaseRequest::of(unpin.namespace, unpin.name, LeaseAction::Unpin);
    let key = parse::key(&request.namespace, &request.name)?;
    let entity = parse::entity(&unpin.entity)?;
    let draft = Draft::new(Command::Unpin { key, entity }, unpin.deadline_ms)?;
    Ok((request, draft))
}

pub(super) fn report(
    caller: &Caller,
    report: api::wire::Report,
    attempt: lease::Report,
    details: AttemptDetails,
) -> PrepareResult<Draft> {
    // The leader cannot check the holder of an ended grant, so only the instance shows whose it was.
    if report.instance.is_none() && caller.principal.roots().is_some() {
        let message =
            "an app or a unit may report only its own attempts: give the instance that claimed the lease";
        return Err(Problem::new(Code::BadRequest, message).in_field("instance"));
    }
    let token = parse::token(report.token)?;
    let marker =
        attempt.is_under_marker().then(|| [&report.name, lease::MARKER_INFIX, &report.occurrence].concat());
    let command = Command::ReportAttempt { token, report: attempt, details: Box::new(details) };
    let request =
        LeaseRequest::of(report.namespace, marker.unwrap_or(report.name), LeaseAction::Report(token));
    let draft = Draft::of(&request, report.instance, command, report.deadline_ms)?;
    Ok((request, draft))
}

pub(super) fn finish(call: api::calls::FinishRun, finish: lease::FinishRun) -> PrepareResult<Draft> {
    let request = LeaseRequest::of(call.namespace, call.name, LeaseAction::Report(finish.token));
    let draft =
        Draft::of(&request, Some(call.instance), Command::FinishRun(Box::new(finish)), call.deadline_ms)?;
    Ok((request, draft))
}

pub(super) fn change_job(
    key: Key,
    at_ms: u64,
    change: JobChange,
    deadline_ms: Option<u64>,
) -> PrepareResult<Draft> {
    let request = LeaseRequest::of(key.namespace.to_string(), key.name.to_string(), LeaseAction::ChangeJob);
    Ok((request, Draft::new(Command::ChangeJob { key, at_ms, change: Box::new(change) }, deadline_ms)?))
}

pub(super) fn forget_job(forget: api::wire::ForgetJob) -> PrepareResult<Draft> {
    let key = parse::key(&forget.namespace, &forget.name)?;
    let draft = Draft::new(Command::ForgetJob { key }, forget.deadline_ms)?;
    Ok((LeaseRequest::of(forget.namespace, forget.name, LeaseAction::ChangeJob), draft))
}

pub(super) fn resume_grants(resume: &api::wire::ResumeGrants) -> PrepareResult<Draft> {
    let request = LeaseRequest::of(String::new(), String::new(), LeaseAction::ResumeGrants);
    Ok((request, Draft::new(Command::ResumeGrants, resume.deadline_ms)?))
}

/// The lease or prefix of a watch.
pub(super) fn watched(watch: &api::wire::Watch) -> Result<WatchTarget, Problem> {
    match (&watch.name, &watch.prefix) {
        (Some(_), Some(_)) => {
            let message = "a watch takes either a name or a prefix: omit one of them";
            Err(Problem::new(Code::BadRequest, message).in_field("prefix"))
        }
        (Some(name), None) => Ok(WatchTarget::Lease(parse::key(&watch.namespace, name)?)),
        (None, prefix) => {
            let prefix = prefix.as_deref().map(parse::prefix).transpose()?.unwrap_or_default();
            Ok(WatchTarget::Prefix(parse::namespace(&watch.namespace)?, prefix))
        }
    }
}

/// Parses the successor of a transfer or revocation. The leader fills in the successor's instance,
/// default ttl, confirmation timeout and options.
fn heir(field: &str, holder: &str, ttl_ms: Option<u64>) -> Result<Successor, Problem> {
    let holder = parse::holder_in(field, holder)?;
    let ttl = ttl_ms.map_or(Ok(Ttl::ZERO), parse::ttl)?;
    Ok(Successor { holder, instance: Instance(0), ttl, confirm: Ttl::ZERO, options: GrantOptions::default() })
}

/// Prepares a revoke. A caller without the right to end a grant at once gets a command that cannot do
/// so. Only apply can tell a grant from a cooldown, because this member's table may be out of date.
pub(super) fn revoke_as(caller: &Caller, request: api::wire::Revoke) -> PrepareResult<Draft> {
    let scope = Scope::Lease { namespace: &request.namespace, name: &request.name, holder: None };
    if request.now && authorize(&caller.principal, Operation::RevokeNow, scope).is_err() {
        return end_cooldown(request);
    }
    revoke(request)
}
