//! Parses the lines of `tenure claimer` and of the article's tool, in both styles (see `lines`).
//!
//! Other text is skipped, also in front of an event, so a page that quotes lines is a valid log.

use std::collections::BTreeMap;
use std::time::Duration;

use input::duration::GoDuration;

use super::Input;
use crate::timeline::{Outcome, Timeline, TimelineBuilder};

/// Latencies are rounded to milliseconds, and a logarithmic axis cannot show `0s`. This value is
/// the highest latency that `0s` can stand for.
const ZERO_LATENCY: Duration = Duration::from_micros(500);

#[derive(Debug, PartialEq)]
enum Line {
    /// A call that ended at this time.
    Call(Duration, Outcome),
    /// A change of the number of connections at this time.
    Connections(Duration, i64),
    /// An event whose time or latency cannot be read.
    Damaged,
}

pub(super) fn read(text: &str, name: &str) -> Input {
    let (mut events, mut restarts, mut damaged_lines) = (Vec::new(), Restarts::default(), Vec::new());
    for (number, line) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
        // Concatenated files have a byte-order mark at the start of each part.
        let line = console::strip_ansi_codes(line).replace(['\0', '\u{feff}'], " ");
        let words: Vec<&str> = line.split_whitespace().collect();
        match (0..words.len()).find_map(|start| Some((parse(&words[start..])?, &words[start..]))) {
            Some((event @ (Line::Call(at, _) | Line::Connections(at, _)), words)) => {
                restarts.observe(number, at, holder(words));
                events.push((number, event));
            }
            Some((Line::Damaged, _)) => damaged_lines.push(number),
            None => {}
        }
    }
    let runs = events.chunk_by(|_, (number, _)| restarts.runs.binary_search(number).is_err());
    let timelines = runs.map(|events| timeline(events, name)).collect();
    let restart = restarts.within_runs.first().map(|(number, _)| *number);
    Input { timelines, damaged_lines, run_starts: restarts.runs, restart }
}

fn timeline(events: &[(usize, Line)], name: &str) -> Timeline {
    let (mut timeline, mut changes) = (TimelineBuilder::default(), Vec::new());
    for (_, event) in events {
        match *event {
            Line::Call(at, outcome) => timeline.record(at, outcome),
            Line::Connections(at, change) => changes.push((at, change)),
            Line::Damaged => {}
        }
    }
    changes.sort_by_key(|(at, _)| *at);
    let mut open = 0_u64;
    for (at, change) in changes {
        open = open.saturating_add_signed(change);
        timeline.sample(at).connections = Some(open);
    }
    let mut timeline = timeline.finish(name, 1.0);
    let mut latest = None;
    for sample in &mut timeline.samples {
        latest = sample.connections.or(latest);
        sample.connections = latest;
    }
    timeline
}

/// The holder of an event on stdout. Lines on stderr can be repeated or out of order.
fn holder<'a>(words: &[&'a str]) -> Option<&'a str> {
    match words {
        [_, "claimed" | "extended" | "lost" | "connected", rest @ ..] => {
            rest.iter().rfind(|word| word.contains('/')).map(|word| word.trim_matches('"'))
        }
        _ => None,
    }
}

/// Parses the event that starts at the first word, if there is one.
fn parse(words: &[&str]) -> Option<Line> {
    let [stamp, verb, rest @ ..] = words else { return None };
    if !stamp.strip_suffix('s')?.ends_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let call = |outcome: Option<Outcome>| Some(Line::Call(duration(stamp)?, outcome?));
    let has_failed = || rest.windows(2).any(|pair| matches!(pair, ["failed", "in"] | ["timed", "out"]));
    let line = match *verb {
        "claimed" => call(latency(rest).map(Outcome::Claimed)),
        "extended" => call(latency(rest).map(Outcome::Extended)),
        "lost" => call(latency(rest).and(Some(Outcome::Lost))),
        "claim" | "extend" | "blocking" if has_failed() => call(Some(Outcome::Failed)),
        "connected" => duration(stamp).map(|at| Line::Connections(at, 1)),
        "connection" if rest.contains(&"lost,") => duration(stamp).map(|at| Line::Connections(at, -1)),
        _ => return None,
    };
    Some(line.unwrap_or(Line::Damaged))
}

/// The duration after the last `in`. An earlier one would be part of a name.
fn latency(words: &[&str]) -> Option<Duration> {
    let took = duration(words.windows(2).rfind(|pair| pair[0] == "in")?[1].trim_end_matches(','))?;
    Some(if took.is_zero() { ZERO_LATENCY } else { took })
}

/// Go ends every duration with `s`. So `47m` is a truncated `47ms`, not 47 minutes.
fn duration(word: &str) -> Option<Duration> {
    GoDuration::parse(word).ok().filter(|_| word.ends_with('s'))?.unsigned()
}

// Finds the separate runs in one log.
//
// Each process counts time from its own start, so the time *restarts* where two logs were
// concatenated. The parts may be processes of one run, which have different holders. They are
// separate runs only if a holder from before the restart appears again, at an earlier time.

/// The events of a run's workers arrive slightly out of order. That is no restart.
const STEP_MIN: Duration = Duration::from_secs(1);

