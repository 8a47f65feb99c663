//! Acknowledged changes are durable. The same log produces a byte-identical table on every member,
//! whether replayed from the start or from a snapshot.
// promise:durability

use lease::Table;

use super::CheckResult;

pub(crate) fn same_bytes(a: &Table, b: &Table, label: &str) -> CheckResult {
    if a.freeze().sections().eq(b.freeze().sections()) {
        Ok(())
    } else {
        Err(format!("{label} table differs from the table that the log produces"))
    }
}
