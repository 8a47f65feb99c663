//! The capacity of the structures behind sessions: permits, the registry, outboxes, and a real
//! replica's waits and queue. The sessions have no sockets, so no limit on open files applies.

use std::task::Waker;

use api::calls::Reply;
use auth::identity::Caller;
use member::config::{Config, Flags};
use member::connection_limit::ConcurrencyLimit;
use member::store::Store;
use serde_json::{Value, json};
use support::until;

use super::outbox::Outbox;
use super::*;
use crate::service::Service;

const SESSIONS: usize = 200_000;

fn begin(service: &Arc<Service>, caller: &Arc<Caller>, outbox: &Arc<Outbox>, call: &str) {
    let frame = serde_json::from_str(&format!(r#"{{"id":1,"call":{call}}}"#)).unwrap();
    let refusal = call::begin(service, caller, outbox, frame, Instant::now(), &mut None);
    assert!(refusal.is_none(), "{refusal:?}");
}

/// Waits for the next reply, which must not be an error.
fn reply(outbox: &Outbox) -> Reply {
    let mut result = None;
    until("a reply arrives", || {
        result = outbox.pop();
        result.is_some()
    });
    let reply = result.unwrap().1.reply(&mut rand::random);
    assert!(!matches!(reply, Reply::Error(_)), "{reply:?}");
    reply
}

mod slow {
    use super::*;

    #[test]
    fn member_holds_200_000_waiting_sessions() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("tenure.toml");
        std::fs::write(&file, format!("data = 'data'\nlimits.connections = {SESSIONS}")).unwrap();
        let config = Config::load(&Flags { dev: true, config: Some(file), ..Flags::default() }).unwrap();
        let (store, _) = Store::open(&config, None).unwrap();
        let identity = store.replica.identity();
        let service =
            Arc::new(Service::new(Arc::new(store.replica.handle()), identity.cluster, identity.member));
        until("the member serves", || service.status().serving);
        let caller = Caller::anyone();
        let ask = |call: Value| {
            let outbox = Outbox::new();
            begin(&service, &caller, &outbox, &call.to_string());
            serde_json::to_value(reply(&outbox)).unwrap()
        };
        let [token, other_token] = ["a", "b"].map(|name| {
        let claim = json!({
            "name": name, "holder": "h", "instance": "1", "seq": "1", "ttl_ms": 3_600_000, "deadline_ms": 60_000
        });
        ask(json!({"claim": claim}))["granted"]["token"].clone()
    });

        // Even sessions wait for one lease, and odd ones queue for the other.
        let (gate, registry) = (ConcurrencyLimit::new(config.connections), Arc::new(Registry::default()));
        let mut sessions = Vec::new();
        for number in 0..SESSIONS {
            let outbox = Outbox::new();
            let guard = registry.join(Arc::clone(&outbox) as _, &caller);
            let call = if number.is_multiple_of(2) {
                r#"{"wait":{"name":"a"}}"#.to_owned()
            } else {
                format!(r#"{{"acquire":{{"name":"b","holder":"h{number}"}}}}"#)
            };
            begin(&service, &caller, &outbox, &call);
            sessions.push((outbox, guard, gate.enter().unwrap()));
            if number.is_multiple_of(2_000) {
                // A round trip through the driver keeps its inbox short.
                ask(json!({"extend": {"name": "a", "token": token, "instance": "1", "deadline_ms": 60_000}}));
            }
        }
        assert_eq!((registry.count(), gate.inside()), (SESSIONS, SESSIONS));
        assert!(gate.enter().is_none());
        let half = SESSIONS as u64 / 2;
        until("the replica has all waiters", || {
            let status = service.status();
            (status.waits, status.in_line) == (half, half)
        });
        assert!(sessions.iter().all(|(outbox, ..)| outbox.pop().is_none()), "no call was rejected");

        ask(json!({"release": {"name": "a", "token": token, "instance": "1", "deadline_ms": 60_000}}));
        for (outbox, ..) in sessions.iter().step_by(2) {
            reply(outbox);
        }
        ask(json!({"release": {"name": "b", "token": other_token, "instance": "1", "deadline_ms": 60_000}}));
        assert!(matches!(reply(&sessions[1].0), Reply::Granted(_)), "the first in the queue is served");

        let going = GoAway::Graceful("the test ends".into());
        registry.drain(&going, going.clone());
        for (outbox, _guard, _permit) in sessions {
            assert!(outbox.register(Waker::noop()).is_some());
            for (_, waiting) in outbox.cancel_all() {
                waiting.leave();
            }
        }
        assert_eq!((registry.count(), gate.inside()), (0, 0));
        // The driver has survived the departures.
        ask(json!({"claim": {"name": "c", "holder": "h", "deadline_ms": 60_000}}));
        store.replica.stop();
    }
}
