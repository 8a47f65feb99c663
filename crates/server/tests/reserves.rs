//! The reserve of connections, in each protocol.
// promise:overload

use serde_json::{Value, json};
use support::etcd::{Gateway, code};
use support::guarded::Guarded;
use support::juju::{Juju, MODEL, model_path};
use support::{Session, call, http, until};

const CONFIG: &str = "[limits]\nconnections = 21\n[etcd]\nlisten = '127.0.0.1:0'\n\
                      [juju]\nenabled = true\nagent_ratelimit_max = 0\n";

fn with_small_default() -> Guarded {
    Guarded::start_changed(CONFIG, |config| config.has_connections_set = false)
}

#[test]
fn one_app_may_use_all_of_a_configured_limit() {
    let member = Guarded::start_with(CONFIG);
    let [large, small] =
        ["large", "small"].map(|name| member.token(name, "app-admin", &json!({"namespace": "default"})).1);
    until("other connections close", || member.server().connections() == 0);
    let _sessions: Vec<_> = (0..21).map(|_| member.session(&large)).collect();
    assert_eq!(member.get(Some(&small), "/v1/count").problem().1, "overloaded", "the limit is hard");
}

#[test]
fn leaked_connections_leave_a_reserve() {
    let member = with_small_default();
    let address = member.server().address();
    let gateway = Gateway::of(member.server());
    let model = json!({"namespace": format!("application-leadership:{MODEL}")});
    let [faulty, billing] = ["faulty", "billing"].map(|name| member.token(name, "app-admin", &model).1);
    let unit = member.token("faulty/0", "unit", &model).1;
    let settle = |count| until("other connections close", || member.server().connections() == count);
    let log_in = || {
        let mut juju = Juju::open_at(address, &model_path(MODEL));
        (juju.try_login("unit-faulty-0", &unit)["error"].is_null(), juju)
    };
    settle(0);
    let leak = |_| (member.session(&faulty), gateway.with_token(&faulty).watch("k"), log_in());
    let leaked: Vec<_> = (0..7).map(leak).collect();

    let request =
        format!("GET /v1/count HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {faulty}\r\n\r\n");
    let refused = http(address, &request);
    assert_eq!(refused.problem().1, "overloaded");
    assert!(refused.problem().2.contains("21 connections") && refused.head.contains("connection: close"));
    settle(21);
    assert_eq!(code(&gateway.with_token(&faulty).range("k")), 14);
    settle(21);
    let (is_logged_in, juju) = log_in();
    assert!(!is_logged_in && juju.rest().1.is_some());
    settle(21);

    let _reserve = (member.session(&billing), gateway.with_token(&billing).watch("k"));
    assert_eq!(member.get(Some(&billing), "/v1/count").problem().1, "overloaded", "the reserve is full");
    drop(leaked);
    settle(2);
    assert!(log_in().0);
}

/// Claims a lease, and takes all connections. Returns the bearer token, the grant and the sessions.
fn hold_and_fill(member: &Guarded) -> (String, Value, Vec<Session>) {
    let token = member.token("billing", "app", &json!({"namespace": "default"})).1;
    let granted = member.claim(&token, "default", "billing", "a");
    let grant = json!({"name": "billing", "token": granted.json()["token"], "instance": "7"});
    until("other connections close", || member.server().connections() == 0);
    let sessions = (0..21).map(|_| member.session(&token)).collect();
    (token, grant, sessions)
}

#[test]
fn holder_extends_and_releases_beyond_the_limits() {
    for member in [Guarded::start_with(CONFIG), with_small_default()] {
        let (token, grant, _sessions) = hold_and_fill(&member);

        let hello =
            format!("GET /v1/hello HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n\r\n");
        let welcome = http(member.server().address(), &hello);
        assert!(welcome.status == 200 && welcome.head.contains("connection: close"), "{welcome:?}");
        assert_eq!(member.post(None, "/v1/extend", &grant).status, 401);
        assert_eq!(member.post(Some(&token), "/v1/extend", &grant).status, 200);
        assert_eq!(member.post(Some(&token), "/v1/release", &grant).status, 200);
        assert_eq!(member.claim(&token, "default", "billing", "b").problem().1, "overloaded");
    }
}

#[test]
fn holder_gets_a_short_session_beyond_the_limits() {
    for member in [Guarded::start_with(CONFIG), with_small_default()] {
        let (token, grant, _sessions) = hold_and_fill(&member);

        // The refused call comes first, as when a client repeats its watch on a new connection.
        let mut session = member.session(&token);
        call(&mut session, 1, "claim", json!({"name": "billing", "holder": "b"}));
        call(&mut session, 2, "hello", json!({"version": 1, "agent": "test"}));
        call(&mut session, 3, "extend", grant.clone());
        call(&mut session, 4, "release", grant);
        let (frames, close_code) = session.rest();
        let reply = |id: u64| &frames.iter().find(|frame| frame["id"] == id).unwrap()["reply"];
        let error = &reply(1)["error"];
        assert_eq!(error["code"], "overloaded");
        assert!(error["message"].as_str().unwrap().contains("21 connections"), "{error}");
        for (id, kind) in [(2, "welcome"), (3, "granted"), (4, "released")] {
            assert!(reply(id)[kind].is_object(), "{frames:?}");
        }
        assert!(frames.iter().any(|frame| frame["push"]["going"].is_object()), "{frames:?}");
        assert_eq!(close_code, Some(1001));
    }
}

#[test]
fn operator_is_served_despite_its_own_leak() {
    let member = with_small_default();
    let _leaked: Vec<_> = (0..21).map(|_| member.session(&member.admin)).collect();
    assert_eq!(member.get(Some(&member.admin), "/v1/tokens").status, 200);
}

#[test]
fn reported_limit_excludes_the_reserve_above_it() {
    let member = with_small_default();
    assert!(member.get(Some(&member.admin), "/metrics").text.contains("\ntenure_connections_limit 21\n"));
}
