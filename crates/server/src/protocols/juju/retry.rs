//! Repeats calls during a failover. Juju hides short failures from its clients, so they quit at
//! their first error.
//!
//! | call | why a repetition is safe |
//! |---|---|
//! | claim, extend | A holder is its name, so a second claim extends the grant of the first. Each attempt starts after the client's call, from which the holder counts |
//! | wait, list, login | They change nothing. A wait completes if the lease *is* free |
//! | pin, unpin | They are idempotent. But a delayed attempt could undo the client's next call, so the response waits until that attempt has expired |

use std::time::Duration;

use api::wire::{Code, Kind, Problem};
use lease::DEADLINE_DEFAULT;
use tokio::time::{Instant, sleep, timeout_at};

use super::close_signal::CloseSignal;
use super::state::Outage;
use crate::service::unanswered;

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// A call that is rejected as overloaded after this time has reached its deadline. A follower's
/// deadline at the leader is shorter than the call's.
const TIMED_OUT_AFTER: Duration = Duration::from_millis(DEADLINE_DEFAULT.as_millis() * 3 / 4);

/// The growing pauses between the attempts of one call.
pub(super) struct Backoff {
    next: Duration,
}

impl Backoff {
    pub(super) fn new() -> Backoff {
        Backoff { next: PAUSE_MIN }
    }

    /// Sleeps for a random time, so that the calls of a member do not all return at once. Returns
    /// false if the connection must close.
    pub(super) async fn pause(&mut self, close_signal: &CloseSignal) -> bool {
        let pause = self.next.mul_f64(rand::random_range(0.5..=1.0));
        self.next = PAUSE_MAX.min(2 * self.next);
        tokio::select! {
            biased;
            () = close_signal.wait() => false,
            () = sleep(pause) => true,
        }
    }
}

/// Whether the error shows that the cluster has no working leader, or that this member cannot
/// reach it.
pub(super) fn is_failover(problem: &Problem) -> bool {
    matches!(problem.code, Code::NoLeader | Code::Behind | Code::DiskStalled | Code::Unknown)
}

/// Repeats `attempt` while it fails because of a failover, for at most the outage's patience.
///
/// # Errors
/// The refusal, or the last failure. That is `unknown` if any attempt may have had an effect.
pub(super) async fn through_failover<T, F: Future<Output = Result<T, Problem>>>(
    outage: &Outage,
    close_signal: &CloseSignal,
    attempt: impl Fn() -> F,
) -> Result<T, Problem> {
    let began = Instant::now();
    let deadline = began + outage.patience;
    let mut backoff = Backoff::new();
    let mut is_unknown = false;
    let mut is_repeat = false;
    loop {
        let problem = match timeout_at(deadline, attempt()).await {
            Ok(Ok(result)) => return Ok(result),
            Ok(Err(problem)) => problem,
            Err(_) => return Err(unanswered(true)),
        };
        // A failover also causes these two. A healthy member must still shed its load at once.
        let is_side_effect = matches!(problem.code, Code::Overloaded | Code::Late)
            && (is_repeat || outage.overlaps(began) || began.elapsed() >= TIMED_OUT_AFTER);
        if !is_failover(&problem) && !is_side_effect {
            let is_rejection = problem.code.kind() == Kind::Unavailable;
            return Err(if is_unknown && is_rejection { unanswered(true) } else { problem });
        }
        is_unknown |= problem.code == Code::Unknown;
        is_repeat = true;
        if !backoff.pause(close_signal).await || Instant::now() >= deadline {
            return Err(if is_unknown { unanswered(true) } else { problem });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(10);

    /// The result of a call whose attempts fail with these codes. The last code repeats.
    async fn result_of(outage: &Outage, codes: &[Option<Code>]) -> Result<(), Code> {
        let count = Cell::new(0);
        let attempt = || {
            let code = codes[count.replace(count.get() + 1).min(codes.len() - 1)];
            std::future::ready(code.map_or(Ok(()), |code| Err(Problem::new(code, ""))))
        };
        through_failover(outage, &CloseSignal::new(), attempt).await.map_err(|problem| problem.code)
    }

    #[tokio::test(start_paused = true)]
    async fn overload_is_retried_only_in_a_failover() {
        let outage = Outage::new(PATIENCE);
        let codes = [Some(Code::NoLeader), Some(Code::Overloaded), None];
        assert_eq!(result_of(&outage, &codes[1..]).await, Err(Code::Overloaded));
        assert_eq!(result_of(&outage, &codes).await, Ok(()));
        outage.observe(true, Instant::now());
        assert_eq!(result_of(&outage, &codes[1..]).await, Ok(()));
    }

    // The client would take `try again` as proof that the call had no effect.
    #[tokio::test(start_paused = true)]
    async fn unknown_outcome_outlasts_later_rejections() {
        let began = Instant::now();
        let codes = [Some(Code::Unknown), Some(Code::Overloaded)];
        assert_eq!(result_of(&Outage::new(PATIENCE), &codes).await, Err(Code::Unknown));
        assert!((PATIENCE..=PATIENCE + PAUSE_MAX).contains(&began.elapsed()));
        let codes = [Some(Code::Unknown), Some(Code::Stopping)];
        assert_eq!(result_of(&Outage::new(PATIENCE), &codes).await, Err(Code::Unknown));
    }

    #[tokio::test(start_paused = true)]
    async fn refusal_ends_the_retries() {
        let codes = [Some(Code::Unknown), Some(Code::Held), None];
        assert_eq!(result_of(&Outage::new(PATIENCE), &codes).await, Err(Code::Held));
    }
}
