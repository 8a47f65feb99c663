//! A process that runs the job, step by step as the clients do.

use std::rc::Rc;

use api::calls::GetPlan;
use lease::job_records::JobChange;
use lease::{AttemptEnd, AttemptOutcome, Name, Refusal, Report, Token};
use rand::RngExt as _;

use super::script::{Replica, TTL_MS, Work};
use super::trace::{End, Run};
use super::world::{Attempt, Event, Offer, Process, Step, World};
use crate::Schedule;

/// The time between two steps of a process.
const STEP_MS: u64 = 5;
/// So many offers within 10 s, without a run, are a busy loop.
const OFFERS_OF_SPIN: usize = 5;

impl World {
    pub(super) fn start_process(&mut self, replica: Replica, schedule: Rc<Schedule>) -> usize {
        let now = self.cluster.now;
        let mut request = GetPlan::default();
        request.repeat = !replica.is_cron;
        request.started_ms = now.strict_add_signed(replica.skew_ms);
        request.catch_up_ms = self.fleet.catch_up_ms;
        request.attempts = self.fleet.attempts;
        request.retry_after_ms = Some(self.fleet.retry_after_ms);
        let id = self.next_number();
        let process = Process {
            replica,
            schedule,
            request,
            start: now,
            step: Step::Idle,
            wake: now,
            offers: Vec::new(),
        };
        self.processes.insert(id, process);
        id
    }

    fn process(&mut self, id: usize) -> &mut Process {
        self.processes.get_mut(&id).unwrap()
    }

    fn take_step(&mut self, id: usize) -> Step {
        std::mem::replace(&mut self.process(id).step, Step::Idle)
    }

    fn sleep(&mut self, id: usize, time_ms: u64) {
        self.process(id).wake = self.cluster.now + time_ms;
    }

    /// A scheduler asks again, and a run that cron has started exits.
    fn finish_round(&mut self, id: usize) {
        if self.processes[&id].replica.is_cron {
            self.processes.remove(&id);
        } else {
            self.sleep(id, STEP_MS);
        }
    }

    pub(super) fn wake(&mut self, id: usize) {
        match self.take_step(id) {
            Step::Idle => self.poll(id),
            Step::Queued { offer, marker, .. } => {
                if let Some(marker) = marker {
                    let end =
                        AttemptEnd { outcome: AttemptOutcome::WaitTimedOut, ran_ms: 0, exit_code: None };
                    self.report(id, (marker, &offer, self.cluster.now), Some(end), None);
                    self.cluster.release(marker, 0);
                }
                self.finish_round(id);
            }
            Step::Running(attempt) => {
                let end = attempt.end;
                self.conclude(id, attempt, end);
            }
        }
    }

    fn poll(&mut self, id: usize) {
        let now = self.cluster.now;
        let process = self.processes.get_mut(&id).unwrap();
        process.request.now_ms = process.clock(now);
        if !process.schedule.is_prepared_for(now) {
            process.schedule = World::prepared(process.schedule.cron(), now);
        }
        let plan = self.cluster.plan(&process.schedule, &process.request).unwrap();
        process.request.after_ms = Some(plan.step.after_ms);
        if plan.register {
            let change =
                JobChange::Register { schedule: process.schedule.text().clone(), is_respelled: false };
            self.cluster.change_job(process.request.now_ms, change).unwrap();
        }
        let Some(due) = &plan.step.due else {
            self.trace.has_spun |= plan.step.wait_ms == 0;
            return self.sleep(id, plan.step.wait_ms);
        };
        process.offers.retain(|time| now - time < 10_000);
        process.offers.push(now);
        self.trace.has_spun |= process.offers.len() >= OFFERS_OF_SPIN;
        if now < self.refuses_until {
            if due.key == self.trace.tonight.key && !process.replica.is_cron {
                self.trace.refusals.retain(|it| it.0 != id);
                self.trace.refusals.push((id, now));
            }
            return self.finish_round(id);
        }
        self.sleep(id, plan.step.timeout_ms);
        let offer = Offer { key: due.key.clone(), plan: plan.step, time: now };
        let place = self.next_number();
        self.process(id).step = Step::Queued { offer, place, marker: None };
        self.acquire(id);
    }

    /// Lets a waiter take its next lease, if that is free.
    pub(super) fn acquire(&mut self, id: usize) {
        let Step::Queued { offer, marker, .. } = &mut self.processes.get_mut(&id).unwrap().step else {
            return;
        };
        if marker.is_none() {
            let key = self.cluster.marker(&offer.key);
            if self.cluster.is_held(&key) {
                return;
            }
            match self.cluster.claim(&key, id) {
                Ok(token) => *marker = Some(token),
                Err(refusal) => {
                    assert!(matches!(refusal, Refusal::Done { .. }), "{refusal:?}");
                    self.take_step(id);
                    return self.finish_round(id);
                }
            }
        }
        let job = self.cluster.job.clone();
        if !self.cluster.is_held(&job)
            && let Step::Queued { offer, marker: Some(marker), .. } = self.take_step(id)
        {
            let token = self.cluster.claim(&job, id).unwrap();
            self.ask_to_start(id, offer, marker, token);
        }
    }

