use lease::{Key, Name, Namespace, Revision};

use super::*;
use crate::clock::Mono;
use crate::events::{WatchError, WatchTarget};
use crate::response::{Unavailable, WaitOutcome};

struct StoppedClock;

impl Clock for StoppedClock {
    fn now(&self) -> Mono {
        Mono(0)
    }
}

#[test]
fn wait_over_the_limit_is_rejected() {
    let shared = Shared::new(Arc::new(StoppedClock), Table::new(0), Window::default());
    shared.state().waits.set_capacity(2);
    let notifications = Arc::new(Mutex::new(Vec::new()));
    let wait = || {
        let key = Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse("a").unwrap() };
        let notifications = Arc::clone(&notifications);
        let reply = move |waited| notifications.lock().unwrap().push(waited);
        shared.wait(key, Some(Revision(9)), Box::new(reply))
    };
    let first = wait();
    wait();
    assert!(notifications.lock().unwrap().is_empty());
    wait();
    let no = WaitOutcome::Unavailable(Unavailable::Overloaded { retry_after: RETRY_AFTER });
    assert_eq!(*notifications.lock().unwrap(), [no]);
    assert_eq!(shared.status().waits, 2);
    // There is room again.
    assert!(shared.cancel(first));
    wait();
    assert_eq!((shared.status().waits, notifications.lock().unwrap().len()), (2, 1));
}

#[test]
fn delayed_extends_do_not_fill_a_small_inbox() {
    let shared = Shared::new(Arc::new(StoppedClock), Table::new(0), Window::default()).with_capacity(8);
    let is_held_back = || {
        let ttl = lease::TTL_DEFAULT;
        let extend = crate::Proposal::new(
            Command::Extend { token: lease::Token::from_u64(1), ttl },
            ttl,
            Box::new(drop),
        );
        shared.submit([crate::Proposal { patience: Some(crate::Patience::new(ttl)), ..extend }]);
        shared.inbox().held_back_until().is_some()
    };
    assert_eq!([is_held_back(), is_held_back(), is_held_back()], [true, true, false]);
}

#[test]
fn watch_over_the_limit_is_rejected() {
    let shared = Shared::new(Arc::new(StoppedClock), Table::new(0), Window::default());
    shared.state().events.set_capacity(2);
    let notifications = Arc::new(Mutex::new(Vec::new()));
    let watch = || {
        let notifications = Arc::clone(&notifications);
        let watched = WatchTarget::Prefix(Namespace::parse("n").unwrap(), String::new());
        let reply = move |begun| notifications.lock().unwrap().push(begun);
        shared.watch(watched, None, Arc::new(|| {}), Box::new(reply))
    };
    let first = watch();
    watch();
    assert!(notifications.lock().unwrap().is_empty());
    watch();
    let no = WatchError::Unavailable(Unavailable::Overloaded { retry_after: RETRY_AFTER });
    assert_eq!(*notifications.lock().unwrap(), [Err(no)]);
    // There is room again.
    shared.unwatch(first);
    watch();
    assert_eq!(notifications.lock().unwrap().len(), 1);
}
