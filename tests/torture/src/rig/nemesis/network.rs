//! Network faults.

use std::time::{Duration, Instant};

use super::ActiveFault;
use crate::rig::RunError;
use crate::rig::net::{CLIENTS, Drop};
use crate::rig::schedule::Kind;
use crate::rig::world::World;

impl World {
    pub(super) fn inject_network(&mut self, active: &mut ActiveFault) -> Result<(), RunError> {
        let drops = self.drops(active);
        self.network.inject(active.number, drops)?;
        if active.planned.kind == Kind::Flap {
            active.turn = Some((Instant::now() + period(active), true));
        }
        Ok(())
    }

    /// Toggles a flapping partition if that is due.
    pub(crate) fn turn(&mut self, active: &mut ActiveFault) -> Result<(), RunError> {
        let Some((_, cut)) = active.turn.filter(|(at, _)| *at <= Instant::now()) else { return Ok(()) };
        let drops = if cut { Vec::new() } else { self.drops(active) };
        self.network.inject(active.number, drops)?;
        active.turn = Some((Instant::now() + period(active), !cut));
        Ok(())
    }

    fn drops(&self, active: &ActiveFault) -> Vec<Drop> {
        let (one, random) = (active.hit[0], active.planned.random);
        let others: Vec<u64> = self.numbers().into_iter().filter(|other| *other != one).collect();
        // A single member has no peers, so cut it off from its clients.
        let other = others.get(random as usize % others.len().max(1)).copied().unwrap_or(CLIENTS);
        match active.planned.kind {
            Kind::OneWay if random.is_multiple_of(2) => vec![Drop::all(one, other)],
            Kind::OneWay => vec![Drop::all(other, one)],
            Kind::Bridge => Drop::between(one, other).to_vec(),
            Kind::Loss => {
                let percent = 5 + random % 26;
                let nodes: Vec<u64> = self.numbers().into_iter().chain([CLIENTS]).collect();
                let pairs = nodes.iter().flat_map(|a| nodes.iter().map(move |b| (*a, *b)));
                let hit = |(a, b): &(u64, u64)| a != b && (active.hit.contains(a) || active.hit.contains(b));
                pairs.filter(hit).map(|(from, to)| Drop { from, to, percent }).collect()
            }
            // Partition and flap: cut off from all other members, and in half of the cases from the
            // clients too.
            _ => {
                let clients = (others.is_empty() || random.is_multiple_of(2)).then_some(CLIENTS);
                others.into_iter().chain(clients).flat_map(|other| Drop::between(one, other)).collect()
            }
        }
    }
}

/// The flapping interval: 50 ms to 1.5 s.
fn period(active: &ActiveFault) -> Duration {
    Duration::from_millis(50 + active.planned.random % 1_450)
}
