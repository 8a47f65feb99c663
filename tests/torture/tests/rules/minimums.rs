//! A run is clean only if each rule, feature and kind of client has enough checked facts.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

use std::collections::BTreeSet;

use torture::check::{Finding, Minimums, Part, Rule, Verdict};
use torture::history::ClientKind;

use crate::script::{is_clean, judge, kept, report};

fn nothing() -> Verdict {
    judge("").1
}

fn set(verdict: &mut Verdict, rule: Rule, part: Option<Part>, count: usize) {
    let finding: &mut Finding = &mut verdict.findings.iter_mut().find(|(of, _)| *of == rule).unwrap().1;
    match part {
        Some(part) => *finding.parts.entry(part).or_default() = count,
        None => finding.checked = count,
    }
}

#[test]
fn empty_history_is_not_clean() {
    assert!(!is_clean(""));
    let report = report("");
    assert!(report.contains("H7 waiters (delays) judged 0 facts") && !report.contains("kept"), "{report}");
}

#[test]
fn every_rule_and_kind_of_client_has_a_minimum() {
    let missed = Minimums::new(ClientKind::ALL).shortfalls(&nothing());
    let missed: BTreeSet<_> = missed.iter().map(|shortfall| (shortfall.rule, shortfall.part)).collect();
    for (rule, _) in nothing().findings {
        assert!(missed.contains(&(rule, None)), "{rule}");
    }
    for kind in ClientKind::ALL {
        assert!(missed.contains(&(Rule::H1Exclusive, Some(Part::Client(kind)))), "{kind}");
    }
}

#[test]
fn missing_any_one_minimum_is_not_clean() {
    let minimums = Minimums::new(ClientKind::ALL);
    let (all, mut enough) = (minimums.shortfalls(&nothing()), nothing());
    all.iter().for_each(|one| set(&mut enough, one.rule, one.part, one.minimum));
    assert!(enough.is_clean(&minimums));
    for one in all {
        let mut verdict = enough.clone();
        set(&mut verdict, one.rule, one.part, one.minimum - 1);
        assert!(!verdict.is_clean(&minimums), "{one}");
    }
}

#[test]
fn client_counts_only_if_it_competes() {
    let script = "
        0    go-1 acquire a 1000 -> granted 7 @5
        6    go-1 believes a 7 until 100 ttl 1000
        200  c1 believes b 8 until 300 ttl 1000
        400  node-1 acquire b 1000 -> granted 9 @405
        406  node-1 believes b 9 until 500 ttl 1000
    ";
    let counts = |rule, script: &str| {
        [ClientKind::Go, ClientKind::Node].map(|kind| kept(rule, script).of(Part::Client(kind)))
    };
    assert_eq!(counts(Rule::H1Exclusive, script), [0, 1]);
    assert_eq!(counts(Rule::H2Fencing, &format!("{script}\n 3 m1 sees 1 a granted 7 go-1")), [1, 0]);
}
