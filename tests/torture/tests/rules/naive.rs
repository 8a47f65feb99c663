//! Compares the optimized rules with brute-force versions on random histories.

use torture::check::Rule;

use crate::script::{finding, judge};

/// A small seeded random number generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

#[test]
fn h1_agrees_with_pairwise_comparison() {
    let (mut clean, mut broken) = (0, 0);
    for seed in 0..2_000 {
        let mut rng = Rng(seed);
        let mut spans: Vec<(u64, u64, u64, u64)> = Vec::new();
        let mut script = String::new();
        for token in 1..=2 + rng.below(5) {
            let (client, lease) = (rng.below(3), rng.below(2));
            let from = rng.below(100);
            let to = from + 1 + rng.below(30);
            spans.push((client, lease, from, to));
            script += &format!("{from} c{client} believes l{lease} {token} until {to} ttl 1000\n");
            script += &format!("{to} c{client} doubts l{lease} {token} released\n");
        }
        let overlap =
            |a: &(u64, u64, u64, u64), b: &(u64, u64, u64, u64)| a.1 == b.1 && a.2 < b.3 && b.2 < a.3;
        let naive = spans.iter().enumerate().any(|(i, a)| spans[..i].iter().any(|b| overlap(a, b)));
        let (_, verdict) = judge(&script);
        assert_eq!(finding(&verdict, Rule::H1Exclusive).broken.is_some(), naive, "seed {seed}:\n{script}");
        if naive { broken += 1 } else { clean += 1 }
    }
    assert!(clean > 200 && broken > 200, "{clean} clean and {broken} broken: the generator is biased");
}

/// The effect or observation of a call on one lease.
#[derive(Clone, Copy, Debug)]
enum Effect {
    Won(u64),
    Ended(u64),
    SawHeld(u64),
    SawFree(u64),
}

/// Searches all orders of the calls for one consistent with their times and the log.
fn can_be_ordered(calls: &[(u64, u64, Effect)], done: &mut Vec<bool>, revision: u64) -> bool {
    if done.iter().all(|done| *done) {
        return true;
    }
    for i in 0..calls.len() {
        let next = |j: usize| !done[j] && calls[j].1 < calls[i].0;
        if done[i] || (0..calls.len()).any(next) {
            continue;
        }
        // Revision 2 n - 1 grants token n, revision 2 n ends it.
        let behind = match calls[i].2 {
            Effect::Won(token) if revision == 2 * token - 2 => revision + 1,
            Effect::Ended(token) if revision == 2 * token - 1 => revision + 1,
            Effect::SawHeld(token) if revision == 2 * token - 1 => revision,
            Effect::SawFree(at) if revision == at => revision,
            _ => continue,
        };
        done[i] = true;
        if can_be_ordered(calls, done, behind) {
            return true;
        }
        done[i] = false;
    }
    false
}

#[test]
fn h6_agrees_with_exhaustive_search() {
    let (mut clean, mut broken) = (0, 0);
    for seed in 0..3_000 {
        let mut rng = Rng(seed);
        let grants = 1 + rng.below(2);
        let mut what: Vec<Effect> =
            (1..=grants).flat_map(|token| [Effect::Won(token), Effect::Ended(token)]).collect();
        for _ in 0..rng.below(4) {
            let token = 1 + rng.below(grants);
            what.push(match rng.below(2) {
                0 => Effect::SawHeld(token),
                _ => Effect::SawFree(2 * rng.below(grants + 1)),
            });
        }
        let mut calls = Vec::new();
        let mut script = String::new();
        for (i, effect) in what.into_iter().enumerate() {
            // Place each call near its correct time, so that both verdicts are common. Start times
            // are unique.
            let home = match effect {
                Effect::Won(token) => 40 * token - 20,
                Effect::Ended(token) => 40 * token,
                Effect::SawHeld(token) => 40 * token - 10,
                Effect::SawFree(revision) => 20 * revision + 10,
            };
            let left = (home + rng.below(40)) * 10 + i as u64;
            let came = left + 1 + rng.below(200);
            calls.push((left, came, effect));
            script += &match effect {
                Effect::Won(token) => format!("{left} c{i} claim a 1 -> granted {token} @{came}\n"),
                Effect::Ended(token) => format!("{left} c{i} release a {token} -> done @{came}\n"),
                Effect::SawHeld(token) => format!("{left} c{i} get a -> seen {token} 0 @{came}\n"),
                Effect::SawFree(revision) => format!("{left} c{i} get a -> seen free {revision} @{came}\n"),
            };
        }
        for token in 1..=grants {
            script += &format!("9000 m1 sees {} a granted {token} x\n", 2 * token - 1);
            script += &format!("9000 m1 sees {} a ended {token} released\n", 2 * token);
        }
        let naive = can_be_ordered(&calls, &mut vec![false; calls.len()], 0);
        let (_, verdict) = judge(&script);
        let h6 = finding(&verdict, Rule::H6Linear);
        assert_eq!(h6.broken.is_none(), naive, "seed {seed}: {:?}\n{script}", h6.broken);
        if naive { clean += 1 } else { broken += 1 }
    }
    assert!(clean > 300 && broken > 300, "{clean} clean and {broken} broken: the generator is biased");
}
