//! The state that the clones of an election share, and the health check that reads it.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::term::Term;

/// The result of [`Election::health`](crate::Election::health).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// False if `lead` has failed, or while its work is [stuck](crate::Session::health). A follower
    /// is healthy, also during an outage of the cluster: a restart would not help.
    pub healthy: bool,
    /// Whether the candidate holds the lease.
    pub leading: bool,
    /// Whether the session has a connection to a member.
    pub connected: bool,
    /// The state, for people.
    pub reason: String,
}

/// The call in which a candidate campaigns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    Campaign,
    Lead,
}

#[derive(Debug, Default)]
pub(super) struct Candidate(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// `Some` while a [`Call`] exists.
    activity: Option<Activity>,
    /// The latest term. During `lead`, it is `Some` only until the work has ended.
    term: Option<Term>,
    /// The error of the latest `lead`.
    failure: Option<String>,
}

/// A running `campaign` or `lead`. A candidate has at most one.
pub(super) struct Call<'a>(&'a Candidate);

impl Candidate {
    /// `None` if another call is running.
    pub(super) fn begin(&self, activity: Activity) -> Option<Call<'_>> {
        let mut state = self.state();
        if state.activity.is_some() {
            return None;
        }
        (state.activity, state.failure) = (Some(activity), None);
        Some(Call(self))
    }

    pub(super) fn term(&self) -> Option<Term> {
        self.state().term.clone()
    }

    pub(super) fn set_term(&self, term: Option<Term>) {
        self.state().term = term;
    }

    pub(super) fn set_failure(&self, failure: String) {
        self.state().failure = Some(failure);
    }

    /// Cancels the current term. Returns it if the caller must release it.
    pub(super) fn resign(&self) -> Option<Term> {
        let mut state = self.state();
        state.term.as_ref()?.cancel();
        if state.activity == Some(Activity::Lead) { None } else { state.term.take() }
    }

    pub(super) fn health(&self, connected: bool) -> Health {
        let state = self.state();
        let not_leading = |healthy, reason| Health { healthy, leading: false, connected, reason };
        if let Some(failure) = &state.failure {
            return not_leading(false, format!("lead has failed: {failure}"));
        }
        let Some(term) = &state.term else { return not_leading(true, "not leading".to_owned()) };
        let token = term.token();
        let leading = term.is_held();
        let now = term.session.now();
        let problem = term.session.shared.work.entries().get(&token).and_then(|work| work.problem(now));
        let healthy = problem.is_none();
        let reason = match problem {
            Some(problem) => problem,
            None if leading => format!("leading with token {token}"),
            None => format!("token {token} is lost"),
        };
        Health { healthy, leading, connected, reason }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        if state.activity.take() != Some(Activity::Lead) {
            return;
        }
        // If `lead` was dropped in a term, tasks of its work may still run. The lease is released
        // when they have dropped their clones of the term.
        if let Some(term) = state.term.take() {
            term.cancel();
        }
    }
}
