//! Chooses what a scheduler runs next.
//!
//! A scheduler's only state is `after_ms`. Each offer raises that to the present, which paces the
//! next one. Schedulers ask again right after an offer, so they would otherwise spin while their
//! claims are refused.

use api::calls::GetPlan;
use api::wire::{Occurrence, SchedulePlan};
use lease::Quoted;
use lease::job_records::RunRequest;

use crate::ending::Ending;
use crate::limits::too_late;
use crate::planted::Bug;
use crate::progress::{Phase, Progress};
use crate::registration::UNREGISTERED;
use crate::state::{Ledger, Marker};
use crate::{CATCH_UP_DEFAULT_MS, CATCH_UP_MIN_MS, Schedule};

/// The pause before a scheduler gets the same offer again.
const OFFER_AGAIN_MS: u64 = 10_000;

/// What `after_ms` says about a scheduler and the latest occurrence.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cursor {
    /// It asks about the occurrence for the first time.
    New {
        /// Whether it was running at the scheduled time, with a correct clock.
        was_awake: bool,
    },
    /// It has asked, and has had no offer.
    Seen,
    /// Its last offer was at this time. That may have been the offer of a request.
    Offered(u64),
}

/// Why a scheduler gets no offer of the latest occurrence.
enum Omission {
    /// Its user need not know.
    Silent,
    Warning(String),
}

/// One question of a scheduler.
pub(crate) struct Offers<'a> {
    schedule: &'a Schedule,
    runner: &'a GetPlan,
    ledger: &'a Ledger<'a>,
    /// The latest occurrence.
    current: &'a Occurrence,
    cursor: Cursor,
}

