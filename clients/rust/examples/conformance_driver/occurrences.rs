//! The operations of named occurrences.

use std::time::Duration;

use serde_json::{Value, json};
use tenure_client::{Once, OnceOptions, TimeUnit};

use crate::protocol::{Failure, duration, stop_margin, text};
use crate::{Driver, Lock};

impl Driver {
    pub(crate) async fn occurrence(&self, request: &Value) -> Result<Value, Failure> {
        let options = OnceOptions::default()
            .remember(duration(&request["remember_ms"]))
            .stop_margin(stop_margin(request))
            .at_most_once(request["at_most_once"] == true);
        let unit = if request["each"].is_null() { None } else { Some(unit(request)?) };
        let acquire = self.acquire(request).await?;
        let result = match unit {
            Some(unit) => self.session.once_each(acquire, unit, options).await,
            None => self.session.once_for(acquire, text(&request["key"]), options).await,
        };
        match result {
            Ok(Once::Due(job)) => {
                let key = job.key().into();
                let mut response = self.store(request, Lock::Job(job));
                response["key"] = key;
                Ok(response)
            }
            Ok(Once::Done(refusal)) => Err(Failure::Done(refusal)),
            Err(error) => Err(error.into()),
        }
    }
}

pub(crate) fn key(request: &Value) -> Result<Value, Failure> {
    Ok(json!({"key": unit(request)?.key_at(request["unix_ms"].as_i64().unwrap())}))
}

fn unit(request: &Value) -> Result<TimeUnit, Failure> {
    let unit = match request["each"].as_f64() {
        Some(seconds) => TimeUnit::every(Duration::try_from_secs_f64(seconds).unwrap_or_default()),
        None => text(&request["each"]).parse(),
    };
    unit.map_err(|error| Failure::Usage(error.to_string()))
}
