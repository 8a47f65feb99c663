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
    // Only in a `held` refusal does the token name a conflicting live grant.
    let token = problem.token.filter(|_| problem.code == api::Code::Held);
    Answer::Refused { code: problem.code.as_str().to_owned(), token }
}
