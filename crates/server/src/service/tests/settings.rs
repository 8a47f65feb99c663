//! Changes of the settings, which take several requests to the replica.

use api::wire::{ChangeNamespaces, NamespaceChange};
use lease::{Outcome, Refusal};

use super::*;

fn change(cooldown_ms: u64) -> Call {
    let namespace = "jobs".to_owned();
    let change = NamespaceChange { namespace, cooldown_ms: Some(cooldown_ms), ..Default::default() };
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
    assert!(is_changed(bench.call(change(60_000))));
}

#[tokio::test(start_paused = true)]
async fn change_completes_after_its_caller_has_timed_out() {
    let bench = Bench::new();
    bench.fake.fall_silent();
    assert!(matches!(bench.service.execute(&Caller::anyone(), change(60_000)).await, Reply::Error(_)));
    bench.fake.resume();
    assert!(is_changed(bench.call(Call::Namespaces(ChangeNamespaces::default()))));
}

#[tokio::test]
async fn pipelined_changes_finish_in_order_with_the_replicas_replies() {
    let bench = Bench::new();
    let (sender, receiver) = mpsc::channel();
    let cooldowns = [10_000, 20_000, 30_000];
    bench.fake.fall_silent();
    for cooldown_ms in cooldowns {
        bench.service.submit(&Caller::anyone(), change(cooldown_ms), sender.clone());
    }
    bench.fake.resume();
    for cooldown_ms in cooldowns {
        let reply = receiver.try_recv().expect("no step waits for the runtime").reply(&mut || 0);
        let Reply::Namespaces(list) = reply else { panic!("{reply:?}") };
        assert!(list.namespaces.iter().any(|it| it.cooldown_ms == cooldown_ms), "{list:?}");
    }
}
