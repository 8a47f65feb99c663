//! Instants and durations on the lease clock.

use std::fmt;

/// A reading of the lease clock, in nanoseconds since the cluster's first batch. Never a wall
/// clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(u64);

impl Time {
    /// The lease clock's start.
    pub const ZERO: Time = Time(0);

    /// The reading of `nanos` nanoseconds.
    pub const fn from_nanos(nanos: u64) -> Time {
        Time(nanos)
    }

    /// Nanoseconds since the start.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// Adds `ttl`, saturating on overflow.
    pub const fn after(self, ttl: Ttl) -> Time {
        Time(self.0.saturating_add(ttl.0))
    }

    /// The time from `self` until `later`, or zero if `later` has passed.
    pub const fn until(self, later: Time) -> Ttl {
        Ttl(later.0.saturating_sub(self.0))
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}ns", self.0)
    }
}

/// A length of time, in nanoseconds: of a grant, a cooldown or a confirmation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ttl(u64);

impl Ttl {
    /// The zero duration.
    pub const ZERO: Ttl = Ttl(0);

    /// A length of `millis` milliseconds.
    pub const fn from_millis(millis: u64) -> Ttl {
        Ttl(millis.saturating_mul(1_000_000))
    }

    /// A length of `nanos` nanoseconds.
    pub const fn from_nanos(nanos: u64) -> Ttl {
        Ttl(nanos)
    }

    /// The length in nanoseconds.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// The length in whole milliseconds, rounded down.
    pub const fn as_millis(self) -> u64 {
        self.0 / 1_000_000
    }
}

impl fmt::Display for Ttl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 % 1_000_000 {
            0 => write!(f, "{}ms", self.as_millis()),
            _ => write!(f, "{}ns", self.0),
        }
    }
}
