use std::collections::BTreeMap;
use std::sync::Arc;

use api::calls::{SHARD_WAITERS_MAX, SHARD_WAITERS_MIN};
use lease::{Key, Name, Namespace};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::plan::Move;
use super::{Plan, Pools, Slot, Snapshot, Waiter};

fn held(holder: &str) -> Slot {
    Slot::Held { holder: holder.to_owned(), token: 1, value: None, age_ms: None }
}

fn waiter(holder: &str, waited_ms: u64, slots: usize) -> Waiter {
    Waiter { holder: holder.to_owned(), waited_ms, slots: slots as u32 }
}

/// `a` has all eight slots, and `b` has waited for long enough.
fn uneven() -> Snapshot {
    let waiters = ["a", "b", "b", "b", "b"].map(|holder| waiter(holder, 1_000, 8));
    Snapshot { slots: vec![held("a"); 8], waiters: waiters.into(), is_paused: false }
}

fn moved(pool: &Snapshot) -> Vec<u32> {
    Plan::new(pool).moves.iter().map(|it| it.slot).collect()
}

fn key() -> Key {
    Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse("p").unwrap() }
}

#[test]
fn highest_slots_move_to_as_many_waiters() {
    let mut pool = uneven();
    assert_eq!(moved(&pool), [7, 6, 5, 4]);
    pool.waiters.truncate(3);
    assert_eq!(moved(&pool), [7, 6]);
}

#[test]
fn newcomer_has_a_share_but_gets_no_move_yet() {
    let mut pool = uneven();
    for waiter in &mut pool.waiters {
        waiter.waited_ms = 999;
    }
    let plan = Plan::new(&pool);
    assert_eq!((plan.share_of("b"), plan.moves.len(), plan.is_changing), (4, 0, true));
}

#[test]
fn nothing_moves_beside_a_free_slot_or_an_absent_holder_or_in_a_pause() {
    for (slot, moves) in [(Slot::Free, 0), (held("gone"), 0), (Slot::Cooldown, 3)] {
        let mut pool = uneven();
        pool.slots[0] = slot;
        assert_eq!(moved(&pool).len(), moves, "{:?}", pool.slots[0]);
    }
    assert_eq!(moved(&Snapshot { is_paused: true, ..uneven() }).len(), 0);
}

#[test]
fn worker_with_another_size_changes_no_share_and_no_move() {
    let mut pool = uneven();
    pool.waiters.push(waiter("c", 1_000, 16));
    let (plan, alone) = (Plan::new(&pool), Plan::new(&uneven()));
    assert_eq!((&plan.shares, &plan.moves), (&alone.shares, &alone.moves));
    let other = plan.other_size.unwrap();
    assert_eq!((other.slots, other.holder.as_str()), (16, "c"));
    assert_eq!(plan.same_size.unwrap().holder, "a");
}

#[test]
fn survivors_share_the_slots_of_an_absent_holder_in_advance() {
    let mut pool = uneven();
    pool.slots[2..].fill(held("gone"));
    let plan = Plan::new(&pool);
    assert_eq!([plan.share_of("a"), plan.share_of("b")], [4, 4]);
    assert!(!plan.is_changing, "a dead worker's ttl can be long");
}

#[test]
fn worker_that_has_just_used_up_its_waiters_keeps_its_share() {
    let mut pool = uneven();
    for (age_ms, share) in [(499, 3), (500, 4)] {
        pool.slots[0] = Slot::Held { holder: "c".into(), token: 1, value: None, age_ms: Some(age_ms) };
        assert_eq!(Plan::new(&pool).share_of("b"), share);
    }
}

fn count(pool: &Snapshot, holder: &str) -> usize {
    pool.slots.iter().filter(|slot| **slot == held(holder)).count()
}

/// The fewest moves that make the shares even.
fn moves_min(mut counts: Vec<usize>) -> usize {
    counts.sort_unstable_by(|a, b| b.cmp(a));
    let total: usize = counts.iter().sum();
    let target = |rank| total / counts.len() + usize::from(rank < total % counts.len());
    counts.iter().enumerate().map(|(rank, count)| count.saturating_sub(target(rank))).sum()
}

