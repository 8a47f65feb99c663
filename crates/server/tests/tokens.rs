//! Client tokens: creation, listing, quotas, revocation and failed authentication.
// promise:access-control

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use auth::identity::Secret;
use member::config::{Config, Flags};
use serde_json::{Value, json};
use server::Server;
use support::guarded::Guarded;
use support::{answer, until};

#[test]
fn authentication_error_is_uniform_and_its_cause_is_audited() {
    let guarded = Guarded::start();
    let reader = json!({});
    let (revoked, of_revoked) = guarded.token("a", "reader", &reader);
    let (_, of_expired) = guarded.token("b", "reader", &json!({"valid_for_ms": 1}));
    guarded.revoke(&revoked);
    let stranger = Secret::draw().reveal();
    let mistyped = format!("{}0", &guarded.admin[..guarded.admin.len() - 1]);
    let mistyped =
        if mistyped == guarded.admin { format!("{}1", &mistyped[..mistyped.len() - 1]) } else { mistyped };
    let is_refused = |token: &str| guarded.get(Some(token), "/v1/leases").status == 401;
    until("the revoked token is rejected", || is_refused(&of_revoked));
    until("the expired token is rejected", || is_refused(&of_expired));
    let told: Vec<(u16, String)> =
        [None, Some("x"), Some(&mistyped), Some(&stranger), Some(&of_revoked), Some(&of_expired)]
            .into_iter()
            .map(|token: Option<&str>| guarded.get(token, "/v1/leases"))
            .map(|answer| {
                assert!(answer.head.contains("www-authenticate: bearer"), "{answer:?}");
                (answer.status, answer.text)
            })
            .collect();
    assert_eq!(told[0].0, 401, "{told:?}");
    assert!(told[0].1.contains("\"unauthenticated\""), "{told:?}");
    assert!(told.iter().all(|one| *one == told[0]), "{told:?}");
    // Repeat until the entry appears, because failures from one address are sampled.
    for (token, cause) in [
        (None, "neither a token nor a certificate"),
        (Some("x"), "not a token"),
        (Some(&*mistyped), "cut or mistyped"),
        (Some(&stranger), "there is no token"),
        (Some(&of_revoked), "was revoked"),
        (Some(&of_expired), "has expired"),
    ] {
        until(cause, || {
            assert_ne!(guarded.get(token, "/v1/leases").status, 200);
            let is_it = |line: &Value| line["why"].as_str().is_some_and(|why| why.contains(cause));
            guarded.audit().iter().any(|line| line["outcome"] == "unauthenticated" && is_it(line))
        });
    }
    let log = fs::read_to_string(guarded.folder.path().join("audit.jsonl")).unwrap();
    for secret in [&guarded.admin, &stranger, &of_revoked, &of_expired] {
        let middle = secret.split('-').nth(3).unwrap();
        assert!(!log.contains(middle), "no secret is in the audit log");
    }
    // The public paths need no token.
    assert_eq!(guarded.get(None, "/healthz").status, 200);
    assert_eq!(guarded.get(None, "/v1/openapi.json").status, 200);
}

#[test]
fn readiness_is_public_and_its_details_are_not() {
    let guarded = Guarded::start();
    // An expired token in a probe must not take the member out of service.
    for token in [None, Some("x"), Some(&*Secret::draw().reveal())] {
        let ready = guarded.get(token, "/readyz");
        assert_eq!((ready.status, ready.json()), (200, json!({"ready": true})));
    }
    let known = guarded.get(Some(&guarded.admin), "/readyz").json();
    assert!(known["ready"] == true && known["member"].is_string() && known["term"].is_string(), "{known}");
}

#[test]
fn a_session_ends_with_the_token_that_opened_it() {
    let guarded = Guarded::start();
    let (id, token) = guarded.token("a", "reader", &json!({}));
    let mut session = guarded.session(&token);
    assert!(support::ask(&mut session, 1, "count", json!({}))["counted"].is_object());
    guarded.revoke(&id);
    let (frames, code) = session.rest();
    assert_eq!(code, Some(1001), "{frames:?}");
    assert!(frames[0]["push"]["going"]["why"].as_str().unwrap().contains("revoked"), "{frames:?}");
}

