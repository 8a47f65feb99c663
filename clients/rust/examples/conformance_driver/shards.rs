//! The operation `shards`.

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use tenure_client::Shard;
use tokio_util::sync::CancellationToken;

use crate::Driver;
use crate::protocol::{Failure, duration, failure_of_work, number, text};

impl Driver {
    pub(crate) async fn shards(&self, request: &Value) -> Result<Value, Failure> {
        let stop = CancellationToken::new();
        self.stops.lock().unwrap().insert(number(&request["id"]), stop.clone());
        let count = number(&request["count"]).try_into().unwrap();
        let mut shards = self.session.shards(text(&request["name"]), count);
        if let Some(ttl) = duration(&request["ttl_ms"]) {
            shards = shards.ttl(ttl);
        }
        if let Some(pause) = duration(&request["restart_after_ms"]) {
            shards = shards.restart_after(pause);
        }
        if let Some(holder) = request["holder"].as_str() {
            shards = shards.holder(holder);
        }
        shards.run(stop.cancelled(), |shard| work(request, shard)).await?;
        Ok(json!({}))
    }
}

async fn work(request: &Value, shard: Shard) -> Result<(), Failure> {
    let report = |stage: &str| {
        let at_ms = UNIX_EPOCH.elapsed().unwrap().as_secs_f64() * 1_000.0;
        let token = shard.token().to_string();
        println!("{}", json!({"event": request["id"], stage: token, "slot": shard.slot(), "at_ms": at_ms}));
    };
    report("started");
    if request["fail_slot"] == shard.slot() {
        report("stopped");
        return Err(failure_of_work(request));
    }
    shard.cancelled().await;
    report("cancelled");
    tokio::time::sleep(duration(&request["linger_ms"]).unwrap_or_default()).await;
    report("stopped");
    Ok(())
}
