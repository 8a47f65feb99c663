//! The call that begins a run of a job.
//!
//! A start needs no read barrier if this member's table permits it, because the table refuses the
//! command if the job has changed. A refusal needs one, and is then decided again.

use std::sync::Arc;

use api::calls::{Reply, Runner, StartRun, Started, Verdict};
use api::wire::{Code, Problem, Span};
use auth::identity::{AuditOutcome, Caller, Operation, Scope};
use lease::batches::Command;
use lease::job_records::JobChange;
use lease::{Claim, GrantOptions, Key, Outcome, Quoted, RUNS_SINCE, Refusal, Token};
use os::clock::wall_millis;
use replica::{Answer, Proposal};
use schedule::{
    JobState, RunnerRules, START_AGAIN_MS, Schedule, cluster_time, occurrence_of_cron, wrong_clock,
};
use tokio::sync::oneshot;

use crate::service::observation::ObservedClaim;
use crate::service::replies::convert::end_of;
use crate::service::replies::refusals::version_too_low;
use crate::service::{
    CallResult, LeaseAction, LeaseRequest, Service, parse, prepare, rights, stopping, unanswered,
};

/// How often one call decides. Only other runners' changes use these up.
const ROUNDS_MAX: usize = 4;
/// How long a scheduler with a wrong clock waits before its next start.
const WRONG_CLOCK_WAIT_MS: u64 = 10_000;

/// A valid and authorized call.
struct Order {
    call: StartRun,
    schedule: Option<Arc<Schedule>>,
    /// The claim of the job's name.
    claim: Claim,
    key: String,
    marker: Key,
}

/// What this member's table says about an [`Order`].
enum Step {
    Propose(Started, Box<lease::StartRun>),
    /// The caller has asked to repeat a key whose marker has the cooldown of this grant.
    Reopen(Token),
    Refuse(Result<Started, Problem>),
}

