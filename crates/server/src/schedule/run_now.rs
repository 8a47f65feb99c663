//! Decides whether a job can be run now, and under which key.

use api::calls::RequestedRun;
use api::wire::{Code, Occurrence, Problem, Span};
use lease::Quoted;

use super::Schedule;
use super::state::{Ledger, Stage};

impl Ledger<'_> {
    /// The job's schedule, without which it can be neither run now nor paused.
    pub(crate) fn schedule(&self, name: &str) -> Result<Schedule, Problem> {
        let Some(registration) = &self.record.registration else {
            let message = format!(
                "no job {} with a schedule is known in this namespace. Nothing was done; `tenure jobs` lists the \
                 jobs. A job gets its schedule from --cron, or from a library's `schedule`",
                Quoted(name)
            );
            return Err(Problem::new(Code::NotFound, message).in_field("name"));
        };
        Schedule::of(&registration.schedule)
    }

    /// The request that no scheduler has taken yet.
    pub(crate) fn waiting_request(&self, poll_ms: u64) -> Option<RequestedRun> {
        let request = self.request().filter(|it| !self.has_begun(it))?;
        Some(self.describe_request(request.occurrence.as_str(), request.by.as_str(), request.at_ms, poll_ms))
    }

    /// The reply for a request that has not begun.
    pub(crate) fn describe_request(&self, key: &str, by: &str, at_ms: u64, poll_ms: u64) -> RequestedRun {
        let mut reply = RequestedRun::default();
        reply.key = key.to_owned();
        reply.by = by.to_owned();
        reply.at_ms = at_ms;
        reply.expires_at_ms = self.state.request_expiry(at_ms);
        reply.attempts_before = self.record.summary(key).map_or(0, |it| it.attempts);
        reply.poll_ms = poll_ms;
        reply
    }

    /// The occurrence for a new request. `None` if the waiting request already asks for it.
    pub(crate) fn occurrence_to_run(
        &self,
        name: &str,
        key: Option<&str>,
    ) -> Result<Option<Occurrence>, Problem> {
        let schedule = self.schedule(name)?;
        let refuse =
            |code, why: String| Problem::new(code, format!("job {} was not started: {why}", Quoted(name)));
        if let Some(pause) = self.record.paused() {
            let why = format!("{} has paused it. Resume it first", Quoted(pause.by.as_str()));
            return Err(refuse(Code::BadRequest, why));
        }
        let occurrence = match key {
            Some(key) => {
                self.repeatable(&schedule, key).map_err(|(code, why)| refuse(code, why).in_field("key"))?
            }
            None => self.new_occurrence(&schedule),
        };
        match self.waiting_request(0) {
            None => Ok(Some(occurrence)),
            Some(it) if it.key == occurrence.key || (key.is_none() && schedule.find(&it.key).is_none()) => {
                Ok(None)
            }
            Some(it) => {
                let why = format!(
                    "the request for {} still waits for a scheduler, and a job has one at a time. To withdraw \
                     it, pause and resume the job",
                    it.key
                );
                Err(refuse(Code::Held, why))
            }
        }
    }

    fn new_occurrence(&self, schedule: &Schedule) -> Occurrence {
        let mut at = self.clock_ms - self.clock_ms % 1_000;
        while self.record.summary(&schedule.key_with_seconds(at)).is_some() {
            at += 1_000;
        }
        Occurrence { key: schedule.key_with_seconds(at), scheduled_at_ms: at }
    }

    /// The past occurrence with this key, if it is certain that it has not succeeded.
    fn repeatable(&self, schedule: &Schedule, key: &str) -> Result<Occurrence, (Code, String)> {
        let Some(occurrence) = schedule.find(key).filter(|it| it.scheduled_at_ms <= self.clock_ms) else {
            let latest = schedule.until(self.clock_ms).next().unwrap_or_default().key;
            let why = format!(
                "{} is no past time of its schedule. Give a key such as {latest}, or none",
                Quoted(key)
            );
            return Err((Code::BadRequest, why));
        };
        if self.stage(key) == Stage::Running {
            return Err((Code::Held, format!("{key} is running. Wait for its end")));
        }
        if self.has_succeeded(key) || self.state.is_taken(key) {
            let why = format!("{key} is done, or a runner has just taken it. For another run, give no key");
            return Err((Code::Cooldown, why));
        }
        let at = occurrence.scheduled_at_ms;
        let remember = schedule.remember_ms(at, None).min(self.state.cooldown_max_ms);
        if self.clock_ms >= at + remember {
            let why = format!(
                "{key} may have succeeded, because its marker lasts only {}. Give no key, or use `tenure run --once-for`",
                Span(remember)
            );
            return Err((Code::BadRequest, why));
        }
        Ok(occurrence)
    }
}
