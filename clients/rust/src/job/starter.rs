//! Begins the attempts of one job. The cluster decides whether each may start.
//!
//! ```text
//!   a scheduler:   wait for a hint ──▶ start ──refused──▶ wait for a hint
//!   a single run:  start ──running──▶ wait for the job's lease ──▶ start
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use api::calls::{Call, Reply, StartRun, Started, Verdict};
use api::rules::Quoted;
use api::wire::{Code, Problem};
use tokio::time::sleep;

use super::JobEnd;
use super::attempt::{Attempt, FinishAnswer};
use super::outdated::explain_outdated;
use super::subscription::Subscriber;
use crate::board::DatedRunner;
use crate::error::unconfirmed_start;
use crate::machine::steps::{Request, Response};
use crate::mailbox::CallMode;
use crate::retry::Retry;
use crate::session::unexpected;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::{Error, Session, Unavailable, public_instance};

/// The longest timeout of one call `wait`.
const WAIT_MAX: Duration = Duration::from_millis(api::rules::WAIT_MAX.as_millis());
/// The least time between two starts of a single run. A lease can be free, and still not granted.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// A verdict `wait` that is longer than this is the pause between two attempts, not a lost race.
const RACE_PAUSE_MAX: Duration = Duration::from_millis(200);
/// The longest time for which a scheduler ignores hints. An operator may request a run meanwhile.
const HINT_PAUSE_MAX: Duration = Duration::from_secs(10);

/// An attempt, or the response that has refused it.
type Start = Result<Attempt, Started>;

/// One runner of a job. Only for the `tenure` command.
#[doc(hidden)]
#[derive(Debug)]
pub struct Starter {
    session: Session,
    /// What all its calls have in common. An empty holder stands for the default holder.
    call: StartRun,
    runner: DatedRunner,
    pub(crate) margin: StopMargin,
    /// The latest key with a warning, and the causes that were logged for it.
    warned: (String, BTreeSet<String>),
    /// `None` until a scheduler waits for its first hint.
    subscriber: Option<Subscriber>,
    /// The `finish` of a scheduler's latest attempt.
    finish: Option<FinishAnswer>,
}

impl Starter {
    /// The age of a scheduler is the difference of the two times in `call`.
    pub fn new(session: &Session, call: StartRun) -> Starter {
        let ttl = Duration::from_millis(call.runner.ttl_ms.unwrap_or(api::rules::TTL_DEFAULT.as_millis()));
        Starter {
            session: session.clone(),
            runner: DatedRunner { runner: call.runner.clone(), at: session.now() },
            call,
            margin: StopMargin::usual(ttl),
            warned: Default::default(),
            subscriber: None,
            finish: None,
        }
    }

    /// Waits until a hinted occurrence has started. Fails only if waiting cannot help.
    pub async fn next_hinted(&mut self) -> Result<Attempt, Error> {
        let session = self.session.clone();
        session.check_usable()?;
        if let Some(finish) = self.finish.clone() {
            drop(finish.await);
        }
        let mut retry = Retry::default();
        loop {
            let subscriber =
                self.subscriber.get_or_insert_with(|| Subscriber::join(&session, self.runner.clone()));
            subscriber.changed().await;
            let permit = session.shared.mailbox.board().starts.acquire().await;
            self.call.key = Some(subscriber.take()?);
            let result = self.start(None).await;
            drop(permit);
            match result {
                Ok(Ok(attempt)) => {
                    // A hint that has arrived during the start is out of date.
                    drop(self.subscriber.as_mut().map(Subscriber::take));
                    self.finish = Some(attempt.answer.clone());
                    return Ok(attempt);
                }
                Ok(Err(refusal)) => sleep(Duration::from_millis(refusal.wait_ms).min(HINT_PAUSE_MAX)).await,
                Err(error) => self.pause_after(error, &mut retry).await?,
            }
        }
    }

    /// Starts a single run, and waits while another is in its way. The timeout also covers outages.
    /// A run with a schedule also gets the verdict `wait` back, if its next attempt is not due yet.
    pub async fn next_turn(&mut self, timeout: Option<Duration>) -> Result<Start, Error> {
        let session = self.session.clone();
        let began = session.now();
        let left = || timeout.map(|timeout| timeout.saturating_sub(began.until(session.now())));
        let mut retry = Retry::default();
        loop {
            let refusal = match self.start(left()).await {
                Ok(Err(refusal)) => refusal,
                Err(error @ Error::Refused(Problem { code: Code::Version | Code::Lost, .. }))
                    if left() != Some(Duration::ZERO) =>
                {
                    self.pause_after(error, &mut retry).await?;
                    continue;
                }
                result => return result,
            };
            let pause = Duration::from_millis(refusal.wait_ms).max(PAUSE_MIN);
            match refusal.verdict {
                Verdict::Done | Verdict::Paused | Verdict::TooLate | Verdict::OutOfAttempts => {
                    return Ok(Err(refusal));
                }
                Verdict::Wait if self.call.runner.cron.is_some() && pause > RACE_PAUSE_MAX => {
                    return Ok(Err(refusal));
                }
                _ if left() == Some(Duration::ZERO) => {
                    return Err(Error::Refused(Problem::new(Code::StillHeld, refusal.message)));
                }
                Verdict::Running => tokio::join!(self.wait_for_lease(left()), sleep(pause)).0?,
                Verdict::Start | Verdict::Wait => sleep(pause.min(left().unwrap_or(pause))).await,
            }
        }
    }

