//! Compares the queue of a pool with a naive model: one list of waiters, and a scan of all slots.

use std::collections::VecDeque;

use proptest::prelude::*;

use super::*;

const SLOTS: u32 = 4;

struct NaiveWaiter {
    id: u64,
    /// The slots that it accepts. A waiter of a slot's own name accepts only that one.
    slots: std::ops::Range<u32>,
    /// `None` for a waiter of a slot's own name.
    size: Option<u32>,
    has_given_up: bool,
}

struct Model {
    rig: Rig,
    /// In order of arrival. A waiter's instance is its id.
    waiters: Vec<NaiveWaiter>,
    in_flight: VecDeque<GrantNext>,
    /// The size whose waiters are served, while the pool has any waiter.
    size: Option<u32>,
}

fn slot_key(slot: u32) -> Key {
    key(&format!("a/{slot}"))
}

impl Model {
    fn has_offer(&self, id: u64) -> bool {
        self.in_flight.iter().any(|grant| grant.to.instance.0 == id)
    }

    /// The waiter that must get `slot` next.
    fn next_waiter(&self, slot: u32) -> Option<u64> {
        let is_offered = self.in_flight.iter().any(|grant| grant.key == slot_key(slot));
        let fits = |waiter: &&NaiveWaiter| waiter.size.is_none() || waiter.size == self.size;
        let first = self
            .waiters
            .iter()
            .filter(fits)
            .find(|waiter| waiter.slots.contains(&slot) && !self.has_offer(waiter.id));
        first.filter(|_| !is_offered).map(|waiter| waiter.id)
    }

    /// Adopts the size that is due. Returns false if offers in flight delay that.
    fn resize(&mut self) -> bool {
        let sizes =
            || self.waiters.iter().filter(|waiter| !waiter.has_given_up).filter_map(|waiter| waiter.size);
        let kept = self.size.filter(|size| sizes().any(|it| it == *size));
        let due =
            self.size.and(self.rig.table.pool_size(&key("a")).or(kept).or(sizes().next()).or(self.size));
        if !self.waiters.iter().any(|waiter| waiter.size.is_some() && self.has_offer(waiter.id)) {
            self.size = due;
        }
        self.size == due
    }

    /// Takes all ready grants, which must be those of an ascending scan of the free slots.
    fn serve(&mut self) {
        let mut grants: Vec<_> =
            std::iter::from_fn(|| self.rig.queue.next_ready_grant(&self.rig.table)).collect();
        if !self.resize() {
            return self.in_flight.extend(grants);
        }
        for slot in 0..SLOTS {
            let grant = grants.extract_if(.., |grant| grant.key == slot_key(slot)).next();
            let expected = self.next_waiter(slot).filter(|_| self.rig.table.is_free(&slot_key(slot)));
            assert_eq!(grant.as_ref().map(|grant| grant.to.instance.0), expected, "slot {slot}");
            self.in_flight.extend(grant);
        }
        assert_eq!(grants, []);
    }

    fn step(&mut self, id: u64, action: u8, slot: u32) {
        let (lease, mut granted) = (slot_key(slot), None);
        let of_slot = Claim { key: lease.clone(), ..claim("h", id, 1) };
        match action {
            0..2 => {
                self.rig.join_pool(id, claim("h", id, 1), PoolRequest { slots: slot + 1, waits: true });
                self.size.get_or_insert(slot + 1);
                self.waiters.push(NaiveWaiter {
                    id,
                    slots: 0..slot + 1,
                    size: Some(slot + 1),
                    has_given_up: false,
                });
            }
            2 => {
                self.rig.join(id, of_slot);
                self.waiters.push(NaiveWaiter { id, slots: slot..slot + 1, size: None, has_given_up: false });
            }
            // A claim that was proposed before the waiters arrived.
            3 => drop(self.rig.apply(vec![Command::Claim(of_slot)])),
            4 => {
                if let Some(waiter) = self.waiters.get_mut(slot as usize) {
                    waiter.has_given_up = true;
                    self.rig.give_up(waiter.id);
                }
            }
            // The grant that accompanies a release or a claim, whether or not the slot is free.
            5 => {
                let grant = self.rig.queue.grant_next(&lease);
                assert_eq!(grant.as_ref().map(|grant| grant.to.instance.0), self.next_waiter(slot));
                self.in_flight.extend(grant);
            }
            6..9 => {
                if let Some(grant) = self.in_flight.pop_front() {
                    let sizes = self.rig.table.pool_size(&key("a")).zip(grant.to.options.pool_size);
                    let fits = sizes.is_none_or(|(in_use, own)| in_use == own);
                    granted = (fits && self.rig.table.is_free(&grant.key)).then_some(grant.to.instance.0);
                    self.rig.commit(grant);
                }
            }
            9..13 if !self.rig.table.is_free(&lease) => self.rig.finish(lease.name.as_str(), 0),
            _ => self.serve(),
        }
        let ends = |waiter: &&NaiveWaiter| {
            granted == Some(waiter.id) || (waiter.has_given_up && !self.has_offer(waiter.id))
        };
        let ended: Vec<u64> = self.waiters.iter().filter(ends).map(|waiter| waiter.id).collect();
        assert_eq!(self.rig.answers().iter().map(|(id, _)| *id).collect::<Vec<_>>(), ended);
        self.waiters.retain(|waiter| !ended.contains(&waiter.id));
        self.size.take_if(|_| self.waiters.iter().all(|waiter| waiter.size.is_none()));
        assert_eq!(self.rig.queue.has_queues(), !self.waiters.is_empty());
    }
}

proptest! {
    #[test]
    fn pool_matches_the_naive_model(steps in prop::collection::vec((0..14_u8, 0..SLOTS), 0..200)) {
        let mut model = Model { rig: Rig::upgraded(), waiters: Vec::new(), in_flight: VecDeque::new(), size: None };
        for (id, (action, slot)) in (1..).zip(steps) {
            model.step(id, action, slot);
        }
    }
}