impl<'a> Offers<'a> {
    pub(crate) fn new(
        schedule: &'a Schedule,
        runner: &'a GetPlan,
        ledger: &'a Ledger<'a>,
        current: &'a Occurrence,
    ) -> Offers<'a> {
        let at = current.scheduled_at_ms;
        let cursor = match runner.after_ms {
            None => Cursor::New { was_awake: runner.started_ms <= at },
            // It is 0 after a clock error, so do not trust `started_ms` then.
            Some(after) if after < at => Cursor::New { was_awake: after > 0 },
            Some(after) if after == at => Cursor::Seen,
            Some(after) => Cursor::Offered(after),
        };
        Offers { schedule, runner, ledger, current, cursor }
    }

    /// Sets what is due, or shortens the wait.
    pub(crate) fn add_to(&self, plan: &mut SchedulePlan) {
        let is_new = matches!(self.cursor, Cursor::New { .. });
        let scheduled = self.scheduled();
        if is_new {
            self.warn(plan, scheduled.as_ref().err());
        }
        let scheduled = scheduled.ok().map(|ready| (self.current.clone(), ready));
        let requested = self.requested();
        let candidates = if is_new { [scheduled, requested] } else { [requested, scheduled] };
        let now = self.runner.now_ms;
        for (occurrence, ready) in candidates.into_iter().flatten() {
            let ready = ready.saturating_sub(self.ledger.clock_ms - now);
            let offer_at = match self.cursor {
                Cursor::Offered(last) if ready <= last && !Bug::OffersNotPaced.is_planted() => {
                    last + OFFER_AGAIN_MS
                }
                _ => ready,
            };
            if offer_at <= now {
                // The scheduled time itself means `Cursor::Seen`.
                plan.after_ms = now.max(self.current.scheduled_at_ms + 1);
                plan.due = Some(occurrence);
                return;
            }
            plan.wait_ms = plan.wait_ms.min(offer_at - now);
        }
    }

    /// The requested run, and the earliest time of its next attempt.
    fn requested(&self) -> Option<(Occurrence, u64)> {
        let state = self.ledger.state;
        let request = self.ledger.request().filter(|_| state.live.is_none())?;
        let key = request.occurrence.as_str();
        let progress = self.ledger.progress(key);
        let is_open = matches!(progress.phase, Phase::Due | Phase::Interrupted | Phase::Failed);
        if !is_open || state.marker(key) != Marker::Free || !self.has_reliable_marker(request, &progress) {
            return None;
        }
        let ready = progress.next_start(self.runner, request.at_ms).ok()?.max(request.at_ms);
        Some((Occurrence { key: key.to_owned(), scheduled_at_ms: request.scheduled_at_ms }, ready))
    }

    /// Whether a free marker proves that no run of a request had `--at-most-once`. The cooldown of
    /// such a run begins at its start, and a request can outlast it.
    fn has_reliable_marker(&self, request: &RunRequest, progress: &Progress<'_>) -> bool {
        let start_ms =
            progress.last.map_or_else(|| self.ledger.earliest_start(request), |it| it.period.start_ms);
        // The cooldown depends on the gap at the time of the offer.
        let offered_in =
            self.schedule.until(start_ms).take(2).chain(self.schedule.until(request.at_ms).take(1));
        let cooldowns = offered_in.map(|it| self.schedule.remember_ms(it.scheduled_at_ms, None));
        let cooldown_ms = cooldowns.fold(self.ledger.state.cooldown_max_ms, u64::min);
        // The margin covers the members' clocks, and a late report.
        self.runner.attempts.is_some() || self.ledger.clock_ms.saturating_sub(start_ms) < cooldown_ms / 10 * 9
    }

    /// The earliest time at which the scheduler may try the latest occurrence.
    fn scheduled(&self) -> Result<u64, Omission> {
        let at = self.current.scheduled_at_ms;
        let progress = self.ledger.progress(&self.current.key);
        let is_new = matches!(self.cursor, Cursor::New { .. });
        // Without reports, a failed occurrence would look untried.
        if progress.is_requested || (self.ledger.state.lacks_room && !is_new) {
            return Err(Omission::Silent);
        }
        let result = match (self.ledger.pause(at), self.ledger.state.marker(&self.current.key)) {
            (Some(why), _) => Err(Omission::Warning(why)),
            // The marker refuses it, and the command then reports that it has skipped the job.
            (None, Marker::Done(_)) if is_new => self.check_lateness().map(|()| 0),
            (None, Marker::Done(_)) => Err(Omission::Silent),
            (None, Marker::Taken) if self.has_queued(&progress) => Err(Omission::Silent),
            (None, _) => self
                .check_phase(&progress)
                .and_then(|()| progress.next_start(self.runner, at).map_err(Omission::Warning)),
        };
        let needs_no_run = matches!(progress.phase, Phase::Succeeded | Phase::Running);
        result.map_err(|omission| if needs_no_run { Omission::Silent } else { omission })
    }

    /// Whether the occurrence is open to this scheduler.
    fn check_phase(&self, progress: &Progress<'_>) -> Result<(), Omission> {
        let tries_once = self.runner.attempts.is_none();
        match progress.phase {
            Phase::Succeeded => Err(Omission::Silent),
            Phase::Stopped => Err(Omission::Warning(match progress.last.map(|it| it.ending) {
                Some(Ending::Revoke) => "its last attempt was revoked".to_owned(),
                _ => "the job was paused after its last attempt".to_owned(),
            })),
            Phase::Due => self.check_lateness(),
            Phase::Failed if !tries_once => Ok(()),
            Phase::Failed | Phase::Tried if self.has_tried() => Err(Omission::Silent),
            Phase::Failed | Phase::Tried => self.check_lateness(),
            // As a standby, it would also follow the next failure.
            Phase::Running if tries_once && progress.failures > 0 && self.has_tried() => {
                Err(Omission::Silent)
            }
            Phase::Running | Phase::Interrupted => match self.runner.catch_up_ms {
                Some(catch_up) => self.check_within(catch_up, catch_up.max(CATCH_UP_MIN_MS)),
                None => Ok(()),
            },
        }
    }

    /// Whether it has had an offer since the last attempt began. If it asks again, its wait has
    /// timed out or was refused.
    fn has_queued(&self, progress: &Progress<'_>) -> bool {
        let Cursor::Offered(offer) = self.cursor else { return false };
        progress.last.is_none_or(|last| last.period.start_ms <= offer)
    }

    /// Whether its last offer may have led to an attempt. The member cannot tell whose that was.
    fn has_tried(&self) -> bool {
        let Cursor::Offered(offer) = self.cursor else { return false };
        self.ledger.state.job.recent().iter().any(|it| it.report.started_at_ms >= offer - 1)
            || Bug::OfferCountsAsTry.is_planted()
    }

    /// Whether the scheduler is in time to begin the latest occurrence.
    fn check_lateness(&self) -> Result<(), Omission> {
        let was_awake = match self.cursor {
            Cursor::New { was_awake } => was_awake,
            Cursor::Seen => false,
            Cursor::Offered(_) => self.runner.started_ms <= self.current.scheduled_at_ms,
        };
        if !was_awake && !self.ledger.is_registered(self.schedule, self.current) {
            // The start that registers a schedule gets this warning, and later ones need none.
            let is_first = !self.ledger.has_schedule(self.schedule);
            return Err(if is_first { Omission::Warning(UNREGISTERED.to_owned()) } else { Omission::Silent });
        }
        let catch_up = self.runner.catch_up_ms.unwrap_or(CATCH_UP_DEFAULT_MS);
        self.check_within(catch_up, if was_awake { catch_up.max(CATCH_UP_MIN_MS) } else { catch_up })
    }

    fn check_within(&self, catch_up: u64, limit: u64) -> Result<(), Omission> {
        let late = self.runner.now_ms - self.current.scheduled_at_ms;
        if late > limit && !Bug::CatchUpIgnored.is_planted() {
            Err(Omission::Warning(too_late(late, catch_up)))
        } else {
            Ok(())
        }
    }

    /// Warns of the scheduled times that this scheduler leaves out.
    fn warn(&self, plan: &mut SchedulePlan, omission: Option<&Omission>) {
        let name = Quoted(&self.runner.name);
        let key = &self.current.key;
        if let Some(Omission::Warning(why)) = omission {
            let sequel = match self.ledger.record.paused() {
                Some(_) => "Resume it with `tenure jobs NAME --resume`".to_owned(),
                None => format!("Its next run is {}", plan.next[0].key),
            };
            plan.warnings.push(format!("job {name} leaves out {key}: {why}. {sequel}"));
        }
        if let Some(after) = self.runner.after_ms.filter(|after| *after > 0)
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
