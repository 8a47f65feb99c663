//! Detects that a run is inside another run of the same lease, where it would wait forever.
//!
//! Each run passes its grants, and those of the enclosing runs, to its command in `TENURE_HELD`.
//! The variable has one line of tab-separated fields for each grant:
//!
//! ```text
//!   CLUSTER  NAMESPACE  NAME  TOKEN  GUARDIAN_PID  GUARDIAN_START_TIME  [scheduled]
//! ```
//!
//! A line counts only if its guardian is an ancestor of this process. A process outside the tree
//! can inherit the variable, for example through `at` or `systemd-run`. The guardian would not stop
//! such a process, so it must not act under the grant.

use std::fmt;

use super::tree::ProcessId;

/// The name of the variable.
pub(crate) const HELD: &str = "TENURE_HELD";
const SCHEDULED: &str = "scheduled";

/// One line of `TENURE_HELD`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EnclosingGrant {
    pub(crate) cluster: String,
    /// The namespace and name are in Unicode NFC, and contain no control characters.
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) token: u64,
    /// All descendants of this process are stopped before the grant ends.
    pub(crate) guardian: ProcessId,
    /// Whether it belongs to a job with a schedule.
    pub(crate) is_scheduled: bool,
}

impl EnclosingGrant {
    /// The grants under which this process runs, outermost first. Skips malformed lines.
    pub(crate) fn all() -> Vec<EnclosingGrant> {
        let text = std::env::var(HELD).unwrap_or_default();
        text.lines().filter_map(EnclosingGrant::parse).filter(|grant| grant.guardian.is_ancestor()).collect()
    }

    fn parse(line: &str) -> Option<EnclosingGrant> {
        let mut fields = line.split('\t');
        Some(EnclosingGrant {
            cluster: fields.next()?.to_owned(),
            namespace: fields.next()?.to_owned(),
            name: fields.next()?.to_owned(),
            token: fields.next()?.parse().ok()?,
            guardian: ProcessId {
                pid: fields.next()?.parse().ok()?,
                start_time: fields.next()?.parse().ok()?,
            },
            is_scheduled: fields.next() == Some(SCHEDULED),
        })
    }

    /// The slot's number, if this lease is one of the first `slots` slots of `pool`.
    pub(crate) fn slot_of(&self, pool: &str, slots: u32) -> Option<u32> {
        let slot = self.name.rsplit_once('/')?.1.parse().ok()?;
        (slot < slots && self.name == format!("{pool}/{slot}")).then_some(slot)
    }
}

impl fmt::Display for EnclosingGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let EnclosingGrant { cluster, namespace, name, token, guardian, is_scheduled } = self;
        write!(f, "{cluster}\t{namespace}\t{name}\t{token}\t{}\t{}", guardian.pid, guardian.start_time)?;
        if *is_scheduled { write!(f, "\t{SCHEDULED}") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(name: &str) -> EnclosingGrant {
        EnclosingGrant::parse(&format!("c\tdefault\t{name}\t41\t7\t99")).unwrap()
    }

    #[test]
    fn line_round_trips_and_truncation_is_rejected() {
        assert_eq!(grant("a b").to_string(), "c\tdefault\ta b\t41\t7\t99");
        assert_eq!(EnclosingGrant::parse("c\tdefault\ta\t41\t7"), None);
    }

    #[test]
    fn only_canonical_numbers_below_the_size_are_slots() {
        assert_eq!(grant("gpu/2").slot_of("gpu", 3), Some(2));
        for name in ["gpu", "gpu/3", "gpu/02", "gpu/+2", "gpu/a/2", "cpu/2"] {
            assert_eq!(grant(name).slot_of("gpu", 3), None, "{name}");
        }
    }
}
