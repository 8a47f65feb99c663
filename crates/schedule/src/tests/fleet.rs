//! Schedulers of one nightly job against a real table, on a simulated clock.

use api::calls::{GetPlan, JobRecordView, Plan};
use api::wire::Code;
use lease::AttemptOutcome::{Failed, Succeeded, Terminated};
use lease::batches::{Batch, Command, Request};
use lease::job_records::{AttemptDetails, JobChange};
use lease::{AttemptEnd, AttemptOutcome, Key, Name, Reason, Table};

use super::*;
use crate::state::Marker;

const TONIGHT: &str = "2027-01-05T03:00";

struct Fleet {
    table: Table,
    key: Key,
    schedule: Schedule,
    now: u64,
    /// The options of new schedulers.
    options: GetPlan,
    /// What the table does not decide in these tests.
    state: JobState,
    reason: Option<Reason>,
    /// How long the next attempts have run.
    ran_ms: u64,
}

impl Fleet {
    /// The job was registered three nights ago, and is due now.
    fn new() -> Fleet {
        let mut fleet = Fleet {
            table: Table::new(0),
            key: Key { namespace: lease::Namespace::parse("n").unwrap(), name: Name::parse("job").unwrap() },
            schedule: Schedule::parse("0 3 * * *", "UTC").unwrap(),
            now: ms("2027-01-02T00:00"),
            options: GetPlan::default(),
            reason: None,
            ran_ms: 0,
            state: JobState { cooldown_max_ms: 366 * DAY_MS, ..JobState::default() },
        };
        fleet.options.repeat = true;
        fleet.apply(Command::Initialize { cluster_version: lease::JOB_RECORDS_SINCE });
        fleet.register();
        fleet.now = ms(TONIGHT);
        fleet
    }

    fn apply(&mut self, command: Command) {
        assert_eq!(self.table.predict_refusal(lease::Time::ZERO, &command), None);
        self.table.apply_batch(1, &Batch::new(1, lease::Time::ZERO, 0, vec![Request::new(None, command)]));
        self.state.job = self.table.jobs().get(&self.key.namespace, "job").cloned().unwrap_or_default();
    }

    fn change(&mut self, change: JobChange) {
        self.apply(Command::ChangeJob { key: self.key.clone(), at_ms: self.now, change: Box::new(change) });
    }

    fn register(&mut self) {
        self.change(JobChange::Register { schedule: self.schedule.text().clone(), is_respelled: false });
    }

    fn request(&mut self, key: Option<&str>) -> Result<(), Code> {
        let order = RunOrder {
            name: "job".to_owned(),
            key: key.map(str::to_owned),
            by: Reason::parse("me").unwrap(),
            id: None,
            again: false,
        };
        let decision = self.state.at(self.now).decide_run(&order, 0).map_err(|it| it.code)?;
        self.change(decision.change.unwrap());
        Ok(())
    }

    /// Without an outcome, the runner vanishes.
    fn attempt(&mut self, key: &str, outcome: Option<AttemptOutcome>) {
        let token = self.table.next_token();
        self.apply(Command::Claim(lease::Claim {
            key: self.key.clone(),
            holder: lease::Holder::parse("h").unwrap(),
            instance: lease::Instance(7),
            seq: lease::Seq(token.as_u64()),
            ttl: lease::TTL_DEFAULT,
            value: None,
        }));
        let end = outcome.map(|outcome| AttemptEnd { outcome, ran_ms: self.ran_ms, exit_code: None });
        let report = lease::Report {
            occurrence: Name::parse(key).unwrap(),
            started_at_ms: self.now - self.ran_ms,
            end,
            schedule: None,
        };
        let mut details = Box::<AttemptDetails>::default();
        details.reported_at_ms = self.now;
        details.attempts_max = self.options.attempts;
        details.reason.clone_from(&self.reason);
        details.max_time_ms = Some(HOUR_MS);
        self.apply(Command::ReportAttempt { token, report, details });
        self.apply(Command::Release { token });
    }

    fn scheduler(&self) -> GetPlan {
        let mut request = self.options.clone();
        request.started_ms = self.now;
        request
    }

    fn ask(&self, scheduler: &mut GetPlan) -> Plan {
        scheduler.now_ms = self.now;
        let plan = plan(&self.schedule, scheduler, &self.state.at(self.now), POLL_MAX_MS).unwrap();
        scheduler.after_ms = Some(plan.step.after_ms);
        plan
    }

