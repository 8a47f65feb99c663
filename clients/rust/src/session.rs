//! The caller's handle to a session. Each call goes through the mailbox to the session's task.

use std::fmt;
use std::future::poll_fn;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire;
use futures_util::FutureExt as _;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::clock::millis;
use crate::closing::Closing;
use crate::machine::OpId;
use crate::machine::steps::{Request, Response};
use crate::mailbox::{CallMode, Command, Mailbox, NewGrants};
use crate::task::Task;
use crate::validity::Validity;
use crate::work_list::WorkList;
use crate::{
    Claim, Clock, ClusterBinding, Endpoint, Error, Grant, HolderClock, Instant, Options, Step, StepOutput,
    Unavailable, Unknown, isolation, public_instance,
};

/// A connection to a cluster that carries many leases and concurrent calls, and reconnects
/// automatically.
///
/// Clones share the session. When the last clone is dropped, the connection closes and the grants
/// expire. Every call can fail with any of the three kinds of [`Error`], except that a read is
/// never unknown.
#[derive(Clone)]
pub struct Session {
    pub(crate) shared: Arc<SessionState>,
    pub(crate) deadline: Duration,
    /// This handle's default holder, if the program has set one.
    pub(crate) holder: Option<Arc<str>>,
    /// Whether this handle takes a free lease in one log entry.
    pub(crate) is_direct: bool,
}

pub(crate) struct SessionState {
    pub(crate) mailbox: Arc<Mailbox>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The state machine's configured instance. It identifies the session, and takes no lease.
    pub(crate) instance: u64,
    /// The field `holder` of a welcome, once a caller has asked for it.
    pub(crate) credential_holder: OnceLock<Option<Box<str>>>,
    pub(crate) generated_holder: OnceLock<Box<str>>,
    pub(crate) closing: Arc<Closing>,
    pub(crate) work: WorkList,
    /// The endpoints that a test must not reach by accident, or that name its namespace.
    pub(crate) implicit_endpoints: Box<[Endpoint]>,
    /// The runtime of the session's task. A caller's runtime may end earlier. `None` for a fake.
    pub(crate) runtime: Option<Handle>,
}

impl Drop for SessionState {
    fn drop(&mut self) {
        self.mailbox.close();
    }
}

impl Session {
    /// Opens a session and waits until it has connected. Tries the endpoints in order.
    ///
    /// # Errors
    /// [`Unavailable::Unreachable`] if all endpoints have failed or the deadline has passed. If
    /// they all rejected the credentials, the error is a refusal with the code `unauthenticated`.
    pub async fn connect(options: Options) -> Result<Session, Error> {
        Session::connect_in(options, ClusterBinding::default()).await
    }

    /// Like [`Session::connect`], with an explicit cluster binding.
    ///
    /// # Errors
    /// Those of [`Session::connect`], and [another cluster](Error::is_other_cluster).
    pub async fn connect_in(options: Options, binding: ClusterBinding) -> Result<Session, Error> {
        const PAUSE: Duration = Duration::from_millis(200);
        let session = Session::open_in(options, binding)?;
        let until = session.now().after(session.deadline);
        let left = || session.now().until(until);
        loop {
            match session.ask(Request::Ready, Some(left())).await {
                Err(Error::Unavailable(Unavailable::Unreachable(tries)))
                    if left() > 2 * PAUSE
                        && tries.iter().any(|it| it.cause.ends_with(crate::error::NOT_READY)) =>
                {
                    tokio::time::sleep(PAUSE).await;
                }
                result => return result.map(|_| session.clone()),
            }
        }
    }

    pub(crate) async fn connected(self) -> Result<Session, Error> {
        self.ask(Request::Ready, Some(self.deadline)).await?;
        Ok(self)
    }

    /// Opens a session without waiting for a connection. Each call waits for one, up to its
    /// deadline. Requires a tokio runtime.
    ///
    /// # Errors
    /// The list of endpoints is empty, or the system clocks cannot be read.
    pub fn open(options: Options) -> Result<Session, Error> {
        Session::open_in(options, ClusterBinding::default())
    }