    async fn wait_for_lease(&self, timeout: Option<Duration>) -> Result<(), Error> {
        let runner = &self.call.runner;
        let limit = timeout.map(|timeout| timeout.min(WAIT_MAX));
        match self.session.wait(&runner.namespace, &runner.name, None, limit).await {
            // The next start shows whether the cause is permanent.
            Err(_) if timeout > limit => Ok(()),
            result => result.map(drop),
        }
    }

    /// Makes one call `start`, with a new instance unless it repeats another process's call. The session
    /// retries it through an outage, until `timeout`.
    pub async fn start(&mut self, timeout: Option<Duration>) -> Result<Start, Error> {
        let session = self.session.clone();
        let within = session.wait_deadline(timeout);
        let mode = if timeout == Some(Duration::ZERO) { CallMode::Immediate } else { CallMode::Waiting };
        if self.call.holder.is_empty() {
            self.call.holder = session.default_holder_within(mode, within).await?;
        }
        let mut call = StartRun { runner: self.runner.read(session.now()), ..self.call.clone() };
        if call.seq == 0 {
            call.instance = public_instance::draw();
            call.seq = 1;
        }
        let request = Request::Call(Call::Start(Box::new(call.clone())));
        let mut attempt = match session.ask_as(mode, request, within).await {
            Ok(Response::Started { reply, grants, finish }) => {
                let grants = grants.into_iter().map(|grant| session.grant_in(grant, None));
                Attempt::new(call, *reply, finish, grants.collect::<Result<_, _>>()?, self.margin, session)
            }
            Ok(Response::Reply(Reply::Started(refusal))) => {
                self.log_warnings(&refusal);
                return Ok(Err(*refusal));
            }
            Ok(_) => return Err(unexpected()),
            Err(error @ Error::Unknown(_)) if !error.is_other_cluster() => {
                return Err(self.not_started(error));
            }
            Err(error) => return Err(explain_outdated(&session, error).await),
        };
        self.log_warnings(&attempt.reply);
        if attempt.grants.iter().any(|grant| self.margin.is_reached(grant)) {
            // With this reason it is no overrun, because no work has blocked an extend.
            let _ = attempt.end(JobEnd::TERMINATED, Some("lease lost before the start".to_owned())).await;
            let message = format!(
                "the leases of job {} were granted too late to run it. The job was not started; try again",
                Quoted(&self.call.runner.name)
            );
            return Err(self.not_started(Error::Refused(Problem::new(Code::Lost, message))));
        }
        Ok(Ok(attempt))
    }

    /// The error after a start that may have been granted.
    pub(crate) fn not_started(&self, error: Error) -> Error {
        if !self.call.runner.at_most_once || error == Error::Unavailable(Unavailable::Closed) {
            return error;
        }
        let key = self.call.key.as_deref().unwrap_or("KEY");
        unconfirmed_start(&format!("{}/for/{key}", self.call.runner.name), key)
    }

    /// Returns the error if waiting cannot cure it.
    async fn pause_after(&mut self, error: Error, retry: &mut Retry) -> Result<(), Error> {
        retry.pause(error.clone()).await?;
        let cause = if let Error::Refused(problem) = &error { problem.code.as_str() } else { "outage" };
        let key = self.call.key.clone().unwrap_or_else(|| "its run".to_owned());
        let message =
            format!("job {} waits for the cluster to start {key}: {error}", Quoted(&self.call.runner.name));
        self.warn_once(&key, cause, &message);
        Ok(())
    }

    fn log_warnings(&mut self, reply: &Started) {
        for warning in &reply.warnings {
            // The numbers in a warning can change with each response.
            self.warn_once(&reply.key, &warning.replace(|it: char| it.is_ascii_digit(), ""), warning);
        }
    }

    fn warn_once(&mut self, key: &str, cause: &str, message: &str) {
        if self.warned.0 != key {
            self.warned = (key.to_owned(), BTreeSet::new());
        }
        if self.warned.1.insert(cause.to_owned()) {
            warn(message);
        }
    }
}
