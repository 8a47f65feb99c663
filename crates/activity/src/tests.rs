//! The rules that depend on time or on limits. The server's tests cover the calls.

use std::sync::Arc;

use api::calls::StuckReason;
use api::wire::Code;
use lease::{Holder, Key, Name, Namespace, Time, Token};

use super::figures::HOUR_MS;
use super::rows::ROWS_MAX;
use super::*;

/// The start of an hour.
const START_MS: u64 = 500_000 * HOUR_MS;
const MINUTE_MS: u64 = 60_000;

fn application(activity: &Activity, name: &str) -> Arc<Application> {
    activity.rows.of(Some("prod".into()), name.into(), START_MS)
}

fn key(name: &str) -> Key {
    Key { namespace: Namespace::parse("prod").unwrap(), name: Name::parse(name).unwrap() }
}

fn episode(name: &str, took_ms: u64, at_ms: u64) -> Episode {
    let (namespace, name, holder, outcome) = ("prod".into(), name.into(), "h".into(), "released".into());
    Episode { at_ms, took_ms, namespace, name, holder, outcome, previous_holder: None }
}

fn call(application: &Application, times: u64, now_ms: u64) {
    for _ in 0..times {
        application.record_call(CallKind::Claim, true, now_ms);
    }
}

fn names(activity: &Activity) -> Vec<String> {
    activity.report(&Viewer::default(), START_MS).applications.into_iter().map(|it| it.name).collect()
}

/// The details of `billing` at these members.
fn billing(members: &[&Activity], now_ms: u64) -> ApplicationActivity {
    let viewer = Viewer { name: Some("billing".into()), ..Viewer::default() };
    let reports = members.iter().map(|it| it.report(&viewer, now_ms)).collect();
    ActivityReport { now_ms, ..ActivityReport::default() }.merged(reports, true).applications.remove(0)
}

#[test]
fn long_hold_outlasts_many_short_ones_for_two_days() {
    let activity = Activity::default();
    let app = application(&activity, "billing");
    let hold = |name: &str, took_ms: u64, at_ms| {
        app.record_hold(took_ms * 1_000_000, at_ms, || episode(name, took_ms, at_ms));
    };
    hold("stuck", 5 * MINUTE_MS, START_MS);
    for index in 0..100_000 {
        hold("short", index % 50, START_MS + index * 900);
    }
    activity.rows.run_upkeep(START_MS + 48 * HOUR_MS);
    let row = billing(&[&activity], START_MS);
    assert_eq!((row.longest_hold.unwrap().name.as_str(), row.figures.holds.count()), ("stuck", 100_001));
    activity.rows.run_upkeep(START_MS + 49 * HOUR_MS);
    assert_eq!(billing(&[&activity], START_MS).longest_hold.unwrap().name, "short");
}

#[test]
fn frequent_refusals_leave_a_rare_one() {
    let activity = Activity::default();
    let app = application(&activity, "billing");
    app.record_refusal(Code::BadTtl, "rare", None, START_MS);
    for _ in 0..1_000 {
        app.record_refusal(Code::Held, "frequent", None, START_MS);
    }
    let figures = billing(&[&activity], START_MS).figures;
    assert_eq!((figures.recent_refusals.len(), figures.recent_refusals[0].message.as_str()), (20, "rare"));
    assert_eq!(figures.refusals["held"], 1_000);
}

#[test]
fn busy_newcomer_replaces_the_idlest_row_but_no_denied_one() {
    let activity = Activity::default();
    application(&activity, "denied").record_denial(Code::Forbidden, "denied", None, START_MS);
    call(&application(&activity, "idle"), 1, START_MS);
    for number in 2..ROWS_MAX + 500 {
        call(&application(&activity, &format!("app{number}")), 5, START_MS);
    }
    let newcomer = application(&activity, "newcomer");
    call(&newcomer, 99, START_MS);
    activity.rows.run_upkeep(START_MS);
    let has = |name: &str| names(&activity).contains(&name.to_owned());
    assert_eq!([has("newcomer"), has("idle"), has("other")], [false, true, true]);
    call(&newcomer, 2, START_MS);
    activity.rows.run_upkeep(START_MS);
    assert_eq!([has("newcomer"), has("idle"), has("denied")], [true, false, true]);
    application(&activity, "billing").record_denial(Code::Forbidden, "denied", None, START_MS);
    activity.rows.run_upkeep(START_MS);
    assert!(billing(&[&activity], START_MS).refused, "a denial earns a row too");
    assert_eq!(names(&activity).len(), ROWS_MAX + 1);
}

