//! The work that a call does for names outside ASCII. It is counted in allocations, because each
//! search for a spelling needs some, and a count does not depend on the machine's load.
// promise:overload

use std::sync::{Arc, mpsc};

use api::calls::{Call, Reply};
use api::wire::{Acquire, Claim, ClaimAll, Code, Count, Get, List, Wait};
use lease::batches::Command;
use lease::{Holder, Instance, Key, Name, Namespace, Seq, TTL_DEFAULT};
use replica::Proposal;

use crate::identity::Caller;
use crate::service::fake::Fake;
use crate::service::{Backend, Service};

const ASCII: &str = "jobs/backup/database";
const OTHERS: [&str; 4] = [
    "tâches/sauvegarde/données-été",
    "작업/백업/데이터베이스",
    "công-việc/sao-lưu/dữ-liệu",
    "ジョブ/バックアップ/データベース",
];

/// Stores a grant with this name and holder as they are spelt, like an old member.
fn store(backend: &dyn Backend, text: &str) {
    let key = Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(text).unwrap() };
    let (holder, instance) = (Holder::parse(text).unwrap(), Instance(1));
    let claim = lease::Claim { key, holder, instance, seq: Seq(1), ttl: TTL_DEFAULT, value: None };
    backend.propose(Proposal::new(Command::Claim(claim), lease::DEADLINE_DEFAULT, Box::new(drop)));
}

/// A service that has caught up, with these grants.
fn service(stored: &[String]) -> Arc<Service> {
    let fake = Arc::new(Fake::new());
    fake.propose(Proposal::new(
        Command::Initialize { cluster_version: lease::LOCKS_SINCE },
        lease::DEADLINE_DEFAULT,
        Box::new(drop),
    ));
    for text in stored {
        store(&*fake, text);
    }
    let service = Arc::new(Service::new(fake, 7, 1));
    service.run_upkeep(&service.status());
    service
}

/// The allocations of each kind of call, with `text` as its namespace, name and holder.
fn allocations(service: &Arc<Service>, text: &str) -> Vec<(&'static str, u64)> {
    let (namespace, name, holder) = (|| text.to_owned(), || text.to_owned(), || text.to_owned());
    let (caller, (sender, results)) = (Caller::anyone(), mpsc::channel());
    let submit = |call| service.submit(&caller, call, sender.clone());
    let acquire = |name: String, slots| {
        let acquire = Acquire { namespace: namespace(), name, holder: holder(), slots, ..Acquire::default() };
        drop(service.acquire(&caller, acquire, sender.clone()).unwrap());
    };
    let claim = || Claim { namespace: namespace(), name: name(), holder: holder(), ..Claim::default() };
    let several = || {
        let names = (0..16).map(|index| format!("{text}-{index}")).collect();
        ClaimAll { namespace: namespace(), names, holder: holder(), ..ClaimAll::default() }
    };
    let filter = || (Some(namespace()), Some(name()), Some(holder()));
    let calls: [(&str, &dyn Fn()); 10] = [
        ("wait", &|| {
            let wait = Wait { namespace: namespace(), name: name(), ..Wait::default() };
            drop(service.wait(&caller, &wait, sender.clone()).unwrap());
        }),
        ("claim", &|| submit(Call::Claim(claim()))),
        ("get", &|| submit(Call::Get(Get { namespace: namespace(), name: name(), stale: false }))),
        ("list", &|| {
            let (namespace, prefix, holder) = filter();
            submit(Call::List(List { namespace, prefix, holder, ..List::default() }));
        }),
        ("count", &|| {
            let (namespace, prefix, holder) = filter();
            submit(Call::Count(Count { namespace, prefix, holder, ..Count::default() }));
        }),
        ("history", &|| {
            submit(Call::History(api::wire::History {
                namespace: namespace(),
                name: Some(name()),
                limit: None,
            }));
        }),
        ("watch", &|| {
            let watch = api::wire::Watch {
                namespace: namespace(),
                prefix: Some(name()),
                ..api::wire::Watch::default()
            };
            drop(service.watch(&caller, &watch, Arc::new(|| {}), sender.clone()).unwrap());
        }),
        ("claim of several", &|| submit(Call::ClaimAll(several()))),
        ("acquire", &|| acquire(format!("{text}-queue"), None)),
        ("acquire of a slot", &|| acquire(name(), Some(1_000))),
    ];
    let counted = calls.map(|(kind, call)| {
        let count = allocation_counter::measure(|| {
            call();
            let reply = results.try_recv().unwrap().reply(&mut || 0);
            assert!(!matches!(reply, Reply::Error(_) | Reply::Blocked(_)), "{kind}: {reply:?}");
        });
        (kind, count.count_total)
    });
    counted.into()
}

#[test]
fn any_name_costs_at_most_twice_an_ascii_name() {
    let legacy: Vec<_> = (0..1_000).map(|index| format!("bu\u{308}ro/{index}")).collect();
    let mut dearer = Vec::new();
    for stored in [&[], &legacy[..]] {
        let ascii = allocations(&service(stored), ASCII);
        for text in OTHERS {
            for ((kind, count), (_, usual)) in allocations(&service(stored), text).into_iter().zip(&ascii) {
                if count > 2 * usual {
                    dearer.push(format!("{kind} of {text}: {count}, for ASCII {usual}"));
                }
            }
        }
    }
    assert_eq!(dearer, [""; 0]);
}

#[test]
fn oversized_name_is_rejected_before_it_is_normalized() {
    let (service, (sender, results)) = (service(&[]), mpsc::channel());
    let name = "a\u{308}".repeat(300_000);
    let call = Call::Get(Get { namespace: "n".to_owned(), name, stale: false });
    let counted = allocation_counter::measure(|| service.submit(&Caller::anyone(), call, sender));
    assert!(counted.bytes_total < 10_000, "{counted:?}");
    let reply = results.try_recv().unwrap().reply(&mut || 0);
    assert!(matches!(reply, Reply::Error(problem) if problem.code == Code::BadName));
}

/// The index makes names cheap, and must not miss a key that is stored after it was built.
#[test]
fn key_that_an_old_member_stores_later_is_found() {
    for (stored, composed) in [("bu\u{308}ro", "b\u{fc}ro"), ("Vi\u{ea}\u{323}t", "Vi\u{1ec7}t")] {
        let (service, caller, (sender, results)) = (service(&[]), Caller::anyone(), mpsc::channel());
        let (namespace, name, holder) = (|| "n".to_owned(), || composed.to_owned(), || "new".to_owned());
        store(&*service.backend, stored);
        let claim = Claim { namespace: namespace(), name: name(), holder: holder(), ..Claim::default() };
        service.submit(&caller, Call::Claim(claim), sender.clone());
        let reply = results.try_recv().unwrap().reply(&mut || 0);
        assert!(matches!(reply, Reply::Error(problem) if problem.code == Code::Held), "{stored}");

        store(&*service.backend, &format!("{stored}/999"));
        let pool = |slots| Acquire {
            namespace: namespace(),
            name: name(),
            holder: holder(),
            slots,
            ..Acquire::default()
        };
        let _waiting = service.acquire(&caller, pool(Some(1_000)), sender.clone()).unwrap();
        assert!(results.try_recv().is_err(), "{stored}: the last slot is held");
        let _granted = service.acquire(&caller, pool(Some(999)), sender).unwrap();
        assert!(matches!(results.try_recv().unwrap().reply(&mut || 0), Reply::Granted(_)));
    }
}
