//! The operations of named occurrences.

use serde_json::Value;
use tenure_client::{Once, OnceOptions};

use crate::protocol::{Failure, duration, text};
use crate::{Driver, Lock};

impl Driver {
    pub(crate) async fn occurrence(&self, request: &Value) -> Result<Value, Failure> {
        let mut options = OnceOptions::default()
            .remember(duration(&request["remember_ms"]))
            .at_most_once(request["at_most_once"] == true);
        if let Some(margin) = duration(&request["stop_margin_ms"]) {
            options = options.stop_margin(margin);
        }
        let acquire = self.acquire(request).await?;
        match self.session.once_for(acquire, text(&request["key"]), options).await {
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
