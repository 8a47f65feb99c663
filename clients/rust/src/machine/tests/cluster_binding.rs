//! A session stays with one cluster, or with a recovered cluster that continues it.
// promise:one-believer

use api::calls::Call;

use super::rig::*;
use crate::Unavailable;
use crate::machine::steps::Effect;
use crate::machine::{ForeignEndpoint, LinkId};

/// A session of cluster A with a waiting acquire. It has lost its connection, and the next one has
/// just opened.
fn moved(endpoints: usize) -> Rig {
    let mut rig = Rig::belonging(endpoints, "A");
    rig.opens();
    rig.ask(acquire(None), 62_000);
    let (link, _, _) = rig.sent_one();
    rig.lose(link);
    rig.at(250).reopen();
    rig
}

fn is_acquire(call: &Call) -> bool {
    matches!(call, Call::Acquire(_))
}

#[test]
fn only_hello_is_sent_before_the_welcome() {
    let mut rig = moved(2);
    let sent = rig.sent();
    assert!(matches!(&sent[..], [(2, _, Call::Hello(_))]), "{sent:?}");
}

#[test]
fn calls_continue_on_a_member_of_the_same_cluster() {
    let mut rig = moved(2);
    rig.welcome("A", &[]);
    let (link, _, call) = rig.sent_one();
    assert!(link == 2 && is_acquire(&call));
    assert_eq!(rig.machine.take_foreign(), None);
}

#[test]
fn foreign_member_is_reported_once_and_not_used() {
    let mut rig = moved(3);
    rig.welcome("B", &[]);
    assert!(rig.saw(&Effect::Close { link: LinkId(2) }) && rig.sent().is_empty());
    let (endpoint, cluster, own) = ("m1:7400".to_owned(), "B".to_owned(), "A".to_owned());
    assert_eq!(rig.machine.take_foreign(), Some(ForeignEndpoint { endpoint, cluster, own }));
    // The third endpoint works. Later, the session tries the foreign one again.
    rig.at(300).reopen();
    rig.welcome("A", &[]);
    assert!(is_acquire(&rig.sent_one().2));
    rig.lose(3);
    let mut now = 300;
    while rig.machine.link().is_none() {
        now += 250;
        rig.at(now);
        for (link, endpoint) in rig.opens() {
            rig.input(crate::machine::steps::Input::Opened { link });
            rig.welcome(if endpoint == 1 { "B" } else { "A" }, &[]);
        }
        assert!(now < 60_000, "the session must reconnect to its own cluster");
    }
    assert_eq!(rig.machine.take_foreign(), None);
}

#[test]
fn unavailable_error_names_both_clusters() {
    let mut rig = Rig::belonging(1, "A");
    rig.opens();
    rig.lose(1);
    let op = rig.ask(claim(12_000), 1_000);
    rig.at(250).reopen();
    rig.welcome("B", &[]);
    rig.at(1_000);
    let Unavailable::Unreachable(tries) = rig.unavailable(op) else { panic!("{}", rig.failure(op)) };
    assert!(tries[0].cause.contains("cluster A") && tries[0].cause.contains("cluster B"), "{tries:?}");
}

#[test]
fn session_moves_permanently_to_a_recovered_cluster() {
    let mut rig = moved(2);
    rig.welcome("B", &["0", "A"]);
    assert!(is_acquire(&rig.sent_one().2));
    assert_eq!(rig.machine.cluster(), Some("B"));
    rig.lose(2);
    rig.at(500).reopen();
    rig.welcome("A", &[]);
    assert!(rig.sent().is_empty(), "the session must not return to the old cluster");
}

#[test]
fn missing_welcome_causes_a_failover() {
    let mut rig = moved(2);
    rig.sent();
    assert!(!rig.at(2_249).saw(&Effect::Close { link: LinkId(2) }));
    assert!(rig.at(2_250).saw(&Effect::Close { link: LinkId(2) }));
    rig.at(3_000).reopen();
    rig.welcome("A", &[]);
    assert!(is_acquire(&rig.sent_one().2));
}

#[test]
fn explicit_binding_applies_to_the_first_connection() {
    let mut rig = Rig::greeting(1);
    rig.machine.belong_to("A");
    rig.ask(claim(12_000), 5_000);
    rig.reopen();
    rig.welcome("B", &[]);
    assert!(rig.sent().is_empty() && rig.machine.take_foreign().is_some());
}