#[test]
fn revocation_ends_session_waits_with_a_remedy() {
    let guarded = Guarded::start();
    assert_eq!(guarded.claim(&guarded.admin, "mine", "mysql", "someone").status, 200);
    let (id, token) = guarded.token("mysql/0", "unit", &json!({"namespace": "mine"}));
    let mut session = guarded.session(&token);
    let lease = json!({"namespace": "mine", "name": "mysql"});
    let acquire = json!({"namespace": "mine", "name": "mysql", "holder": "mysql/0"});
    let calls = [json!({"wait": lease}), json!({"acquire": acquire}), json!({"watch": lease})];
    for (id, call) in (1..).zip(calls) {
        session.send(&json!({"id": id, "call": call}).to_string());
    }
    let begun = || (guarded.server().status().waits, guarded.server().status().watches, in_line(&guarded));
    until("all three calls have started", || begun() == (1, 1, 1));
    guarded.revoke(&id);
    let (frames, code) = session.rest();
    assert_eq!(code, Some(1001), "{frames:?}");
    for id in 1..=3 {
        let is_its = |frame: &&Value| frame["id"] == id && frame["reply"]["error"].is_object();
        let told: Vec<&Value> = frames.iter().filter(is_its).collect();
        let [told] = told[..] else { panic!("call {id} is ended once: {frames:?}") };
        let error = &told["reply"]["error"];
        assert_eq!(error["code"], "unauthenticated", "{error}");
        let message = error["message"].as_str().unwrap();
        assert!(message.contains("was revoked") && message.contains("--token-file"), "{message}");
    }
    until("all three calls have ended", || begun() == (0, 0, 0));
}

/// Reads until the server closes the connection.
fn rest(stream: TcpStream) -> String {
    let mut text = String::new();
    let read = stream.take(1 << 20).read_to_string(&mut text).unwrap();
    assert!(read < 1 << 20, "the stream does not end");
    text
}

#[test]
fn revocation_ends_http_waits_and_watches() {
    let guarded = Guarded::start();
    assert_eq!(guarded.claim(&guarded.admin, "mine", "mysql", "someone").status, 200);
    let (reader, by_reader) = guarded.token("a", "reader", &json!({}));
    let (unit, by_unit) = guarded.token("mysql/0", "unit", &json!({"namespace": "mine"}));
    // None of these calls times out during the test.
    let lease = "namespace=mine&name=mysql";
    let wait = guarded.begin(&by_reader, &format!("GET /v1/wait?{lease}&timeout_ms=600000"));
    let mut watch = guarded.begin(&by_reader, &format!("GET /v1/watch?{lease}"));
    let acquire =
        json!({"namespace": "mine", "name": "mysql", "holder": "mysql/0", "timeout_ms": 600_000}).to_string();
    let length = acquire.len();
    let mut acquires = guarded.begin_with(
        &by_unit,
        &format!("POST /v1/acquire HTTP/1.1\r\ncontent-type: application/json\r\ncontent-length: {length}"),
    );
    acquires.write_all(acquire.as_bytes()).unwrap();
    let begun = || (guarded.server().status().waits, guarded.server().status().watches, in_line(&guarded));
    until("all three calls have started", || begun() == (1, 1, 1));
    let mut head = [0; 12];
    watch.read_exact(&mut head).unwrap();
    assert_eq!(&head, b"HTTP/1.1 200");
    guarded.revoke(&reader);
    let waited = answer(&rest(wait));
    assert_eq!((waited.status, waited.problem().1.as_str()), (401, "unauthenticated"), "{waited:?}");
    let watched = rest(watch);
    assert!(watched.contains("event: error\ndata: {\"code\":\"unauthenticated\""), "{watched}");
    assert_eq!(watched.matches("event: ").count(), 1, "the error is sent once: {watched}");
    assert_eq!(in_line(&guarded), 1, "the other token is unaffected");
    guarded.revoke(&unit);
    let acquired = answer(&rest(acquires));
    assert_eq!((acquired.status, acquired.problem().1.as_str()), (401, "unauthenticated"), "{acquired:?}");
    until("all three calls have ended", || begun() == (0, 0, 0));
    // The leader ends the acquire, unless the refresh of the credentials has just cancelled it.
    guarded.audited("the acquire is audited", |line| {
        let has_ended = line["outcome"] == "unauthenticated" || line["outcome"] == "still_held";
        line["verb"] == "claim" && line["who"] == "mysql/0" && has_ended
    });
}

