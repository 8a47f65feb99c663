//! Leads for a service's whole life.
//!
//! ```text
//!     campaign ──▶ work ──lost, revoked, resigned──▶ cancel, wait for the work, release ──▶ campaign
//!                   ├─────shutdown─────────────────▶ cancel, wait for the work, release ──▶ return
//!                   ├─────fails or panics──────────▶ release, pause ──────────────────────▶ campaign
//!                   └─────the work returns─────────▶ release ─────────────────────────────▶ return
//! ```

use std::fmt::Display;
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering;

use api::calls::SHARD_FAILURE_PREFIX;

use super::candidate::Activity;
use super::term::Term;
use super::{Election, revocation};
use crate::Error;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::work_failure::WorkFailure;

impl Election {
    /// Campaigns, and runs `work` in each term, until `shutdown` resolves or the session is closed.
    /// It then returns `Ok(None)`. If the work succeeds by itself during a valid term, the call
    /// releases the lease and returns that result.
    ///
    /// If the work fails or panics, the call logs that, releases the lease, and campaigns again after
    /// [a pause](Election::restart_after). Unless the program has set a value, the term ends with the
    /// value `failing: ` and the error's type.
    ///
    /// **The work must end when [`Term::cancelled`] resolves.** The call waits for that, so two
    /// works never overlap. Meanwhile it extends the lease if it can. Then it releases the lease,
    /// and campaigns again unless the program shuts down.
    ///
    /// Dropping the future drops the work. The lease is released in the background when the last
    /// clone of the term is gone.
    ///
    /// # Errors
    /// An error that waiting cannot cure: a usage error, `forbidden`,
    /// `unauthenticated` at every endpoint, or [another cluster](Error::is_other_cluster). The call
    /// outlasts outages and cooldowns.
    pub async fn lead<T, E, F>(
        &self,
        shutdown: impl Future,
        work: impl FnMut(Term) -> F,
    ) -> Result<Option<T>, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error> + Display,
    {
        let _call = self.begin(Activity::Lead)?;
        let closing = &self.session.shared.closing;
        let _registration = closing.register();
        let stop = pin!(async {
            tokio::select! {
                _ = shutdown => {}
                () = closing.requested() => {}
            }
        });
        let outcome = self.run_terms(stop, work).await;
        Ok(outcome.inspect_err(|error| self.candidate.set_failure(error.to_string()))?)
    }

    async fn run_terms<T, E: Display, F>(
        &self,
        mut stop: Pin<&mut impl Future<Output = ()>>,
        mut work: impl FnMut(Term) -> F,
    ) -> Result<Option<T>, Error>
    where
        F: Future<Output = Result<T, E>>,
    {
        let margin = StopMargin::new(self.margin, self.ttl)?;
        loop {
            let term = tokio::select! {
                biased;
                () = &mut stop => return Ok(None),
                term = self.win(Activity::Lead, margin) => term?,
            };
            // The process may have been paused since the grant.
            let end = if term.is_cancelled() {
                TermEnd::Cancelled
            } else {
                self.supervise(&term, margin, stop.as_mut(), WorkFailure::catch(|| work(term.clone()))).await
            };
            self.step_down(&term, &end).await;
            match end {
                TermEnd::Cancelled => {}
                TermEnd::Shutdown => return Ok(None),
                TermEnd::OtherCluster(error) => return Err(error),
                TermEnd::Returned(result) => return Ok(Some(result)),
                TermEnd::Failed(_) => {
                    if tokio::time::timeout(self.restart_after, &mut stop).await.is_ok() {
                        return Ok(None);
                    }
                }
            }
        }
    }

    /// Returns when the work has ended.
    async fn supervise<T>(
        &self,
        term: &Term,
        margin: StopMargin,
        stop: Pin<&mut impl Future<Output = ()>>,
        work: impl Future<Output = Result<T, WorkFailure>>,
    ) -> TermEnd<T> {
        let _watchdog = term.watchdog().spawn(term.cancelled());
        let mut work = pin!(work);
        let end = tokio::select! {
            biased;
            () = stop => TermEnd::Shutdown,
            () = term.cancelled() => TermEnd::Cancelled,
            // A term that comes from `campaign` may have no margin of its own.
            () = margin.reached(term.grant().clone()) => TermEnd::Cancelled,
            error = revocation::watch(&self.session, term.grant()) => TermEnd::OtherCluster(error),
            result = &mut work => {
                // The work may have been the first to notice the end of the term.
                if !term.is_cancelled() {
                    return self.end_after(result);
                }
                self.log_error(result);
                return TermEnd::Cancelled;
            }
        };
        term.cancel();
        self.log_error(work.await);
        end
    }

    /// Decides how a term ends if its work has ended by itself.
    fn end_after<T>(&self, result: Result<T, WorkFailure>) -> TermEnd<T> {
        match result {
            Ok(result) => TermEnd::Returned(result),
            Err(WorkFailure { kind, message }) => {
                let pause = self.restart_after;
                warn(&format!(
                    "the work of {:?} failed: {message}; campaigning again in {pause:?}",
                    self.name
                ));
                TermEnd::Failed(kind)
            }
        }
    }

    async fn step_down<T>(&self, term: &Term, end: &TermEnd<T>) {
        term.cancel();
        self.candidate.set_term(None);
        let has_value = self.value.is_some() || term.has_set_value.load(Ordering::Relaxed);
        match end {
            TermEnd::OtherCluster(_) => return term.give_up(),
            // The value only explains an unstable election, so the release follows any error.
            TermEnd::Failed(kind) if !has_value => {
                let _ = term.set_value(format!("{SHARD_FAILURE_PREFIX}{kind}")).await;
            }
            _ => {}
        }
        if let Err(error) = term.step_down().await {
            tracing::warn!(%error, name = self.name, "the release at the end of a term failed");
        }
    }

    fn log_error<T>(&self, result: Result<T, WorkFailure>) {
        if let Err(failure) = result {
            warn(&format!("the cancelled work of {:?} failed: {}", self.name, failure.message));
        }
    }
}

/// Why a term ended.
enum TermEnd<T> {
    /// The lease was lost or revoked, or the candidate resigned.
    Cancelled,
    Shutdown,
    OtherCluster(Error),
    /// The work succeeded by itself.
    Returned(T),
    /// The work failed with an error of this type, or with `panic`.
    Failed(&'static str),
}
