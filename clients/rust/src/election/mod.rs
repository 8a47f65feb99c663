//! Leader election: the holder of one lease is the leader.
//!
//! | module | purpose |
//! |---|---|
//! | `term` | one period of leadership |
//! | `candidate` | what the clones of an election share; the health check |
//! | `lead` | campaigning and working for a service's whole life |
//! | `lock` | a single term, for the work of a lock |
//! | `observer` | following the leader |
//! | `revocation` | a leader's watch of its own lease |
//! | `shards` | a term for each slot of a pool that the workers share |

mod candidate;
mod lead;
mod lock;
mod observer;
mod revocation;
mod shards;
mod term;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use api::wire::{Code, Problem};

pub use candidate::Health;
use candidate::{Activity, Candidate};
pub use observer::{Leader, Observer};
pub use shards::{Shard, Shards};
pub use term::Term;

use crate::retry::Retry;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::{Acquire, EnvError, Error, Namespace, Session};

/// How often a waiting candidate checks that it has a connection. The check sends nothing.
const OUTAGE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const OUTAGE_WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The pause before failed work starts again.
const RESTART_PAUSE_DEFAULT: Duration = Duration::from_secs(5);
/// Work that fails at once must not flood the cluster.
const RESTART_PAUSE_MIN: Duration = Duration::from_millis(250);

/// A candidate or observer in the election for one lease. Clones are the same candidate; separate
/// elections of one session compete like separate processes.
#[derive(Clone, Debug)]
#[must_use]
pub struct Election {
    session: Session,
    /// An invalid `TENURE_NAMESPACE` fails each call, unless the program sets a namespace.
    namespace: Result<String, EnvError>,
    name: String,
    /// `None` stands for the session's default holder.
    holder: Option<String>,
    ttl: Duration,
    /// `None` stands for a fifth of the ttl, and for zero in `campaign`, which has no work.
    margin: Option<Duration>,
    value: Option<String>,
    restart_after: Duration,
    candidate: Arc<Candidate>,
}

impl Session {
    /// The election for the lease `name`, in the namespace of `TENURE_NAMESPACE`, with the
    /// [default holder](Session::default_holder), a ttl of 15 s and no value. Makes no request.
    pub fn election(&self, name: impl Into<String>) -> Election {
        Election {
            session: self.clone(),
            namespace: Namespace::default_for(&self.shared.implicit_endpoints).map(|namespace| namespace.0),
            name: name.into(),
            holder: None,
            ttl: Duration::from_millis(api::rules::TTL_DEFAULT.as_millis()),
            margin: None,
            value: None,
            restart_after: RESTART_PAUSE_DEFAULT,
            candidate: Arc::default(),
        }
    }
}

impl Election {
    /// Sets the lease's namespace.
    pub fn namespace(self, namespace: impl Into<String>) -> Election {
        Election { namespace: Ok(namespace.into()), ..self }
    }

    /// Sets the candidate's name.
    pub fn holder(self, holder: impl Into<String>) -> Election {
        Election { holder: Some(holder.into()), ..self }
    }

    /// Sets the ttl of each term.
    pub fn ttl(self, ttl: Duration) -> Election {
        Election { ttl, ..self }
    }

    /// If no extend succeeds, cancels each term this long before its `safe_until`. Choose the time
    /// that the work needs to stop. The default is a fifth of the ttl, but zero for
    /// [`Election::campaign`]. The limit is half of the ttl.
    pub fn stop_margin(self, margin: Duration) -> Election {
        Election { margin: Some(margin), ..self }
    }

    /// Sets the value with which each term begins, such as the candidate's address.
    pub fn value(self, value: impl Into<String>) -> Election {
        Election { value: Some(value.into()), ..self }
    }

    /// Sets the pause before [`Election::lead`] campaigns again after its work has failed or panicked.
    /// The default is 5 s, and the minimum is 250 ms.
    pub fn restart_after(self, pause: Duration) -> Election {
        Election { restart_after: pause.max(RESTART_PAUSE_MIN), ..self }
    }

    /// Waits until this candidate leads, through any outage. Returns the current term if it already
    /// leads. Dropping the future withdraws the candidate.
    ///
    /// Prefer [`Election::lead`], which also campaigns again after a loss.
    ///
    /// The term lasts until [`Election::resign`], a loss, or the drop of the election and the term.
    /// This call releases a term that the stop margin has cancelled, so end its work first.
    ///
    /// # Errors
    /// `cooldown` after a release with a cooldown, `bad_request` while this candidate campaigns in
    /// another call, and the errors of [`Election::lead`].
    pub async fn campaign(&self) -> Result<Term, Error> {
        let _call = self.begin(Activity::Campaign)?;
        let margin = StopMargin::new(self.margin.or(Some(Duration::ZERO)), self.ttl)?;
        self.win(Activity::Campaign, margin).await
    }

