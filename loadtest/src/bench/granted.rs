//! Bulk claims and extends for the setup of a benchmark. An overloaded service may reject some
//! steps of a frame. The client leaves their retry to its caller, so it happens here.

use std::time::{Duration, Instant};

use client::{Failure, Grant, Session, Step, Stepped, Unavailable};
use tokio::time::sleep;

use super::broken;
use crate::RunError;

/// How long to keep retrying.
const PATIENCE: Duration = Duration::from_secs(60);

/// Delay before retrying a step with an unknown outcome.
const PAUSE: Duration = Duration::from_millis(200);

/// Runs claims and extends, which are safe to retry, and returns their grants in order.
///
/// # Errors
/// A step was refused, or did not succeed within a minute.
pub(super) async fn granted(session: &Session, steps: Vec<Step>) -> Result<Vec<Grant>, RunError> {
    let ends = Instant::now() + PATIENCE;
    let again_after = |failure: Failure| {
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
            match outcome.into_result() {
                Ok(Stepped::Granted(grant)) => grants[at] = Some(grant),
                Err(failure) => {
                    pause = pause.max(again_after(failure)?);
                    again.push((at, step));
                }
                Ok(Stepped::Released) => return Err(broken("expected a grant, got a release")),
            }
        }
        sleep(pause).await;
        left = again;
    }
    Ok(grants.into_iter().flatten().collect())
}

/// Returns the delay before a retry, or `None` if a retry is pointless.
fn again_after(failure: &Failure) -> Option<Duration> {
    match failure {
        Failure::Unavailable(Unavailable::Answered(problem)) => {
            problem.retry_after_ms.map(Duration::from_millis)
        }
        Failure::Unknown(_) => Some(PAUSE),
        Failure::Unavailable(_) | Failure::Refused(_) => None,
    }
}
