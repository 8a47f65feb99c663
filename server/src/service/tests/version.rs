//! A cluster at version 0, where the fake starts.

use api::wire::{ChangeNamespaces, ClaimAll, NamespaceChange, Revoke};

use super::*;

const REMEDY: &str = "`tenure members upgrade`";

#[test]
fn old_cluster_refuses_new_calls_and_names_the_remedy() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(claim("a", "h", 1)));
    let (namespace, names) = (grant.namespace.clone(), vec!["b".to_owned(), "c".to_owned()]);
    for call in [
        Call::Hello(Hello { version: api::VERSION, needs: Some(3), ..Hello::default() }),
        Call::Extend(Extend { value: Some("v".to_owned()), ..extend(&grant, 1) }),
        Call::Release(Release { cooldown_ms: Some(1), ..release(&grant, 1) }),
        Call::ClaimAll(ClaimAll { namespace, names, holder: "h".to_owned(), ..ClaimAll::default() }),
    ] {
        let problem = bench.problem(call);
        assert!(problem.code == Code::Version && problem.message.contains(REMEDY), "{problem}");
    }
    let plain = Release { cooldown_ms: Some(0), ..release(&grant, 1) };
    assert!(matches!(bench.call(Call::Release(plain)), Reply::Released(_)));
}

#[test]
fn old_cluster_keeps_a_cooldown_and_names_the_remedy() {
    let bench = Bench::new();
    let Grant { namespace, name, token, ttl_ms, .. } = bench.granted(Call::Claim(claim("a", "h", 1)));
    let change =
        NamespaceChange { namespace: namespace.clone(), cooldown_ms: Some(60_000), ..Default::default() };
    bench.call(Call::Namespaces(ChangeNamespaces { change: Some(change), deadline_ms: None }));
    bench.fake.pass(Ttl::from_millis(ttl_ms + 1));
    assert_eq!(bench.problem(Call::Claim(claim("a", "other", 2))).code, Code::Cooldown);
    let problem =
        bench.problem(Call::Revoke(Revoke { namespace, name, token, now: true, ..Revoke::default() }));
    assert!(problem.code == Code::Lost && problem.message.contains(REMEDY), "{problem}");
}