    /// Replaces the value of the current term. Refused with `lost` if this candidate does not lead.
    /// See [`Guard::set_value`](crate::Guard::set_value).
    pub async fn proclaim(&self, value: impl Into<String>) -> Result<(), Error> {
        self.session.shared.mailbox.origin.check()?;
        let Some(term) = self.candidate.term() else {
            let message =
                format!("this candidate does not lead {:?}. Nothing was done; campaign first", self.name);
            return Err(Error::Refused(Problem::new(Code::Lost, message)));
        };
        term.set_value(value).await
    }

    /// Ends the current term, if there is one, and releases the lease.
    ///
    /// During [`Election::lead`], it only cancels the work and returns. That call then releases the
    /// lease when the work has ended, and campaigns again.
    pub async fn resign(&self) -> Result<(), Error> {
        self.session.shared.mailbox.origin.check()?;
        match self.candidate.resign() {
            Some(term) => self.session.release(term.grant()).await,
            None => Ok(()),
        }
    }

    /// Reads the current leader.
    pub async fn leader(&self) -> Result<Option<Leader>, Error> {
        Ok(Leader::of(self.session.get(self.valid_namespace()?, &self.name).await?))
    }

    /// Follows the leader. The first request is made by [`Observer::next`].
    pub fn observe(&self) -> Observer {
        Observer::new(self.clone())
    }

    /// The state of this candidate, for a liveness probe. Makes no request.
    pub fn health(&self) -> Health {
        match self.session.shared.mailbox.origin.check() {
            Ok(()) => self.candidate.health(
                self.session.shared.mailbox.is_connected() && !self.session.shared.closing.is_requested(),
            ),
            Err(error) => {
                Health { healthy: false, leading: false, connected: false, reason: error.to_string() }
            }
        }
    }

    fn valid_namespace(&self) -> Result<&str, Error> {
        self.namespace.as_deref().map_err(EnvError::refusal)
    }

    fn begin(&self, activity: Activity) -> Result<candidate::Call<'_>, Error> {
        self.session.shared.mailbox.origin.check()?;
        self.candidate.begin(activity).ok_or_else(|| {
            let message = format!(
                "this candidate already campaigns for {:?}. Nothing was done; use one election for each candidate",
                self.name
            );
            Error::Refused(Problem::new(Code::BadRequest, message))
        })
    }

    /// Returns the current term, or waits for a new one.
    async fn win(&self, activity: Activity, margin: StopMargin) -> Result<Term, Error> {
        if let Some(term) = self.candidate.term() {
            if !term.is_cancelled() {
                return Ok(term);
            }
            // The session still extends a term that the margin has cancelled. If the program has
            // kept that term, this call would wait behind it forever.
            if term.is_held() && term.ending().is_none() {
                term.give_up();
            }
        }
        self.candidate.set_term(None);
        let mut retry = Retry::default();
        loop {
            let held = tokio::select! {
                held = self.hold(margin) => held,
                never = self.warn_of_outages("the election") => match never {},
            };
            match held {
                Ok(term) => {
                    self.candidate.set_term(Some(term.clone()));
                    return Ok(term);
                }
                Err(Error::Refused(problem))
                    if problem.code == Code::Cooldown && activity == Activity::Campaign =>
                {
                    return Err(Error::Refused(problem));
                }
                Err(error) => retry.pause(error).await?,
            }
        }
    }

    /// Otherwise a wrong endpoint or CA would look like a long queue.
    async fn warn_of_outages(&self, subject: &str) -> Infallible {
        loop {
            tokio::time::sleep(OUTAGE_CHECK_INTERVAL).await;
            if let Err(Error::Unavailable(cause)) = self.session.clone().connected().await {
                warn(&format!("{subject} {:?} waits for the cluster: {cause}", self.name));
                tokio::time::sleep(OUTAGE_WARNING_INTERVAL).await;
            }
        }
    }

    async fn hold(&self, margin: StopMargin) -> Result<Term, Error> {
        let namespace = self.valid_namespace()?.to_owned();
        let holder = match &self.holder {
            Some(holder) => holder.clone(),
            None => self.session.default_holder().await?,
        };
        let (name, ttl, value) = (self.name.clone(), self.ttl, self.value.clone());
        let acquire = Acquire { namespace, name, holder: holder.clone(), ttl, value, timeout: None };
        Ok(Term::new(self.session.hold_as_standby(acquire).await?, margin, holder.into()))
    }
}
