use super::*;

const ME: u64 = 1;
const OTHER: u64 = 2;
const TERM: u64 = 100;

fn identity(timeline: u32) -> DatabaseIdentity {
    DatabaseIdentity { system: 7, timeline, table: 9 }
}

fn database(clock: u64, timeline: u32) -> DatabaseStatus {
    DatabaseStatus { in_recovery: false, seconds_since_2020: clock, identity: identity(timeline) }
}

fn tip(leader: u64, content: Content) -> Tip {
    Tip { id: EntryId { index: 5, term: TERM, leader }, body: Some(Body { identity: identity(1), content }) }
}

fn heartbeat() -> Tip {
    tip(OTHER, Content::Heartbeat)
}

/// The term of the first entry after `tip`, and whether it reports lost history.
fn begin(election: &mut Election, tip: &Tip, database: DatabaseStatus) -> Option<(u64, bool)> {
    let (append, body) = election.first_entry(tip, 0, database).unwrap()?;
    Some((append.term, matches!(body.content, Content::Begin { lost: true, .. })))
}

fn poll(election: &mut Election, millis: std::ops::RangeInclusive<u64>) {
    millis.step_by(100).for_each(|at| election.on_poll(Mono(at * 1_000_000)));
}

#[test]
fn silence_counts_only_between_successful_polls() {
    let mut election = Election::new(ME, 0);
    poll(&mut election, 0..=500);
    election.on_failure();
    poll(&mut election, 9_000..=9_400);
    assert!(!election.is_due(&heartbeat(), false));
    poll(&mut election, 9_500..=9_500);
    assert!(election.is_due(&heartbeat(), false));
    election.on_applied(TERM);
    assert!(!election.is_due(&heartbeat(), false));
}

#[test]
fn pause_of_the_follower_starts_no_election() {
    let mut election = Election::new(ME, 0);
    poll(&mut election, 0..=100);
    poll(&mut election, 60_000..=60_100);
    assert!(!election.is_due(&heartbeat(), false));
}

#[test]
fn vacant_leadership_is_taken_at_once() {
    let is_due = |tip| Election::new(ME, 0).is_due(&tip, false);
    assert!(is_due(Tip::default()));
    assert!(is_due(tip(ME, Content::Heartbeat)));
    assert!(is_due(tip(OTHER, Content::Over { successor: None })));
    assert!(is_due(tip(OTHER, Content::Over { successor: Some(ME) })));
    assert!(!is_due(tip(OTHER, Content::Over { successor: Some(3) })));
    assert!(!is_due(tip(ME, Content::Over { successor: None })));
}

#[test]
fn reluctant_server_leads_only_if_no_other_does() {
    let (mut election, over) = (Election::new(ME, 0), tip(OTHER, Content::Over { successor: None }));
    poll(&mut election, 0..=1_900);
    assert!(!election.is_due(&over, true));
    poll(&mut election, 2_000..=2_000);
    assert!(election.is_due(&over, true));
}

#[test]
fn term_follows_the_clock_unless_it_was_set_back() {
    let at = |clock| begin(&mut Election::new(ME, 0), &heartbeat(), database(clock, 1));
    assert_eq!(at(500), Some((500, false)));
    assert_eq!(at(TERM), None, "one term in each second");
    assert_eq!(at(TERM + 1), Some((TERM + 1, false)));
    assert_eq!(at(20), Some((TERM + 1, false)));
}

#[test]
fn term_is_above_the_epoch_and_fits_31_bits() {
    let after = |epoch| Election::new(ME, 0).first_entry(&heartbeat(), epoch, database(500, 1));
    assert_eq!(after(900).unwrap().unwrap().0.term, 901);
    assert!(matches!(after(TERM_MAX as u32), Err(StoreError::TermOverflow { .. })));
}

#[test]
fn only_an_identical_attempt_repeats_its_term() {
    let (mut election, mut tip) = (Election::new(ME, 0), heartbeat());
    assert_eq!(begin(&mut election, &tip, database(20, 1)), Some((TERM + 1, false)));
    assert_eq!(begin(&mut election, &tip, database(20, 1)), Some((TERM + 1, false)));
    tip.id.leader += 1;
    assert_eq!(begin(&mut election, &tip, database(20, 1)), Some((TERM + 2, false)));
}

#[test]
fn failover_is_reported_and_skips_the_current_second() {
    let mut election = Election::new(ME, 0);
    assert_eq!(begin(&mut election, &heartbeat(), database(500, 2)), None);
    assert_eq!(begin(&mut election, &heartbeat(), database(501, 2)), Some((501, true)));
}

#[test]
fn discarded_state_is_reported_until_a_higher_term_begins() {
    let mut election = Election::new(ME, 0);
    election.on_applied(700);
    election.on_discarded();
    election.on_applied(TERM);
    assert_eq!(begin(&mut election, &heartbeat(), database(500, 1)), Some((701, true)));
    election.on_applied(701);
    assert_eq!(begin(&mut election, &heartbeat(), database(800, 1)), Some((800, false)));
}

#[test]
fn only_a_declared_failover_without_a_seen_loss_begins_no_pause() {
    let restored = DatabaseIdentity { table: 99, ..identity(1) };
    let cases = [
        (identity(1), false, false, false),
        (identity(2), false, false, true),
        (identity(2), true, false, false),
        (identity(2), true, true, true),
        (restored, true, false, true),
    ];
    for (identity, is_lossless, has_seen_loss, pauses) in cases {
        let mut election = Election::new(ME, 0);
        election.pause = PausePolicy { length: lease::GRANT_PAUSE, is_lossless };
        if has_seen_loss {
            election.on_discarded();
        }
        let database = DatabaseStatus { identity, ..database(0, 1) };
        let (_, body) = election.first_entry(&heartbeat(), 0, database).unwrap().unwrap();
        let has_pause = matches!(body.content, Content::Begin { pause: lease::GRANT_PAUSE, .. });
        assert_eq!(has_pause, pauses, "{identity:?}, {is_lossless}, {has_seen_loss}");
    }
}
