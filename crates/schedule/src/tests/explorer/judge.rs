//! Checks the promises of docs/reference/contract.md after a night. It reads only the trace and the
//! job's page, and has its own numbers.

use api::calls::JobRecordView;

use super::script::{Fault, Fleet, MONTHLY, Night, SKEW_MS, TTL_MS, Work};
use super::trace::{End, Request, Run, Trace};
use crate::{HOUR_MS, MINUTE_MS};

/// The least time between two starts, after that many deaths.
const DELAYS_MS: [u64; 6] = [0, 0, 30_000, 2 * MINUTE_MS, 8 * MINUTE_MS, 32 * MINUTE_MS];

/// A broken promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Violation {
    // Starts are bounded and paced.
    Spin,
    TooManyStarts,
    NotPaced,
    TooManyFailures,
    TooManyRestarts,
    TriedTwice,
    OverrunRepeated,
    // Work continues.
    SlowTakeover,
    WorkLost,
    NightDropped,
    NeverTried,
    RequestNotRun,
    // Nothing vanishes.
    NightVanished,
    NoAttention,
    FalselyOverdue,
    FalseSuccess,
    RequestVanished,
    // One request is one run.
    RequestRunTwice,
    SuccessRepeated,
    // Nothing starts later than the user allowed.
    TooLate,
    Revived,
    StartedInPause,
}

type Verdict = Result<(), Violation>;

fn forbid(is_broken: bool, violation: Violation) -> Verdict {
    if is_broken { Err(violation) } else { Ok(()) }
}

struct Judge<'a> {
    fleet: &'a Fleet,
    night: &'a Night,
    trace: &'a Trace,
    page: &'a JobRecordView,
    /// The runs of the night's occurrence.
    tonight: Vec<&'a Run>,
}

pub(super) fn judge(fleet: &Fleet, night: &Night, trace: &Trace, page: &JobRecordView) -> Verdict {
    forbid(trace.has_spun, Violation::Spin)?;
    let judge = Judge { fleet, night, trace, page, tonight: trace.runs_of(&trace.tonight.key).collect() };
    for (at, run) in trace.runs.iter().enumerate().skip(trace.first_run) {
        let request =
            trace.requests.iter().filter(|it| it.key == run.key && it.at <= run.start).max_by_key(|it| it.at);
        let is_earlier =
            |it: &&Run| it.key == run.key && request.is_none_or(|request| request.at <= it.start);
        let earlier = Vec::from_iter(trace.runs[..at].iter().filter(is_earlier));
        let is_in_pause = |time: u64| trace.pauses.iter().any(|it| it.0 < time && time < it.1);
        let is_scheduled = run.key == trace.tonight.key && request.is_none();
        let is_paused = is_in_pause(run.start)
            || (is_scheduled && is_in_pause(run.start.min(trace.tonight.scheduled_at_ms)));
        forbid(is_paused, Violation::StartedInPause)?;
        judge.check_once(run, &trace.runs[..at])?;
        // Without reports, the cluster knows too little. After a success, only that check applies.
        if !earlier.iter().any(|it| it.lacks_report || it.end_by(run.start) == Some(End::Success)) {
            judge.check_bounds(run, &earlier)?;
            if is_scheduled {
                judge.check_lateness(run, &earlier)?;
            }
        }
    }
    judge.check_continuation()?;
    judge.check_page()?;
    let evening = trace.tonight.scheduled_at_ms - 4 * HOUR_MS;
    trace.requests.iter().filter(|it| it.at >= evening).try_for_each(|it| judge.check_request(it))
}