#[test]
fn denial_earns_a_row_among_busy_ones_and_keeps_its_cause() {
    let activity = Activity::default();
    for number in 0..ROWS_MAX {
        call(&application(&activity, &format!("app{number}")), 500, START_MS);
    }
    let newcomer = application(&activity, "billing");
    call(&newcomer, 1, START_MS);
    newcomer.record_denial(Code::Unauthenticated, "revoked", None, START_MS);
    activity.rows.run_upkeep(START_MS);
    let row = billing(&[&activity], START_MS);
    assert_eq!((row.denial.unwrap().message.as_str(), row.refused), ("revoked", false));
    assert!(billing(&[&activity], START_MS + 20 * MINUTE_MS).refused);
}

#[test]
fn refused_schedule_is_shown_for_an_hour() {
    let (one, other) = (Activity::default(), Activity::default());
    application(&one, "billing").record_refused_schedule(&key("report"), "old", START_MS);
    application(&other, "billing").record_refused_schedule(&key("report"), "new", START_MS + 1);
    let shown = |now_ms| billing(&[&one, &other], now_ms).figures.refused_schedule.map(|it| it.message);
    assert_eq!(shown(START_MS + 59 * MINUTE_MS).as_deref(), Some("new"));
    for member in [&one, &other] {
        member.rows.run_upkeep(START_MS + 61 * MINUTE_MS);
    }
    assert_eq!(shown(START_MS + 61 * MINUTE_MS), None);
}

#[test]
fn denied_applications_leave_rows_for_busy_ones() {
    let activity = Activity::default();
    for number in 0..2 * ROWS_MAX {
        application(&activity, &format!("ci{number}")).record_denial(
            Code::Unauthenticated,
            "expired",
            None,
            START_MS,
        );
    }
    call(&application(&activity, "billing"), 500, START_MS);
    activity.rows.run_upkeep(START_MS);
    assert!(names(&activity).contains(&"billing".to_owned()));
}

#[test]
fn credential_named_other_shares_that_row() {
    let activity = Activity::default();
    call(&activity.rows.of(None, "other".into(), START_MS), 1, START_MS);
    for number in 0..=ROWS_MAX {
        call(&application(&activity, &format!("app{number}")), 1, START_MS);
    }
    assert_eq!(names(&activity).iter().filter(|name| *name == "other").count(), 1);
}

#[test]
fn row_without_a_connection_ends_after_two_days() {
    let activity = Activity::default();
    call(&application(&activity, "gone"), 1, START_MS);
    let standby = application(&activity, "billing");
    let _connection = standby.connect("tenure-go", START_MS);
    drop(standby.connect("tenure-node", START_MS));
    activity.rows.run_upkeep(START_MS + 49 * HOUR_MS);
    assert_eq!(names(&activity), ["billing"]);
    let clients = billing(&[&activity], START_MS).clients;
    assert_eq!(clients.iter().map(|it| it.language.as_str()).collect::<Vec<_>>(), ["go"]);
}

#[test]
fn agent_leaves_only_a_language_and_a_version() {
    for (agent, expected) in [
        ("tenure-python 0.1.3", ("python", Some("0.1.3"), true)),
        ("Tenure-Go/12.0.1-rc1 <b>", ("go", Some("12.0.1"), false)),
        ("tenure-java", ("java", None, true)),
        ("tenure-node/\u{1b}[2J", ("node", None, true)),
        ("curl/8.5.0", ("other", None, false)),
    ] {
        let activity = Activity::default();
        application(&activity, "billing").connect(agent, START_MS);
        let client = billing(&[&activity], START_MS).clients.remove(0);
        assert_eq!((client.language.as_str(), client.version.as_deref(), client.old), expected);
    }
}

