use super::*;

const MS: fn(u64) -> Duration = Duration::from_millis;

fn timing() -> Timing {
    let timing = Timing::default();
    timing.set_election_timeout_floor(MS(750));
    timing
}

fn following(leader: u64) -> Quorum {
    Quorum { followed: Some(leader), ..Quorum::default() }
}

/// The quorum of member `me`, with five voters.
fn of_five(me: u64, leader: Option<u64>) -> Quorum {
    Quorum::without_leader(me, leader, &(1..=5).collect())
}

/// Runs rounds for two seconds, in which only voter 5 is slow. Returns the election timeout.
fn with_slow_voter(timing: &Timing, quorum: &Quorum, answering: &[u64]) -> Duration {
    let answers = answering.iter().map(|id| (*id, MS(if *id == 5 { 900 } else { 1 }))).collect();
    (0..20).for_each(|_| timing.end_round(&answers, quorum));
    timing.report().election_timeout
}

/// Runs a round for each round trip to voter 2, and returns the election timeout.
fn rounds(timing: &Timing, round_trips_ms: impl IntoIterator<Item = u64>) -> Duration {
    for round_trip in round_trips_ms {
        timing.end_round(&BTreeMap::from([(2, MS(round_trip))]), &following(2));
    }
    timing.report().election_timeout
}

#[test]
fn timeouts_grow_with_a_lasting_round_trip() {
    let timing = timing();
    assert_eq!(rounds(&timing, [1, 1]), MS(750));
    assert_eq!(rounds(&timing, [200, 200]), MS(1_500));
    assert_eq!(timing.request_timeout(MS(200)), MS(600));
    assert_eq!(timing.report().round_trips, BTreeMap::from([(2, MS(200))]));
}

#[test]
fn transfer_to_a_slow_voter_delays_other_elections() {
    let timing = timing();
    let quorum = of_five(1, Some(2));
    assert_eq!(with_slow_voter(&timing, &quorum, &[2, 3, 4, 5]), MS(750));
    timing.expect_leader(5);
    assert!(with_slow_voter(&timing, &quorum, &[2, 3, 4, 5]) > MS(1_800));
}

#[test]
fn slow_voter_of_five_delays_no_failover() {
    let timing = timing();
    assert_eq!(with_slow_voter(&timing, &of_five(1, Some(1)), &[2, 3, 4, 5]), MS(750), "as leader");
    assert_eq!(with_slow_voter(&timing, &of_five(1, Some(2)), &[2, 3, 4, 5]), MS(750), "as follower");
    assert_eq!(with_slow_voter(&timing, &of_five(1, Some(2)), &[3, 4, 5]), MS(750), "the leader is dead");
    assert_eq!(with_slow_voter(&timing, &of_five(1, None), &[3, 4, 5]), MS(750), "in the election");
    assert_eq!(timing.request_timeout(MS(200)), MS(2_000), "requests still wait for the slow voter");
}

#[test]
fn slow_voter_counts_if_it_leads_or_the_next_election_needs_it() {
    assert_eq!(with_slow_voter(&timing(), &of_five(1, Some(5)), &[2, 3, 4, 5]), MS(4_125));
    let of_three = Quorum::without_leader(1, Some(2), &[1, 2, 5].into());
    assert_eq!(with_slow_voter(&timing(), &of_three, &[2, 5]), MS(4_125));
    let timing = timing();
    with_slow_voter(&timing, &of_five(1, Some(2)), &[2, 3, 4, 5]);
    assert_eq!(with_slow_voter(&timing, &of_five(1, Some(2)), &[2, 3, 5]), MS(4_125), "voter 4 is dead");
}

#[test]
fn slow_postgres_server_counts_unless_another_leads() {
    let under = |leader| with_slow_voter(&timing(), &Quorum::of_servers(1, leader, 1..=5), &[2, 5]);
    assert_eq!([Some(1), Some(2), Some(5), None].map(under), [750, 750, 4_125, 4_125].map(MS));
}

#[test]
fn answers_after_a_pause_change_no_timeout() {
    assert_eq!(rounds(&timing(), [4_000, 1, 1, 4_000, 1]), MS(750));
}

#[test]
fn longest_timeout_returns_to_the_floor_within_two_minutes() {
    let timing = timing();
    (0..DATABASE_SAMPLES).for_each(|_| timing.record_statement(MS(60_000)));
    assert_eq!(rounds(&timing, [0]), MS(75_000));
    timing.record_statement(MS(0));
    assert!(rounds(&timing, [0; 10]) > MS(70_000), "it shrinks slowly");
    assert_eq!(rounds(&timing, [0; 1_190]), MS(750));
}

/// Heartbeats have a fifteenth of the election timeout as their interval.
#[test]
fn congested_link_leaves_heartbeats_frequent_enough_for_near_followers() {
    assert!(rounds(&timing(), [3_000, 3_000]) / 15 <= MS(400));
}

#[test]
fn dead_voter_slows_no_timeout_for_long() {
    let timing = timing();
    assert_eq!(rounds(&timing, [1_400, 1_400]), MS(6_000));
    (0..600).for_each(|_| timing.end_round(&BTreeMap::new(), &following(2)));
    assert_eq!(timing.report().election_timeout, MS(750));
}

#[test]
fn only_a_far_database_excuses_a_long_write() {
    let timing = timing();
    rounds(&timing, [400, 400]);
    timing.record_write(MS(500));
    assert!(timing.has_slow_writes());
    (0..DATABASE_SAMPLES).for_each(|_| timing.record_statement(MS(400)));
    timing.record_write(MS(500));
    assert!(!timing.has_slow_writes());
}

#[test]
fn far_observer_changes_no_timeout() {
    let timing = timing();
    (0..2).for_each(|_| timing.end_round(&BTreeMap::from([(4, MS(400))]), &following(2)));
    assert_eq!((timing.slowdown(), timing.round_trip(4)), (Slowdown::NONE, MS(400)));
}

#[test]
fn setting_raises_the_floor_but_never_lowers_it() {
    let timing = timing();
    timing.set_election_timeout_min(MS(100));
    assert_eq!(rounds(&timing, [1]), MS(750));
    timing.set_election_timeout_min(MS(3_000));
    assert_eq!(rounds(&timing, [200; 2_000]), MS(3_000));
}

#[test]
fn slow_writes_are_no_stall() {
    let timing = timing();
    assert_eq!(timing.stall_limit(), MS(3_000));
    timing.record_write(MS(3_000));
    assert_eq!(timing.stall_limit(), MS(9_000));
    timing.record_write(MS(600_000));
    assert_eq!(timing.stall_limit(), MS(30_000));
}

#[test]
fn merged_rounds_follow_the_slowdown() {
    let mut merger = RoundMerger::default();
    let mut count = |percent| (0..300).filter(|_| merger.ends_round(Slowdown(percent))).count();
    assert_eq!([100, 150, 300].map(&mut count), [300, 200, 100]);
}

#[test]
fn stopwatch_leaves_pauses_out() {
    let mut stopwatch = Stopwatch::new(MS(0));
    assert_eq!([30, 2_030, 2_040].map(|now| stopwatch.lap(MS(now))), [MS(30), MS(100), MS(10)]);
}