    /// Like [`Session::open`], with an explicit cluster binding.
    ///
    /// # Errors
    /// See [`Session::open`].
    pub fn open_in(options: Options, binding: ClusterBinding) -> Result<Session, Error> {
        let clock: Arc<dyn Clock> = match options.clock.clone() {
            Some(clock) => clock,
            None => Arc::new(HolderClock::start().map_err(|error| no_clock(&error))?),
        };
        if options.endpoints.is_empty() {
            return Err(Error::Unavailable(Unavailable::Unreachable(Vec::new())));
        }
        if let Some(token) = &options.token {
            token.warn_of_expiry();
        }
        let mailbox = Arc::new(Mailbox::default());
        let instance = public_instance::draw();
        let deadline = options.deadline;
        let implicit_endpoints = isolation::implicit(&options.endpoints).cloned().collect();
        tokio::spawn(Task::new(options, binding, instance, clock.clone(), mailbox.clone()));
        Ok(Session::new(mailbox, clock, instance, deadline, implicit_endpoints))
    }

    /// The first handle to the task that reads `mailbox`.
    pub(crate) fn new(
        mailbox: Arc<Mailbox>,
        clock: Arc<dyn Clock>,
        instance: u64,
        deadline: Duration,
        implicit_endpoints: Box<[Endpoint]>,
    ) -> Session {
        let state = SessionState {
            mailbox,
            clock,
            instance,
            credential_holder: OnceLock::new(),
            generated_holder: OnceLock::new(),
            closing: Arc::default(),
            work: WorkList::default(),
            implicit_endpoints,
            runtime: Handle::try_current().ok(),
        };
        Session { shared: Arc::new(state), deadline, holder: None, is_direct: true }
    }

    /// Returns a handle to the same session with a different timeout for its calls.
    pub fn with_deadline(&self, deadline: Duration) -> Session {
        Session { deadline, ..self.clone() }
    }

    /// The session's instance, a random, nonzero number. Keep it secret: it proves that a call comes
    /// from the holder. Prefer [`Grant::instance`].
    ///
    /// Each call that takes a lease draws its own instance, until the first read of this one. That
    /// read returns the instance of the newest grant, of a running call, or a new one. All later
    /// calls use it, except [`Session::hold_slot`] and [`Session::hold_queued`]. **Copies of the
    /// process that are made after the read, as from a snapshot, can then hold the same grant.**
    pub fn instance(&self) -> u64 {
        let mailbox = &self.shared.mailbox;
        match mailbox.instance.get() {
            Some(instance) => instance,
            None if mailbox.origin.is_inherited() => self.shared.instance,
            None => mailbox.instance.fix(|| mailbox.plain_instances()),
        }
    }

    /// The id of the session's cluster: the first cluster that it reached, or a recovered cluster
    /// that continues it. `None` until a member's first response.
    pub fn cluster(&self) -> Option<Arc<str>> {
        self.shared.mailbox.cluster()
    }

    /// The current time on the session's clock, for comparison with [`Grant::safe_until`]. In a
    /// forked child it is the maximum time, at which every belief has ended.
    pub fn now(&self) -> Instant {
        if self.shared.mailbox.origin.is_inherited() {
            return Instant::from_nanos(u64::MAX);
        }
        self.shared.clock.now()
    }

    /// Claims a free lease. An unanswered attempt is retried on another endpoint until the
    /// deadline. If the caller stops waiting, the session releases any grant that arrives later.
    pub async fn claim(&self, claim: Claim) -> Result<Grant, Error> {
        self.grant(Call::Claim(claim.into_call()), Some(self.deadline), None).await
    }

    /// Moves the grant's deadline to at least `ttl` from now.
    pub async fn extend(&self, grant: &Grant, ttl: Duration) -> Result<Grant, Error> {
        let call = Call::Extend(grant.extend_call(self.shared.instance, ttl));
        self.grant(call, Some(self.deadline), Some(grant.validity.clone())).await
    }

    /// Releases the lease. The program stops being the holder immediately, whatever the result.
    pub async fn release(&self, grant: &Grant) -> Result<(), Error> {
        self.release_with_cooldown(grant, Duration::ZERO).await
    }

