//! The instances under which a session holds leases.
//!
//! A pool gives one slot to each holder and instance. Each acquire from a pool therefore gets a new
//! instance, so that the tasks of one session can hold several slots. So does each acquire of
//! `hold_queued`. These instances follow the session's random instance in sequence, so the session
//! recognizes them without storing them.

use std::fmt;

/// The instance of one acquire, as for a pool slot. It is a secret, so `Debug` does not show it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instance(pub u64);

impl fmt::Debug for Instance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Instance(…)")
    }
}

/// The range `session ..= session + added`, which may wrap around.
#[derive(Clone, Copy, Debug)]
pub(super) struct Instances {
    session: Instance,
    added: u64,
}

impl Instances {
    pub(super) fn new(session: u64) -> Instances {
        Instances { session: Instance(session), added: 0 }
    }

    /// Returns a new instance. It is never 0, which the cluster reserves.
    pub(super) fn add(&mut self) -> u64 {
        self.added += 1;
        match self.session.0.wrapping_add(self.added) {
            0 => self.add(),
            number => number,
        }
    }

    pub(super) fn contains(self, number: u64) -> bool {
        number.wrapping_sub(self.session.0) <= self.added
    }

    /// `None` if `number` is the session's own instance.
    pub(super) fn of_slot(self, number: u64) -> Option<Instance> {
        (number != self.session.0).then_some(Instance(number))
    }

    /// The inverse of [`Instances::of_slot`].
    pub(super) fn number(self, slot: Option<Instance>) -> u64 {
        slot.unwrap_or(self.session).0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instances_wrap_around_and_skip_zero() {
        let mut instances = Instances::new(u64::MAX - 1);
        assert_eq!([instances.add(), instances.add()], [u64::MAX, 1]);
        assert!(instances.contains(1) && !instances.contains(2) && !instances.contains(u64::MAX - 2));
    }
}
