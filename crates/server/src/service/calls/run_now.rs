//! The call that asks a job's schedulers for a run.

use api::calls::{Reply, RequestedRun, RunJob};
use api::wire::{Code, Problem, Revoke};
use lease::job_records::JobChange;
use lease::{Key, MARKER_INFIX, REQUEST_ID_BYTES_MAX, Reason, Token};
use schedule::{RunDecision, RunOrder, Schedule};

use super::job_changes::audited;
use crate::identity::{Caller, Operation, Scope};
use crate::os::clock::wall_millis;
use crate::service::{Service, parse, prepare, rights};

impl Service {
    pub(in crate::service) async fn run_job(&self, caller: &Caller, call: RunJob) -> Result<Reply, Problem> {
        let scope = Scope::Lease { namespace: &call.namespace, name: &call.name, holder: None };
        let permit = self.permit(caller, Operation::RunJob, scope)?;
        match self.request_run(caller, &call).await {
            Ok(run) => {
                let subject = if call.again { format!("{} again", run.key) } else { run.key.clone() };
                audited(permit.about(subject), Ok(Reply::Requested(run)))
            }
            Err(problem) => audited(permit, Err(problem)),
        }
    }

    async fn request_run(&self, caller: &Caller, call: &RunJob) -> Result<RequestedRun, Problem> {
        let job = parse::key(&call.namespace, &call.name)?;
        parse::deadline(call.deadline_ms)?;
        let order = order_of(caller, call)?;
        if let Some(key) = order.key.as_deref().filter(|_| order.again) {
            let scope = Scope::Lease { namespace: &call.namespace, name: &marker(call, key), holder: None };
            self.access_control.check(caller, Operation::EndCooldown, scope).map_err(rights::denial)?;
        }
        let mut decision = self.decide_run(&job, &order).await?;
        if let Some(change) = decision.change.take() {
            // A marker with an invalid name would end the job's schedulers.
            parse::name(&marker(call, &decision.reply.key))?;
            match self.store(caller, &job, &decision, change, call).await {
                Ok(()) => {}
                // Another request or a pause has come first. Answer as if this call had followed it.
                Err(problem) if problem.code == Code::Late => {
                    decision = self.decide_run(&job, &order).await?;
                    if let Some(change) = decision.change.take() {
                        self.store(caller, &job, &decision, change, call).await?;
                    }
                }
                Err(problem) => return Err(problem),
            }
        }
        if let Some(token) = decision.cooldown.filter(|_| order.again) {
            self.end_cooldown(caller, call, &decision.reply.key, token).await?;
        }
        Ok(decision.reply)
    }

    async fn store(
        &self,
        caller: &Caller,
        job: &Key,
        decision: &RunDecision,
        change: JobChange,
        call: &RunJob,
    ) -> Result<(), Problem> {
        let prepared = prepare::change_job(job.clone(), decision.reply.at_ms, change, call.deadline_ms);
        match self.commit(caller, prepared).await {
            Err(problem) if problem.code == Code::Late => {
                let message = "the request arrived after its deadline, or after another change of the job. \
                               Nothing was done; try again";
                Err(Problem::new(Code::Late, message))
            }
            result => result.map(drop),
        }
    }

    async fn decide_run(&self, job: &Key, order: &RunOrder) -> Result<RunDecision, Problem> {
        self.barrier().await?;
        self.job_state(job, order.key.as_deref()).at(wall_millis()).decide_run(order, self.poll_ms())
    }

    /// Frees the marker of a key that is done. The request is stored first, so that no marker is
    /// freed without one.
    async fn end_cooldown(
        &self,
        caller: &Caller,
        call: &RunJob,
        key: &str,
        token: Token,
    ) -> Result<(), Problem> {
        let revoke = Revoke {
            namespace: call.namespace.clone(),
            name: marker(call, key),
            token: token.as_u64(),
            now: true,
            deadline_ms: call.deadline_ms,
            ..Revoke::default()
        };
        match self.commit(caller, prepare::end_cooldown(revoke)).await {
            // With `lost`, the cooldown has ended meanwhile.
            Err(problem) if problem.code != Code::Lost => {
                let message = format!(
                    "the request for {key} is stored, but that key may still count as done. Repeat the call. The \
                     cause: {}",
                    problem.message
                );
                Err(Problem::new(Code::Unknown, message))
            }
            _ => Ok(()),
        }
    }
}

fn marker(call: &RunJob, key: &str) -> String {
    [&call.name, MARKER_INFIX, key].concat()
}

fn order_of(caller: &Caller, call: &RunJob) -> Result<RunOrder, Problem> {
    if call.again && call.key.is_none() {
        let message = "`again` needs the key of the run to repeat. Nothing was done; give that key";
        return Err(Problem::new(Code::BadRequest, message).in_field("key"));
    }
    Ok(RunOrder {
        name: call.name.clone(),
        key: call.key.as_deref().map(Schedule::normal_key),
        by: parse::shortened(&caller.principal.name)?,
        id: call.id.as_deref().map(id).transpose()?,
        again: call.again,
    })
}

fn id(text: &str) -> Result<Reason, Problem> {
    let fault = match Reason::parse(text) {
        Ok(id) if (1..=REQUEST_ID_BYTES_MAX).contains(&text.len()) => return Ok(id),
        Ok(_) => format!("has {} bytes: give 1 to {REQUEST_ID_BYTES_MAX}", text.len()),
        Err(why) => format!("is invalid: {why}"),
    };
    Err(Problem::new(Code::BadRequest, format!("the request's id {fault}")).in_field("id"))
}
