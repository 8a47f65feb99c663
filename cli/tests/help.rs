//! The help teaches one way each for a lock, a leader and a job.

use support::{done, tenure};

fn assert_teaches(screen: &str) {
    for text in ["A lock", "A leader", "run --standby", "A job", "run --cron"] {
        assert!(screen.contains(text), "{text} is missing: {screen}");
    }
}

#[test]
fn overview_begins_with_the_three_tasks() {
    let help = done(tenure(&["-h"]));
    assert_teaches(&help.lines().take(12).collect::<String>());
}

#[test]
fn summary_of_run_fits_on_one_screen() {
    let summary = done(tenure(&["run", "-h"]));
    assert!(summary.lines().count() < 24 && summary.lines().all(|line| line.len() <= 80), "{summary}");
    assert_teaches(&summary);
    assert_eq!(done(tenure(&["-n", "prod", "run", "a", "-h", "--", "ls", "--help"])), summary);
}

#[test]
fn summary_of_run_has_real_flags_and_defaults() {
    let summary = done(tenure(&["run", "-h"]));
    let full = done(tenure(&["run", "--help"]));
    let words = summary.split([' ', '\n', ';', '`']);
    for word in words.filter(|word| word.starts_with("--") || word.ends_with(']')) {
        assert!(full.contains(word), "{word} is not in --help");
    }
}

#[test]
fn flags_of_run_are_grouped() {
    let help = done(tenure(&["run", "--help"]));
    for heading in ["Locks:", "Leaders:", "Jobs:", "Connection:"] {
        assert!(help.lines().any(|line| line == heading), "{heading} is missing: {help}");
    }
}
