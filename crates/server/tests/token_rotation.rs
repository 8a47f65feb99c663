//! What a rotation needs from a member: it shows a token's use, and keeps its waiters' places.

use std::io::{Read, Write};

use serde_json::{Value, json};
use support::guarded::Guarded;
use support::{call, until};

fn waiters(guarded: &Guarded) -> Vec<Value> {
    let queue = guarded.get(Some(&guarded.admin), "/v1/queue?name=a").json();
    queue["waiters"].as_array().unwrap().iter().map(|waiter| waiter["holder"].clone()).collect()
}

fn acquire(holder: &str) -> Value {
    json!({"name": "a", "holder": holder, "instance": "9", "seq": "1"})
}

fn waiters_return_with_a_new_token(lifetime: &Value, end: fn(&Guarded, &str)) {
    let guarded = Guarded::start();
    let claim = json!({"name": "a", "holder": "holder", "ttl_ms": 600_000});
    assert_eq!(guarded.post(Some(&guarded.admin), "/v1/claim", &claim).status, 200);
    let (id, old) = guarded.token("app", "operator", lifetime);
    let (mut session, mut renewed) = (guarded.session(&old), guarded.session(&guarded.admin));
    call(&mut session, 1, "acquire", acquire("session"));
    until("one waits", || waiters(&guarded).len() == 1);
    let body = acquire("http").to_string();
    let head = format!(
        "POST /v1/acquire HTTP/1.1\r\ncontent-type: application/json\r\ncontent-length: {}",
        body.len()
    );
    let mut request = guarded.begin_with(&old, &head);
    request.write_all(body.as_bytes()).unwrap();
    until("two wait", || waiters(&guarded).len() == 2);
    call(&mut renewed, 1, "acquire", acquire("last"));
    until("three wait", || waiters(&guarded).len() == 3);

    end(&guarded, &id);
    let mut response = String::new();
    request.read_to_string(&mut response).unwrap();
    assert!(response.contains("unauthenticated"), "{response}");
    while session.next()["id"] != 1 {}
    call(&mut renewed, 2, "acquire", acquire("http"));
    call(&mut renewed, 3, "acquire", acquire("session"));
    until("all wait again", || waiters(&guarded).len() == 3);
    assert_eq!(waiters(&guarded), ["session", "http", "last"]);
}

#[test]
fn waiter_keeps_its_place_when_its_token_is_revoked() {
    waiters_return_with_a_new_token(&json!({}), Guarded::revoke);
}

#[test]
fn token_of_a_silent_session_is_in_use() {
    let guarded = Guarded::start();
    let (id, token) = guarded.token("app", "reader", &json!({}));
    let listed = || {
        let list = guarded.get(Some(&guarded.admin), "/v1/tokens").json();
        list["tokens"].as_array().unwrap().iter().find(|it| it["id"] == id).unwrap().clone()
    };
    assert!(listed()["idle_ms"].is_null());
    let session = guarded.session(&token);
    assert_eq!((&listed()["open"], &listed()["idle_ms"]), (&json!(1), &json!(0)));
    drop(session);
    until("it is idle", || listed()["idle_ms"].as_u64() > Some(0));
    assert_eq!(listed()["open"], 0);
}

mod slow {
    use super::*;

    #[test]
    fn waiter_keeps_its_place_when_its_token_expires() {
        waiters_return_with_a_new_token(&json!({"valid_for_ms": 8_000}), |_, _| {});
    }
}
