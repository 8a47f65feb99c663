//! Tests the checker on small valid and invalid histories.

use std::time::Duration;

use super::{Checker, Tokens, Verdict};
use crate::history::{Event, EventKind, Nanos};

const NO_TIME: Duration = Duration::ZERO;

fn check(names: &[&str], script: &[(u64, u32, EventKind)], end: u64) -> Verdict {
    check_with(Tokens::Reported, names, script, end)
}

fn check_with(tokens: Tokens, names: &[&str], script: &[(u64, u32, EventKind)], end: u64) -> Verdict {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let mut checker = Checker::new(&names, tokens);
    for (at, holder, kind) in script {
        checker.observe(&Event { at: Nanos(*at), holder: *holder, kind: kind.clone() });
    }
    checker.finish(Nanos(end))
}

fn claimed(token: u64, until: u64) -> EventKind {
    EventKind::Claimed { token, until: Nanos(until), took: NO_TIME }
}

fn extended(token: u64, until: u64) -> EventKind {
    EventKind::Extended { token, until: Nanos(until), held: NO_TIME, took: NO_TIME }
}

fn lost() -> EventKind {
    EventKind::Lost { held: NO_TIME, took: NO_TIME }
}

fn assert_violation(verdict: &Verdict, words: &str) {
    assert!(
        verdict.reasons.iter().any(|reason| reason.contains(words)),
        "{words:?} not in {:?}",
        verdict.reasons
    );
}

#[test]
fn continuous_holder_is_clean() {
    let verdict = check(&["a/0", "a/1"], &[(10, 0, claimed(1, 60)), (40, 0, extended(1, 90))], 80);
    assert_eq!(verdict.reasons, Vec::<String>::new());
    assert_eq!((verdict.leases, verdict.held, verdict.gaps), (1, 1, 0));
}

#[test]
fn leases_are_checked_independently() {
    let script = [(10, 0, claimed(1, 60)), (11, 1, claimed(2, 61))];
    assert!(check(&["a/0", "b/0"], &script, 50).is_clean());
}

#[test]
fn two_believers_at_once_are_an_overlap() {
    let script = [(10, 0, claimed(1, 60)), (50, 1, claimed(2, 100))];
    let verdict = check(&["a/0", "a/1"], &script, 90);
    assert_violation(&verdict, "a/0 (token 1) and a/1 (token 2) for 10ns");
}

#[test]
fn overlap_is_found_in_any_event_order() {
    let script = [(50, 1, claimed(2, 100)), (10, 0, claimed(1, 60))];
    assert_violation(&check(&["a/0", "a/1"], &script, 90), "two holders believed");
}

#[test]
fn long_belief_overlaps_each_later_one() {
    let script = [(10, 0, claimed(1, 100)), (20, 1, claimed(2, 30)), (40, 2, claimed(3, 100))];
    assert_violation(&check(&["a/0", "a/1", "a/2"], &script, 90), "2 times");
}

#[test]
fn adjacent_beliefs_do_not_overlap() {
    let script = [(10, 0, claimed(1, 50)), (50, 1, claimed(2, 100))];
    assert!(check(&["a/0", "a/1"], &script, 90).is_clean());
}

#[test]
fn reported_loss_ends_a_belief() {
    let script = [(10, 0, claimed(1, 60)), (50, 0, lost()), (50, 1, claimed(2, 100))];
    assert!(check(&["a/0", "a/1"], &script, 90).is_clean());
}

#[test]
fn decreasing_token_is_a_violation() {
    let script = [(10, 0, claimed(9, 50)), (50, 1, claimed(8, 100))];
    assert_violation(&check(&["a/0", "a/1"], &script, 90), "a/1 (token 8) came after a/0 (token 9)");
}

#[test]
fn token_shared_by_holders_is_a_violation() {
    let script = [(10, 0, claimed(9, 50)), (50, 1, claimed(9, 100))];
    assert_violation(&check(&["a/0", "a/1"], &script, 90), "a token did not rise");
}

#[test]
fn token_shared_by_leases_is_a_violation() {
    let script = [(10, 0, claimed(9, 100)), (10, 1, claimed(9, 100))];
    assert_violation(&check(&["a/0", "b/0"], &script, 90), "token 9 was issued for both a and b");
}

#[test]
fn token_changed_by_extend_is_a_violation() {
    let script = [(10, 0, claimed(1, 60)), (40, 0, extended(2, 90))];
    assert_violation(&check(&["a/0"], &script, 80), "a/0 extended token 2 but held 1");
}

#[test]
fn ended_grant_must_not_reappear() {
    let script = [(10, 0, claimed(1, 60)), (50, 0, lost()), (50, 0, claimed(1, 90))];
    assert_violation(&check(&["a/0"], &script, 80), "a token did not rise");
    let script = [(10, 0, claimed(1, 60)), (50, 0, lost()), (50, 0, claimed(2, 90))];
    assert!(check(&["a/0"], &script, 80).is_clean());
}

