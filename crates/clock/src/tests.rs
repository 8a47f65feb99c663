//! Both kinds of stopwatch, on simulated clocks.

use super::*;

const MS: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MS;

struct Simulation {
    sample: Sample,
    stopwatch: Stopwatch,
}

impl Simulation {
    fn new(start: fn(Sample) -> Stopwatch) -> Simulation {
        // The clocks already differ, as on a machine with a long uptime.
        let sample = Sample { slewed: 9_000 * SECOND, raw: 901 * SECOND, spread: 80 };
        Simulation { sample, stopwatch: start(sample) }
    }

    /// Advances each clock, and takes one reading.
    fn step(&mut self, slewed: u64, raw: u64) -> u64 {
        self.sample.slewed += slewed;
        self.sample.raw += raw;
        self.stopwatch.advance(self.sample)
    }

    /// Takes a reading every millisecond while the slewed clock gains `gain_ppm`.
    fn run(&mut self, millis: u64, gain_ppm: i64) -> u64 {
        for _ in 0..millis {
            self.step(MS.saturating_add_signed(gain_ppm), MS);
        }
        self.stopwatch.elapsed()
    }

    /// Varies the slew, and calls `check` for every two readings. The arguments are the times
    /// between them on the stopwatch, the slewed clock and the raw clock.
    fn check_all_pairs(mut self, suspend: u64, check: impl Fn(u64, u64, u64)) {
        let mut readings = vec![(0, self.sample)];
        for gain_ppm in [0, 83_333, -83_333, 400, -3, 83_333, 20, -3, -83_333, 20, -100_000, 100_000] {
            for _ in 0..40 {
                readings.push((self.run(13, gain_ppm), self.sample));
            }
            readings.push((self.step(suspend, 0), self.sample));
        }
        for (i, (start, first)) in readings.iter().enumerate() {
            for (end, second) in &readings[i..] {
                check(end - start, second.slewed - first.slewed, second.raw - first.raw);
            }
        }
    }

    /// Runs for 100 s. In every third sample, the read of the `second` clock is 7 ms late.
    fn run_preempted(mut self, second: fn(&mut Sample) -> &mut u64) -> u64 {
        for i in 0..100_000_u64 {
            self.sample.slewed += MS;
            self.sample.raw += MS;
            let spread = if i % 3 == 0 { 7 * MS } else { 80 };
            let mut sample = Sample { spread, ..self.sample };
            *second(&mut sample) += spread;
            self.stopwatch.advance(sample);
        }
        self.step(0, 0)
    }
}

#[test]
fn fast_slew_after_a_lag_does_not_shorten_leases() {
    let mut clocks = Simulation::new(Stopwatch::slower);
    let lagging = clocks.run(200_000, -50_000);
    assert!(lagging <= 190 * SECOND, "{lagging} ns");
    let elapsed = clocks.run(100_000, 83_333) - lagging;
    assert!(elapsed > 99 * SECOND && elapsed <= 100 * SECOND + DRIFT_MAX, "{elapsed} ns in 100 s");
}

#[test]
fn slow_slew_after_a_suspend_does_not_lengthen_belief() {
    let mut clocks = Simulation::new(Stopwatch::faster);
    let suspended = clocks.run(1_000, 0);
    let resumed = clocks.step(3_600 * SECOND, 0);
    assert_eq!(resumed - suspended, 3_600 * SECOND, "the suspend must count");
    let elapsed = clocks.run(100_000, -83_333) - resumed;
    assert!((100 * SECOND - DRIFT_MAX..=101 * SECOND).contains(&elapsed), "{elapsed} ns in 100 s");
}

#[test]
fn slower_never_outruns_either_clock() {
    Simulation::new(Stopwatch::slower).check_all_pairs(0, |elapsed, slewed, raw| {
        assert!(elapsed <= slewed.min(raw) + DRIFT_MAX, "{elapsed} ns; clocks: {slewed}, {raw}");
    });
}

#[test]
fn faster_never_lags_behind_either_clock() {
    Simulation::new(Stopwatch::faster).check_all_pairs(170 * MS, |elapsed, slewed, raw| {
        assert!(elapsed + DRIFT_MAX >= slewed.max(raw), "{elapsed} ns; clocks: {slewed}, {raw}");
    });
}

#[test]
fn clock_is_chosen_again_for_each_long_gap() {
    let mut clocks = Simulation::new(Stopwatch::slower);
    let start = clocks.run(10, 0);
    assert_eq!(clocks.step(50 * SECOND, 60 * SECOND) - start, 50 * SECOND);
    assert_eq!(clocks.step(65 * SECOND, 60 * SECOND) - start, 110 * SECOND);
}

#[test]
fn preemption_errors_do_not_accumulate() {
    let (exact, error) = (100 * SECOND, 100 * SECOND / INTERVAL_PER_SPREAD);
    let slower = Simulation::new(Stopwatch::slower).run_preempted(|sample| &mut sample.raw);
    assert!((exact - error..=exact).contains(&slower), "{slower} ns in 100 s");
    let faster = Simulation::new(Stopwatch::faster).run_preempted(|sample| &mut sample.slewed);
    assert!((exact..=exact + error + 7 * MS).contains(&faster), "{faster} ns in 100 s");
}

#[test]
fn backward_jump_does_not_decrease_the_reading() {
    let mut clocks = Simulation::new(Stopwatch::slower);
    let before = clocks.run(50, 0);
    clocks.sample.raw -= 20 * MS;
    assert_eq!(clocks.step(0, 0), before);
    assert!(clocks.run(100, 0) > before);
}

#[test]
fn saturation_is_permanent() {
    let mut clocks = Simulation::new(Stopwatch::faster);
    clocks.run(10, 0);
    assert_eq!(clocks.stopwatch.saturate(), u64::MAX);
    assert_eq!(clocks.run(10, 0), u64::MAX);
}
