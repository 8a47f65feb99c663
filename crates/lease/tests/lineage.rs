//! Tests the list of predecessor clusters.

use lease::{Recovery, Table};

fn predecessors(table: &Table) -> Vec<u128> {
    table.settings().predecessors().collect()
}

#[test]
fn recovery_adds_a_predecessor_and_restore_clears_them() {
    let mut table = Table::new(1);
    assert_eq!(predecessors(&table), []);
    table.follow(7, Recovery::SoleSurvivor);
    table.follow(u128::MAX, Recovery::SoleSurvivor);
    assert_eq!(predecessors(&table), [7, u128::MAX]);
    let mut thawed = Table::thaw(table.freeze().sections().map(Ok)).expect("a fresh snapshot is valid");
    assert_eq!(predecessors(&thawed), [7, u128::MAX]);
    thawed.follow(9, Recovery::Restore);
    assert!(thawed.settings().namespaces.is_empty());
}
