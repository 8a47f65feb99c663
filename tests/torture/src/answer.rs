//! Converts the client's outcomes into the responses of a history.

use client::Outcome;

use torture::history::Answer;

/// Converts an outcome. `done` converts its success value.
pub(crate) fn of<T>(outcome: &Outcome<T>, done: impl FnOnce(&T) -> Answer) -> Answer {
    match outcome {
        Outcome::Done(value) => done(value),
        Outcome::Refused(problem) => refused(problem),
        Outcome::Unavailable(why) => Answer::Unavailable { why: why.to_string() },
        Outcome::Unknown(_) => Answer::Unknown,
    }
}

fn refused(problem: &api::Problem) -> Answer {
    // The token names a conflicting live grant only if the code is `held`.
    let token = problem.token.filter(|_| problem.code == api::Code::Held);
    Answer::Refused { code: problem.code.as_str().to_owned(), token }
}
