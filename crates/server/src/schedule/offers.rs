//! Chooses what a scheduler runs next.
//!
//! A scheduler's only state is `after_ms`. It gets the *first offer* of a scheduled time beyond that.
//! Each offer raises `after_ms` to the present, which paces the *further offers*: those of a
//! request, and of the latest occurrence if that is still open. Schedulers ask again right after an
//! offer, so they would otherwise spin while their claims are refused.

use api::calls::GetPlan;
use api::wire::{Occurrence, SchedulePlan};
use lease::Quoted;

use super::attempts::{UNREGISTERED, is_registered, next_attempt, pause, too_late};
use super::state::{Ledger, Stage};
use super::{CATCH_UP_DEFAULT_MS, MINUTE_MS, Schedule};

/// The pause before a scheduler gets the same offer again.
const OFFER_AGAIN_MS: u64 = 10_000;

/// One question of a scheduler.
pub(super) struct Offers<'a> {
    pub(super) schedule: &'a Schedule,
    pub(super) request: &'a GetPlan,
    pub(super) ledger: &'a Ledger<'a>,
    /// The latest occurrence.
    pub(super) current: &'a Occurrence,
}

impl Offers<'_> {
    /// Sets what is due, or shortens the wait.
    pub(super) fn add_to(&self, plan: &mut SchedulePlan) {
        let now = self.request.now_ms;
        let after = self.request.after_ms.unwrap_or(0);
        if after < self.current.scheduled_at_ms {
            let omission = self.omission();
            self.warn(plan, omission.as_deref());
            if omission.is_none() {
                return self.offer(plan, self.current.clone());
            }
        }
        let state = self.ledger.state;
        // Without reports, a failed occurrence would look untried.
        if state.lacks_room || self.ledger.record.paused().is_some() {
            return;
        }
        for (occurrence, ready) in self.requested().into_iter().chain(self.still_open()) {
            let ready = ready.saturating_sub(self.ledger.clock_ms - now);
            let offer_at = if ready > after { ready } else { after + OFFER_AGAIN_MS };
            if offer_at > now {
                plan.wait_ms = plan.wait_ms.min(offer_at - now);
            } else if !state.is_taken(&occurrence.key) {
                return self.offer(plan, occurrence);
            }
        }
    }

    fn offer(&self, plan: &mut SchedulePlan, occurrence: Occurrence) {
        // An omission leaves `after_ms` at the scheduled time, and an offer must differ from that.
        plan.after_ms = self.request.now_ms.max(self.current.scheduled_at_ms + 1);
        plan.due = Some(occurrence);
    }

    /// The requested run, and the earliest time of its next attempt.
    fn requested(&self) -> Option<(Occurrence, u64)> {
        let requested = self.ledger.request().filter(|_| self.ledger.state.live.is_none())?;
        let key = requested.occurrence.to_string();
        let ready = match self.ledger.stage(&key) {
            Stage::Running | Stage::Closed => return None,
            Stage::Untried => requested.at_ms,
            _ => next_attempt(self.ledger, self.request, &key, requested.at_ms).ok()?,
        };
        Some((Occurrence { key, scheduled_at_ms: requested.scheduled_at_ms }, ready))
    }

    /// The latest occurrence if it gets another attempt, and the earliest time of that.
    fn still_open(&self) -> Option<(Occurrence, u64)> {
        let request = self.request;
        let key = &self.current.key;
        let at = self.current.scheduled_at_ms;
        let is_open = match self.ledger.stage(key) {
            Stage::Running | Stage::Closed => false,
            Stage::Failed(_) => request.attempts.is_some(),
            Stage::Interrupted => {
                request.catch_up_ms.is_none_or(|it| request.now_ms - at <= it.max(MINUTE_MS))
            }
            Stage::Untried => {
                self.lateness(request.started_ms <= at && request.after_ms > Some(at)).is_none()
            }
        };
        if !is_open || self.ledger.was_paused(at) || self.ledger.request_for(key).is_some() {
            return None;
        }
        Some((self.current.clone(), next_attempt(self.ledger, request, key, at).ok()?))
    }

    /// Why the scheduler gets no first offer of the latest occurrence.
    fn omission(&self) -> Option<String> {
        let at = self.current.scheduled_at_ms;
        // `after_ms` is 0 after a clock error, so do not trust `started_ms` then.
        let was_awake = self.request.after_ms.map_or(self.request.started_ms <= at, |after| after > 0);
        pause(self.ledger, at).or_else(|| self.lateness(was_awake))
    }

    /// Why it is too late to begin the latest occurrence.
    fn lateness(&self, was_awake: bool) -> Option<String> {
        if !was_awake && !is_registered(self.ledger, self.schedule, self.current) {
            return Some(UNREGISTERED.to_owned());
        }
        let late = self.request.now_ms - self.current.scheduled_at_ms;
        let catch_up = self.request.catch_up_ms.unwrap_or(CATCH_UP_DEFAULT_MS);
        // Every timer fires a little late.
        let limit = if was_awake { catch_up.max(MINUTE_MS) } else { catch_up };
        (late > limit).then(|| too_late(late, catch_up))
    }

    /// Warns of the scheduled times that this scheduler leaves out.
    fn warn(&self, plan: &mut SchedulePlan, omission: Option<&str>) {
        let name = Quoted(&self.request.name);
        let key = &self.current.key;
        if let Some(why) = omission
            && !self.ledger.has_succeeded(key)
            && self.ledger.stage(key) != Stage::Running
            && self.still_open().is_none()
        {
            let sequel = match self.ledger.record.paused() {
                Some(_) => "Resume it with `tenure jobs NAME --resume`".to_owned(),
                None => format!("Its next run is {}", plan.next[0].key),
            };
            plan.warnings.push(format!("job {name} leaves out {key}: {why}. {sequel}"));
        }
        if let Some(after) = self.request.after_ms.filter(|after| *after > 0)
            && let Some(passed) = self.schedule.after(after).next()
            && passed.scheduled_at_ms < self.current.scheduled_at_ms
            && !self.ledger.has_succeeded(&passed.key)
        {
            plan.warnings.push(format!(
                "job {name} leaves out {} and any others before {key}: only the latest is caught up",
                passed.key
            ));
        }
    }
}