fn in_line(guarded: &Guarded) -> u64 {
    guarded.server().status().in_line
}

#[test]
fn duplicate_token_id_is_rejected_unless_it_is_a_retry() {
    let guarded = Guarded::start();
    let secret = Secret::draw();
    let with = |field: &str, value: Value| {
        let mut create = json!({
            "id": secret.id().to_string(), "hash": secret.hash_hex(), "principal": "mysql/0", "role": "unit",
            "namespace": "mine", "valid_for_ms": 3_600_000,
        });
        create[field] = value;
        guarded.post(Some(&guarded.admin), "/v1/tokens", &json!({"change": {"create": create}}))
    };
    assert_eq!(with("role", "unit".into()).status, 200);
    assert_eq!(with("role", "unit".into()).status, 200, "a retry succeeds");
    let others = [
        ("role", json!("app-admin"), "another role"),
        ("principal", json!("mysql/1"), "another principal"),
        ("namespace", json!("theirs"), "another namespace"),
        ("lease", json!("db"), "another lease"),
        ("claims_per_second", json!(9), "another claims_per_second"),
        ("valid_for_ms", json!(86_400_000), "another expiry"),
        ("valid_for_ms", json!(null), "another expiry"),
        ("hash", json!(Secret::draw().hash_hex()), "another secret"),
    ];
    let id = secret.id().to_string();
    let refused = |answer: &support::Answer, why: &str| {
        let (status, code, message) = answer.problem();
        assert_eq!((status, code.as_str(), answer.field().as_deref()), (409, "conflict", Some("id")));
        assert!(message.contains(why) && message.contains(&id), "{message}");
    };
    for (field, value, why) in others {
        refused(&with(field, value), why);
    }
    guarded.revoke(&id);
    refused(&with("role", "unit".into()), "revoked");
    let listed = guarded.get(Some(&guarded.admin), "/v1/tokens").json();
    let kept = listed["tokens"].as_array().unwrap().iter().find(|it| it["id"] == *id).unwrap();
    assert_eq!((&kept["role"], &kept["revoked"]), (&json!("unit"), &json!(true)), "nothing was changed");
    guarded.audited("a refusal is in the audit log", |line| {
        line["verb"] == "change tokens" && line["outcome"] == "conflict"
    });
}

#[test]
fn readiness_shows_the_lease_count_only_with_permission() {
    let guarded = Guarded::start();
    assert_eq!(guarded.claim(&guarded.admin, "theirs", "redis", "someone").status, 200);
    let mine = json!({"namespace": "mine"});
    let everywhere = json!({});
    let held = |token: &str| {
        let ready = guarded.get(Some(token), "/readyz");
        assert_eq!(ready.status, 200, "{ready:?}");
        ready.json()["held"].clone()
    };
    for (role, scope, expected) in [
        ("unit", &mine, Value::Null),
        ("reader", &mine, Value::Null),
        ("operator", &mine, Value::Null),
        ("reader", &everywhere, 1.into()),
        ("operator", &everywhere, 1.into()),
    ] {
        let (_, token) = guarded.token("mysql/0", role, scope);
        assert_eq!(held(&token), expected, "{role} {scope}");
    }
}

