//! Chooses the endpoints of a new access file.

use std::time::{Duration, Instant};

use api::wire::Overview;
use command::connect::{ClusterArgs, runtime};
use command::exit::{Exit, Failure};
use command::output::say;
use serde::Deserialize;
use tenure_client::Endpoint;
use tokio::net::TcpStream;

/// An endpoint that is not a member's must accept a connection within this time.
const CONNECT_WITHIN: Duration = Duration::from_secs(2);

/// The response to `GET /v1/status`.
#[derive(Deserialize)]
struct Status {
    #[serde(flatten)]
    overview: Overview,
    cluster_endpoint: Option<String>,
}

impl Status {
    fn has(&self, url: &String) -> bool {
        self.overview.endpoints.values().chain(&self.cluster_endpoint).any(|known| known == url)
    }
}

/// The name and the members of a managed cluster. If this command reaches them only by other names, as
/// through a proxy, the result is its `own` endpoints.
pub(super) fn choose(own: Vec<String>, cluster: &ClusterArgs) -> Result<Vec<String>, Failure> {
    let runtime = runtime()?;
    let Some(status) = runtime.block_on(fetch(&own, cluster))? else { return Ok(own) };
    let Overview { status: health, endpoints: reported, .. } = &status.overview;
    let (live, dead): (Vec<_>, Vec<_>) =
        own.into_iter().partition(|url| status.has(url) || runtime.block_on(accepts(url)));
    let mut all: Vec<_> = status.cluster_endpoint.iter().cloned().chain(live).collect();
    for id in health.members.iter().map(|member| member.id.to_string()) {
        match reported.get(&id) {
            Some(url) => all.push(url.clone()),
            None => say(format!("warning: member {id} did not report its endpoint, so the file may lack it")),
        }
    }
    // Otherwise these are the endpoints of removed members.
    if reported.len() < health.members.len() {
        all.extend(dead);
    }
    let mut seen = std::collections::BTreeSet::new();
    all.retain(|url| seen.insert(url.clone()));
    let expects_more = health.reasons.iter().any(|reason| reason.code == "voters_missing");
    if status.cluster_endpoint.is_none() && (all.len() == 1 || expects_more) {
        say(
            "warning: the file will lack the members that join later, so its clients cannot fail over to them. \
             Create it after they have joined, or give the cluster a name (tls.cluster_name)",
        );
    }
    Ok(all)
}

/// The status, if it has one of the `own` endpoints.
async fn fetch(own: &[String], cluster: &ClusterArgs) -> Result<Option<Status>, Failure> {
    let began = Instant::now();
    loop {
        let status =
            match cluster.download("/v1/status").await.map(|body| serde_json::from_slice::<Status>(&body)) {
                Ok(Ok(status)) if own.iter().any(|url| status.has(url)) => status,
                Err(failure) if failure.exit == Exit::Unavailable => return Err(failure),
                // The next request reports any other refusal.
                _ => return Ok(None),
            };
        // The others need a moment to reach a member that has just started.
        if status.overview.status.members.iter().all(|member| member.report.is_some())
            || began.elapsed() >= cluster.patience
        {
            return Ok(Some(status));
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

async fn accepts(url: &str) -> bool {
    let Ok(endpoint) = url.parse::<Endpoint>() else { return false };
    let connect = TcpStream::connect((endpoint.host().trim_matches(['[', ']']), endpoint.port()));
    tokio::time::timeout(CONNECT_WITHIN, connect).await.is_ok_and(|result| result.is_ok())
}
