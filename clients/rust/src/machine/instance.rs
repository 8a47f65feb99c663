//! The instances under which a session holds leases.
//!
//! A snapshot of a process copies all of its state, so the session's task draws an instance from the
//! operating system for each request that takes a lease (see `assignment`).
//!
//! A driver that draws none, such as a simulator, uses the configured instance. An acquire from a
//! pool needs a separate one, because a pool gives one slot to each holder and instance. Those
//! follow the configured instance in sequence.

use std::fmt;

/// The instance of one call. It is a secret, so `Debug` does not show it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instance(pub u64);

impl fmt::Debug for Instance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Instance(…)")
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Instances {
    /// The configured instance. The range `session ..= session + added` may wrap around.
    session: Instance,
    added: u64,
    /// The instance that the driver has drawn for the request that is starting.
    pub(super) drawn: Option<Instance>,
    /// The session's instance, once the program has read it.
    pub(super) published: Option<Instance>,
}

impl Instances {
    pub(super) fn new(session: u64) -> Instances {
        Instances { session: Instance(session), added: 0, drawn: None, published: None }
    }

    /// Returns a new instance. It is never 0, which the cluster reserves.
    pub(super) fn add(&mut self) -> u64 {
        if let Some(drawn) = self.drawn {
            return drawn.0;
        }
        self.added += 1;
        match self.session.0.wrapping_add(self.added) {
            0 => self.add(),
            number => number,
        }
    }

    /// The instance of a plain claim that continues no earlier call.
    pub(super) fn plain(self) -> u64 {
        self.number(self.published.or(self.drawn))
    }

    /// Whether a caller that names `number` means the session's instance.
    pub(super) fn is_public(self, number: u64) -> bool {
        number == self.number(self.published)
    }

    /// Whether `number` is certainly the session's. Earlier drawn instances are known only by their
    /// leases.
    pub(super) fn contains(self, number: u64) -> bool {
        number.wrapping_sub(self.session.0) <= self.added
            || [self.drawn, self.published].contains(&Some(Instance(number)))
    }

    /// `None` if `number` is the configured instance.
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
