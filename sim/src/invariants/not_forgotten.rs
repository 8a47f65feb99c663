//! Acknowledged changes are durable. The same log produces a byte-identical table on every member,
//! whether replayed from the start or from a snapshot.

use lease::Table;

use super::Kept;

pub(crate) fn same_bytes(a: &Table, b: &Table, whose: &str) -> Kept {
    match a.freeze().sections().eq(b.freeze().sections()) {
        true => Ok(()),
        false => Err(format!("{whose} table differs from the table that the log produces")),
    }
}
