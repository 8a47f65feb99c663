//! The operations of elections, and the lock that runs the same work.

use serde_json::{Value, json};
use tenure_client::{Election, Error, Leader, Term};
use tokio_util::sync::CancellationToken;

use crate::Driver;
use crate::protocol::{Failure, describe_holder, duration, emit, failure_of_work, number, text};

/// The election of a `campaign` or `lead`.
#[derive(Clone)]
pub(crate) struct Candidate {
    election: Election,
    shutdown: CancellationToken,
}

impl Driver {
    pub(crate) async fn lead(&self, request: &Value) -> Result<Value, Failure> {
        let Candidate { election, shutdown } = self.add_candidate(request);
        election.lead(shutdown.cancelled(), |term| work(request, term)).await.map(|_| json!({}))
    }

    pub(crate) async fn with_lock(&self, request: &Value) -> Result<Value, Failure> {
        let acquire = self.acquire(request).await?;
        let locked = |term| work(request, term);
        match request["slots"].as_u64() {
            Some(slots) => self.session.with_slot(acquire, slots.try_into().unwrap(), locked).await?,
            None => self.session.with_lock(acquire, locked).await?,
        }
        Ok(json!({}))
    }

    pub(crate) async fn use_election(&self, request: &Value) -> Result<Value, Error> {
        let candidate = |field: &str| self.candidates.lock().unwrap()[&number(&request[field])].clone();
        match text(&request["op"]) {
            "campaign" => {
                let term = self.add_candidate(request).election.campaign().await?;
                return Ok(self.add_handle(request, &term));
            }
            "proclaim" => candidate("guard").election.proclaim(text(&request["value"])).await?,
            "resign" => candidate("guard").election.resign().await?,
            "leader" => {
                return Ok(json!({"leader": describe_leader(self.election(request).leader().await?)}));
            }
            "observe" => {
                let mut observer = self.election(request).observe();
                loop {
                    emit(request, "leader", describe_leader(observer.next().await?));
                }
            }
            "stop" => match self.lingering.lock().unwrap().get(&number(&request["call"])) {
                Some(job) => job.stop.cancel(),
                None => candidate("call").shutdown.cancel(),
            },
            _ => {
                let health = candidate("call").election.health();
                return Ok(json!({"healthy": health.healthy, "leading": health.leading}));
            }
        }
        Ok(json!({}))
    }

    fn election(&self, request: &Value) -> Election {
        let mut election = self.session.election(text(&request["name"]));
        if let Some(margin) = duration(&request["stop_margin_ms"]) {
            election = election.stop_margin(margin);
        }
        if let Some(ttl) = duration(&request["ttl_ms"]) {
            election = election.ttl(ttl);
        }
        if let Some(pause) = duration(&request["restart_after_ms"]) {
            election = election.restart_after(pause);
        }
        if let Some(holder) = request["holder"].as_str() {
            election = election.holder(holder);
        }
        if let Some(value) = request["value"].as_str() {
            election = election.value(value);
        }
        election
    }

    fn add_candidate(&self, request: &Value) -> Candidate {
        let candidate = Candidate { election: self.election(request), shutdown: CancellationToken::new() };
        self.candidates.lock().unwrap().insert(number(&request["id"]), candidate.clone());
        candidate
    }
}

async fn work(request: &Value, term: Term) -> Result<(), Failure> {
    let report = |stage| emit(request, stage, term.token().to_string().into());
    report("started");
    if request["fail"] == true {
        return Err(failure_of_work(request));
    }
    if request["returns"] == true {
        return Ok(());
    }
    term.cancelled().await;
    report("cancelled");
    tokio::time::sleep(duration(&request["linger_ms"]).unwrap_or_default()).await;
    report("stopped");
    Ok(())
}

fn describe_leader(leader: Option<Leader>) -> Value {
    leader.map_or(Value::Null, |leader| describe_holder(leader.holder, leader.token, leader.value))
}
