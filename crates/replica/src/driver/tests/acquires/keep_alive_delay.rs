//! Tests when a leader proposes delayed extends.

use super::*;
use crate::Patience;
use crate::clock::TICK;

const MS: u64 = 1_000_000;

/// A leader that has just granted a lease, and its clock.
struct Holding {
    rig: Rig,
    clock: Arc<ManualClock>,
    start: Mono,
}

impl Holding {
    fn new() -> Holding {
        let (mut rig, clock) = Rig::new(true);
        let start = Mono(1_000 * MS);
        rig.apply(None);
        rig.step();
        *clock.0.lock().unwrap() = start;
        submit(&rig.shared, Command::Claim(claim()));
        rig.step();
        rig.commit();
        rig.driver.set_wake_thresholds(start.after(TICK));
        Holding { rig, clock, start }
    }

    /// Submits delayed extends. Returns whether they woke the driver, and their delay.
    fn extend(&self, count: usize, limit_ms: u64) -> (bool, Patience) {
        let (shared, cx) = (&self.rig.shared, Context::from_waker(std::task::Waker::noop()));
        shared.poll_poked(&cx);
        let patience = Patience::new(Ttl::from_millis(limit_ms));
        let extend = || Command::Extend { token: Token::from_u64(1), ttl: Ttl::ZERO };
        let proposal = |_| Proposal {
            patience: Some(patience.clone()),
            ..Proposal::new(extend(), WANTED, Box::new(drop))
        };
        shared.submit((0..count).map(proposal));
        (shared.poll_poked(&cx), patience)
    }

    /// Steps the driver `millis` after the grant, and returns the size of each new batch.
    fn batches_at(&mut self, millis: u64) -> Vec<usize> {
        *self.clock.0.lock().unwrap() = self.start.after(Ttl::from_millis(millis));
        self.rig.step();
        self.rig.proposals.lock().unwrap().iter().map(|(batch, _)| batch.requests.len()).collect()
    }
}

#[test]
fn delayed_extend_joins_the_tick_without_a_wake_up() {
    let mut holding = Holding::new();
    assert_eq!(holding.batches_at(100), [0; 0]);
    let (has_woken, patience) = holding.extend(2, 250);
    assert!(!has_woken);
    assert_eq!(holding.batches_at(249), [0; 0]);
    assert_eq!(holding.batches_at(250), [2]);
    assert_eq!(patience.waited(), Ttl::from_millis(150));
}

#[test]
fn shortest_delay_ends_the_wait() {
    let mut holding = Holding::new();
    holding.extend(1, 250);
    assert!(holding.extend(1, 20).0, "the driver must set an earlier timer");
    assert_eq!(holding.batches_at(19), [0; 0]);
    let now = holding.start.after(Ttl::from_millis(19));
    assert_eq!(holding.rig.driver.wake_at(now, None), Mono(holding.start.0 + 20 * MS));
    assert_eq!(holding.batches_at(20), [2]);
}

#[test]
fn delayed_extend_joins_another_command() {
    let mut holding = Holding::new();
    holding.extend(1, 250);
    submit(&holding.rig.shared, Command::Release { token: Token::from_u64(1) });
    assert_eq!(holding.batches_at(1), [2]);
}

#[test]
fn sixty_four_delayed_extends_do_not_wait() {
    let mut holding = Holding::new();
    assert!(!holding.extend(63, 250).0);
    assert!(holding.extend(1, 250).0);
    assert_eq!(holding.batches_at(1), [64]);
}

#[test]
fn stop_answers_a_delayed_extend() {
    let mut holding = Holding::new();
    let (_, patience) = holding.extend(1, 250);
    holding.rig.shared.begin_stop();
    holding.batches_at(1);
    assert!(holding.rig.shared.inbox().proposals.is_empty());
    assert_eq!(patience.waited(), Ttl::from_millis(1));
}
