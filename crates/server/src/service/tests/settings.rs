//! Changes of the settings, which take several requests to the replica.

use api::wire::{ChangeNamespaces, NamespaceChange};
use lease::{Outcome, Refusal};

use super::*;

fn change() -> Call {
    let namespace = "jobs".to_owned();
    let change = NamespaceChange { namespace, cooldown_ms: Some(60_000), ..Default::default() };
    Call::Namespaces(ChangeNamespaces { change: Some(change), deadline_ms: None })
}

fn is_changed(reply: Reply) -> bool {
    matches!(reply, Reply::Namespaces(list) if list.namespaces.iter().any(|it| it.namespace == "jobs"))
}

#[test]
fn conflicting_change_is_repeated() {
    let bench = Bench::new();
    let outcome = Outcome::Refused(Refusal::Version { current: 2 });
    bench.fake.answer_next(Answer::Decided { outcome, at: Reading::default() });
    assert!(is_changed(bench.call(change())));
}

#[tokio::test(start_paused = true)]
async fn change_completes_after_its_caller_has_timed_out() {
    let bench = Bench::new();
    bench.fake.fall_silent();
    assert!(matches!(bench.service.execute(&Caller::anyone(), change()).await, Reply::Error(_)));
    bench.fake.resume();
    // The paused clock advances only when all tasks are idle.
    tokio::time::sleep(RESPONSE_SLACK).await;
    assert!(is_changed(bench.call(Call::Namespaces(ChangeNamespaces::default()))));
}