    fn ask_to_start(&mut self, id: usize, offer: Offer, marker: Token, token: Token) {
        let process = &self.processes[&id];
        let verdict = self.cluster.may_start(&process.schedule, &process.request, &offer.key);
        if verdict.verdict == "start" {
            return self.start(id, offer, marker, token);
        }
        let is_cron = process.replica.is_cron;
        self.cluster.release(marker, 0);
        self.cluster.release(token, 0);
        match verdict.verdict.as_str() {
            "wait" if is_cron => return self.sleep(id, verdict.wait_ms),
            "too_late" if is_cron && offer.key == self.trace.tonight.key => {
                self.trace.late_exits.push(self.cluster.now)
            }
            _ => {}
        }
        self.finish_round(id);
    }

    fn start(&mut self, id: usize, offer: Offer, marker: Token, token: Token) {
        let now = self.cluster.now;
        let is_reported = self.report(id, (token, &offer, now), None, None);
        if self.fleet.at_most_once {
            self.cluster.release(marker, offer.plan.remember_ms);
        }
        let process = &self.processes[&id];
        let is_canary = process.schedule.text() != self.schedule.text();
        let (work, length_ms) =
            if is_canary { (Work::Succeeds, 1_000) } else { (self.night.work, self.night.length_ms) };
        let end = match work {
            Work::Fails(count) if self.trace.runs_of(&offer.key).count() < count => End::Failure,
            Work::Succeeds | Work::Fails(_) => End::Success,
            Work::Blocks => End::Overrun,
            Work::Exits => End::Failure,
            Work::Kills => End::Death,
        };
        self.trace.runs.push(Run {
            key: offer.key.clone(),
            process: id,
            process_start: process.start,
            is_cron: process.replica.is_cron,
            is_canary,
            attempts: process.request.attempts,
            offer: offer.time,
            start: now,
            lacks_report: !is_reported,
            end: None,
        });
        let is_blocked = work == Work::Blocks;
        if is_blocked {
            self.after(TTL_MS + 1, Event::Tick);
        }
        let marker = (!self.fleet.at_most_once).then_some(marker);
        let attempt = Attempt { offer, run: self.trace.runs.len() - 1, token, marker, end, is_blocked };
        self.process(id).step = Step::Running(attempt);
        self.process(id).offers.clear();
        self.sleep(id, length_ms);
    }

    /// Ends the process's run, if it has one.
    pub(super) fn interrupt(&mut self, id: usize, end: End) {
        if matches!(self.processes[&id].step, Step::Running(_))
            && let Step::Running(attempt) = self.take_step(id)
        {
            self.conclude(id, attempt, end);
        }
    }

    /// Records the end of a run in the trace.
    pub(super) fn note_end(&mut self, attempt: &Attempt, end: End) {
        self.trace.runs[attempt.run].end = Some((self.cluster.now, end));
    }

    fn conclude(&mut self, id: usize, attempt: Attempt, end: End) {
        // A grant does not expire in an outage, however long the work blocks.
        let is_spared = end == End::Overrun && self.cluster.is_live(attempt.token);
        self.note_end(&attempt, if is_spared { End::Outage } else { end });
        let (outcome, reason) = match end {
            End::Death => return self.replace_dead(id),
            End::Success => (AttemptOutcome::Succeeded, None),
            End::Failure => (AttemptOutcome::Failed, Some("Error")),
            End::Shutdown => (AttemptOutcome::Terminated, Some("shutdown")),
            End::Revoke => (AttemptOutcome::Terminated, Some("revoked")),
            End::Overrun | End::Outage => (AttemptOutcome::Terminated, Some("lease lost")),
        };
        if let Some(marker) = attempt.marker {
            self.cluster
                .release(marker, if end == End::Success { attempt.offer.plan.remember_ms } else { 0 });
        }
        let start = self.trace.runs[attempt.run].start;
        let report = AttemptEnd { outcome, ran_ms: self.cluster.now - start, exit_code: None };
        // The report of a run that an outage has stopped reaches no member.
        if end != End::Outage
            && !self.report(id, (attempt.token, &attempt.offer, start), Some(report), reason)
        {
            self.trace.runs[attempt.run].lacks_report = true;
        }
        self.cluster.release(attempt.token, 0);
        let process = &self.processes[&id];
        let retries =
            process.request.attempts.is_some() && matches!(end, End::Failure | End::Outage | End::Overrun);
        if end == End::Failure && self.night.work == Work::Exits && !process.replica.is_cron {
            self.replace_dead(id);
        } else if retries {
            self.sleep(id, STEP_MS);
        } else {
            self.finish_round(id);
        }
    }

    /// Removes a process without any release. Its supervisor replaces a scheduler.
    pub(super) fn replace_dead(&mut self, id: usize) {
        let process = self.processes.remove(&id).unwrap();
        self.after(TTL_MS + 1, Event::Tick);
        if !process.replica.is_cron && process.schedule.text() == self.schedule.text() {
            self.after(self.fleet.restart_ms, Event::Start(process.replica));
        }
    }

    /// Reports on the attempt with this token, offer and start. Returns whether that is recorded.
    fn report(
        &mut self,
        id: usize,
        (token, offer, start): (Token, &Offer, u64),
        end: Option<AttemptEnd>,
        reason: Option<&str>,
    ) -> bool {
        if self.cluster.now < self.loses_reports_until && self.rng.random_bool(0.5) {
            return false;
        }
        let process = &self.processes[&id];
        let report = Report {
            occurrence: Name::parse(&offer.key).unwrap(),
            started_at_ms: process.clock(start),
            end,
            schedule: Some(Box::new(process.schedule.text().clone())),
        };
        self.cluster.report(token, report, reason, process.request.attempts)
    }
}
