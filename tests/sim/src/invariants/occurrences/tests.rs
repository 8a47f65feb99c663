//! Histories at the edges of each rule and exception.

use std::time::Duration;

use api::wire::Release;

use super::JobEvent::*;
use super::*;
use crate::rng::SECOND;
use crate::workload::MARKERS;

const SUCCESS: &str = "no run starts after a success";
const CONFIRMED: JobEvent = CooldownAnswered { is_confirmed: true };
const REFUSED: JobEvent = CooldownAnswered { is_confirmed: false };

/// Records a run that `client` starts at `second`, and the `events` of the next second.
fn run(history: &mut Occurrences, client: usize, second: u64, events: &[JobEvent]) {
    let token = 10 * client as u64;
    for event in [Called { marker: MARKERS.start }, Acquired { marker: token, lease: token + 1 }, Started] {
        history.record(client, second * SECOND, event);
    }
    for event in events {
        history.record(client, (second + 1) * SECOND, *event);
    }
}

/// A success at 1 s, which is followed by `events`.
fn success(events: &[JobEvent]) -> Occurrences {
    let mut history = Occurrences::default();
    run(&mut history, 1, 0, &[&[Stopped { succeeded: true }, CooldownRequested], events].concat());
    history
}

/// The rule that another run at `second` violates, if occurrences are remembered for 10 s.
fn violated_by_run(mut history: Occurrences, second: u64, at_most_once: bool) -> Option<&'static str> {
    run(&mut history, 2, second, &[Stopped { succeeded: false }, Returned]);
    let remember = Duration::from_secs(10);
    let schedule = Schedule { unit: SECOND, remember, at_most_once, ttl_ms: 1_000, calls_end: 0 };
    history.check(schedule, false, &mut Counters::default()).err().map(|(rule, _)| rule)
}

#[test]
fn success_is_remembered_for_a_limited_time() {
    assert_eq!(violated_by_run(success(&[CONFIRMED, Returned]), 10, false), Some(SUCCESS));
    assert_eq!(violated_by_run(success(&[CONFIRMED, Returned]), 11, false), None);
}

#[test]
fn crash_excuses_a_run_only_before_the_confirmation() {
    assert_eq!(violated_by_run(success(&[Crashed]), 5, false), None);
    assert_eq!(violated_by_run(success(&[CONFIRMED, Crashed]), 5, false), Some(SUCCESS));
}

#[test]
fn crash_excuses_no_second_start_with_at_most_once() {
    assert_eq!(violated_by_run(success(&[Crashed]), 5, true), Some("an occurrence starts at most once"));
}

#[test]
fn refusal_excuses_a_run_unless_a_plain_release_caused_it() {
    assert_eq!(violated_by_run(success(&[REFUSED, Returned]), 5, false), None);
    let mut history = success(&[]);
    history.sent(1, &Call::Release(Release { token: 10, ..Release::default() }));
    history.record(1, SECOND, REFUSED);
    history.record(1, SECOND, Returned);
    assert_eq!(violated_by_run(history, 5, false), Some(SUCCESS));
}

#[test]
fn lost_commits_excuse_only_the_calls_of_their_time() {
    for (lost, rule) in [(SECOND..3 * SECOND, None), (2 * SECOND..3 * SECOND, Some(SUCCESS))] {
        let mut history = success(&[CONFIRMED, Returned]);
        history.commits_lost(lost);
        assert_eq!(violated_by_run(history, 5, false), rule);
    }
}
