//! Leads for a service's whole life.
//!
//! ```text
//!     campaign ──▶ work ──lost, revoked, resigned──▶ cancel, wait for the work, release ──▶ campaign
//!                   ├─────shutdown─────────────────▶ cancel, wait for the work, release ──▶ return
//!                   ├─────fails, `restart_after`───▶ release, pause ──────────────────────▶ campaign
//!                   └─────the work returns─────────▶ release ─────────────────────────────▶ return
//! ```

use std::fmt::Display;
use std::pin::{Pin, pin};
use std::time::Duration;

use super::candidate::Activity;
use super::term::Term;
use super::{Election, revocation};
use crate::Error;
use crate::warning::warn;

/// A work that fails at once must not flood the cluster.
pub(super) const RESTART_PAUSE_MIN: Duration = Duration::from_millis(250);

impl Election {
    /// Campaigns, and runs `work` in each term, until `shutdown` resolves or the session is closed.
    /// It then returns `Ok(None)`. If the work returns by itself during a valid term, the call
    /// releases the lease and returns that result. With [`Election::restart_after`], it campaigns
    /// again after an error.
    ///
    /// **The work must end when [`Term::cancelled`] resolves.** The call waits for that, so two
    /// works never overlap. Meanwhile it extends the lease if it can. Then it releases the lease,
    /// and campaigns again unless the program shuts down. Each error of the work is logged.
    ///
    /// Dropping the future drops the work. The lease is released in the background when the last
    /// clone of the term is gone.
    ///
    /// # Errors
    /// The error of the work, or an error that waiting cannot cure: a usage error, `forbidden`,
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
        outcome.inspect_err(|error| self.candidate.set_failure(error.to_string()))
    }

    async fn run_terms<T, E, F>(
        &self,
        mut stop: Pin<&mut impl Future<Output = ()>>,
        mut work: impl FnMut(Term) -> F,
    ) -> Result<Option<T>, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error> + Display,
    {
        loop {
            let term = tokio::select! {
                biased;
                () = &mut stop => return Ok(None),
                term = self.win(Activity::Lead) => term?,
            };
            // The process may have been paused since the grant.
            let end = if term.is_cancelled() {
                TermEnd::Cancelled
            } else {
                self.supervise(&term, stop.as_mut(), work(term.clone())).await
            };
            self.step_down(&term, &end).await;
            match end {
                TermEnd::Cancelled => {}
                TermEnd::Shutdown => return Ok(None),
                TermEnd::OtherCluster(error) => return Err(error.into()),
                TermEnd::Returned(result) => return result.map(Some),
                TermEnd::Restart(pause) => {
                    if tokio::time::timeout(pause.max(RESTART_PAUSE_MIN), &mut stop).await.is_ok() {
                        return Ok(None);
                    }
                }
            }
        }
    }

    /// Returns when the work has ended.
    async fn supervise<T, E: Display>(
        &self,
        term: &Term,
        stop: Pin<&mut impl Future<Output = ()>>,
        work: impl Future<Output = Result<T, E>>,
    ) -> TermEnd<T, E> {
        let mut work = pin!(work);
        let end = tokio::select! {
            biased;
            () = stop => TermEnd::Shutdown,
            () = term.cancelled() => TermEnd::Cancelled,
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
        let result = tokio::select! {
            biased;
            result = &mut work => result,
            _ = term.lost() => {
                // The health check counts from this time.
                term.lost_at(self.session.now());
                work.await
            }
        };
        self.log_error(result);
        end
    }

    /// Decides how a term ends if its work has returned by itself.
    fn end_after<T, E: Display>(&self, result: Result<T, E>) -> TermEnd<T, E> {
        let Err(error) = &result else { return TermEnd::Returned(result) };
        let failure = format!("the work of {:?} failed: {error}", self.name);
        let Some(pause) = self.restart_after else {
            warn(&format!("{failure}; the campaign ends, because Election::restart_after is not set"));
            return TermEnd::Returned(result);
        };
        warn(&format!("{failure}; campaigning again in {pause:?}"));
        TermEnd::Restart(pause)
    }

    async fn step_down<T, E>(&self, term: &Term, end: &TermEnd<T, E>) {
        term.cancel();
        self.candidate.set_term(None);
        if !term.is_held() || matches!(end, TermEnd::OtherCluster(_)) {
            return term.give_up();
        }
        if let Err(error) = term.session_until_expiry().release(term.grant()).await {
            tracing::warn!(%error, name = self.name, "the release at the end of a term failed");
        }
    }

    fn log_error<T>(&self, result: Result<T, impl Display>) {
        if let Err(error) = result {
            warn(&format!("the cancelled work of {:?} failed: {error}", self.name));
        }
    }
}

/// Why a term ended.
enum TermEnd<T, E> {
    /// The lease was lost or revoked, or the candidate resigned.
    Cancelled,
    Shutdown,
    OtherCluster(Error),
    /// The work returned by itself.
    Returned(Result<T, E>),
    /// The work failed, and the candidate campaigns again after this pause.
    Restart(Duration),
}