impl Judge<'_> {
    /// Whether the run of a process that started after the scheduled time has failed.
    fn is_restart(&self, run: &Run) -> bool {
        let is_late = run.process_start
            > self.trace.tonight.scheduled_at_ms + SKEW_MS * u64::from(self.fleet.has_skew());
        is_late && !run.is_cron && run.attempts.is_none() && run.key == self.trace.tonight.key
    }

    /// `earlier` are the runs of the same key since its last request.
    fn check_bounds(&self, run: &Run, earlier: &[&Run]) -> Verdict {
        forbid(earlier.len() > 24 + 6 * self.fleet.replicas.len(), Violation::TooManyStarts)?;
        let Some(previous) = earlier.last() else { return Ok(()) };
        let count = |how| earlier.iter().filter(|it| it.end_by(run.start) == Some(how)).count();
        let overruns = earlier.iter().filter(|it| it.end_by(run.start - 1) == Some(End::Overrun)).count();
        forbid(overruns >= 2, Violation::OverrunRepeated)?;
        if !earlier.iter().any(|it| it.ended(End::Overrun)) {
            let deaths = earlier.iter().filter(|it| it.end_by(run.start) == Some(End::Death)).count();
            let delay = DELAYS_MS.get(deaths).ok_or(Violation::TooManyStarts)?;
            forbid(run.start - previous.start < *delay, Violation::NotPaced)?;
            let restarts = earlier.iter().filter(|it| self.is_restart(it) && it.ended(End::Failure)).count();
            forbid(self.is_restart(run) && restarts >= 6, Violation::TooManyRestarts)?;
        }
        let failures = count(End::Failure) + overruns;
        if let Some(limit) = run.attempts {
            forbid(failures >= limit as usize, Violation::TooManyFailures)?;
            let is_early = |(end, how)| how == End::Failure && run.start < end + self.fleet.retry_after_ms;
            return forbid(previous.end.is_some_and(is_early), Violation::NotPaced);
        }
        let is_extra_run = run.key.len() > self.trace.tonight.key.len();
        forbid(is_extra_run && failures > 0, Violation::RequestRunTwice)?;
        // After an interruption or a request, a process may get another offer.
        let is_undisturbed =
            failures == earlier.len() && !self.night.has(|it| matches!(it, Fault::Requests { .. }));
        let own = earlier.iter().find(|it| it.process == run.process);
        match own.filter(|own| is_undisturbed && (own.ended(End::Failure) || earlier.len() == 1)) {
            Some(own) if own.ended(End::Overrun) => Err(Violation::OverrunRepeated),
            Some(_) => Err(Violation::TriedTwice),
            None => Ok(()),
        }
    }

    fn check_once(&self, run: &Run, all_earlier: &[Run]) -> Verdict {
        // A request that has expired has freed the marker, but must not start a run.
        let is_dropped = |request: &Request| {
            let expiry = request.at + 15 * MINUTE_MS;
            let is_in_the_way = |it: &Run| it.start < expiry && it.end_by(request.at - TTL_MS - 1).is_none();
            // A job remembers only its last nine calls.
            let later_calls =
                self.trace.requests.iter().filter(|it| (request.at..=run.start).contains(&it.at)).count();
            later_calls <= 9 && run.start > expiry && !all_earlier.iter().any(is_in_the_way)
        };
        let is_asked_again = |since: u64| {
            let mut repeats = self.trace.requests.iter().filter(|it| it.again && it.key == run.key);
            repeats.any(|it| (since..=run.start).contains(&it.at) && !is_dropped(it))
        };
        let forbids_repeat = |earlier: &Run| match earlier.end {
            _ if earlier.key != run.key || is_asked_again(earlier.start) => false,
            _ if self.fleet.at_most_once => true,
            // If the marker was lost, a later start by cron looks like a user's repeat.
            Some((end, End::Success)) if !earlier.lacks_report => {
                end < run.start && !(run.is_cron && end < run.process_start + SKEW_MS)
            }
            _ => false,
        };
        forbid(all_earlier.iter().any(forbids_repeat), Violation::SuccessRepeated)
    }

    fn check_lateness(&self, run: &Run, earlier: &[&Run]) -> Verdict {
        let slack_ms = if self.fleet.has_skew() { SKEW_MS } else { 0 };
        let at = self.trace.tonight.scheduled_at_ms;
        if run.is_cron {
            let Some(catch_up) = self.fleet.catch_up_ms else { return Ok(()) };
            let end = earlier.last().map_or(at, |it| it.end.map_or(u64::MAX, |end| end.0.max(at)));
            return forbid(
                run.process_start.saturating_sub(end) > catch_up + TTL_MS + slack_ms + 1,
                Violation::TooLate,
            );
        }
        let deadline = at + self.fleet.catch_up_ms.unwrap_or(HOUR_MS) + slack_ms;
        let is_no_crash = |last: &&Run| match last.end_by(run.start) {
            Some(End::Revoke) => true,
            end => end == Some(End::Failure) && run.attempts.is_none(),
        };
        forbid(run.process_start > deadline && earlier.last().is_some_and(is_no_crash), Violation::TooLate)?;
        let is_late = run.offer > deadline;
        let Some(previous) = earlier.iter().rfind(|it| it.start <= run.offer) else {
            return forbid(is_late, Violation::TooLate);
        };
        let Some((end, how)) = previous.end.filter(|it| it.0 < run.offer) else { return Ok(()) };
        // In an outage, the grant of a dead runner lasts beyond its ttl.
        let has_outage = self.night.has(|it| matches!(it, Fault::Outage(_)));
        let is_resumed = !(has_outage && how == End::Death)
            && self.trace.pauses.iter().any(|(_, until)| (end + TTL_MS + 1..=run.offer).contains(until));
        forbid(how == End::Revoke || is_resumed, Violation::Revived)?;
        let may_be_late = match how {
            End::Failure => run.attempts.is_some(),
            End::Overrun => run.attempts.is_some() || self.fleet.catch_up_ms.is_none(),
            _ => self.fleet.catch_up_ms.is_none(),
        };
        forbid(is_late && !may_be_late, Violation::TooLate)
    }

    /// Whether the night began with all schedulers idle.
    fn starts_calmly(&self) -> bool {
        let evening = self.trace.tonight.scheduled_at_ms - 4 * HOUR_MS;
        let is_over = |end: u64| end < evening - HOUR_MS;
        self.trace.runs[..self.trace.first_run].iter().all(|it| it.end.is_some_and(|end| is_over(end.0)))
            && self.trace.pauses.iter().all(|it| is_over(it.1) || it.0 > evening)
    }

    fn has_succeeded(&self) -> bool {
        self.tonight.iter().any(|it| it.ended(End::Success))
    }

    fn last_night_ran(&self) -> bool {
        let last_night = self.trace.tonight.scheduled_at_ms - 24 * HOUR_MS;
        let yesterday =
            jiff::Timestamp::from_millisecond(last_night as i64).unwrap().strftime("%FT03:00").to_string();
        let last = self.trace.runs_of(&yesterday).next_back();
        last.is_some_and(|it| {
            !it.lacks_report && !it.is_canary && it.start + SKEW_MS < self.trace.tonight.scheduled_at_ms
        })
    }

    fn check_continuation(&self) -> Verdict {
        let (fleet, night) = (self.fleet, self.night);
        if !self.starts_calmly() || fleet.at_most_once {
            return Ok(());
        }
        if let [first, second, ..] = self.tonight[..]
            && let Some((end, End::Death)) = first.end
            && fleet.replicas.len() > 1
            && !fleet.has_skew()
            && night.has_only(|it| it == Fault::Crash)
        {
            forbid(second.start > end + TTL_MS + 1, Violation::SlowTakeover)?;
        }
        let is_single_fault = match night.faults[..] {
            [] => true,
            [(_, Fault::Deployment(_) | Fault::Outage(_) | Fault::Crash)] => {
                fleet.has_only_schedulers() && fleet.catch_up_ms.is_none() && !self.tonight.is_empty()
            }
            [(_, Fault::Eviction { after_ms, .. })] => {
                let is_in_time = fleet.catch_up_ms.is_none_or(|it| after_ms + SKEW_MS < it);
                is_in_time && fleet.replicas.iter().all(|it| it.is_cron)
            }
            _ => false,
        };
        forbid(
            night.work == Work::Succeeds && is_single_fault && !self.has_succeeded(),
            Violation::WorkLost,
        )?;
        let is_short = |fault| matches!(fault, Fault::Canary { .. } | Fault::Downtime(..=300_000));
        let must_run = night.faults.len() <= 2 && night.has_only(is_short) && self.last_night_ran();
        forbid(must_run && self.tonight.is_empty(), Violation::NightDropped)?;
        self.check_refused_runners()
    }

    /// A refusal is no attempt, so a scheduler must try once there is room.
    fn check_refused_runners(&self) -> Verdict {
        let [(_, Fault::Refusal(_))] = self.night.faults[..] else { return Ok(()) };
        let in_time =
            self.trace.tonight.scheduled_at_ms + self.fleet.catch_up_ms.unwrap_or(HOUR_MS) - MINUTE_MS;
        let is_open = self.fleet.attempts.is_none() && !self.fleet.has_skew() && self.tonight.len() < 5;
        let was_ignored =
            |(_, time): &(usize, u64)| *time < in_time && self.tonight.iter().all(|it| it.start < *time);
        let has_failed = matches!(self.night.work, Work::Fails(_)) && !self.has_succeeded();
        let has_ended = self.tonight.iter().all(|it| it.end.is_some_and(|end| end.0 < in_time));
        forbid(
            is_open && has_failed && has_ended && self.trace.refusals.iter().any(was_ignored),
            Violation::NeverTried,
        )
    }

    fn check_page(&self) -> Verdict {
        let trace = self.trace;
        let is_known = |run: &&Run| !run.lacks_report;
        for time in &trace.late_exits {
            let has_begun = self.tonight.iter().any(|it| is_known(it) && it.start < *time);
            let is_done = self.tonight.iter().any(|it| it.end_by(*time) == Some(End::Success));
            forbid(has_begun && !is_done && !self.fleet.at_most_once, Violation::FalseSuccess)?;
        }
        let overdue = self.page.job.schedule.as_ref().map_or(0, |it| it.overdue);
        let is_running = trace.runs.iter().any(|it| it.end.is_none());
        if self.has_succeeded() {
            let registers = self.fleet.replicas.iter().any(|it| !it.is_cron);
            let is_recorded = self.tonight.iter().all(is_known);
            return forbid(overdue > 0 && registers && is_recorded && !is_running, Violation::FalselyOverdue);
        }
        let is_expected = self.last_night_ran() || self.tonight.iter().any(is_known);
        // Until its first time, a canary's schedule looks like that of a deployment.
        let is_replaced = self.page.job.schedule.as_ref().is_some_and(|it| it.cron == MONTHLY);
        let is_shown =
            overdue > 0 || is_replaced || is_running || trace.was_paused_at(trace.tonight.scheduled_at_ms);
        forbid(is_expected && !is_shown, Violation::NightVanished)?;
        let is_hopeless =
            matches!(self.night.work, Work::Blocks | Work::Kills) && self.night.faults.is_empty();
        let has_options = self.fleet.at_most_once || self.fleet.catch_up_ms.is_some();
        let must_give_up =
            is_hopeless && !has_options && self.fleet.has_only_schedulers() && self.starts_calmly();
        forbid(must_give_up && self.page.cause.is_none(), Violation::NoAttention)
    }

    fn check_request(&self, request: &Request) -> Verdict {
        let mut since_first = self.trace.requests.iter().skip_while(|it| it.caller != request.caller);
        let first = since_first.next().unwrap();
        // A job remembers only its last nine calls.
        if since_first.filter(|it| it.caller != request.caller).count() >= 8 {
            return Ok(());
        }
        forbid((&first.key, first.at) != (&request.key, request.at), Violation::RequestRunTwice)?;
        let mut runs = self.trace.runs_of(&request.key);
        let makes_needless =
            |it: &Run| it.ended(End::Success) && (!request.again || it.end_by(request.at - 1).is_none());
        if runs.any(|it| it.start >= request.at || it.lacks_report || makes_needless(it)) {
            return Ok(());
        }
        let is_its = |key: &str, at| key == request.key && at == request.at;
        let is_listed = self.page.dropped_requests.iter().any(|it| is_its(&it.key, it.at_ms))
            || self.page.request.as_ref().is_some_and(|it| is_its(&it.key, it.at_ms));
        forbid(!is_listed, Violation::RequestVanished)?;
        let has_idle_scheduler = self.fleet.has_only_schedulers() && self.night.work == Work::Succeeds;
        let is_undisturbed = self.night.faults.len() == 1 && self.starts_calmly();
        forbid(has_idle_scheduler && is_undisturbed, Violation::RequestNotRun)
    }
}
