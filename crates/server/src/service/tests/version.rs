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

#[test]
fn namespace_limits_the_cooldown_of_a_release_after_the_upgrade() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(claim("a", "h", 1)));
    let change = |from_defaults, release_cooldown_ms_max| {
        let namespace = grant.namespace.clone();
        let change =
            NamespaceChange { namespace, from_defaults, release_cooldown_ms_max, ..Default::default() };
        Call::Namespaces(ChangeNamespaces { change: Some(change), deadline_ms: None })
    };
    let limit = || {
        let get = Get { namespace: grant.namespace.clone(), name: "a".to_owned(), stale: false };
        let Reply::Lease(lease) = bench.call(Call::Get(get)) else { panic!("expected a lease") };
        lease.release_cooldown_ms_max
    };
    let problem = bench.problem(change(false, Some(30_000)));
    assert!(problem.code == Code::Version && problem.message.contains(REMEDY), "{problem}");

    bench.fake.upgrade();
    bench.call(change(false, Some(30_000)));
    let Reply::Namespaces(listed) = bench.call(change(false, None)) else { panic!("expected a list") };
    assert_eq!((listed.namespaces[0].release_cooldown_ms_max, limit()), (Some(30_000), Some(30_000)));
    let long = Call::Release(Release { cooldown_ms: Some(30_001), ..release(&grant, 1) });
    let problem = bench.problem(long.clone());
    assert_eq!((problem.code, problem.field.as_deref()), (Code::BadTtl, Some("cooldown_ms")));

    bench.call(change(true, None));
    assert_eq!(limit(), None);
    assert!(matches!(bench.call(long), Reply::Released(_)));
}