impl Service {
    pub(in crate::service) async fn start_run(
        &self,
        caller: &Caller,
        call: StartRun,
    ) -> Result<Started, Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        let Runner { namespace, name, .. } = &call.runner;
        let permit = self.permit(
            caller,
            Operation::Claim,
            Scope::Lease { namespace, name, holder: Some(&call.holder) },
        )?;
        let result = async {
            let order = self.order_of(caller, call).await?;
            match self.check_clock(&order).await? {
                Some(refusal) => Ok(refusal),
                None => self.start(caller, &order).await,
            }
        };
        let result = result.await;
        match &result {
            Ok(Started { grant: Some(grant), key, .. }) => {
                permit
                    .about(key)
                    .finish(AuditOutcome::Effective("granted"), Some(Token::from_u64(grant.token)));
            }
            Ok(reply) => permit.about(&reply.key).finish(AuditOutcome::Refused("refused"), None),
            Err(problem) => permit.finish(AuditOutcome::of(problem), None),
        }
        result
    }

    async fn order_of(&self, caller: &Caller, call: StartRun) -> Result<Order, Problem> {
        let job = parse::start(&call)?;
        let runner = &call.runner;
        let schedule = self.schedule_of(caller, &job, runner).await?;
        let key = match (&call.key, &schedule) {
            (Some(key), _) => parse::occurrence(key)?.to_string(),
            (None, Some(schedule)) if !runner.repeat => occurrence_of_cron(schedule, runner)?.key,
            (None, _) => {
                let message = "the occurrence's key is missing. Only a run that cron has started may omit it";
                return Err(Problem::new(Code::BadRequest, message).in_field("key"));
            }
        };
        let marker = parse::marker(&job, &key)?;
        let scope = Scope::Lease { namespace: &runner.namespace, name: marker.name.as_str(), holder: None };
        for operation in [Operation::Claim].into_iter().chain(call.again.then_some(Operation::EndCooldown)) {
            self.access_control.check(caller, operation, scope).map_err(rights::denial)?;
        }
        let identity = parse::instance(Some(call.instance), Some(call.seq), rand::random)?;
        let value = call.value.as_deref();
        let claim =
            prepare::claim_of(job, &call.holder, identity, runner.ttl_ms, value, GrantOptions::OF_PROGRAM)?;
        Ok(Order { call, schedule, claim, key, marker })
    }

    /// The response to a scheduler whose clock is wrong. It waits for a correction.
    async fn check_clock(&self, order: &Order) -> Result<Option<Started>, Problem> {
        let runner = &order.call.runner;
        if order.schedule.is_none() || self.has_clock_near(runner.now_ms).await? {
            return Ok(None);
        }
        let message = wrong_clock(runner, wall_millis());
        if !runner.repeat {
            return Err(Problem::new(Code::BadRequest, message).in_field("now_ms"));
        }
        let warnings = vec![message.clone()];
        Ok(Some(Started {
            key: order.key.clone(),
            wait_ms: WRONG_CLOCK_WAIT_MS,
            message,
            warnings,
            ..Started::default()
        }))
    }

    async fn start(&self, caller: &Caller, order: &Order) -> Result<Started, Problem> {
        for round in 0..ROUNDS_MAX {
            if round > 0 {
                self.barrier().await?;
            }
            match self.next_step(order) {
                Step::Propose(mut reply, start) => {
                    if self.propose_start(caller, order, start, &mut reply).await? {
                        return Ok(reply);
                    }
                }
                _ if round == 0 => {}
                Step::Reopen(token) => {
                    self.end_cooldown(caller, &order.marker, token, order.call.deadline_ms).await?
                }
                Step::Refuse(result) => {
                    if matches!(result, Ok(Started { verdict: Verdict::TooLate, .. })) {
                        self.register_if_needed(caller, order).await;
                    }
                    return result
                        .inspect_err(|problem| caller.record_refused_schedule(&order.claim.key, problem));
                }
            }
        }
        let message = format!(
            "job {} has not started, because others wait for its leases",
            Quoted(&order.call.runner.name)
        );
        Ok(Started { key: order.key.clone(), wait_ms: START_AGAIN_MS, message, ..Started::default() })
    }

    /// A job whose every start is too late, as with a wrong zone, must still become overdue.
    async fn register_if_needed(&self, caller: &Caller, order: &Order) {
        let (runner, job) = (&order.call.runner, &order.claim.key);
        let Some(schedule) = &order.schedule else { return };
        let state = self.job_state(job, None);
        let ledger = state.at(cluster_time(runner.now_ms, wall_millis()));
        if ledger.needs_registration(schedule, runner) {
            let change = JobChange::Register {
                schedule: schedule.text().clone(),
                is_respelled: ledger.is_respelled(schedule),
            };
            // The next start repeats it after a failure.
            let _ = self
                .commit(
                    caller,
                    prepare::change_job(job.clone(), runner.now_ms, change, order.call.deadline_ms),
                )
                .await;
        }
    }

    fn next_step(&self, order: &Order) -> Step {
        let Order { call, schedule, claim, key, marker } = order;
        let mut state = JobState::default();
        let mut leases = Leases::default();
        self.backend.peek(&mut |table, at| {
            state = JobState::with_markers(table, &claim.key, Some(key));
            leases = Leases::of(table, at, claim, marker);
        });
        if leases.cluster_version < RUNS_SINCE {
            return Step::Refuse(Err(version_too_low(RUNS_SINCE, leases.cluster_version)));
        }
        // The clock of a job without a schedule is not checked, and must not date its record.
        let clock_ms =
            if schedule.is_some() { cluster_time(call.runner.now_ms, wall_millis()) } else { wall_millis() };
        let ledger = &state.at(clock_ms);
        let judged = match schedule {
            Some(schedule) => RunnerRules { ledger, schedule, runner: &call.runner }.judge(key),
            None => ledger.judge_key(call, key),
        };
        let mut reply = match judged {
            Ok(reply) => reply,
            Err(problem) => return Step::Refuse(Err(problem)),
        };
        if leases.is_repeat {
            reply =
                Started { verdict: Verdict::Start, message: String::new(), wait_ms: 0, end: None, ..reply };
        }
        match (reply.verdict, leases.marker_cooldown, leases.job_cooldown_ms) {
            (Verdict::Start, ..) => {
                match ledger.start_command(call, schedule.as_deref(), claim.clone(), &reply) {
                    Some(start) => Step::Propose(reply, Box::new(start)),
                    None => Step::Refuse(Err(unanswered(false))),
                }
            }
            (Verdict::Done, ..) if leases.has_marked && call.runner.at_most_once => {
                Step::Refuse(Err(marked_in_vain(order)))
            }
            // A delayed copy of the call must not reopen the key that its own run has done.
            (Verdict::Done, Some((_, end)), _) if call.again && !leases.is_overtaken => {
                Step::Reopen(Token::from_u64(end.token))
            }
            (Verdict::Done, cooldown, _) => {
                reply.remember_ms = cooldown.as_ref().map_or(0, |it| it.0);
                reply.end = cooldown.map(|it| it.1).or(reply.end);
                Step::Refuse(Ok(reply))
            }
            (Verdict::Running, _, Some(remaining_ms)) => Step::Refuse(Err(in_cooldown(order, remaining_ms))),
            _ => Step::Refuse(Ok(reply)),
        }
    }

    /// Adds the grants to `reply`. Returns false if the job or its leases have changed meanwhile.
    async fn propose_start(
        &self,
        caller: &Caller,
        order: &Order,
        start: Box<lease::StartRun>,
        reply: &mut Started,
    ) -> Result<bool, Problem> {
        let (sender, answer) = oneshot::channel();
        // The note must precede the grant's release, which can follow the reply at once.
        let observed = ObservedClaim::new(self, caller);
        let respond = Box::new(move |answer: Answer| {
            if let (Some(observed), Answer::Decided { outcome: Outcome::GrantedAll(grants), at }) =
                (observed, &answer)
            {
                observed.note(&grants[..1], at.now);
            }
            drop(sender.send(answer));
        });
        let proposal =
            Proposal::new(Command::StartRun(start), parse::deadline(order.call.deadline_ms)?, respond);
        self.backend.propose(Proposal { credential: caller.credential(), ..proposal });
        let Runner { namespace, name, .. } = &order.call.runner;
        let answer = match answer.await.map_err(|_| unanswered(true))? {
            Answer::Decided { outcome: Outcome::Refused(Refusal::OneOf { refusal, .. }), at } => {
                Answer::Decided { outcome: Outcome::Refused(*refusal), at }
            }
            answer => answer,
        };
        let result = match answer {
            Answer::OneQueued { .. } => return Ok(false),
            Answer::Decided { outcome: Outcome::Refused(refusal), .. } if is_race(&refusal) => {
                return Ok(false);
            }
            Answer::Decided { outcome: Outcome::GrantedAll(_), .. } => {
                let names = vec![name.clone(), order.marker.name.to_string()];
                CallResult::ClaimedAll { namespace: namespace.clone(), names, answer }
            }
            answer => {
                let request = LeaseRequest::of(namespace.clone(), name.clone(), LeaseAction::Claim);
                CallResult::Answered { request: request.seen_by(caller), answer }
            }
        };
        let mut grants = match self.reply_of(result) {
            Reply::Grants(grants) => grants.into_iter(),
            other => return Err(other.problem().cloned().unwrap_or_else(|| unanswered(true))),
        };
        reply.grant = grants.next();
        reply.marker = grants.next();
        Ok(true)
    }
}

