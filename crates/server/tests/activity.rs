//! The evidence that remains after an incident: `/v1/activity`, its metrics, and the second audit log.

use serde_json::{Value, json};
use support::guarded::Guarded;
use support::{Session, ask, call, until};

fn app(guarded: &Guarded, name: &str, mut fields: Value) -> (String, String) {
    fields["namespace"] = "prod".into();
    guarded.token(name, "app", &fields)
}

fn row(guarded: &Guarded, token: &str, name: &str) -> Value {
    guarded.get(Some(token), &format!("/v1/activity?application={name}")).json()["applications"][0].clone()
}

fn acquire(name: &str, holder: &str, more: &Value) -> Value {
    let mut body =
        json!({"namespace": "prod", "name": name, "holder": holder, "direct": true, "manual": true});
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    body
}

fn release(guarded: &Guarded, name: &str) {
    let lease = guarded.get(Some(&guarded.admin), &format!("/v1/leases/prod/{name}")).json();
    let body = json!({"namespace": "prod", "name": name, "token": lease["held"]["token"]});
    assert_eq!(guarded.post(Some(&guarded.admin), "/v1/release", &body).status, 200);
}

/// Claims like a script, so that [`release`] needs no instance.
fn claim(guarded: &Guarded, token: &str, name: &str, holder: &str) {
    let body = json!({"namespace": "prod", "name": name, "holder": holder});
    assert_eq!(guarded.post(Some(token), "/v1/claim", &body).status, 200);
}

fn hold_and_release(guarded: &Guarded, session: &mut Session, name: &str, more: &Value) {
    ask(session, 1, "acquire", acquire(name, "pod-1", more));
    release(guarded, name);
}

fn now_ms(guarded: &Guarded) -> u64 {
    guarded.get(Some(&guarded.admin), "/v1/activity").json()["now_ms"].as_u64().unwrap()
}

fn metrics(guarded: &Guarded) -> String {
    guarded.get(Some(&guarded.admin), "/metrics").text
}

#[test]
fn slow_wait_names_the_holder_and_the_hold_has_its_length() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    claim(&guarded, &token, "billing/a", "slow");
    let mut patient = guarded.session(&token);
    call(&mut patient, 1, "acquire", acquire("billing/a", "patient", &json!({})));
    until("it waits", || guarded.get(Some(&token), "/v1/queues").json()["total"] == 1);
    let mut last = guarded.session(&token);
    call(&mut last, 1, "acquire", acquire("billing/a", "last", &json!({})));
    until("both wait", || guarded.get(Some(&token), "/v1/queues").json()["queues"][0]["waiters"] == 2);
    let impatient = acquire("billing/a", "impatient", &json!({"timeout_ms": 1_000}));
    let (_, code, message) = guarded.post(Some(&token), "/v1/acquire", &impatient).problem();
    assert_eq!((code.as_str(), message.contains("held by \"slow\"")), ("still_held", true), "{message}");
    release(&guarded, "billing/a");
    patient.next();
    release(&guarded, "billing/a");
    last.next();

    let row = row(&guarded, &token, "billing");
    let waits = row["slow_waits"].as_array().unwrap().iter();
    let waits: Vec<_> = waits.map(|it| json!([it["holder"], it["outcome"], it["previous_holder"]])).collect();
    let expected = [["impatient", "gave_up"], ["patient", "granted"], ["last", "granted"]];
    assert_eq!(waits, expected.map(|[waiter, outcome]| json!([waiter, outcome, "slow"])));
    assert_eq!((&row["calls"]["claim"], &row["refusals"]), (&json!(4), &json!({"still_held": 1})));
    assert_eq!(row["recent_refusals"][0]["message"], message);
    let hold = &row["longest_hold"];
    assert_eq!((&hold["name"], &hold["holder"]), (&json!("billing/a"), &json!("slow")));
    assert!(hold["took_ms"].as_u64().unwrap() >= 1_000, "{hold}");
    let history = guarded.get(Some(&token), "/v1/history?namespace=prod").json();
    assert!(history["ends"][0]["held_ms"].as_u64().unwrap() > 0, "{history}");
    let series =
        r#"tenure_application_wait_seconds_count{application_namespace="prod",application="billing"} 3"#;
    assert!(metrics(&guarded).contains(series));
}

