//! The records of jobs: their migration and their limits. The reference model covers the other rules.

use lease::AttemptOutcome::{Failed, Succeeded, WaitTimedOut};
use lease::batches::Command;
use lease::job_records::{AttemptDetails, JobChange, JobRecord};
use lease::*;

use crate::snapshot_bytes::{apply, claimed, name, sections, thaw, upgrade};

/// 2027-01-01T00:00Z.
const NOW_MS: u64 = 1_798_761_600_000;
/// The tag of a snapshot's sections of records.
const RECORDS: u8 = 13;

/// A table with one job of interest.
pub(crate) struct Rig {
    pub(crate) table: Table,
    key: Key,
}

impl Rig {
    pub(crate) fn at(cluster_version: u32) -> Rig {
        let mut rig = Rig { table: Table::new(0), key: name("a") };
        rig.apply(upgrade(0, cluster_version));
        rig
    }

    fn registered() -> Rig {
        let mut rig = Rig::at(JOB_RECORDS_SINCE);
        rig.change(1, register("@daily"));
        rig
    }

    pub(crate) fn apply(&mut self, command: Command) {
        assert_eq!(self.table.predict_refusal(self.table.now(), &command), None);
        apply(&mut self.table, 0, vec![command]);
    }

    pub(crate) fn change(&mut self, at_ms: u64, change: JobChange) {
        self.apply(Command::ChangeJob { key: self.key.clone(), at_ms, change: Box::new(change) });
    }

    /// Claims and releases the job's lease, for a holder with the same name.
    fn grant(&mut self) -> Token {
        let token = self.table.next_token();
        self.apply(Command::Claim(Claim {
            key: self.key.clone(),
            holder: Holder::parse(self.key.name.as_str()).unwrap(),
            seq: Seq(token.as_u64()),
            ..claimed("a", 10).claims()[0].clone()
        }));
        self.apply(Command::Release { token });
        token
    }

    pub(crate) fn attempt(&mut self, report: Report) -> Token {
        let token = self.grant();
        self.apply(Command::Report { token, report });
        token
    }

    /// Adds an attempt with every optional field. Its other texts are the job's name.
    fn detailed_attempt(&mut self, key: &str, outcome: AttemptOutcome) {
        let text = self.key.name.to_string();
        let mut details = Box::<AttemptDetails>::default();
        details.reason = Some(Reason::parse(&text).unwrap());
        details.max_time_ms = Some(5);
        details.attempts_max = Some(4);
        let report = Report { schedule: Some(Box::new(schedule(&text))), ..ended(key, outcome) };
        let token = self.grant();
        self.apply(Command::ReportAttempt { token, report, details });
    }

    /// The job's record. It must survive a snapshot.
    pub(crate) fn record(&self) -> JobRecord {
        assert!(thaw(&sections(&self.table)).unwrap().jobs() == self.table.jobs());
        self.table.jobs().get(&self.key.namespace, self.key.name.as_str()).unwrap().record().into_owned()
    }

    /// The attempts and the failures of an occurrence.
    fn counts(&self, key: &str) -> Option<(u32, u32)> {
        self.record().summary(key).map(|it| (it.attempts, it.failures))
    }

    fn record_sections(&self) -> Vec<Vec<u8>> {
        sections(&self.table).into_iter().filter(|section| section[0] == RECORDS).collect()
    }
}

pub(crate) fn schedule(text: &str) -> ScheduleText {
    ScheduleText { cron: Name::parse(text).unwrap(), zone: Name::parse(text).unwrap() }
}

pub(crate) fn register(text: &str) -> JobChange {
    JobChange::Register { schedule: schedule(text), is_respelled: false }
}

pub(crate) fn pause(by: &str) -> JobChange {
    JobChange::Pause { by: Reason::parse(by).unwrap() }
}

pub(crate) fn request(key: &str) -> JobChange {
    JobChange::Run {
        occurrence: Name::parse(key).unwrap(),
        scheduled_at_ms: 7,
        by: Reason::parse(key).unwrap(),
    }
}

/// A request of cluster version 13, whose id is the start of its key.
pub(crate) fn following(key: &str, follows: u64) -> JobChange {
    JobChange::Request {
        occurrence: Name::parse(key).unwrap(),
        scheduled_at_ms: 7,
        by: Reason::parse(key).unwrap(),
        id: Reason::parse(&key[..key.len().min(REQUEST_ID_BYTES_MAX)]).ok(),
        is_again: follows % 2 == 1,
        follows,
    }
}

