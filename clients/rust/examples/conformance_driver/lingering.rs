//! A job with `linger_ms`: it waits for its cancellation, and then returns without an error.

use serde_json::{Value, json};
use tenure_client::{Error, Job, JobEnd, Unavailable};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::protocol::{Failure, duration, emit};

pub(crate) struct Lingering {
    pub(crate) stop: CancellationToken,
    pub(crate) result: JoinHandle<Result<Value, Failure>>,
}

impl Lingering {
    pub(crate) fn start(request: &Value, job: Job) -> Lingering {
        let stop = CancellationToken::new();
        Lingering { result: tokio::spawn(run(request.clone(), job, stop.clone())), stop }
    }
}

async fn run(request: Value, job: Job, stop: CancellationToken) -> Result<Value, Failure> {
    stop.run_until_cancelled(job.cancelled()).await;
    emit(&request, "cancelled", job.token().to_string().into());
    tokio::time::sleep(duration(&request["linger_ms"]).unwrap()).await;
    emit(&request, "stopped", job.token().to_string().into());
    if stop.is_cancelled() {
        // The library does not run the work, so a caller reports its own cancellation.
        job.end(JobEnd::TERMINATED).await.release?;
        return Err(Failure::Interrupted);
    }
    match job.finish().await {
        Ok(()) => Ok(json!({})),
        Err(Error::Unavailable(Unavailable::Closed)) => Err(Failure::Interrupted),
        Err(error) => Err(error.into()),
    }
}