#[test]
fn wait_of_a_client_that_leaves_is_kept() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    assert_eq!(guarded.claim(&token, "prod", "billing/a", "slow").status, 200);
    let mut killed = guarded.session(&token);
    call(&mut killed, 1, "acquire", acquire("billing/a", "killed", &json!({})));
    until("it waits", || guarded.get(Some(&token), "/v1/queues").json()["total"] == 1);
    drop(killed);
    until("the wait is listed with the holder", || {
        let wait = &row(&guarded, &token, "billing")["longest_wait"];
        wait["outcome"] == "disconnected" && wait["previous_holder"] == "slow"
    });
}

#[test]
fn leader_reports_its_problem_in_its_value() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    let (_, stranger) = app(&guarded, "payroll", json!({}));
    let mut session = guarded.session(&token);
    let activity = |token: &str| guarded.get(Some(token), "/v1/activity").json();
    let mut seq = 0;
    let mut take = |name: &str| {
        seq += 1;
        let more = json!({"standby": true, "instance": "6", "seq": seq.to_string()});
        ask(&mut session, 1, "acquire", acquire(name, "pod-1", &more));
    };
    let set_value = |name: &str, value: &str| {
        let lease = guarded.get(Some(&token), &format!("/v1/leases/prod/{name}")).json();
        let token_of_grant = &lease["held"]["token"];
        let body = json!({"namespace": "prod", "name": name, "token": token_of_grant, "instance": "6", "value": value});
        assert_eq!(guarded.post(Some(&token), "/v1/extend", &body).status, 200);
    };
    take("billing/pool/0");
    set_value("billing/pool/0", "failing: a shard");
    take("billing/leader");
    set_value("billing/leader", "failing: it hangs");
    let leaders = activity(&token)["failing_leaders"].clone();
    assert_eq!(leaders.as_array().unwrap().len(), 1, "{leaders}");
    assert_eq!((&leaders[0]["name"], &leaders[0]["error"]), (&json!("billing/leader"), &json!("it hangs")));
    assert_eq!(activity(&stranger)["failing_leaders"], json!([]));
    set_value("billing/leader", "");
    assert_eq!(activity(&token)["failing_leaders"], json!([]));
    for _ in 0..4 {
        set_value("billing/leader", "failing: KeyError");
        release(&guarded, "billing/leader");
        take("billing/leader");
    }
    let report = activity(&token);
    assert_eq!(report["failing_leaders"], json!([]));
    assert_eq!(report["unstable_elections"][0]["last_error"], "KeyError");
}

#[test]
fn stuck_work_is_shown_to_its_application() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    let (_, stranger) = app(&guarded, "payroll", json!({}));
    let stuck = |token: &str| guarded.get(Some(token), "/v1/activity").json()["stuck_work"].clone();
    let mut report = json!({"namespace": "prod", "name": "billing/a", "holder": "pod-1", "token": "41"});
    report["reason"] = "bored".into();
    assert_eq!(guarded.post(Some(&token), "/v1/stuck", &report).status, 400);
    report["reason"] = "slow_call".into();
    assert_eq!(guarded.post(Some(&stranger), "/v1/stuck", &report).status, 403);
    assert_eq!(stuck(&token), json!([]));

    assert_eq!(guarded.post(Some(&token), "/v1/stuck", &report).status, 204);
    let since_ms = stuck(&token)[0]["since_ms"].clone();
    report["reason"] = "outlived_lease".into();
    ask(&mut guarded.session(&token), 1, "stuck", report.clone());
    report["since_ms"] = since_ms;
    assert_eq!(stuck(&token), json!([report]));
    assert_eq!(stuck(&stranger), json!([]));
}

#[test]
fn revoked_term_is_no_failure() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    let mut session = guarded.session(&token);
    for is_now in [true, false].repeat(4) {
        ask(&mut session, 1, "acquire", acquire("billing/leader", "pod-1", &json!({"standby": true})));
        let lease = guarded.get(Some(&token), "/v1/leases/prod/billing/leader").json();
        let grant = &lease["held"]["token"];
        let body = json!({"namespace": "prod", "name": "billing/leader", "token": grant, "now": is_now});
        assert_eq!(guarded.post(Some(&guarded.admin), "/v1/revoke", &body).status, 200);
        if !is_now {
            release(&guarded, "billing/leader");
        }
    }
    assert_eq!(guarded.get(Some(&token), "/v1/activity").json()["unstable_elections"], json!([]));
}

