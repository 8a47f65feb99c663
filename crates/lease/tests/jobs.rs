//! The limits of the reports of jobs. The reference model covers the other rules.

use lease::AttemptOutcome::{Failed, Succeeded};
use lease::batches::Command;
use lease::*;

use crate::credentials::{credential, put, set};
use crate::snapshot_bytes::{apply, claimed, name, sections, thaw, upgrade};

fn table() -> Table {
    let mut table = Table::new(0);
    apply(&mut table, 0, vec![upgrade(0, JOBS_SINCE)]);
    table
}

/// Claims `job`, reports one attempt, and releases. Returns the attempt's token.
pub(crate) fn attempt(table: &mut Table, job: &str, outcome: Option<AttemptOutcome>) -> Token {
    let token = table.next_token();
    let claim = Claim { seq: Seq(token.as_u64()), ..claimed(job, 10).claims()[0].clone() };
    let end = outcome.map(|outcome| AttemptEnd { outcome, ran_ms: 3, exit_code: Some(1) });
    let report = Report { occurrence: Name::parse("k").unwrap(), started_at_ms: 2, end, schedule: None };
    apply(
        table,
        0,
        vec![Command::Claim(claim), Command::Report { token, report }, Command::Release { token }],
    );
    token
}

fn job<'a>(table: &'a Table, text: &str) -> Option<&'a Job> {
    table.jobs().get(&name(text).namespace, text).map(|job| &**job)
}

#[test]
fn last_success_outlasts_any_number_of_failures() {
    let mut table = table();
    attempt(&mut table, "a", Some(Succeeded));
    let success = attempt(&mut table, "a", Some(Succeeded));
    let failures: Vec<Token> =
        (0..2 * JOB_ATTEMPTS_MAX).map(|_| attempt(&mut table, "a", Some(Failed))).collect();
    let restored = thaw(&sections(&table)).unwrap();
    assert_eq!(restored.jobs(), table.jobs());
    let kept = job(&table, "a").unwrap();
    assert_eq!(kept.last_success().unwrap().token, success);
    assert!(kept.recent().iter().map(|it| &it.token).eq(failures.iter().rev().take(JOB_ATTEMPTS_MAX)));
}

#[test]
fn full_namespace_refuses_only_new_jobs() {
    let mut table = table();
    for number in (0..=JOBS_MAX).chain([0]) {
        attempt(&mut table, &format!("a{number}"), None);
    }
    let token = attempt(&mut table, "a-late", None);
    attempt(&mut table, "b-other-namespace", None);
    let attempts = |name| job(&table, name).map(|job| job.recent().len());
    assert_eq!(["a0", "a1", "a-late", "b-other-namespace"].map(attempts), [Some(2), Some(1), None, Some(1)]);
    let report = Command::Report { token, report: job(&table, "a0").unwrap().recent()[0].report.clone() };
    let full = Refusal::Full { what: Resource::Jobs, limit: JOBS_MAX as u64 };
    assert_eq!(table.predict_refusal(table.now(), &report), Some(full));
    apply(&mut table, 0, vec![Command::ForgetJob { key: name("a1") }, report]);
    assert!(job(&table, "a-late").is_some());
    assert_eq!(thaw(&sections(&table)).unwrap().jobs(), table.jobs());
}

#[test]
fn reports_outlast_the_history_and_a_restore() {
    let mut table = table();
    let no_history = NamespaceSettings { history_max: 0, ..NamespaceSettings::default() };
    let changes = vec![Change::Namespace(name("a").namespace, Some(no_history))];
    apply(&mut table, 0, vec![Command::Set { version: 1, changes }]);
    attempt(&mut table, "a", Some(Failed));
    table.recover(7, Recovery::Restore);
    assert_eq!(table.get(&name("a")), None);
    assert_eq!(job(&table, "a").unwrap().recent().len(), 1);
}

/// Runs `count` jobs under `prefix`, and returns how many have a report.
fn reported(table: &mut Table, prefix: &str, count: usize) -> usize {
    let names: Vec<_> = (0..count).map(|number| format!("{prefix}{number}")).collect();
    for name in &names {
        attempt(table, name, None);
    }
    names.iter().filter(|name| job(table, name).is_some()).count()
}

#[test]
fn small_applications_report_in_the_reserve() {
    let mut table = table();
    apply(&mut table, 0, vec![upgrade(1, RESERVE_SINCE)]);
    assert_eq!(reported(&mut table, "locks/a/", JOBS_MAX + 1), JOBS_MAX);
    assert_eq!(reported(&mut table, "locks/b/", 1), 0, "without tokens, locks/ is one application");
    for (id, root) in (0..).zip(["locks", "locks/a", "locks/b"]) {
        let leases = vec![Name::parse(root).unwrap()];
        set(&mut table, vec![put(id, Credential { leases, ..credential(Role::App, Some("l")) })]);
    }
    let loaded = thaw(&sections(&table)).unwrap();
    for mut table in [table, loaded] {
        assert_eq!(reported(&mut table, "locks/a/more/", 1), 0);
        assert_eq!(reported(&mut table, "locks/b/", 101), 100);
        let others: usize = (0..20).map(|number| reported(&mut table, &format!("l{number}/"), 100)).sum();
        assert_eq!(others, 1_900);
        let usage = table.usage().into_iter().find(|usage| usage.limit == SharedLimit::Jobs).unwrap();
        assert_eq!(usage.used, usage.max + usage.reserve);
        let (application, jobs) = table.largest_application(&usage).unwrap();
        assert!(application == "locks/a/" && jobs.abs_diff(usage.max) < 50, "{application} has {jobs}");
        assert_eq!(thaw(&sections(&table)).unwrap().jobs(), table.jobs());
    }
}