    /// Like [`Session::release`], but no client can claim the lease until `cooldown` has passed.
    /// The limit is 366 days, unless the namespace has a lower one.
    ///
    /// If the cluster refuses the cooldown, the session releases the lease without it, and then
    /// returns the refusal.
    pub async fn release_with_cooldown(&self, grant: &Grant, cooldown: Duration) -> Result<(), Error> {
        grant.end_for_release();
        let release = |cooldown_ms| {
            let call = wire::Release { cooldown_ms, ..grant.release_call(self.shared.instance) };
            self.ask(Request::Call(Call::Release(call)), Some(self.deadline))
        };
        let cooldown_ms = Some(millis(cooldown)).filter(|ms| *ms > 0);
        let result = release(cooldown_ms).await;
        if cooldown_ms.is_some() && result.as_ref().is_err_and(Error::is_cooldown_refused) {
            // Wait for the response, because a program often exits after this error.
            let _ = release(None).await;
        }
        result.map(|_| ())
    }

    /// Extends the grant automatically with its current ttl, until the session closes or the grant
    /// is no longer held. If a manual extend later restores the grant, call this again.
    pub fn keep(&self, grant: &Grant) {
        grant.enable_log();
        let (namespace, name) = (grant.namespace().to_owned(), grant.name().to_owned());
        self.shared.mailbox.post(Command::Keep {
            namespace,
            name,
            token: grant.token(),
            instance: grant.own_instance,
        });
    }

    /// Sends up to 10,000 steps in one frame of at most 1 MiB. Returns one result per step, in
    /// order. Each lease may appear only once.
    ///
    /// # Errors
    /// The whole frame failed. If any step may have taken effect, the error is
    /// [`Error::Unknown`].
    pub async fn bulk(&self, steps: Vec<Step>) -> Result<Vec<Result<StepOutput, Error>>, Error> {
        let validities: Vec<_> = steps.iter().map(Step::validity).collect();
        let steps = steps.into_iter().map(|step| step.into_call(self.shared.instance)).collect();
        let done = self.ask(Request::Call(Call::Bulk(steps)), Some(self.deadline)).await?;
        let Response::Bulk(parts) = done else { return Err(unexpected()) };
        Ok(parts
            .into_iter()
            .zip(validities)
            .map(|(part, validity)| part.and_then(|done| self.stepped(done, validity)))
            .collect())
    }

    /// Closes the session without releasing its grants. Calls in flight fail as unavailable or
    /// unknown, and the session takes up to 2 s to release what they have won. If it misses a
    /// grant from the queue, that grant is unconfirmed and ends by itself.
    ///
    /// It first cancels the work of leaders, jobs, shards and [locks](Session::with_lock), and gives
    /// it up to 3 s to end and to release its leases.
    /// [`Schedule::finish_within`](crate::Schedule::finish_within) adds to that time. If some work takes
    /// longer, the session keeps extending its leases in the background until that work ends.
    /// That needs the runtime, so await the work before `main` returns.
    pub async fn close(self) {
        let (done, closed) = oneshot::channel();
        let (mailbox, closing) = (self.shared.mailbox.clone(), self.shared.closing.clone());
        if mailbox.origin.is_inherited() || closing.request().await {
            mailbox.post(Command::Close { done });
        } else {
            mailbox.post(Command::Linger { done });
            tokio::spawn(async move {
                closing.ended().await;
                mailbox.close();
            });
        }
        let _ = closed.await;
    }

    pub(crate) async fn grant(
        &self,
        call: Call,
        within: Option<Duration>,
        validity: Option<Arc<Validity>>,
    ) -> Result<Grant, Error> {
        let done = self.ask(Request::Call(call), within).await?;
        self.grant_in(done, validity)
    }

    pub(crate) fn grant_in(&self, done: Response, validity: Option<Arc<Validity>>) -> Result<Grant, Error> {
        match self.stepped(done, validity)? {
            StepOutput::Granted(grant) => Ok(grant),
            StepOutput::Released => Err(unexpected()),
        }
    }

    fn stepped(&self, done: Response, validity: Option<Arc<Validity>>) -> Result<StepOutput, Error> {
        match done {
            Response::Granted { grant, safe_until, instance } => {
                let validity = validity
                    .or_else(|| self.shared.mailbox.validity(grant.token))
                    .unwrap_or_else(Validity::ended);
                validity.hold(safe_until);
                Ok(StepOutput::Granted(Grant::new(
                    grant,
                    self.shared.instance,
                    instance,
                    validity,
                    self.shared.clock.clone(),
                )))
            }
            Response::Reply(Reply::Released(_)) => Ok(StepOutput::Released),
            _ => Err(unexpected()),
        }
    }

