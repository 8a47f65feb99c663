//! The operations that run many workers at once.

use serde_json::{Value, json};
use tenure_client::{Acquire, Error, ScheduledRun, Session};
use tokio::task::JoinSet;

use crate::Driver;
use crate::protocol::{Failure, emit, failure_of_work, number, text};

impl Driver {
    /// Gives each worker its own lease, and reports how each one ends.
    pub(crate) async fn fan_out(&self, request: &Value) -> Result<Value, Failure> {
        let common = self.acquire(request).await?;
        let mut workers = JoinSet::new();
        for index in 0..number(&request["count"]) {
            let acquire = Acquire { name: format!("{}/{index}", common.name), ..common.clone() };
            workers.spawn(work(self.session.clone(), request.clone(), acquire));
        }
        while let Some(result) = workers.join_next().await {
            match result.unwrap() {
                Ok(name) => emit(request, "finished", name.into()),
                Err(error) => emit(request, "failed", error.to_string().into()),
            }
        }
        Ok(json!({}))
    }
}

async fn work(session: Session, request: Value, acquire: Acquire) -> Result<String, Error> {
    if request["op"] == "cycles" {
        for _ in 0..number(&request["rounds"]) {
            session.hold(acquire.clone()).await?.release().await?;
        }
    } else {
        let schedule = session.schedule(&acquire.name, text(&request["cron"]), "UTC").ttl(acquire.ttl);
        schedule.run(std::future::pending::<()>(), |run| job(&request, run)).await?;
    }
    Ok(acquire.name)
}

async fn job(request: &Value, run: ScheduledRun) -> Result<(), Failure> {
    emit(request, "started", run.token().to_string().into());
    if request["fail"] == true { Err(failure_of_work(request)) } else { Ok(()) }
}
