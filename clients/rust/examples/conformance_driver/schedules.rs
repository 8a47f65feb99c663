//! The operation `schedule`, whose runs last until the suite finishes them.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use tenure_client::{Schedule, ScheduledRun};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::Driver;
use crate::protocol::{Failure, duration, emit, number, text};

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct JobError(String);

/// Ends a run with a result.
pub(crate) type Finisher = oneshot::Sender<Result<(), JobError>>;

impl Driver {
    pub(crate) async fn schedule(&self, request: &Value) -> Result<Value, Failure> {
        let stop = CancellationToken::new();
        self.stops.lock().unwrap().insert(number(&request["id"]), stop.clone());
        self.schedule_of(request).run(stop.cancelled(), |run| self.scheduled_job(request, run)).await?;
        Ok(json!({}))
    }

    pub(crate) fn finish(&self, request: &Value) -> Value {
        let result = match request["failure"].as_str() {
            Some(message) => Err(JobError(message.to_owned())),
            None => Ok(()),
        };
        let finisher = self.runs.lock().unwrap().remove(text(&request["token"]));
        // A cancelled run may have ended already.
        drop(finisher.unwrap().send(result));
        json!({})
    }

    fn schedule_of(&self, request: &Value) -> Schedule {
        let mut schedule = self
            .session
            .schedule(text(&request["name"]), text(&request["cron"]), "UTC")
            .ttl(duration(&request["ttl_ms"]).unwrap())
            .at_most_once(request["at_most_once"] == true);
        if request["report_messages"] == true {
            schedule = schedule.report_messages(true);
        }
        if let Some(attempts) = request["attempts"].as_u64() {
            schedule = schedule.attempts(attempts.try_into().unwrap());
        }
        if let Some(time) = duration(&request["retry_after_ms"]) {
            schedule = schedule.retry_after(time);
        }
        if let Some(time) = duration(&request["catch_up_ms"]) {
            schedule = schedule.catch_up(time);
        }
        if let Some(time) = duration(&request["max_time_ms"]) {
            schedule = schedule.max_time(time);
        }
        if let Some(time) = duration(&request["finish_within_ms"]) {
            schedule = schedule.finish_within(time);
        }
        schedule
    }

    async fn scheduled_job(&self, request: &Value, run: ScheduledRun) -> Result<(), JobError> {
        let token = run.token().to_string();
        let (finisher, mut finished) = oneshot::channel();
        self.runs.lock().unwrap().insert(token.clone(), finisher);
        let at_ms = run.scheduled_at().duration_since(UNIX_EPOCH).unwrap().as_millis();
        emit(request, "run", json!({"token": token, "key": run.key(), "scheduled_at_ms": at_ms}));
        tokio::select! {
            result = &mut finished => return result.unwrap(),
            () = run.cancelled() => emit(request, "cancelled", token.into()),
        }
        if request["ignore_cancellation"] == true { finished.await.unwrap() } else { Ok(()) }
    }
}