    fn verdict(&self, key: &str) -> String {
        may_start(&self.schedule, &self.scheduler(), &self.state.at(self.now), key).verdict
    }

    /// Runs new schedulers for a while. Returns the seconds after which attempts began.
    fn run(&mut self, replicas: usize, millis: u64, outcome: Option<AttemptOutcome>) -> Vec<u64> {
        self.schedule = self.schedule.clone().prepared(self.now).unwrap();
        let start = self.now;
        let mut schedulers = vec![(start, self.scheduler()); replicas];
        let mut starts = Vec::new();
        while let Some((wake, scheduler)) =
            schedulers.iter_mut().filter(|it| it.0 < start + millis).min_by_key(|it| it.0)
        {
            self.now = *wake;
            let step = self.ask(scheduler).step;
            match step.due {
                None => *wake += step.wait_ms,
                Some(due) if self.verdict(&due.key) == "start" => {
                    starts.push((self.now - start) / 1_000);
                    self.attempt(&due.key, outcome);
                }
                Some(_) => {}
            }
        }
        self.now = start + millis;
        starts
    }

    fn view(&self) -> JobRecordView {
        self.state.at(self.now).view(&self.key, 32, 0)
    }

    fn nights(&self) -> Vec<String> {
        self.view()
            .occurrences
            .into_iter()
            .filter(|it| it.scheduled_at_ms.is_some())
            .map(|it| it.state)
            .collect()
    }
}

#[test]
fn attempts_are_paced_for_any_number_of_replicas() {
    for replicas in [1, 12] {
        let mut fleet = Fleet::new();
        fleet.options.attempts = Some(4);
        assert_eq!(fleet.run(replicas, 2 * HOUR_MS, Some(Failed)), [0, 10, 30, 70]);
        assert_eq!(fleet.view().attention.unwrap(), "out_of_attempts");
        fleet.request(Some(TONIGHT)).unwrap();
        assert_eq!(fleet.run(replicas, 3 * HOUR_MS, Some(Failed)), [0, 10, 30, 70]);
        fleet.request(Some(TONIGHT)).unwrap();
        assert_eq!(fleet.run(replicas, HOUR_MS, Some(Succeeded)), [0]);
        assert_eq!(fleet.view().attention, None);
    }
}

#[test]
fn without_a_limit_each_process_tries_once_and_one_tries_a_request() {
    let mut fleet = Fleet::new();
    assert_eq!(fleet.run(3, 2 * HOUR_MS, Some(Failed)), [0, 0, 0]);
    fleet.request(None).unwrap();
    assert_eq!(fleet.run(3, HOUR_MS, Some(Failed)), [0]);
}

#[test]
fn retries_end_at_the_next_scheduled_time() {
    let mut fleet = Fleet::new();
    fleet.options.attempts = Some(u32::MAX);
    fleet.options.retry_after_ms = Some(10 * HOUR_MS);
    assert_eq!(fleet.run(2, 33 * HOUR_MS, Some(Failed)), [0, 10 * 3_600, 24 * 3_600]);
    assert_eq!(fleet.verdict(TONIGHT), "out_of_attempts");
}

#[test]
fn losses_are_paced_until_the_sixth() {
    let mut fleet = Fleet::new();
    assert_eq!(fleet.run(1, 3 * HOUR_MS, None), [0, 10, 45, 170, 655, 2_580]);
    assert_eq!(fleet.view().attention.unwrap(), "out_of_attempts");
    assert_eq!(fleet.verdict(TONIGHT), "out_of_attempts");
}

#[test]
fn interrupted_occurrence_stays_due_unless_catching_up_is_limited() {
    for (catch_up, starts) in [(None, 1), (Some(HOUR_MS), 0)] {
        let mut fleet = Fleet::new();
        fleet.options.catch_up_ms = catch_up;
        fleet.attempt(TONIGHT, None);
        fleet.now += 2 * HOUR_MS;
        assert_eq!(fleet.run(12, 3 * HOUR_MS, Some(Succeeded)).len(), starts);
    }
}

#[test]
fn four_shutdowns_count_as_one_loss() {
    let mut fleet = Fleet::new();
    fleet.reason = Reason::parse("shutdown").ok();
    assert_eq!(fleet.run(1, 4 * HOUR_MS, Some(Terminated)).len(), 24);
}

