//! A lock with work: one term, which lasts until the work has ended.

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;

use api::wire::{Code, Problem};
use futures_util::FutureExt as _;

use super::term::Term;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::{Acquire, Error, Guard, LossReason, Session, Unavailable};

impl Session {
    /// Waits for a lease as [`Session::hold_queued`] does, runs `work`, and releases the lease.
    ///
    /// **The work must end when [`Term::cancelled`] resolves**: at a revoke, at a close of the
    /// session, and a fifth of the ttl before a loss. The lease is extended until the work has ended.
    ///
    /// Dropping the future drops the work. The lease is released in the background when the last
    /// clone of the term is gone.
    ///
    /// # Errors
    /// The errors of the acquire and of the work. If the lease is lost or revoked, or the margin is
    /// reached, the call fails with the code `lost`, whatever the work returns. Work that succeeds
    /// after a close has cancelled it gives [`Unavailable::Closed`]. In both cases, **the work may
    /// have had effects**.
    ///
    /// # Panics
    /// A panic of the work continues after the release.
    pub async fn with_lock<T, E, F>(&self, acquire: Acquire, work: impl FnOnce(Term) -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error> + Display,
    {
        let holder = acquire.holder.as_str().into();
        self.run_locked(holder, self.hold_queued(acquire), work).await
    }

    /// Like [`Session::with_lock`], for a slot of a pool. See [`Session::hold_slot`].
    pub async fn with_slot<T, E, F>(
        &self,
        acquire: Acquire,
        slots: u32,
        work: impl FnOnce(Term) -> F,
    ) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error> + Display,
    {
        let holder = acquire.holder.as_str().into();
        self.run_locked(holder, self.hold_slot(acquire, slots), work).await
    }

    async fn run_locked<T, E, F>(
        &self,
        holder: Arc<str>,
        hold: impl Future<Output = Result<Guard, Error>>,
        work: impl FnOnce(Term) -> F,
    ) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error> + Display,
    {
        self.check_usable()?;
        let closing = &self.shared.closing;
        let _registration = closing.register();
        let guard = tokio::select! {
            biased;
            () = closing.all_cancelled() => Err(Error::Unavailable(Unavailable::Closed)),
            held = hold => held,
        }?;
        let margin = StopMargin::usual(guard.grant().ttl());
        let term = Term::new(guard, margin, holder);
        // The process may have been paused since the grant.
        if let Some(error) = interruption(&term) {
            return Err(error.into());
        }
        // Tasks of the work must also stop if this future is dropped.
        let _cancel = term.cancel_on_drop();
        let outcome = supervise(&term, async { work(term.clone()).await }).await;
        let interruption = interruption(&term);
        let unnoticed_loss = match term.step_down().await {
            Ok(()) => None,
            Err(Error::Refused(problem)) if matches!(problem.code, Code::Lost | Code::StaleToken) => {
                Some(lost(&term, &LossReason::Ended(problem)))
            }
            Err(error) => {
                let name = term.grant().name();
                warn(&format!("the release of {name:?} failed, so it may have to expire: {error}"));
                None
            }
        };
        let result = outcome.unwrap_or_else(|panic| resume_unwind(panic));
        match (result, unnoticed_loss.or(interruption)) {
            (Ok(_), Some(error)) => Err(error.into()),
            (Err(failure), Some(loss @ Error::Refused(_))) => {
                warn(&format!("the cancelled work of {:?} failed: {failure}", term.grant().name()));
                Err(loss.into())
            }
            (result, _) => result,
        }
    }
}

/// Returns when the work has ended. Most locks are short, so the watchdog gets no task of its own.
async fn supervise<T>(term: &Term, work: impl Future<Output = T>) -> std::thread::Result<T> {
    let watchdog = term.watchdog();
    let stop = async {
        tokio::select! {
            () = term.cancelled() => {}
            () = term.session.shared.closing.all_cancelled() => term.cancel(),
        }
    };
    tokio::select! {
        biased;
        outcome = AssertUnwindSafe(work).catch_unwind() => outcome,
        never = watchdog.watch(stop) => match never {},
    }
}

/// The error of a lock whose work has been asked to stop.
fn interruption(term: &Term) -> Option<Error> {
    if !term.is_cancelled() {
        return None;
    }
    Some(match term.grant().validity.over().or_else(|| term.ending()) {
        Some(why) => lost(term, &why),
        None if term.is_held() && term.session.shared.closing.is_requested() => {
            Error::Unavailable(Unavailable::Closed)
        }
        None => lost(term, &LossReason::Expired),
    })
}

fn lost(term: &Term, why: &LossReason) -> Error {
    let message = format!(
        "lease {:?} with token {} did not last for its work ({why}). The work may be incomplete; check \
         its effects before you repeat it",
        term.grant().name(),
        term.token()
    );
    Error::Refused(Problem { end: why.end().cloned().map(Box::new), ..Problem::new(Code::Lost, message) })
}