#[test]
fn rate_quota_limits_claims_but_not_extends() {
    let guarded = Guarded::start();
    let quota = json!({"namespace": "mine", "claims_per_second": 1});
    let (_, token) = guarded.token("mysql/0", "unit", &quota);
    let granted = guarded.claim(&token, "mine", "mysql", "mysql/0");
    assert_eq!(granted.status, 200, "{granted:?}");
    let refused =
        (0..20).map(|_| guarded.claim(&token, "mine", "mysql", "mysql/0")).find(|it| it.status != 200);
    let refused = refused.expect("twenty at once are more than five seconds' worth");
    assert_eq!((refused.status, refused.problem().1.as_str()), (503, "overloaded"), "{refused:?}");
    let body = json!({"namespace": "mine", "name": "mysql", "token": granted.json()["token"]});
    for _ in 0..20 {
        assert_eq!(guarded.post(Some(&token), "/v1/extend", &body).status, 200);
    }
}

#[test]
fn tokens_are_listed_without_their_secrets_and_outlast_a_restart() {
    let mut guarded = Guarded::start();
    let (id, token) = guarded.token("mysql/0", "unit", &json!({"namespace": "mine", "lease": "db"}));
    let listed = guarded.get(Some(&guarded.admin), "/v1/tokens");
    let view = listed.json()["tokens"].as_array().unwrap().iter().find(|it| it["id"] == *id).unwrap().clone();
    let mut expected =
        json!({"id": id, "principal": "mysql/0", "role": "unit", "namespace": "mine", "lease": "db"});
    expected["created_at_ms"] = view["created_at_ms"].as_u64().unwrap().into();
    assert_eq!(view, expected);
    guarded.server.take().unwrap().stop();
    let file = guarded.folder.path().join("tenure.toml");
    let config = Config::load(&Flags { config: Some(file), ..Flags::default() }).unwrap();
    guarded.server = Some(Server::start(&config).unwrap());
    until("it serves again", || guarded.get(Some(&guarded.admin), "/readyz").status == 200);
    assert_eq!(guarded.claim(&token, "mine", "db/a", "mysql/0").status, 200);
    assert_eq!(guarded.claim(&token, "mine", "mysql", "mysql/0").status, 403);
}

#[test]
fn namespace_quota_limits_claims() {
    let guarded = Guarded::start();
    let set =
        |change: &Value| guarded.post(Some(&guarded.admin), "/v1/namespaces", &json!({"change": change}));
    let done = set(&json!({"namespace": "small", "leases_max": "1", "ttl_ms_min": 200}));
    let expected = json!({"namespaces": [{
        "namespace": "small", "ttl_ms_min": 200, "ttl_ms_max": 86_400_000, "cooldown_ms": 0, "leases_max": "1",
        "history_max": 10_000,
    }]});
    assert_eq!((done.status, done.json()), (200, expected), "{done:?}");
    assert_eq!(guarded.claim(&guarded.admin, "small", "a", "h").status, 200);
    let refused = guarded.claim(&guarded.admin, "small", "b", "h");
    assert_eq!((refused.status, refused.problem().1.as_str()), (409, "full"), "{refused:?}");
    let wrong = set(&json!({"namespace": "small", "ttl_ms_min": 1}));
    assert_eq!((wrong.status, wrong.problem().1.as_str()), (400, "bad_request"), "{wrong:?}");
    let back = set(&json!({"namespace": "small", "from_defaults": true}));
    assert_eq!(back.json(), json!({"namespaces": []}));
    guarded.audited("the change is in the audit log", |line| {
        line["verb"] == "change namespaces" && line["outcome"] == "done"
    });
}

mod slow {
    use super::*;

