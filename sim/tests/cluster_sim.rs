//! Runs sample and regression seeds of the cluster simulation, and checks that it is deterministic.

use sim::{Trace, Violation, cluster_sim::run, cluster_sim::run_outage};

#[test]
fn a_few_seeds_are_clean() {
    for seed in 1_000_000..1_000_003 {
        if let (_, Err(violation)) = run(seed, Trace::Off) {
            panic!("{violation}");
        }
    }
}

#[test]
fn seeds_that_once_failed_are_clean() {
    let lines = include_str!("../regressions/cluster_sim.txt").lines().filter(|line| !line.starts_with('#'));
    let seed = |line: &str| line.split_whitespace().next().and_then(|seed| seed.parse().ok());
    let seeds: Vec<u64> = lines
        .map(|line| seed(line).unwrap_or_else(|| panic!("{line:?} does not start with a seed")))
        .collect();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let broken: Vec<Violation> = std::thread::scope(|scope| {
        let of = |core: usize| {
            let seeds = seeds.iter().skip(core).step_by(cores);
            scope.spawn(move || seeds.filter_map(|seed| run(*seed, Trace::Off).1.err()).collect::<Vec<_>>())
        };
        let cores: Vec<_> = (0..cores).map(of).collect();
        cores.into_iter().flat_map(|core| core.join().unwrap_or_else(|_| panic!("a run panicked"))).collect()
    });
    assert!(broken.is_empty(), "{}", broken[0]);
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let (first, _) = run(3, Trace::On);
    let (again, _) = run(3, Trace::On);
    assert!(!first.trace.is_empty() && first == again, "seed 3 differs");
    assert_eq!(run(3, Trace::Off).0.events, first.events, "tracing does not affect the run");
    assert_ne!(run(4, Trace::On).0.trace, first.trace);
}

/// Juju's acceptance case 17: Juju restarts its Raft worker after 60 s without a leader. Tenure's
/// members need no restart, and serve within 15 s after the partition heals.
#[test]
fn members_recover_from_a_long_outage_without_restart() {
    let (summary, checked) = run_outage(1, Trace::Off);
    if let Err(violation) = checked {
        panic!("{violation}");
    }
    assert!(summary.simulated_time.as_secs() > 15 + 75 + 15, "{:?}", summary.simulated_time);
}
