//! The clock of a run: `CLOCK_BOOTTIME`. All processes of a machine share it, and it advances
//! during suspend.

use crate::history::Nanos;

/// Reads the clock.
pub fn now() -> Nanos {
    // Linux has had this clock since 2.6.39.
    Nanos(::clock::boottime().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_clock_runs_forward() {
        let before = super::now();
        assert!(before.0 > 0, "CLOCK_BOOTTIME cannot be read");
        assert!(super::now() >= before);
    }
}