#[test]
fn failing_leader_is_unstable_and_is_no_lock() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    let (_, stranger) = app(&guarded, "payroll", json!({}));
    let mut session = guarded.session(&token);
    let unstable =
        |token: &str| guarded.get(Some(token), "/v1/activity").json()["unstable_elections"].clone();
    for _ in 0..4 {
        assert_eq!(unstable(&token), json!([]));
        hold_and_release(&guarded, &mut session, "billing/leader", &json!({"standby": true}));
    }
    let election = &unstable(&token)[0];
    assert_eq!((&election["terms"], &election["last_term"]["holder"]), (&json!(4), &json!("pod-1")));
    assert_eq!(unstable(&stranger), json!([]));
    let of_stranger = guarded.get(Some(&guarded.admin), "/v1/activity?application=payroll").json();
    assert_eq!(of_stranger["unstable_elections"], json!([]));
    let series = r#"tenure_election_unstable{lease_namespace="prod",lease_name="billing/leader"} 1"#;
    assert!(metrics(&guarded).contains(series));
    let row = row(&guarded, &token, "billing");
    assert_eq!((&row["longest_wait"], &row["longest_hold"]), (&Value::Null, &Value::Null));
}

#[test]
fn revoked_token_and_wrong_prefix_refuse_an_application() {
    let guarded = Guarded::start();
    let (id, revoked) = app(&guarded, "billing", json!({}));
    let (_, renamed) = app(&guarded, "payroll", json!({}));
    let (_, curious) = app(&guarded, "curious", json!({}));
    guarded.revoke(&id);
    until("the token is refused", || guarded.get(Some(&revoked), "/v1/whoami").status == 401);
    assert_eq!(guarded.claim(&renamed, "prod", "wages/leader", "pod-1").status, 403);
    assert_eq!(guarded.get(Some(&renamed), "/v1/leases/prod/payroll").status, 200, "a read ends no refusal");
    assert_eq!(guarded.get(Some(&curious), "/v1/status").status, 403);
    let (_, reader) = guarded.token("viewer", "reader", &json!({"namespace": "prod"}));
    assert_eq!(guarded.claim(&reader, "prod", "viewer/leader", "pod-1").status, 403);

    let state = |name| {
        let row = row(&guarded, &guarded.admin, name);
        (row["refused"] == true, row["denial"]["message"].as_str().unwrap_or_default().to_owned())
    };
    assert_eq!(state("billing"), (true, format!("token {id} was revoked")));
    assert!(matches!(state("payroll"), (true, message) if message.contains("wages/leader")));
    assert!(!state("curious").0, "a service does not need the status");
    assert!(!state("viewer").0, "a reader has no work that stops");
    assert_eq!(metrics(&guarded).matches("tenure_application_denial_age_seconds{").count(), 2);
}

#[test]
fn app_sees_nothing_of_another_application() {
    let guarded = Guarded::start();
    let (_, billing) = app(&guarded, "billing", json!({}));
    let (_, namesake) = app(&guarded, "billing", json!({"leases": ["secret"]}));
    let (_, payroll) = app(&guarded, "secret", json!({}));
    for (token, name) in [(&namesake, "secret/one"), (&payroll, "secret/two")] {
        claim(&guarded, token, name, "pod-1");
        assert_eq!(guarded.claim(token, "prod", name, "pod-2").status, 409);
        release(&guarded, name);
        hold_and_release(&guarded, &mut guarded.session(token), "secret/b", &json!({}));
        assert_eq!(guarded.claim(token, "prod", "elsewhere/secret", "pod-2").status, 403);
    }
    let shows_secret = |token: &str, query: &str| {
        let answer = guarded.get(Some(token), &format!("/v1/activity?{query}"));
        assert_eq!(answer.status, 200);
        answer.text.contains("secret")
    };
    for query in ["", "application=billing", "application=secret"] {
        assert_eq!(
            [&billing, &guarded.admin].map(|token| shows_secret(token, query)),
            [false, true],
            "{query}"
        );
    }
    assert!(shows_secret(&namesake, "application=billing"));
}

#[test]
fn clients_come_from_headers_and_hellos() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    ask(&mut guarded.session(&token), 1, "hello", json!({"version": 1, "agent": "tenure-python 0.1.3"}));
    let _request = guarded.begin_with(&token, "GET /v1/hello HTTP/1.1\r\nuser-agent: tenure-go");
    until("both clients are listed", || {
        let row = row(&guarded, &token, "billing");
        let clients = row["clients"].as_array().unwrap().iter();
        let clients: Vec<_> = clients.map(|it| json!([it["language"], it["version"], it["old"]])).collect();
        clients.contains(&json!(["python", "0.1.3", true])) && clients.contains(&json!(["go", null, true]))
    });
}

