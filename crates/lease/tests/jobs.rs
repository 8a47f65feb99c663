//! The limits of the reports of jobs. The reference model covers the other rules.

use lease::AttemptOutcome::{Failed, Succeeded};
use lease::*;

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
    let report = Report { occurrence: Name::parse("k").unwrap(), started_at_ms: 2, end };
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
fn full_namespace_drops_the_job_that_ran_longest_ago() {
    let mut table = table();
    attempt(&mut table, "b-other-namespace", None);
    for number in (0..JOBS_MAX).chain([0, JOBS_MAX]) {
        attempt(&mut table, &format!("a{number}"), None);
    }
    assert_eq!(
        ["a0", "a1", "a2", "b-other-namespace"].map(|it| job(&table, it).is_some()),
        [true, false, true, true]
    );
    assert_eq!(table.jobs().iter().count(), JOBS_MAX + 1);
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
