//! Converts the client's outcomes into the responses of a history.

use tenure_client::Error;

use torture::history::Answer;

/// Converts an outcome. `done` converts its success value.
pub(crate) fn of<T>(outcome: &Result<T, Error>, done: impl FnOnce(&T) -> Answer) -> Answer {
    outcome.as_ref().map_or_else(failed, done)
}

/// Converts an error.
pub(crate) fn failed(error: &Error) -> Answer {
    match error {
        Error::Refused(problem) => refused(problem),
        Error::Unavailable(why) => Answer::Unavailable { why: why.to_string() },
        Error::Unknown(_) => Answer::Unknown,
    }
}

/// Converts the result of a get.
pub(crate) fn seen(lease: &api::wire::Lease) -> Answer {
    let held = lease.held.as_ref();
    let (token, value) = (held.map(|held| held.token), held.and_then(|held| held.value.clone()));
    Answer::Seen { token, revision: lease.revision, value }
}

fn refused(problem: &api::wire::Problem) -> Answer {
    // The token names a conflicting live grant only if the code is `held`.
    let token = problem.token.filter(|_| problem.code == api::wire::Code::Held);
    Answer::Refused { code: problem.code.as_str().to_owned(), token }
}