#[test]
fn locks_do_not_rotate_a_revoke_out_of_the_second_audit_log() {
    let guarded = Guarded::start_changed("", |config| config.audit_bytes_max = 2_000);
    let (id, _) = app(&guarded, "billing", json!({}));
    guarded.revoke(&id);
    for number in 0..40 {
        assert_eq!(guarded.claim(&guarded.admin, "prod", &format!("lock{number}"), "h").status, 200);
    }
    let read = |name| std::fs::read_to_string(guarded.folder.path().join(name)).unwrap_or_default();
    let first_log = || read("audit.jsonl") + &read("audit.jsonl.older");
    until("the locks are audited", || first_log().contains("lock39"));
    assert!(!first_log().contains(&id));
    until("the revoke is audited", || read("audit.jsonl.admin").matches(&id).count() == 2);
    assert!(!read("audit.jsonl.admin").contains("claim"));
}

#[test]
fn routine_refusals_are_left_out_and_a_refused_schedule_is_kept() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    let claim =
        json!({"namespace": "prod", "name": "billing/a", "holder": "first", "instance": "6", "seq": "1"});
    let grant = guarded.post(Some(&token), "/v1/claim", &claim).json();
    let mut release = json!({"namespace": "prod", "name": "billing/a", "token": grant["token"]});
    release["instance"] = "7".into();
    assert_eq!(guarded.post(Some(&token), "/v1/release", &release).problem().1, "not_yours");
    release["instance"] = "6".into();
    release["cooldown_ms"] = 60_000.into();
    assert_eq!(guarded.post(Some(&guarded.admin), "/v1/release", &release).status, 200);
    assert_eq!(guarded.claim(&token, "prod", "billing/a", "second").problem().1, "cooldown");
    let job =
        json!({"namespace": "prod", "name": "billing/b", "cron": "0 25 * * *", "zone": "UTC", "now_ms": 1});
    let (_, _, message) = guarded.post(Some(&token), "/v1/jobs/register", &job).problem();

    let row = row(&guarded, &token, "billing");
    assert_eq!(row["refusals"], json!({"bad_request": 1}));
    let refusal = &row["refused_schedule"];
    assert_eq!((&refusal["name"], &refusal["message"]), (&json!("billing/b"), &json!(message)));
    assert!(message.contains("is invalid in its hour, \"25\""), "{message}");
}

#[test]
fn refused_schedule_ends_when_its_job_registers() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    let register = |name: &str, cron: &str| {
        let job = json!({"namespace": "prod", "name": name, "cron": cron, "zone": "UTC", "now_ms": now_ms(&guarded)});
        guarded.post(Some(&token), "/v1/jobs/register", &job).status
    };
    let refusal = || row(&guarded, &token, "billing")["refused_schedule"].clone();
    assert_eq!([register("billing/a", "@daily"), register("billing/a", "0 25 * * *")], [204, 400]);
    assert_eq!(register("billing/b", "@daily"), 204);
    let refused_ms = refusal()["at_ms"].as_u64().unwrap();
    until("the next millisecond", || now_ms(&guarded) > refused_ms);
    assert_eq!(register("billing/a", "0 23 * * *"), 204);
    assert_eq!(refusal(), Value::Null);
}

#[test]
fn schedule_that_a_plan_refuses_is_kept() {
    let guarded = Guarded::start();
    let (_, token) = app(&guarded, "billing", json!({}));
    // A leap day has longer gaps than any cooldown.
    for (name, cron) in [("billing/hour", "0+25+*+*+*"), ("billing/leap", "0+0+29+2+*")] {
        let now = now_ms(&guarded);
        let query = format!("namespace=prod&name={name}&cron={cron}&zone=UTC&now_ms={now}&started_ms={now}");
        let (_, _, message) = guarded.get(Some(&token), &format!("/v1/jobs/plan?{query}")).problem();
        let refusal = &row(&guarded, &token, "billing")["refused_schedule"];
        assert_eq!((&refusal["name"], &refusal["message"]), (&json!(name), &json!(message)));
    }
}