    /// The deadline of a call that waits for at most `timeout`, or tries once if that is zero.
    pub(crate) fn wait_deadline(&self, timeout: Option<Duration>) -> Option<Duration> {
        timeout
            .map(|timeout| if timeout.is_zero() { self.deadline } else { timeout.saturating_add(WAIT_SLACK) })
    }

    pub(crate) async fn reply(
        &self,
        mode: CallMode,
        call: Call,
        within: Option<Duration>,
    ) -> Result<Reply, Error> {
        match self.ask_as(mode, Request::Call(call), within).await? {
            Response::Reply(reply) => Ok(reply),
            _ => Err(unexpected()),
        }
    }

    /// Refuses a call in a forked child, and one that would leave a test's server.
    pub(crate) fn check_usable(&self) -> Result<(), Error> {
        self.shared.mailbox.origin.check()?;
        isolation::check(&self.shared.implicit_endpoints)
    }

    pub(crate) async fn ask(&self, ask: Request, within: Option<Duration>) -> Result<Response, Error> {
        self.ask_as(CallMode::of(&ask), ask, within).await
    }

    pub(crate) async fn ask_as(
        &self,
        mode: CallMode,
        ask: Request,
        within: Option<Duration>,
    ) -> Result<Response, Error> {
        let origin = &self.shared.mailbox.origin;
        self.check_usable()?;
        isolation::check_namespace(&self.shared.implicit_endpoints, &ask)?;
        let ends = within.map(|within| self.shared.clock.now().after(within));
        let (answer, answered) = oneshot::channel();
        let op = self.shared.mailbox.next_op();
        let new_grants = NewGrants::of(&ask);
        let mut waiting =
            PendingCall { mailbox: &self.shared.mailbox, op, answered, new_grants, is_read: false };
        let has_effect = match &ask {
            Request::Ready => false,
            Request::Call(call) => call.has_effect(),
            Request::HoldAll { .. } => true,
        };
        let posted = self.shared.mailbox.post(Command::Ask { op, ask, mode, ends, answer });
        let result = poll_fn(|cx| {
            if origin.is_inherited() {
                Poll::Ready(None)
            } else {
                waiting.answered.poll_unpin(cx).map(Result::ok)
            }
        })
        .await;
        waiting.is_read = true;
        match result {
            Some(result) => result,
            // The task's runtime has shut down, or the task runs only in the parent process. The
            // call may have been sent.
            None if posted && has_effect => Err(Error::Unknown(Unknown { unanswered: 1, last: None })),
            None => origin.check().and(Err(Error::Unavailable(Unavailable::Closed))),
        }
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The instance is a secret.
        f.debug_struct("Session").field("deadline", &self.deadline).finish_non_exhaustive()
    }
}

/// The server enforces the timeout of a wait or acquire. The client waits this much longer for the
/// response.
pub(crate) const WAIT_SLACK: Duration = Duration::from_secs(2);

// Cleans up if the caller drops its future, for example in `select!`: the session must then release
// any grant that the call wins.
struct PendingCall<'a> {
    mailbox: &'a Mailbox,
    op: OpId,
    answered: oneshot::Receiver<Result<Response, Error>>,
    new_grants: NewGrants,
    is_read: bool,
}

impl Drop for PendingCall<'_> {
    fn drop(&mut self) {
        if self.is_read {
            return;
        }
        self.answered.close();
        match self.answered.try_recv() {
            Ok(result) => self.mailbox.disown(result, &self.new_grants),
            Err(_) => {
                self.mailbox.post(Command::Abandon { op: self.op });
            }
        }
    }
}

fn no_clock(error: &std::io::Error) -> Error {
    Error::Unavailable(Unavailable::NoClock { cause: error.to_string() })
}

// The state machine checks that each reply matches its call, so this should not occur. It is an
// error instead of a panic in the caller's task.
pub(crate) fn unexpected() -> Error {
    Error::Unknown(Unknown { unanswered: 1, last: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_clock_has_its_own_error() {
        let failure = no_clock(&std::io::Error::from_raw_os_error(22));
        assert!(matches!(&failure, Error::Unavailable(Unavailable::NoClock { .. })), "{failure:?}");
        assert!(failure.to_string().contains("CLOCK_BOOTTIME"), "{failure}");
    }
}
