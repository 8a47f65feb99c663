//! Records that a job has seen its cancellation. Its work may then be incomplete, so it cannot succeed.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::rules::Quoted;
use api::wire::{Code, Problem};

use super::JobEnd;
use crate::clock::millis;
use crate::{Error, LossReason, Unavailable};

#[derive(Clone, Debug)]
pub(crate) enum Cause {
    /// A lease is lost, revoked, or within the stop margin.
    Loss(LossReason),
    /// The session closes, or a schedule shuts down.
    Close,
    /// The job has run for this long, which is its limit.
    MaxTime(Duration),
}

/// The first cause that the program has seen. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Cancellation(Arc<OnceLock<Cause>>);

impl Cancellation {
    pub(super) fn deliver(&self, cause: Cause) {
        self.0.get_or_init(|| cause);
    }

    pub(super) fn cause(&self) -> Option<&Cause> {
        self.0.get()
    }
}

impl Cause {
    /// How a job with this cancellation is reported.
    pub(super) fn end(&self) -> JobEnd {
        if matches!(self, Cause::MaxTime(_)) { JobEnd::TIMED_OUT } else { JobEnd::TERMINATED }
    }

    /// The reason in a report.
    pub(crate) fn summary(&self) -> String {
        match self {
            Cause::Loss(why) => why.summary().to_owned(),
            Cause::Close => "shutdown".to_owned(),
            Cause::MaxTime(limit) => {
                let limit = millis(*limit);
                let units = [(3_600_000, "h"), (60_000, "m"), (1_000, "s")];
                let (length, unit) =
                    units.into_iter().find(|(length, _)| limit.is_multiple_of(*length)).unwrap_or((1, "ms"));
                format!("time limit of {}{unit}", limit / length)
            }
        }
    }

    pub(super) fn reason(self) -> LossReason {
        match self {
            Cause::Loss(why) => why,
            Cause::MaxTime(limit) => LossReason::Ended(Problem::new(
                Code::Ending,
                format!("it has reached its max_time of {limit:?}"),
            )),
            Cause::Close => LossReason::Ended(Problem::new(Code::Ending, "the session is closing")),
        }
    }

    /// The error of a job that reports a success after its cancellation.
    pub(super) fn error(&self, name: &str) -> Error {
        if matches!(self, Cause::Close) {
            return Error::Unavailable(Unavailable::Closed);
        }
        let why = self.clone().reason();
        let message = format!(
            "job {} was cancelled ({why}), so its work may be incomplete. This run does not count as a success",
            Quoted(name)
        );
        Error::Refused(Problem { end: why.end().cloned().map(Box::new), ..Problem::new(Code::Lost, message) })
    }
}