    #[test]
    fn unknown_tokens_cause_few_reads_and_audit_entries() {
        let guarded = Guarded::start();
        let reads = || guarded.server().status().reads;
        // Each request uses a different token that was never created.
        let began = (Instant::now(), reads());
        let asked = |_| guarded.get(Some(&Secret::draw().reveal()), "/v1/count");
        let mut looked_for = 0;
        let turned_away = (0..10_000).map(asked).find(|answer| {
            looked_for += u64::from(answer.status == 401);
            answer.status != 401
        });
        let turned_away = turned_away.expect("ten thousand from one address are too many");
        // Beyond the burst, only ten requests per second cause a read.
        looked_for += (0..300).map(asked).filter(|answer| answer.status == 401).count() as u64;
        let (took, read) = (began.0.elapsed(), reads() - began.1);
        // Polling for the first operator token may have used some of the burst of 100.
        assert!(looked_for >= 90, "{looked_for}");
        assert!(read >= looked_for, "each lookup is a read: {read}, {looked_for}");
        // Allow for lookups that were repeated while the first token was being installed.
        assert!(read as f64 <= 120.0 + 10.0 * took.as_secs_f64(), "{read} reads in {took:?}");
        assert_eq!(
            (turned_away.status, turned_away.problem().1.as_str()),
            (503, "overloaded"),
            "{turned_away:?}"
        );
        assert!(turned_away.head.contains("retry-after: "), "{turned_away:?}");
        assert!(turned_away.json()["error"]["retry_after_ms"].is_u64(), "{turned_away:?}");
        // A valid token from the same address still works, with no extra read. Requests without a token
        // cause no read.
        let before = reads();
        assert_eq!(guarded.get(Some(&guarded.admin), "/v1/count").status, 200);
        assert_eq!((0..300).filter(|_| guarded.get(None, "/v1/count").status == 401).count(), 300);
        assert_eq!(reads() - before, 1);
        guarded.audited("omitted failures are counted", |line| {
            line["outcome"] == "unauthenticated"
                && line["left_out"].as_u64().is_some_and(|left_out| left_out > 0)
        });
    }

    #[test]
    fn flood_of_extends_does_not_starve_other_units() {
        let guarded = Guarded::start_with("[limits]\ncommands = 64\n");
        let mine = json!({"namespace": "mine"});
        let [(_, loud), (_, quiet)] = ["mysql/0", "redis/0"].map(|unit| guarded.token(unit, "unit", &mine));
        let extend = |token: &str, name: &str, holder: &str| {
            let granted = guarded.claim(token, "mine", name, holder);
            assert_eq!(granted.status, 200, "{granted:?}");
            json!({"namespace": "mine", "name": name, "token": granted.json()["token"]})
        };
        let of_loud = json!({"extend": extend(&loud, "mysql", "mysql/0")});
        let of_quiet = extend(&quiet, "redis", "redis/0");
        let (over, refused) = (AtomicBool::new(false), AtomicU64::new(0));
        std::thread::scope(|scope| {
            for _ in 0..2 {
                scope.spawn(|| {
                    let mut session = guarded.session(&loud);
                    let steps = Value::Array(vec![of_loud.clone(); 1_000]);
                    for id in (1..).take_while(|_| !over.load(Ordering::Relaxed)) {
                        let reply = support::ask(&mut session, id, "bulk", steps.clone());
                        let codes = reply["bulk"].as_array().unwrap().iter();
                        let codes = codes.filter(|step| step["error"]["code"] == "overloaded");
                        refused.fetch_add(codes.count() as u64, Ordering::Relaxed);
                    }
                });
            }
            let mut session = guarded.session(&quiet);
            let replies: Vec<Value> =
                (1..=300).map(|id| support::ask(&mut session, id, "extend", of_quiet.clone())).collect();
            over.store(true, Ordering::Relaxed);
            let lost: Vec<&Value> = replies.iter().filter(|reply| !reply["granted"].is_object()).collect();
            assert!(lost.is_empty(), "{} of 300: {:?}", lost.len(), lost[0]);
        });
        assert!(refused.load(Ordering::Relaxed) > 0, "there was a flood");
    }
}