#[test]
fn only_a_holders_first_termination_without_a_reason_is_a_shutdown() {
    assert_eq!(Fleet::new().run(1, 4 * HOUR_MS, Some(Terminated)).len(), 7);
}

#[test]
fn job_without_a_record_is_offered_once_with_a_warning() {
    let mut fleet = Fleet::new();
    fleet.state = JobState { lacks_room: true, cooldown_max_ms: 30 * DAY_MS, ..JobState::default() };
    let mut scheduler = fleet.scheduler();
    let step = fleet.ask(&mut scheduler).step;
    assert!(step.due.is_some() && step.warnings[0].contains("--attempts"));
    fleet.now += MINUTE_MS;
    assert_eq!(fleet.ask(&mut scheduler).step.due, None);
}

#[test]
fn only_the_first_start_warns_of_an_unregistered_time() {
    let mut fleet = Fleet::new();
    fleet.schedule = Schedule::parse("50 2 * * *", "UTC").unwrap();
    let leaves_out = |fleet: &Fleet| {
        fleet.ask(&mut fleet.scheduler()).step.warnings.iter().any(|it| it.contains("leaves out"))
    };
    assert!(leaves_out(&fleet));
    fleet.register();
    assert!(!leaves_out(&fleet));
}

#[test]
fn failed_manual_run_can_be_requested_again() {
    let mut fleet = Fleet::new();
    fleet.attempt(TONIGHT, Some(Succeeded));
    fleet.now += HOUR_MS;
    let key = "2027-01-05T04:00:00";
    assert_eq!(fleet.request(Some(key)), Err(Code::BadRequest));
    fleet.request(None).unwrap();
    assert_eq!(fleet.run(1, MINUTE_MS, Some(Failed)), [0]);
    fleet.request(Some(key)).unwrap();
    assert_eq!(fleet.ask(&mut fleet.scheduler()).step.due.unwrap().scheduled_at_ms, ms(TONIGHT) + HOUR_MS);
    assert_eq!(fleet.run(1, MINUTE_MS, Some(Succeeded)), [0]);
    assert_eq!(fleet.request(Some(key)), Err(Code::Cooldown));
}

#[test]
fn interrupted_request_is_not_offered_once_its_marker_could_have_expired() {
    for (cron, is_offered) in [("0 3 * * *", true), ("*/5 * * * *", false)] {
        let mut fleet = Fleet::new();
        fleet.schedule = Schedule::parse(cron, "UTC").unwrap();
        fleet.request(None).unwrap();
        fleet.ran_ms = 3 * HOUR_MS + 2 * MINUTE_MS;
        fleet.now += fleet.ran_ms;
        fleet.attempt("2027-01-05T03:00:00", Some(Terminated));
        assert_eq!(fleet.ask(&mut fleet.scheduler()).step.due.is_some(), is_offered, "{cron}");
    }
}

#[test]
fn nothing_is_offered_again_if_it_may_be_done_or_was_revoked() {
    let changes: [fn(&mut Fleet); 4] = [
        |it| {
            it.reason = Reason::parse("revoked").ok();
            it.attempt(TONIGHT, Some(Terminated));
        },
        |it| it.state.markers = vec![(TONIGHT.to_owned(), Marker::Done(it.table.next_token()))],
        |it| it.state.revoked = Some(it.state.job.recent()[0].token),
        |it| it.attempt(TONIGHT, Some(Succeeded)),
    ];
    for change in changes {
        let mut fleet = Fleet::new();
        fleet.attempt(TONIGHT, None);
        change(&mut fleet);
        fleet.now += 2 * HOUR_MS;
        assert_eq!(fleet.ask(&mut fleet.scheduler()).step.due, None);
    }
}

#[test]
fn refused_scheduler_gets_an_offer_every_ten_seconds_until_the_catch_up_ends() {
    let mut fleet = Fleet::new();
    fleet.schedule = fleet.schedule.clone().prepared(fleet.now).unwrap();
    let mut scheduler = fleet.scheduler();
    let mut offers = 0;
    for _ in 0..2 * 3_600 {
        fleet.now += 1_000;
        let step = fleet.ask(&mut scheduler).step;
        assert!(step.warnings.is_empty());
        offers += step.due.iter().count();
    }
    assert_eq!(offers, 360);
}