#[test]
fn holder_may_reclaim_its_own_grant() {
    let script = [(10, 0, claimed(1, 60)), (50, 0, claimed(1, 90))];
    assert!(check(&["a/0"], &script, 80).is_clean());
}

#[test]
fn lease_never_held_is_a_violation() {
    assert_violation(&check(&["a/0", "b/0"], &[(10, 0, claimed(1, 60))], 50), "never held, 1 times: b");
}

#[test]
fn lease_free_at_the_end_is_a_violation() {
    let verdict = check(&["a/0"], &[(10, 0, claimed(1, 60))], 80);
    assert_violation(&verdict, "at the end, 1 times: a for the last 20ns");
    assert_eq!(verdict.held, 0);
}

#[test]
fn late_extend_is_a_gap() {
    let verdict = check(&["a/0"], &[(10, 0, claimed(1, 60)), (75, 0, extended(1, 120))], 90);
    assert_violation(&verdict, "after its first claim, 1 times: a for 15ns");
    assert_eq!((verdict.held, verdict.gaps, verdict.gap_longest), (1, 1, Some(Duration::from_nanos(15))));
}

#[test]
fn beliefs_after_the_end_are_ignored() {
    let script = [(10, 0, claimed(1, 60)), (70, 1, claimed(2, 120))];
    assert!(check(&["a/0", "a/1"], &script, 50).is_clean());
}

#[test]
fn at_most_three_examples_are_shown() {
    let names: Vec<String> = (0..5).map(|n| format!("a{n}/0")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let verdict = check(&names, &[], 50);
    assert_eq!(verdict.reasons, ["a lease was never held, 5 times: a0; a1; a2; …"]);
}

#[test]
fn leases_held_now_are_counted_by_belief() {
    let mut checker = Checker::new(&["a/0".to_owned(), "a/1".to_owned(), "b/0".to_owned()], Tokens::Reported);
    checker.observe(&Event { at: Nanos(10), holder: 0, kind: claimed(1, 60) });
    checker.observe(&Event { at: Nanos(10), holder: 2, kind: claimed(2, 50) });
    assert_eq!([checker.held(Nanos(40)), checker.held(Nanos(55)), checker.held(Nanos(61))], [2, 1, 0]);
}

#[test]
fn unknown_holder_is_ignored() {
    assert!(check(&["a/0"], &[(5, 7, claimed(3, 9)), (10, 0, claimed(1, 60))], 50).is_clean());
}

#[test]
fn grant_received_after_its_deadline_is_no_belief() {
    // a/0 was granted token 1, but read the response after a/1 had won token 2.
    let script = [(20, 1, claimed(2, 100)), (70, 0, claimed(1, 60))];
    let verdict = check(&["a/0", "a/1"], &script, 90);
    assert_eq!(verdict.reasons, Vec::<String>::new());
    // Such a grant also does not count as holding the lease.
    let verdict = check(&["a/0"], &[(70, 0, claimed(1, 60))], 65);
    assert_violation(&verdict, "never held");
    let verdict = check(&["a/0"], &[(70, 0, claimed(1, 70))], 90);
    assert_violation(&verdict, "never held");
}

#[test]
fn token_of_a_late_response_must_be_unique() {
    let script = [(20, 0, claimed(2, 100)), (70, 1, claimed(2, 60))];
    assert_violation(&check(&["a/0", "b/0"], &script, 90), "token 2 was issued for both a and b");
}

#[test]
fn verdict_says_when_tokens_are_unchecked() {
    let script = [(10, 0, claimed(0, 60)), (12, 2, claimed(0, 99)), (40, 0, lost()), (40, 1, claimed(0, 90))];
    let names = ["a/0", "a/1", "b/0"];
    let verdict = check_with(Tokens::Absent, &names, &script, 80);
    assert_eq!(verdict.reasons, Vec::<String>::new());
    assert_eq!(
        verdict.to_string(),
        "clean: one believer at a time, all 2 leases held; the Juju protocol has no tokens to check"
    );
    assert!(!check(&names, &script, 80).is_clean(), "with tokens checked, the shared token is a violation");
}

#[test]
fn overlaps_and_gaps_are_found_without_tokens() {
    let overlap = [(10, 0, claimed(0, 60)), (50, 1, claimed(0, 100))];
    assert_violation(&check_with(Tokens::Absent, &["a/0", "a/1"], &overlap, 90), "for 10ns");
    let gap = [(10, 0, claimed(0, 60)), (70, 0, extended(0, 100))];
    let verdict = check_with(Tokens::Absent, &["a/0"], &gap, 90);
    assert_violation(&verdict, "after its first claim");
    assert_eq!(verdict.gaps, 1);
}
