//! Tests of database failovers: the checker excuses the lost commits, and nothing else.

use torture::check::Rule;

use crate::script::{bad, excused, finding, good, judge};

/// The standby has the grants of `a` and `b`. It lacks an extend of `a`, the release of `b`, and
/// the grant of `c`. After the failover, two clients believe that they hold `c`.
const LOSS: &str = "
    0    c1 claim a 1000 -> granted 7 @5
    3    m1 sees 1 a granted 7 c1
    10   c2 claim b 1000 -> granted 8 @15
    13   m1 sees 2 b granted 8 c2
    200  c1 extend a 7 1000 -> granted 7 @205
    210  c2 release b 8 -> done @215
    213  m1 sees 3 b ended 8 released
    220  c3 claim c 1000 -> granted 9 @225
    223  m1 sees 4 c granted 9 c3
    226  c3 believes c 9 until 1200 ttl 1000
    230  c4 get b -> seen free 4 @235
    240  c4 wait b 1000 -> free 4 @245
    250  c2 extend b 8 1000 -> refused lost @255
    300  failover lost after 2 since 100
    400  c4 claim c 1000 -> granted 20 @405
    403  m1 resumes 101 c granted 20 c4
    406  c4 believes c 20 until 1380 ttl 1000
    410  c5 get b -> seen 8 101 @415
    1350 m1 resumes 102 a ended 7 expired
    1351 m1 resumes 103 b ended 8 expired
    1410 m1 resumes 104 c ended 20 expired
";

fn with(lines: &str) -> String {
    format!("{LOSS}\n{lines}")
}

fn broken(script: &str) -> Vec<Rule> {
    judge(script).1.broken().map(|(rule, _)| rule).collect()
}

#[test]
fn lost_commits_are_excused() {
    excused(Rule::H3Durable, LOSS);
}

#[test]
fn synchronous_failover_excuses_no_loss() {
    let script = LOSS.replace(" lost after 2 since 100", "");
    assert_eq!(broken(&script), [Rule::H1Exclusive, Rule::H6Linear]);
}

#[test]
fn commits_that_the_standby_has_must_survive() {
    let script = LOSS.replace("after 2 since 100", "after 4 since 260");
    assert_eq!(broken(&script), [Rule::H1Exclusive, Rule::H6Linear]);
}

#[test]
fn grant_acknowledged_before_the_loss_must_be_in_the_log() {
    assert!(broken(&with("50 c6 claim d 1000 -> granted 10 @55")).contains(&Rule::H3Durable));
    excused(Rule::H3Durable, &with("50 c6 claim d 1000 -> granted 10 @255"));
}

#[test]
fn tokens_rise_above_the_lost_ones() {
    bad(
        Rule::H2Fencing,
        &with("260 c6 claim d 1000 -> unknown @900\n 263 m1 sees 5 d granted 21 c6"),
        263,
        403,
    );
    assert!(broken(&LOSS.replace(" 20 ", " 9 ")).contains(&Rule::H2Fencing));
}

#[test]
fn lost_extend_still_protects_its_grant() {
    bad(Rule::H4Early, &LOSS.replace("1350 m1", "1100 m1"), 205, 1100);
}

#[test]
fn lost_longer_ttl_is_excused() {
    good(Rule::H4Early, &LOSS.replace("extend a 7 1000", "extend a 7 5000"));
}

#[test]
fn surviving_grant_has_one_believer() {
    let script = with("206 c1 believes a 7 until 1180 ttl 1000\n 500 c6 believes a 21 until 900 ttl 1000");
    bad(Rule::H1Exclusive, &script, 206, 500);
}

#[test]
fn surviving_grant_still_expires() {
    bad(Rule::H5Late, &LOSS.replace("1350 m1 resumes 102 a ended 7 expired", "9000 m1 leads 1"), 205, 9000);
}

#[test]
fn lost_branch_is_checked_too() {
    bad(Rule::H1Exclusive, &with("260 c6 believes c 10 until 290 ttl 1000"), 226, 260);
    bad(Rule::H4Early, &with("260 m1 sees 5 c ended 9 expired"), 225, 260);
    bad(Rule::H6Linear, &with("260 c6 get c -> seen free 4 @265"), 223, 265);
    bad(Rule::H7Waiters, &with("260 c6 wait c 1000 -> free 4 @265"), 223, 265);
}

#[test]
fn reads_after_the_failover_are_linearizable() {
    bad(Rule::H6Linear, &with("500 c6 get c -> seen free 100 @505"), 500, 403);
}

#[test]
fn forgotten_grant_is_not_renewed() {
    bad(Rule::H3Durable, &with("500 c3 extend c 9 1000 -> granted 9 @505"), 505, 403);
    bad(Rule::H1Exclusive, &with("506 c3 believes c 9 until 1480 ttl 1000"), 406, 506);
}

#[test]
fn later_calls_do_not_see_lost_state() {
    for call in ["get c -> seen 9 4", "wait b 1000 -> free 4", "claim c 1000 -> refused held 9"] {
        bad(Rule::H3Durable, &with(&format!("310 c6 {call} @315")), 300, 315);
        good(Rule::H3Durable, &with(&format!("290 c6 {call} @315")));
    }
    good(Rule::H7Waiters, &with("310 c6 wait b 1000 3 -> free 4 @315"));
}

#[test]
fn watch_ends_if_its_events_are_undone() {
    bad(Rule::H3Durable, &LOSS.replace("resumes", "sees"), 223, 403);
}

#[test]
fn lost_revisions_are_not_reused() {
    assert!(broken(&LOSS.replace("resumes 101", "resumes 3")).contains(&Rule::H3Durable));
}

#[test]
fn lost_events_may_be_delivered_late_or_never() {
    excused(Rule::H3Durable, &LOSS.replace("223  m1", "320 m1"));
    excused(
        Rule::H3Durable,
        &LOSS.replace("213  m1 sees 3 b ended 8 released", "").replace("223  m1 sees 4 c granted 9 c3", ""),
    );
}

#[test]
fn each_failover_has_its_own_lost_commits() {
    let script = with(
        "
        2000 c1 claim d 1000 -> granted 21 @2005
        2003 m1 resumes 105 d granted 21 c1
        2100 failover lost after 104 since 1900
        2200 c2 claim d 1000 -> granted 30 @2205
        2203 m2 resumes 201 d granted 30 c2
        ",
    );
    let (_, verdict) = judge(&script);
    assert_eq!((verdict.broken().count(), finding(&verdict, Rule::H3Durable).excused), (0, 2));
    bad(Rule::H6Linear, &script.replace("after 104 since 1900", "after 105 since 2050"), 2003, 2203);
}

#[test]
fn end_proves_a_grant_that_the_watches_missed_in_a_failover() {
    let script = "
        0    c1 claim a 1000 -> granted 7 @5
        10   failover
        400  m1 resumes 101 b granted 20 c2
        1300 m1 resumes 102 a ended 7 expired
    ";
    good(Rule::H3Durable, script);
    bad(Rule::H3Durable, &script.replace("10   failover", ""), 5, 400);
    bad(Rule::H3Durable, &script.replace("1300 m1 resumes 102 a ended 7 expired", ""), 5, 400);
}