#[test]
fn paused_times_are_neither_caught_up_nor_overdue() {
    let mut fleet = Fleet::new();
    fleet.attempt(TONIGHT, Some(Succeeded));
    fleet.now += MINUTE_MS;
    fleet.change(JobChange::Pause { by: Reason::parse("me").unwrap() });
    assert_eq!(fleet.verdict(TONIGHT), "paused");
    assert!(fleet.run(1, DAY_MS, Some(Succeeded)).is_empty());
    fleet.change(JobChange::Resume);
    assert!(fleet.run(1, 2 * HOUR_MS, Some(Succeeded)).is_empty());
    assert_eq!(fleet.nights()[..2], ["paused", "succeeded"]);
    assert_eq!(fleet.view().job.schedule.unwrap().overdue, 0);
    assert_eq!(fleet.run(1, DAY_MS, Some(Succeeded)).len(), 1);
}

#[test]
fn request_needs_an_open_key_and_expires() {
    let mut fleet = Fleet::new();
    fleet.attempt(TONIGHT, Some(Succeeded));
    fleet.now += 2 * HOUR_MS;
    assert_eq!(fleet.request(Some(TONIGHT)), Err(Code::Cooldown));
    for key in ["2027-01-06T03:00", "2026-12-01T03:00", "2027-01-04T04:00", "v1"] {
        assert_eq!(fleet.request(Some(key)), Err(Code::BadRequest), "{key}");
    }
    fleet.request(Some("2027-01-04T03:00")).unwrap();
    assert_eq!(fleet.request(None), Err(Code::Held));
    fleet.now += 2 * POLL_MAX_MS;
    assert_eq!(fleet.ask(&mut fleet.scheduler()).step.due.unwrap().scheduled_at_ms, ms(TONIGHT) - DAY_MS);
    fleet.now += POLL_MAX_MS;
    assert_eq!(fleet.ask(&mut fleet.scheduler()).step.due, None);
}

#[test]
fn backfills_hide_no_missed_night() {
    let mut fleet = Fleet::new();
    fleet.attempt("2027-01-02T03:00", Some(Succeeded));
    fleet.now += 2 * HOUR_MS;
    for old in fleet.schedule.clone().until(ms("2026-12-01T00:00")).take(40) {
        fleet.attempt(&old.key, Some(Succeeded));
        fleet.attempt(&old.key[..10], Some(Succeeded));
    }
    assert_eq!(fleet.nights()[..4], ["missed", "missed", "missed", "succeeded"]);
    assert_eq!(fleet.view().job.schedule.unwrap().overdue, 3);
}

#[test]
fn forgotten_nights_are_not_missed() {
    let mut fleet = Fleet::new();
    for night in fleet.schedule.clone().after(fleet.now).take(40) {
        fleet.now = night.scheduled_at_ms;
        fleet.attempt(&night.key, Some(Succeeded));
    }
    assert!(fleet.view().job.schedule.unwrap().missed.is_empty());
}

#[test]
fn hung_run_needs_attention_at_its_limit() {
    let mut fleet = Fleet::new();
    fleet.attempt(TONIGHT, None);
    fleet.state.live = Some(fleet.state.job.recent()[0].token);
    fleet.now += HOUR_MS;
    assert_eq!(fleet.view().attention, None);
    fleet.now += 1;
    assert_eq!(fleet.view().attention.unwrap(), "over_time");
}

#[test]
fn edited_schedule_repeats_no_earlier_time() {
    let mut fleet = Fleet::new();
    let mut old = fleet.scheduler();
    assert!(!fleet.ask(&mut old).register);
    fleet.attempt(TONIGHT, Some(Succeeded));
    fleet.now += 30 * MINUTE_MS;
    let before = std::mem::replace(&mut fleet.schedule, Schedule::parse("15 3 * * *", "UTC").unwrap());
    assert!(fleet.ask(&mut fleet.scheduler()).register);
    fleet.register();
    assert!(fleet.run(1, MINUTE_MS, Some(Succeeded)).is_empty());
    fleet.options.repeat = false;
    assert_eq!(fleet.verdict("2027-01-05T03:15"), "start");
    fleet.options.catch_up_ms = Some(HOUR_MS);
    assert_eq!(fleet.verdict("2027-01-05T03:15"), "too_late");
    fleet.schedule = before;
    assert!(!fleet.ask(&mut old).register, "the newer scheduler wins");
}
