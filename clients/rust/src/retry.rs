//! Decides whether an election or a schedule repeats a failed call, and when.

use std::time::Duration;

use api::wire::{Code, Kind};

use crate::backoff::{self, Rng};
use crate::{Error, Unavailable};

/// The longest pause. It also applies to a cooldown, which an operator can end early.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// The shortest pause. It prevents a busy loop at the end of a cooldown.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// How many `unauthenticated` refusals are repeated. One member may have a wrong clock. It closes
/// the connection after its refusal, so a retry reaches the other members.
const UNAUTHENTICATED_RETRIES: u32 = 2;

/// The failures since a call last succeeded.
#[derive(Debug, Default)]
pub(crate) struct Retry {
    tries: u32,
    /// How many of the latest failures in a row were `unauthenticated`.
    unauthenticated: u32,
}

impl Retry {
    /// Sleeps until the call may be repeated. Returns the error if waiting cannot cure it.
    pub(crate) async fn pause(&mut self, error: Error) -> Result<(), Error> {
        let Some(pause) = self.next_pause(&error, &mut Rng::new(rand::random())) else { return Err(error) };
        tracing::debug!(%error, ?pause, "the call is repeated");
        tokio::time::sleep(pause).await;
        Ok(())
    }

    fn next_pause(&mut self, error: &Error, rng: &mut Rng) -> Option<Duration> {
        self.tries = self.tries.saturating_add(1);
        let unauthenticated = std::mem::take(&mut self.unauthenticated);
        let usual = backoff::pause(self.tries, None, rng).min(PAUSE_MAX / 2 + rng.up_to(PAUSE_MAX / 2));
        let problem = match error {
            _ if error.is_other_cluster() => return None,
            Error::Unavailable(Unavailable::Closed) => return None,
            Error::Unavailable(_) | Error::Unknown(_) => return Some(usual),
            Error::Refused(problem) => problem,
        };
        match problem.code {
            Code::Unauthenticated => {
                self.unauthenticated = unauthenticated + 1;
                (unauthenticated < UNAUTHENTICATED_RETRIES).then_some(usual)
            }
            Code::Cooldown => {
                let remaining = problem.remaining_ms.map_or(usual, Duration::from_millis);
                Some(remaining.clamp(PAUSE_MIN, PAUSE_MAX))
            }
            Code::IndexAhead => Some(usual),
            code => (code != Code::Forbidden && code.kind() != Kind::Usage).then_some(usual),
        }
    }
}

#[cfg(test)]
mod tests {
    use api::wire::Problem;

    use super::*;

    /// Whether each refusal of a sequence is repeated.
    fn repeats<const N: usize>(codes: [Code; N]) -> [bool; N] {
        let (mut retry, mut rng) = (Retry::default(), Rng::new(1));
        codes.map(|code| retry.next_pause(&Error::Refused(Problem::new(code, "no")), &mut rng).is_some())
    }

    #[test]
    fn only_curable_refusals_are_repeated() {
        assert_eq!(repeats([Code::Full, Code::Cooldown, Code::Compacted, Code::IndexAhead]), [true; 4]);
        assert_eq!(repeats([Code::Forbidden, Code::BadTtl, Code::BadName, Code::BadRequest]), [false; 4]);
        assert_eq!(repeats([Code::Unauthenticated; 3]), [true, true, false]);
    }
}