pub(crate) fn started(key: &str) -> Report {
    Report { occurrence: Name::parse(key).unwrap(), started_at_ms: NOW_MS, end: None, schedule: None }
}

pub(crate) fn ended(key: &str, outcome: AttemptOutcome) -> Report {
    Report { end: Some(AttemptEnd { outcome, ran_ms: 3, exit_code: Some(1) }), ..started(key) }
}

/// The key of a scheduled time.
fn time(minute: usize) -> String {
    format!("2026-12-31T{:02}:{:02}", minute / 60, minute % 60)
}

fn scheduled(minute: usize, outcome: AttemptOutcome) -> Report {
    Report { schedule: Some(Box::new(schedule("@daily"))), ..ended(&time(minute), outcome) }
}

/// Adds a job with a registration, a pause, two requests and a reason.
pub(crate) fn with_record(table: Table) -> Table {
    let mut rig = Rig { table, key: name("b8") };
    rig.detailed_attempt("k", Failed);
    for change in [register("c"), pause("p"), JobChange::Resume, request("k"), following("l", 1)] {
        rig.change(1, change);
    }
    rig.table
}

#[test]
fn older_attempts_become_the_record_at_its_first_change() {
    let mut rig = Rig::at(JOB_RECORDS_SINCE - 1);
    rig.attempt(scheduled(0, Succeeded));
    rig.attempt(scheduled(1, Failed));
    let token = rig.attempt(Report { end: None, ..scheduled(1, Failed) });
    rig.apply(upgrade(1, JOB_RECORDS_SINCE));
    assert!(rig.record_sections().is_empty());
    assert_eq!(rig.counts(&time(1)), Some((2, 1)));

    rig.apply(Command::Report { token, report: scheduled(1, Failed) });
    assert_eq!(rig.record_sections().len(), 1);
    assert_eq!([0, 1].map(|minute| rig.counts(&time(minute))), [Some((1, 0)), Some((2, 2))]);
    let registration = rig.record().registration.unwrap();
    assert_eq!((registration.schedule, registration.since_ms), (schedule("@daily"), NOW_MS));
}

#[test]
fn older_report_removes_the_schedule_if_its_key_looks_like_once_each() {
    for (key, is_manual) in
        [("v2", true), ("2026-12-25T03:00", true), ("2026-12-25", false), ("2027-01-01T00:00Z", false)]
    {
        let mut rig = Rig::at(JOB_RECORDS_SINCE - 1);
        rig.attempt(scheduled(0, Succeeded));
        rig.attempt(ended(key, Succeeded));
        assert_eq!(rig.record().registration.is_some(), is_manual, "{key}");
    }
}

#[test]
fn snapshot_of_an_older_version_must_have_no_records() {
    let records = Rig::registered().record_sections();
    for version in [JOB_RECORDS_SINCE - 1, JOB_RECORDS_SINCE] {
        let mut snapshot = sections(&Rig::at(version).table);
        snapshot.insert(2, records[0].clone());
        assert_eq!(thaw(&snapshot).is_ok(), version == JOB_RECORDS_SINCE);
        snapshot.insert(2, records[0].clone());
        assert!(thaw(&snapshot).is_err(), "a record occurs twice");
    }
}

#[test]
fn repeats_count_once_even_after_their_attempts_are_dropped() {
    let mut rig = Rig::registered();
    let tokens: Vec<_> = (0..40).map(|_| rig.attempt(ended("k", Failed))).collect();
    let before = rig.record();
    for token in tokens.into_iter().rev() {
        rig.apply(Command::Report { token, report: started("k") });
        rig.apply(Command::Report { token, report: ended("k", Failed) });
    }
    assert_eq!(rig.record(), before);
    assert_eq!(rig.counts("k"), Some((40, 40)));
    assert_eq!(before.details.len(), JOB_ATTEMPTS_MAX);
}

#[test]
fn end_under_another_key_counts_once() {
    let mut rig = Rig::registered();
    let token = rig.attempt(started("first"));
    let end = Command::Report { token, report: ended("second", Failed) };
    rig.apply(end.clone());
    rig.attempt(started("second"));
    rig.apply(end);
    assert_eq!(rig.counts("second"), Some((2, 1)));
}

