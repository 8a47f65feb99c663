//! The limit on the cooldown of a release.

use api::wire::{ChangeNamespaces, NamespaceChange};

use super::*;

#[test]
fn namespace_limits_the_cooldown_of_a_release() {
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