/// Workers poll at random moments, and finish each move after a random time. A move that has begun
/// is never withdrawn, and goes to the last successor that its worker has heard of.
#[test]
fn shares_converge_with_the_fewest_moves_and_then_stay() {
    for seed in 0..300 {
        let mut random = StdRng::seed_from_u64(seed);
        let names: Vec<_> = (0..random.random_range(1..20)).map(|number| format!("w{number}")).collect();
        let owners = random.random_range(1..=names.len());
        let size = random.random_range(1..300);
        let slots = (0..size).map(|_| held(&names[random.random_range(0..owners)])).collect();
        let mut pool = Snapshot { slots, waiters: Vec::new(), is_paused: false };
        let needed = moves_min(names.iter().map(|name| count(&pool, name)).collect());
        let mut shares: BTreeMap<&str, usize> = BTreeMap::new();
        let mut stopping: BTreeMap<u32, Move> = BTreeMap::new();
        let mut finished = 0;
        for round in 0.. {
            assert!(round < 500, "seed {seed} does not converge");
            pool.waiters.clear();
            for name in &names {
                let lacks = shares.get(name.as_str()).map_or(0, |it| it.saturating_sub(count(&pool, name)));
                let waiters = lacks.clamp(SHARD_WAITERS_MIN as usize, SHARD_WAITERS_MAX as usize);
                pool.waiters.extend(vec![waiter(name, 1_000, size); waiters]);
            }
            let plan = Plan::new(&pool);
            if plan.moves.is_empty() && stopping.is_empty() {
                assert!(!plan.is_changing, "seed {seed}");
                break;
            }
            for name in names.iter().filter(|_| random.random_bool(0.5)) {
                shares.insert(name, plan.share_of(name));
                stopping
                    .extend(plan.moves.iter().filter(|it| it.from == *name).map(|it| (it.slot, it.clone())));
            }
            for (slot, done) in stopping.extract_if(.., |_, _| random.random_bool(0.3)) {
                pool.slots[slot as usize] = held(&done.to);
                finished += 1;
            }
        }
        let counts: Vec<_> = names.iter().map(|name| count(&pool, name)).collect();
        assert_eq!((moves_min(counts), finished), (0, needed), "seed {seed}");
    }
}

#[test]
fn pool_without_workers_is_troubled_for_a_day() {
    let pools = Pools::default();
    let unowned_at = |now_ms| {
        pools.run_upkeep(now_ms, |_, slots| vec![Slot::Free; slots as usize]);
        pools.troubled().iter().map(|it| it.unowned).sum::<u32>()
    };
    pools.remember(&key(), 8, 0);
    assert_eq!([5_000, 10_000, 86_399_000, 86_400_000].map(unowned_at), [0, 8, 8, 0]);
}

#[test]
fn failing_shards_are_counted_by_their_values() {
    let pools = Pools::default();
    pools.remember(&key(), 3, 0);
    let valued =
        |value: &str| Slot::Held { holder: "a".into(), token: 1, value: Some(value.into()), age_ms: None };
    pools.run_upkeep(0, |_, _| ["ok", "failing: KeyError", "failing: OSError"].map(valued).into());
    let [found] = &pools.troubled()[..] else { panic!("one pool is troubled") };
    let first = found.first_failing.as_ref().unwrap();
    assert_eq!((found.failing, first.slot, first.error.as_str()), (2, 1, "KeyError"));
}

#[test]
fn holder_that_keeps_a_slot_is_named_after_a_minute() {
    let pools = Pools::default();
    pools.remember(&key(), 8, 0);
    let stuck_at = |(holder, now_ms)| {
        let mut pool = uneven();
        pool.slots[0] = held(holder);
        pools.record_plan(&key(), &Arc::new(Plan::new(&pool)), now_ms);
        pools.stuck_holder(&key()).is_some()
    };
    let plans = [("x", 0), ("y", 30_000), ("y", 89_999), ("y", 90_000), ("a", 91_000), ("a", 151_000)];
    assert_eq!(plans.map(stuck_at), [false, false, false, true, false, true]);
}

#[test]
fn many_polls_slow_only_their_namespace() {
    let pools = Pools::default();
    let paces: Vec<_> = (0..10_000).map(|_| pools.pace(&key().namespace, 0)).collect();
    assert_eq!(pools.pace(&Namespace::parse("other").unwrap(), 0), 2);
    assert_eq!(
        [paces[0], paces[999], paces[9_999], pools.pace(&key().namespace, 20_000)],
        [2, 2_000, 10_000, 2]
    );
}