/// What a start needs to know of its two leases, besides the job's state.
#[derive(Default)]
struct Leases {
    cluster_version: u32,
    /// Whether an earlier copy of the call has the job's lease.
    is_repeat: bool,
    /// Whether such a copy, or a later call, has had it.
    is_overtaken: bool,
    /// Whether such a copy has had the marker last.
    has_marked: bool,
    /// The rest of the cooldown that marks the occurrence as done, and the release that began it.
    marker_cooldown: Option<(u64, api::wire::End)>,
    /// The rest of such a cooldown on the job's own lease.
    job_cooldown_ms: Option<u64>,
}

impl Leases {
    fn of(table: &lease::Table, at: replica::Reading, claim: &Claim, marker: &Key) -> Leases {
        let cooldown = |key| match table.done(key)? {
            Refusal::Done { remaining, end } => Some((remaining.as_millis(), end_of(*end, at))),
            _ => None,
        };
        let grant = table.get(&claim.key).and_then(|lease| lease.grant);
        Leases {
            cluster_version: table.settings().cluster_version,
            is_repeat: grant.is_some_and(|it| {
                (&it.holder, it.instance, it.seq) == (&claim.holder, claim.instance, claim.seq)
            }),
            is_overtaken: table.ended_seq(&claim.key, &claim.holder, claim.instance) >= Some(claim.seq),
            has_marked: table.get(marker).and_then(|lease| lease.last_end).is_some_and(|end| {
                (&end.holder, end.instance, end.seq) == (&claim.holder, claim.instance, claim.seq)
            }),
            marker_cooldown: cooldown(marker),
            job_cooldown_ms: cooldown(&claim.key).map(|it| it.0),
        }
    }
}

/// Whether a newer state of the table can give a verdict instead.
fn is_race(refusal: &Refusal) -> bool {
    use Refusal::{Cooldown, Done, Ending, Held, Late, Paused};
    matches!(refusal, Late | Held { .. } | Cooldown { .. } | Done { .. } | Paused { .. } | Ending { .. })
}

/// The verdict `done` would pass for the success of another runner.
fn marked_in_vain(order: &Order) -> Problem {
    let message = format!(
        "job {} has not started, because the response to its start was lost until its lease had ended. Occurrence {} \
         counts as done; to run it, revoke {} with the option `now`",
        Quoted(&order.call.runner.name),
        Quoted(&order.key),
        Quoted(order.marker.name.as_str()),
    );
    Problem::new(Code::Lost, message)
}

/// A cooldown of the job's name says nothing about the occurrence, so it has no `end`.
fn in_cooldown(order: &Order, remaining_ms: u64) -> Problem {
    let message = format!(
        "lease {} was released with a cooldown, which lasts for another {}. Occurrence {} was not run; to end the \
         cooldown, revoke that lease with the option `now`",
        Quoted(&order.call.runner.name),
        Span(remaining_ms),
        Quoted(&order.key),
    );
    Problem { remaining_ms: Some(remaining_ms), ..Problem::new(Code::Cooldown, message) }
}
