//! A fact that could not have violated its rule does not count as checked.

use torture::check::Rule;

use crate::script::{bad, finding, is_clean, judge};

/// A fault whose effects may last until 5,200 ms.
const FAULT: &str = "100 fault 1 loss on\n 200 fault 1 loss off";

fn checked(rule: Rule, script: &str) -> usize {
    let (_, verdict) = judge(script);
    let finding = finding(&verdict, rule);
    assert_eq!(finding.broken, None);
    finding.checked
}

#[test]
fn one_checked_fact_is_not_a_clean_run() {
    let script = "6 c1 believes a 7 until 980 ttl 1000";
    assert_eq!(checked(Rule::H1Exclusive, script), 1);
    assert!(!is_clean(script));
}

#[test]
fn h1_and_h4_check_nothing_beyond_rho() {
    let script = "
        0    c1 claim a 1000 -> granted 7 @5
        3    m1 sees 1 a granted 7 c1
        6    c1 believes a 7 until 980 ttl 1000
        1000 m1 sees 2 a ended 7 expired
    ";
    for rule in [Rule::H1Exclusive, Rule::H4Early] {
        assert_eq!(checked(rule, script), 1);
        assert_eq!(checked(rule, &format!("{script}\n 1 fault 1 clock on beyond")), 0, "{rule}");
    }
}

#[test]
fn h5_expiry_in_a_fault_period_is_not_checked() {
    let script = "
        0    c1 claim a 1000 -> granted 7 @5
        3    m1 sees 1 a granted 7 c1
        1010 m1 sees 2 a ended 7 expired
    ";
    assert_eq!(checked(Rule::H5Late, script), 1);
    assert_eq!(checked(Rule::H5Late, &format!("{script}\n{FAULT}")), 0);
}

#[test]
fn h5_grant_that_is_not_due_yet_is_not_checked() {
    assert_eq!(checked(Rule::H5Late, "0 c1 claim a 1000 -> granted 7 @5\n 9 m1 sees 1 a granted 7 c1"), 0);
}

#[test]
fn h6_unknown_outcome_is_not_checked() {
    assert_eq!(checked(Rule::H6Linear, "0 c1 claim a 1000 -> unknown @5"), 0);
}

#[test]
fn h7_delay_in_a_fault_period_is_not_checked() {
    let script = "
        3    m1 sees 1 a granted 7 c1
        10   c2 wait a 3000 1 -> free 2 @905
        900  m1 sees 2 a ended 7 released
    ";
    let with_fault = format!("{script}\n{FAULT}");
    assert_eq!(checked(Rule::H7Waiters, script) - checked(Rule::H7Waiters, &with_fault), 1);
}

#[test]
fn h8_loss_in_a_fault_period_is_not_checked() {
    let script = "0 c1 believes a 7 until 2900 ttl 3000 kept\n 2900 c1 doubts a 7 expired";
    assert_eq!(checked(Rule::H8Liveness, &format!("{script}\n{FAULT}")), 0);
}

#[test]
fn h8_checks_each_ttl_that_needed_an_extend() {
    let held_until = |ms| format!("0 c1 believes a 7 until {ms} ttl 3000 kept\n {ms} c1 doubts a 7 released");
    assert_eq!(checked(Rule::H8Liveness, &held_until(2_500)), 0);
    assert_eq!(checked(Rule::H8Liveness, &held_until(9_500)), 3);
    assert_eq!(checked(Rule::H8Liveness, &format!("{}\n{FAULT}", held_until(9_500))), 1);
}

#[test]
fn h8_earlier_fault_does_not_excuse_a_long_belief() {
    let script = "0 c1 believes a 7 until 9000 ttl 3000 kept\n 9000 c1 doubts a 7 expired";
    bad(Rule::H8Liveness, &format!("{script}\n{FAULT}"), 0, 9000);
    // The belief was not observed after the start of this fault.
    let pause = "9020 fault 2 pause on\n 13000 fault 2 pause off";
    assert_eq!(checked(Rule::H8Liveness, &format!("{script}\n{FAULT}\n{pause}")), 1);
}