#[test]
fn random_versions_leave_a_connected_client() {
    let activity = Activity::default();
    let app = application(&activity, "billing");
    let _connection = app.connect("tenure-go", START_MS);
    for number in 1..1_000 {
        app.connect(&format!("tenure/1.0.{number}"), START_MS + number);
    }
    let clients = billing(&[&activity], START_MS).clients;
    assert_eq!((clients.len(), clients.iter().any(|it| it.language == "go")), (6, true));
}

#[test]
fn application_is_refused_only_if_no_member_accepts_its_calls() {
    let members = [Activity::default(), Activity::default()];
    let [denying, accepting] = members.each_ref().map(|it| application(it, "billing"));
    let is_refused = |minutes| billing(&members.each_ref(), START_MS + minutes * MINUTE_MS).refused;
    denying.record_denial(Code::Forbidden, "denied", None, START_MS);
    assert!(is_refused(0), "no call was ever accepted");
    // The old replicas of a deployment work on for a while.
    call(&accepting, 1, START_MS + 5 * MINUTE_MS);
    assert_eq!([is_refused(24), is_refused(25)], [false, true]);
    members[0].rows.run_upkeep(START_MS + 25 * HOUR_MS);
    assert!(!is_refused(25 * 60), "the denial is forgotten");
    denying.record_denial(Code::Forbidden, "denied", None, START_MS);
    call(&accepting, 1, START_MS + 21 * MINUTE_MS);
    assert!(!is_refused(120), "it has merely become idle");
}

#[test]
fn busy_since_is_the_hour_in_which_the_calls_rose() {
    let activity = Activity::default();
    let app = application(&activity, "billing");
    for (hour, times) in (0..).zip([900, 10, 10, 600, 1_000, 900, 20]) {
        call(&app, times, START_MS + hour * HOUR_MS);
    }
    let row = billing(&[&activity], START_MS + 6 * HOUR_MS);
    assert_eq!((row.recent_calls, row.busy_since_ms), (920, Some(START_MS + 3 * HOUR_MS)));
}

/// Ends a term of one second.
fn term(activity: &Activity, name: &str, arrived_s: u64, ended_s: u64) {
    let term = episode(name, 1_000, START_MS + ended_s * 1_000);
    activity.elections.record_term(&key(name), "billing", START_MS + arrived_s * 1_000, term, None);
}

/// A leader fails this often, and campaigns again each time.
fn fail(activity: &Activity, name: &str, times: u64) {
    for round in 0..times {
        term(activity, name, round * 10, round * 10 + 5);
    }
}

#[test]
fn four_rounds_are_unstable_but_a_deployment_is_one_round() {
    let activity = Activity::default();
    for replica in 1..=12 {
        term(&activity, "deployed", 0, replica * 10);
    }
    fail(&activity, "thrice", 3);
    fail(&activity, "failing", 4);
    let [unstable] = &activity.elections.unstable()[..] else { panic!("one election is unstable") };
    assert_eq!((unstable.last_term.name.as_str(), unstable.terms), ("failing", 4));
}

#[test]
fn long_term_or_quiet_hour_clears_an_election() {
    for (minutes, term_ms, remains) in [(60, 299_999, 1), (60, 300_000, 0), (61, 0, 0)] {
        let activity = Activity::default();
        fail(&activity, "failing", 4);
        activity.elections.clear_stable(START_MS + minutes * MINUTE_MS, |keys| vec![term_ms; keys.len()]);
        assert_eq!(activity.elections.unstable().len(), remains, "{minutes} min, {term_ms} ms");
    }
}

