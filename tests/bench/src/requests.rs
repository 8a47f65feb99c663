//! Client requests that several benchmarks share.

use std::time::{Duration, Instant};

use api::calls::{Call, Reply};
use loadtest::{RunError, broken};
use tenure_client::{Claim, Error, Grant, Session, Step, StepOutput, Unavailable};
use tokio::time::sleep;

/// How long to keep retrying or waiting.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Delay before retrying a step with an unknown outcome.
const PAUSE: Duration = Duration::from_millis(200);

/// Runs claims and extends, which are safe to retry, and returns their grants in order. An
/// overloaded service may reject some steps of a frame, and the client leaves their retry to its
/// caller.
///
/// # Errors
/// A step was refused, or did not succeed within a minute.
pub(super) async fn granted(session: &Session, steps: Vec<Step>) -> Result<Vec<Grant>, RunError> {
    let ends = Instant::now() + TIMEOUT;
    let again_after = |failure: Error| {
        let pause = again_after(&failure).filter(|_| Instant::now() < ends);
        pause.ok_or_else(|| broken(failure))
    };
    let mut grants: Vec<Option<Grant>> = steps.iter().map(|_| None).collect();
    let mut left: Vec<(usize, Step)> = steps.into_iter().enumerate().collect();
    while !left.is_empty() {
        let asked = left.iter().map(|(_, step)| step.clone()).collect();
        let done = match session.bulk(asked).await {
            Ok(done) => done,
            Err(failure) => {
                sleep(again_after(failure)?).await;
                continue;
            }
        };
        let (mut again, mut pause) = (Vec::new(), Duration::ZERO);
        for ((at, step), outcome) in left.into_iter().zip(done) {
            match outcome {
                Ok(StepOutput::Granted(grant)) => grants[at] = Some(grant),
                Err(failure) => {
                    pause = pause.max(again_after(failure)?);
                    again.push((at, step));
                }
                Ok(StepOutput::Released) => return Err(broken("expected a grant, got a release")),
            }
        }
        sleep(pause).await;
        left = again;
    }
    Ok(grants.into_iter().flatten().collect())
}

/// Returns the delay before a retry, or `None` if a retry is pointless.
fn again_after(failure: &Error) -> Option<Duration> {
    match failure {
        Error::Unavailable(Unavailable::Answered(problem)) => {
            problem.retry_after_ms.map(Duration::from_millis)
        }
        Error::Unknown(_) => Some(PAUSE),
        Error::Unavailable(_) | Error::Refused(_) => None,
    }
}

/// Sends claims in bulk frames of `frame` steps, and returns their grants.
pub(super) async fn claim_all(
    session: &Session,
    claims: impl Iterator<Item = Claim>,
    frame: usize,
) -> Result<Vec<Grant>, RunError> {
    let (mut claims, mut grants) = (claims.peekable(), Vec::new());
    while claims.peek().is_some() {
        let steps = claims.by_ref().take(frame).map(Step::Claim).collect();
        grants.extend(granted(session, steps).await?);
    }
    Ok(grants)
}

/// Generates `count` claims with names and holders of 32 bytes.
pub(super) fn padded_claims(group: &str, count: usize, ttl: Duration) -> impl Iterator<Item = Claim> {
    (0..count)
        .map(move |n| Claim { ttl, ..default_claim(format!("{group:0>12}{n:020}"), format!("{n:032}")) })
}

/// Like [`Claim::new`], but ignores the environment: benchmarks read the namespace `default`.
pub(super) fn default_claim(name: impl Into<String>, holder: impl Into<String>) -> Claim {
    Claim { namespace: api::NAMESPACE_DEFAULT.to_owned(), ..Claim::new(name, holder) }
}

/// Counts the held leases of the default namespace.
pub(super) async fn count_held(session: &Session) -> Result<u64, RunError> {
    let count = api::wire::Count {
        namespace: Some(api::NAMESPACE_DEFAULT.to_owned()),
        ..api::wire::Count::default()
    };
    Ok(session.count(count).await.map_err(broken)?.held)
}

/// Builds a wait for the lease that `claim` names.
pub(super) fn wait(claim: &Claim) -> Call {
    Call::Wait(api::wire::Wait {
        namespace: claim.namespace.clone(),
        name: claim.name.clone(),
        ..api::wire::Wait::default()
    })
}

/// Waits until the claim's lease is free, and returns the time from `deadline` to the response.
///
/// # Errors
/// The wait failed, or the lease was free too early.
pub(super) async fn expiry_lateness(
    session: Session,
    claim: Claim,
    deadline: Instant,
) -> Result<Duration, RunError> {
    let ttl = claim.ttl;
    lateness(wait_until_free(session, claim).await?, deadline, ttl)
}

/// Waits until the claim's lease is free, and returns the time of the response.
pub(super) async fn wait_until_free(session: Session, claim: Claim) -> Result<Instant, RunError> {
    match session.execute(wait(&claim), TIMEOUT).await {
        Ok(Reply::Free(_)) => Ok(Instant::now()),
        other => Err(broken(format!("unexpected response to a wait: {other:?}"))),
    }
}

/// Returns how long after its deadline a lease was free.
///
/// # Errors
/// It was free earlier than a rate error of 1% in each of two clocks can explain.
pub(super) fn lateness(free: Instant, deadline: Instant, ttl: Duration) -> Result<Duration, RunError> {
    if free + ttl / 50 < deadline {
        return Err(broken(format!("a lease was free {:?} before its deadline", deadline - free)));
    }
    Ok(free.saturating_duration_since(deadline))
}
