//! Long searches leave the table's lock, and find the same leases as short ones.
// promise:overload

use std::sync::{Arc, Barrier, mpsc};
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{Code, Count, List};
use auth::identity::Caller;
use lease::batches::Command;
use lease::{Claim, Holder, Instance, Key, Name, Namespace, Seq, TTL_DEFAULT};
use replica::Proposal;

use crate::service::fake::Fake;
use crate::service::{Backend, CallResult, Responder, Service};

/// Sends the reply, and whether the scan thread has made it.
struct Origin(mpsc::Sender<(Reply, bool)>);

impl Responder for Origin {
    fn respond(self, result: CallResult) {
        let is_scanned = std::thread::current().name() == Some("scans");
        self.0.send((result.reply(&mut || 0), is_scanned)).unwrap();
    }
}

fn store(fake: &Fake, [namespace, name, holder]: [&str; 3]) {
    let key = Key { namespace: Namespace::parse(namespace).unwrap(), name: Name::parse(name).unwrap() };
    let (holder, instance) = (Holder::parse(holder).unwrap(), Instance(1));
    let command = Command::Claim(Claim {
        key,
        holder,
        instance,
        seq: Seq(1),
        ttl: TTL_DEFAULT,
        value: None,
        options: lease::GrantOptions::default(),
    });
    let reply = Box::new(drop);
    fake.propose(Proposal::new(command, TTL_DEFAULT, reply));
}

fn start(service: &Service, call: Call) -> impl FnOnce() -> (Reply, bool) + use<> {
    let (sender, replies) = mpsc::channel();
    service.submit(&Caller::anyone(), call, Origin(sender));
    move || replies.recv_timeout(Duration::from_secs(60)).unwrap()
}

/// The names of all pages, the count, and whether the first page and the count were scans.
fn search(service: &Service, filter: [Option<&str>; 3], limit: u64) -> (Vec<String>, u64, [bool; 2]) {
    let [namespace, prefix, holder] = filter.map(|text| text.map(str::to_owned));
    let count =
        Count { namespace: namespace.clone(), prefix: prefix.clone(), holder: holder.clone(), stale: false };
    let (Reply::Counted(counted), is_count_scanned) = start(service, Call::Count(count))() else {
        panic!("no count")
    };
    let mut list = List { namespace, prefix, holder, limit: Some(limit), ..List::default() };
    let (mut names, mut is_list_scanned) = (Vec::new(), None);
    loop {
        let (Reply::Page(page), is_scanned) = start(service, Call::List(list.clone()))() else {
            panic!("no page")
        };
        let is_list_scanned = *is_list_scanned.get_or_insert(is_scanned);
        names.extend(page.leases.into_iter().map(|lease| lease.name));
        list.after = page.next;
        if list.after.is_none() {
            return (names, counted.held, [is_list_scanned, is_count_scanned]);
        }
    }
}

#[test]
fn long_search_runs_on_the_scan_thread() {
    let fake = Arc::new(Fake::new());
    let service = Service::new(Arc::clone(&fake) as _, 7, 1);
    for name in ["z/2", "z/1", "z/3"] {
        store(&fake, ["n", name, "wanted"]);
    }
    store(&fake, ["o", "a", "wanted"]);
    let (filter, names) =
        ([Some("n"), None, Some("wanted")], ["z/1", "z/2", "z/3"].map(String::from).to_vec());
    assert_eq!(search(&service, filter, 2), (names.clone(), 3, [false; 2]));
    for index in 0..20_000 {
        store(&fake, ["n", &format!("l/{index}"), "other"]);
    }
    assert_eq!(search(&service, filter, 2), (names.clone(), 3, [true; 2]));
    assert_eq!(search(&service, [None, Some("z/"), None], 2), (names, 3, [false; 2]));

    // A scan shows the revision of its read, and only a limited number of scans wait.
    let pause = Arc::new(Barrier::new(2));
    let paused = Arc::clone(&pause);
    service.scans.queue().submit(move |_| {
        paused.wait();
        paused.wait();
    });
    pause.wait();
    let count =
        || start(&service, Call::Count(Count { holder: Some("wanted".to_owned()), ..Count::default() }));
    let first = count();
    store(&fake, ["n", "late", "wanted"]);
    for _ in 0..super::SCANS_MAX {
        service.scans.queue().submit(drop);
    }
    assert!(matches!(count()().0, Reply::Error(problem) if problem.code == Code::Overloaded));
    pause.wait();
    assert!(matches!(first().0, Reply::Counted(counted) if counted.held == 4));
}