/// The restarts of the time in a log, by line number.
#[derive(Debug, Default)]
pub(super) struct Restarts {
    /// The first line of each run after the first, in ascending order.
    pub(super) runs: Vec<usize>,
    /// The other restarts, in ascending order, with how far the time went back.
    pub(super) within_runs: Vec<(usize, Duration)>,
    /// The time of the previous event.
    previous: Duration,
    /// The line and the time of each holder's latest event.
    holders: BTreeMap<String, (usize, Duration)>,
}

impl Restarts {
    /// Takes the next event of the log.
    pub(super) fn observe(&mut self, line: usize, at: Duration, holder: Option<&str>) {
        let step = std::mem::replace(&mut self.previous, at).saturating_sub(at);
        if step >= STEP_MIN && step > at {
            self.within_runs.push((line, step));
        }
        let earlier = holder.and_then(|holder| self.holders.insert(holder.to_owned(), (line, at)));
        let Some((earlier_line, earlier_at)) = earlier else { return };
        if at > earlier_at || self.runs.last().is_some_and(|start| earlier_line < *start) {
            return;
        }
        let first = self.within_runs.partition_point(|(line, _)| *line <= earlier_line);
        let largest = (first..self.within_runs.len()).max_by_key(|index| self.within_runs[*index].1);
        if let Some(index) = largest {
            self.runs.push(self.within_runs.remove(index).0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Call, Event, EventKind, Nanos};
    use crate::lines::{OutputLine, Style, Writer};
    use crate::workload::Pace;

    #[test]
    fn printed_lines_are_read_back_in_both_styles() {
        let (at, took, held) =
            (Duration::from_secs(3), Duration::from_millis(91_990), Duration::from_secs(7));
        let call = |outcome| Some(Line::Call(at, outcome));
        let why = || "no answer in 5s".to_owned();
        for style in [Style::Quiet, Style::Verbose] {
            let writer = Writer {
                style,
                holders: vec!["log in 2s /0".into()],
                pace: Pace::of_ttl(held),
                start: Nanos(0),
            };
            for (kind, expected) in [
                (EventKind::Claimed { token: 1, until: Nanos(0), took }, call(Outcome::Claimed(took))),
                (
                    EventKind::Extended { token: 1, until: Nanos(0), held, took },
                    call(Outcome::Extended(took)),
                ),
                (EventKind::Lost { held, took }, call(Outcome::Lost)),
                (EventKind::Failed { call: Call::Claim, took, why: why() }, call(Outcome::Failed)),
                (EventKind::Failed { call: Call::Wait, took, why: why() }, call(Outcome::Failed)),
                (EventKind::TimedOut { call: Call::Extend, took, why: why() }, call(Outcome::Failed)),
                (EventKind::Connected { took, pid: 1, number: 1 }, Some(Line::Connections(at, 1))),
                (EventKind::Disconnected, Some(Line::Connections(at, -1))),
                (EventKind::Denied { took }, None),
                (EventKind::Waited { took }, None),
            ] {
                let line = writer.line(&Event { at: Nanos(0).plus(at), holder: 0, kind });
                let text = line.map_or_else(
                    String::new,
                    |(OutputLine::Out(text) | OutputLine::Err(text) | OutputLine::Both(text))| text,
                );
                assert_eq!(parse(&text.split_whitespace().collect::<Vec<_>>()), expected, "{text}");
            }
        }
    }

    #[test]
    fn damaged_lines_are_reported_and_not_guessed() {
        let input = read(
            "it claimed a/0 in 1s\n> 1.0s claimed a/0 in 0s\n2,5s claimed a/0 in 1s\n3.0s claimed a/0 in 47m",
            "",
        );
        assert_eq!(input.damaged_lines, [3, 4]);
        let [sample] = input.timelines[0].samples[..] else { panic!("{input:?}") };
        assert_eq!(sample.claims(), (1, Some(0.5)));
    }

    /// The first lines of the later runs, and the lines of the other restarts.
    fn restarts(events: &[(u64, &str)]) -> [Vec<usize>; 2] {
        let mut found = Restarts::default();
        for (line, (millis, holder)) in (1..).zip(events) {
            found.observe(line, Duration::from_millis(*millis), Some(holder));
        }
        [found.runs, found.within_runs.iter().map(|(line, _)| *line).collect()]
    }

    #[test]
    fn run_begins_at_the_restart_before_a_repeated_holder() {
        let log = [(10, "a"), (9_000, "b"), (20, "c"), (30, "b"), (8_000, "a"), (10, "a")];
        assert_eq!(restarts(&log), [vec![3, 6], vec![]]);
    }

    #[test]
    fn processes_with_different_holders_are_one_run() {
        let interleaved = [(9_000, "a"), (10, "b"), (9_500, "a"), (510, "b")];
        assert_eq!(restarts(&interleaved), [vec![], vec![2, 4]]);
    }

    #[test]
    fn late_events_are_no_restart() {
        let log = [(10, "a"), (900, "b"), (10, "a"), (60_000, "b"), (55_000, "a")];
        assert!(restarts(&log).iter().all(Vec::is_empty));
    }
}
