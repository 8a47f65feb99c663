//! A running session learns of a higher cluster version.

use api::calls::{Call, Reply};
use api::rules::CLUSTER_VERSION_KNOWN;
use api::wire;

use super::rig::*;
use crate::machine::LinkId;
use crate::machine::steps::Input;

fn welcome(rig: &mut Rig, version: u32) {
    let welcome =
        wire::Welcome { cluster: "c".to_owned(), cluster_version: Some(version), ..Default::default() };
    assert!(matches!(rig.respond(Reply::Welcome(welcome)), Call::Hello(_)));
}

fn connected_at(version: u32) -> Rig {
    let mut rig = Rig::greeting(2);
    rig.ask_ready();
    rig.reopen();
    welcome(&mut rig, version);
    rig
}

#[test]
fn hello_is_repeated_until_the_cluster_is_current() {
    let mut rig = connected_at(0);
    welcome(rig.at(1_000), CLUSTER_VERSION_KNOWN - 1);
    rig.at(20_000).input(Input::Heard { link: LinkId(1) });
    assert!(rig.at(30_999).sent().is_empty());
    welcome(rig.at(31_000), CLUSTER_VERSION_KNOWN);
    assert_eq!(rig.machine.cluster_version(), CLUSTER_VERSION_KNOWN);
    rig.at(50_000).input(Input::Heard { link: LinkId(1) });
    assert!(rig.at(69_000).sent().is_empty());
}

#[test]
fn member_that_lags_does_not_lower_the_version() {
    let mut rig = connected_at(CLUSTER_VERSION_KNOWN);
    rig.lose(1);
    rig.at(250).reopen();
    welcome(&mut rig, 0);
    assert_eq!(rig.machine.cluster_version(), CLUSTER_VERSION_KNOWN);
}