#[test]
fn random_elections_do_not_hide_a_failing_one() {
    let activity = Activity::default();
    for round in 0..4 {
        for number in 0..3_000 {
            term(&activity, &format!("noisy/{round}{number}"), 0, 1);
        }
        term(&activity, "payroll/leader", round * 10, round * 10 + 5);
    }
    assert_eq!(activity.elections.unstable().len(), 1);
    activity.elections.clear_stable(START_MS, |keys| {
        assert_eq!(keys.len(), 1_000);
        Vec::new()
    });
}

#[test]
fn notes_are_limited_for_each_application_and_swept() {
    let activity = Activity::default();
    let note = |token, name| {
        activity.grants.note(Token::from_u64(token), application(&activity, name), Time::ZERO, Purpose::Lock);
    };
    for token in 1..=10_001 {
        note(token, "many");
    }
    note(20_000, "billing");
    let standby = Purpose::Standby { arrived_ms: 0 };
    activity.grants.note(Token::from_u64(20_001), application(&activity, "many"), Time::ZERO, standby);
    let mut swept = Vec::new();
    for _ in 0..12 {
        activity.grants.sweep(|notes| {
            swept.extend(notes.iter().map(|(token, _)| token.as_u64()));
            notes.iter().map(|(token, _)| *token).collect()
        });
    }
    assert_eq!(swept, (1..=10_000).chain([20_000, 20_001]).collect::<Vec<_>>());
    note(30_000, "many");
    assert!(activity.grants.take(Token::from_u64(30_000)).is_some());
}

fn report_stuck(activity: &Activity, counter: u32, reason: StuckReason, now_ms: u64) {
    let holder = Holder::parse("pod-1").unwrap();
    activity.stuck.record(key("billing/a"), Token::new(0, counter), holder, reason, now_ms);
}

#[test]
fn stuck_work_is_limited_and_lasts_a_minute_after_its_last_report() {
    let activity = Activity::default();
    for counter in 1..=1_001 {
        report_stuck(&activity, counter, StuckReason::IgnoresStop, START_MS);
    }
    report_stuck(&activity, 7, StuckReason::OutlivedLease, START_MS + 20_000);
    let listed = |after_ms: u64| activity.report(&Viewer::default(), START_MS + after_ms).stuck_work;
    assert_eq!(listed(59_999).len(), 1_000);
    let [work] = &listed(MINUTE_MS)[..] else { panic!("only one report was repeated") };
    assert_eq!((work.token.as_str(), work.reason), ("7", StuckReason::OutlivedLease));
    assert_eq!(work.since_ms, START_MS);
    assert!(listed(80_000).is_empty());
}

#[test]
fn slow_calls_leave_room_for_worse_reports() {
    let activity = Activity::default();
    for counter in 1..=1_024 {
        report_stuck(&activity, counter, StuckReason::SlowCall, START_MS);
    }
    report_stuck(&activity, 2_000, StuckReason::OutlivedLease, START_MS);
    let listed = activity.report(&Viewer::default(), START_MS).stuck_work;
    assert!(listed.iter().any(|work| work.reason == StuckReason::OutlivedLease));
}

#[test]
fn stuck_work_is_merged_over_members_of_any_version() {
    let members = [Activity::default(), Activity::default()];
    report_stuck(&members[0], 7, StuckReason::IgnoresStop, START_MS);
    report_stuck(&members[1], 7, StuckReason::OutlivedLease, START_MS + 20_000);
    let reports = members.map(|member| member.report(&Viewer::default(), START_MS + 30_000));
    let mut old = serde_json::json!(ActivityReport::default());
    old.as_object_mut().unwrap().remove("stuck_work");
    for [own, other] in [[0, 1], [1, 0]] {
        let others = vec![reports[other].clone(), serde_json::from_value(old.clone()).unwrap()];
        let merged = reports[own].clone().merged(others, false);
        let [work] = &merged.stuck_work[..] else { panic!("{merged:?}") };
        assert_eq!((work.reason, work.since_ms), (StuckReason::OutlivedLease, START_MS));
    }
}
