//! The error messages and codes of Juju's API.

use api::wire::{Code, Problem};
use lease::JUJU_ITEMS_MAX;
use serde_json::{Value, json};

/// Why a call, or one item of it, failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Error {
    /// Some clients compare this text, so it must match Juju's.
    pub(super) message: String,
    /// Empty if Juju has no code for the error.
    pub(super) code: &'static str,
}

/// The result of a method.
pub(super) type MethodResult = Result<Value, Error>;

pub(super) const UNAUTHORIZED: &str = "unauthorized access";
pub(super) const NOT_IMPLEMENTED: &str = "not implemented";

impl Error {
    pub(super) fn new(message: impl Into<String>, code: &'static str) -> Error {
        Error { message: message.into(), code }
    }

    /// An error without a code.
    pub(super) fn plain(message: impl Into<String>) -> Error {
        Error::new(message, "")
    }

    pub(super) fn permission_denied() -> Error {
        Error::new("permission denied", UNAUTHORIZED)
    }

    /// The error for a failed authentication. It does not reveal the cause.
    pub(super) fn unknown_entity() -> Error {
        Error::new("invalid entity name or password", UNAUTHORIZED)
    }

    /// Nothing was done, and the client should retry soon.
    pub(super) fn try_again() -> Error {
        Error::new("try again", "try again")
    }

    pub(super) fn timed_out() -> Error {
        Error::plain("lease operation timed out")
    }

    pub(super) fn stopped() -> Error {
        Error::plain("lease manager stopped")
    }

    /// Converts a Tenure error to Juju's equivalent. Without an equivalent, the message is kept.
    pub(super) fn of(problem: &Problem) -> Error {
        match problem.code {
            Code::Unauthenticated | Code::Forbidden => Error::permission_denied(),
            Code::Overloaded => Error::try_again(),
            Code::Stopping => Error::stopped(),
            // Without a leader, Juju returns this after ten attempts of five seconds each.
            Code::NoLeader | Code::Behind | Code::Unknown | Code::Late => Error::timed_out(),
            Code::BadTtl => Error::plain("invalid duration"),
            _ => Error::plain(problem.message.clone()),
        }
    }

    /// The error's JSON form inside a result item. This form includes the code even if the code is
    /// empty.
    pub(super) fn item(&self) -> Value {
        json!({"message": self.message, "code": self.code})
    }
}

/// The items of a bulk call.
///
/// # Errors
/// There are too many.
pub(super) fn items<T>(items: Option<Vec<T>>) -> Result<Vec<T>, Error> {
    let items = items.unwrap_or_default();
    if items.len() <= JUJU_ITEMS_MAX {
        Ok(items)
    } else {
        let count = items.len();
        Err(Error::plain(format!("the call has {count} items, and the limit is {JUJU_ITEMS_MAX}: split it")))
    }
}

/// An item of a bulk call's result.
pub(super) fn item(outcome: Result<(), Error>) -> Value {
    match outcome {
        Ok(()) => json!({}),
        Err(error) => json!({"error": error.item()}),
    }
}

/// The error for an unknown model. `uuid` must already be quoted.
pub(super) fn no_model(uuid: &str) -> Error {
    Error::new(format!("unknown model: {uuid}"), "model not found")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_items_reject_the_whole_call() {
        assert_eq!(items(Some(vec![(); JUJU_ITEMS_MAX])).map(|items| items.len()), Ok(JUJU_ITEMS_MAX));
        let error = items(Some(vec![(); JUJU_ITEMS_MAX + 1])).map(drop);
        assert_eq!(error, Err(Error::plain("the call has 501 items, and the limit is 500: split it")));
        assert_eq!(items::<()>(None), Ok(Vec::new()));
    }
}
