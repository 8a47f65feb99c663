//! The result type of the first release.

use tenure_client::Problem;

use crate::{Failure, Unavailable, Unknown};

/// The result of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a call may have been refused, or its outcome may be unknown"]
pub enum Outcome<T> {
    /// The call succeeded.
    Done(T),
    /// See [`Failure::Refused`].
    Refused(Problem),
    /// See [`Failure::Unavailable`].
    Unavailable(Unavailable),
    /// See [`Failure::Unknown`].
    Unknown(Unknown),
}

impl<T> Outcome<T> {
    /// Converts the outcome to a `Result`, for use with `?`.
    ///
    /// # Errors
    /// Every outcome except [`Outcome::Done`].
    pub fn into_result(self) -> Result<T, Failure> {
        match self {
            Outcome::Done(value) => Ok(value),
            Outcome::Refused(problem) => Err(Failure::Refused(problem)),
            Outcome::Unavailable(cause) => Err(Failure::Unavailable(cause)),
            Outcome::Unknown(doubt) => Err(Failure::Unknown(doubt)),
        }
    }

    /// Applies `change` to the value of a successful call.
    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> Outcome<U> {
        self.into_result().map(change).into()
    }
}

impl<T> From<Result<T, Failure>> for Outcome<T> {
    fn from(result: Result<T, Failure>) -> Outcome<T> {
        match result {
            Ok(value) => Outcome::Done(value),
            Err(Failure::Refused(problem)) => Outcome::Refused(problem),
            Err(Failure::Unavailable(cause)) => Outcome::Unavailable(cause),
            Err(Failure::Unknown(doubt)) => Outcome::Unknown(doubt),
        }
    }
}
