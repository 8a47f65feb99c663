//! One run of an occurrence, from the response to its `start` until its `finish`.

use std::time::Duration;

use api::calls::{FinishRun, StartRun, Started};
use futures_util::FutureExt as _;
use futures_util::future::Shared;
use tokio::sync::oneshot;

use super::cancellation::{Cancellation, Cause};
use super::{JobEnd, JobReceipt};
use crate::clock::millis;
use crate::guard::Ending;
use crate::machine::steps::Response;
use crate::stop_margin::StopMargin;
use crate::{Error, Grant, Instant, LossReason, Session, Unknown};

type Outcome = Result<Response, Error>;
/// Resolves when a `finish` has its outcome, or will never be sent.
pub(super) type FinishAnswer = Shared<oneshot::Receiver<Outcome>>;

/// An attempt that the cluster has granted. Dropping it finishes it in the background. Only for the
/// `tenure` command.
#[doc(hidden)]
#[derive(Debug)]
pub struct Attempt {
    pub(super) session: Session,
    /// The call that has begun it. A repeat of that call gets the same grants.
    pub call: StartRun,
    /// The response to that call.
    pub reply: Started,
    /// The grant of the job's lease, and then that of the marker if the job runs under it.
    pub(super) grants: Vec<Grant>,
    pub(super) margin: StopMargin,
    pub(super) cancellation: Cancellation,
    /// Whether a drop is the program's way to fail. Otherwise a shutdown has dropped the call.
    pub(super) fails_on_drop: bool,
    began: Instant,
    /// The call `finish`, and where its outcome goes. `None` once it is sent, or handed over.
    unsent: Option<(Box<FinishRun>, oneshot::Sender<Outcome>)>,
    pub(super) answer: FinishAnswer,
}

impl Attempt {
    pub(crate) fn new(
        call: StartRun,
        reply: Started,
        finish: Box<FinishRun>,
        grants: Vec<Grant>,
        margin: StopMargin,
        session: Session,
    ) -> Attempt {
        let (sender, answer) = oneshot::channel();
        Attempt {
            began: session.now(),
            session,
            call,
            reply,
            grants,
            margin,
            cancellation: Cancellation::default(),
            fails_on_drop: false,
            unsent: Some((finish, sender)),
            answer: answer.shared(),
        }
    }

    pub(super) fn attach_output(&mut self, output: String, is_shared: bool) {
        if let Some((finish, _)) = &mut self.unsent {
            finish.output = Some(output);
            finish.share_output = is_shared;
        }
    }

    /// Leaves the attempt to another process, which repeats its call.
    pub fn hand_over(mut self) {
        self.unsent = None;
    }

    /// Finishes the attempt. If that marks the occurrence as done, this waits through an outage.
    /// Otherwise it waits for one request timeout, and the session then continues in the background.
    pub async fn end(&mut self, end: JobEnd, reason: Option<String>) -> JobReceipt {
        self.send_finish(end, reason);
        let is_marked = self.reply.marker.is_none();
        let within = if end.is_done && !is_marked { Duration::MAX } else { self.session.deadline };
        let release = match tokio::time::timeout(within, self.answer.clone()).await {
            Ok(Ok(result)) => result.map(drop),
            _ => self.session.check_usable().and(Err(Error::Unknown(Unknown { unanswered: 1, last: None }))),
        };
        let remember = Some(Duration::from_millis(self.reply.remember_ms));
        let cooldown = match (is_marked, end.is_done) {
            (true, _) => Ok(remember),
            (false, true) => release.clone().map(|()| remember),
            (false, false) => Ok(None),
        };
        JobReceipt { cooldown, release }
    }

    fn send_finish(&mut self, end: JobEnd, reason: Option<String>) {
        let Some((mut finish, answer)) = self.unsent.take() else { return };
        let now = self.session.now();
        let limit = self.call.max_time_ms.filter(|_| end.outcome == JobEnd::TIMED_OUT.outcome);
        finish.reason = reason.or(limit.map(|limit| Cause::MaxTime(Duration::from_millis(limit)).summary()));
        finish.outcome = end.outcome.to_owned();
        finish.ran_ms = millis(self.began.until(now));
        finish.exit_code = end.exit_code;
        finish.count_as_done = end.is_done && end.outcome != JobEnd::SUCCEEDED.outcome;
        finish.overran = end.outcome == JobEnd::TERMINATED.outcome
            && finish.reason.as_deref() == Some(LossReason::Expired.summary())
            && self.grants.iter().any(|grant| self.margin.is_overrun(grant));
        for grant in &self.grants {
            grant.end_for_release();
        }
        // The lease clock stands still in an outage, so the grants can outlast the belief by any time.
        let ends = now.after(Duration::from_millis(finish.remember_ms).max(self.session.deadline));
        self.session.shared.mailbox.finish(finish, Some(ends), answer);
    }
}

impl Ending for Attempt {
    fn detach(self: Box<Self>) {
        self.hand_over();
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        let lost = self.grants.iter().find(|grant| !grant.is_held());
        let loss = lost.map(|grant| Cause::Loss(grant.validity.over().unwrap_or(LossReason::Expired)));
        match self.cancellation.cause().cloned().or(loss) {
            Some(cause) => self.send_finish(cause.end(), Some(cause.summary())),
            None if !self.fails_on_drop => self.send_finish(JobEnd::TERMINATED, Some(Cause::Close.summary())),
            None => self.send_finish(JobEnd::FAILED, std::thread::panicking().then(|| "panic".to_owned())),
        }
    }
}