#[test]
fn long_run_ends_after_waits_have_displaced_it() {
    let mut rig = Rig::registered();
    let token = rig.attempt(started("long"));
    for _ in 0..JOB_ATTEMPTS_MAX {
        rig.attempt(ended("next", WaitTimedOut));
    }
    for _ in 0..2 {
        rig.apply(Command::Report { token, report: ended("long", Failed) });
    }
    assert_eq!(["long", "next"].map(|key| rig.counts(key)), [Some((1, 1)), Some((0, 0))]);
}

#[test]
fn backfills_displace_neither_the_latest_times_nor_the_request() {
    let mut rig = Rig::registered();
    rig.change(2, request(&time(100)));
    for minute in 100..140 {
        rig.attempt(scheduled(minute, Failed));
    }
    assert_eq!(rig.record().forgotten.unwrap().key.as_str(), time(108));
    for number in 0..40 {
        rig.attempt(ended(&time(number), Succeeded));
        rig.attempt(ended(&format!("manual-{number}"), Succeeded));
    }
    let record = rig.record();
    assert_eq!(record.occurrences.len(), JOB_OCCURRENCES_MAX);
    for key in (120..140).chain([100]).map(time).chain(["manual-39".to_owned()]) {
        assert!(record.summary(&key).is_some(), "{key}");
    }
    let newest_dropped = (0..140).map(time).rfind(|key| record.summary(key).is_none());
    assert_eq!(record.forgotten.map(|it| it.key.to_string()), newest_dropped);
}

#[test]
fn job_without_a_schedule_keeps_its_last_reported_occurrences() {
    let mut rig = Rig::at(JOB_RECORDS_SINCE);
    for minute in (0..40).rev() {
        rig.attempt(ended(&time(minute), Succeeded));
    }
    assert!(rig.record().occurrences.iter().map(|it| it.key()).eq((0..JOB_OCCURRENCES_MAX).map(time)));
}

#[test]
fn times_of_a_dropped_pause_are_not_missed() {
    let mut rig = Rig::registered();
    for at_ms in (10..=90).step_by(10) {
        assert_eq!(rig.record().registration.unwrap().since_ms, 1);
        rig.change(at_ms, pause("p"));
        rig.change(at_ms + 5, JobChange::Resume);
    }
    assert_eq!(rig.record().pauses.last().unwrap().at_ms, 20);
    assert_eq!(rig.record().registration.unwrap().since_ms, 15);
}

#[test]
fn registrations_count_against_the_limit_on_jobs() {
    let mut rig = Rig::at(JOB_RECORDS_SINCE);
    for number in (0..JOBS_MAX).chain([0]) {
        rig.key = name(&format!("a/{number}"));
        rig.change(1, register("@daily"));
    }
    let late = Command::ChangeJob { key: name("a/late"), at_ms: 1, change: Box::new(register("@daily")) };
    let full = Refusal::Full { what: Resource::Jobs, limit: JOBS_MAX as u64 };
    assert_eq!(rig.table.predict_refusal(Time::ZERO, &late), Some(full));
    rig.key = name("another/in-the-reserve");
    rig.change(1, register("@daily"));
    assert!(rig.record().registration.is_some());
}

#[test]
fn largest_record_fits_behind_a_full_section() {
    let long = |number: usize| format!("{number:0NAME_BYTES_MAX$}");
    let mut rig = Rig::at(CLUSTER_VERSION_KNOWN);
    rig.key.namespace = Namespace::parse(&"n".repeat(NAMESPACE_BYTES_MAX)).unwrap();
    rig.key.name = Name::parse(&long(0)).unwrap();
    rig.change(1, register(&long(0)));
    rig.detailed_attempt(&time(0), Succeeded);
    // The last success, the summaries and the recent attempts share as few details as possible.
    for number in (0..JOB_OCCURRENCES_MAX).chain([0; JOB_ATTEMPTS_MAX]) {
        rig.detailed_attempt(&long(number), Failed);
    }
    for _ in 0..20 {
        rig.change(1, pause(&long(0)));
        rig.change(1, JobChange::Resume);
    }
    for number in 0..20 {
        rig.change(number, following(&long(0), number));
    }
    assert!(rig.record().details.len() >= JOB_ATTEMPTS_MAX + JOB_OCCURRENCES_MAX - 1);
    // Each of those attempts may also have the end of its grant.
    let largest = rig.record_sections()[0].len() + rig.record().details.len() * (8 + 1 + 8);

    for number in 0..500 {
        rig.key = name(&format!("a{number}"));
        rig.change(1, register(&long(0)));
    }
    let full = rig.record_sections()[0].len();
    assert!(full + largest <= 256 * 1024, "{full} + {largest} bytes");
}
