//! The help teaches one way each for a lock, a leader and a job.

use support::{done, tenure};

const OLDER_FLAGS: [&str; 2] = ["--once-each", "--once-per"];

fn assert_teaches(screen: &str) {
    for text in ["A lock", "A leader", "run --standby", "A job", "run --cron"] {
        assert!(screen.contains(text), "{text} is missing: {screen}");
    }
    assert!(!OLDER_FLAGS.iter().any(|flag| screen.contains(flag)), "{screen}");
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
fn older_flags_come_last_and_name_their_successor() {
    let help = done(tenure(&["run", "--help"]));
    let (taught, older) = help.split_once("\nOlder job options:\n").expect(&help);
    for heading in ["Locks:", "Leaders:", "Jobs:", "Connection:"] {
        assert!(taught.lines().any(|line| line == heading), "{heading} is missing: {help}");
    }
    for flag in OLDER_FLAGS {
        assert!(!taught.contains(flag), "{flag}: {taught}");
        let (_, description) = older.split_once(flag).expect(older);
        assert!(description.lines().nth(1).unwrap().contains("Use --cron instead"), "{older}");
    }
}
