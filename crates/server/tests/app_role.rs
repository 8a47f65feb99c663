//! An app sees and changes only its own leases. `identity` tests which calls it may make; these
//! tests cover the calls that it may make, and that could reach other leases.
// promise:access-control

use std::io::{BufRead, BufReader};

use serde_json::{Value, json};
use support::ask;
use support::guarded::Guarded;

/// Other applications' leases, which sort before, between and after those of `billing`.
const FOREIGN: [&str; 5] = ["bill", "billing-x", "billing2", "billing2/a", "payroll"];
const OWN: [&str; 3] = ["billing", "billing/a", "billing/b"];

fn app(guarded: &Guarded, more: Value) -> String {
    let mut fields = more;
    fields["namespace"] = "prod".into();
    guarded.token("billing", "app", &fields).1
}

/// Claims a lease as the operator, and returns the body of its release.
fn claimed(guarded: &Guarded, namespace: &str, name: &str) -> Value {
    let granted = guarded.claim(&guarded.admin, namespace, name, "secret-holder");
    json!({"namespace": namespace, "name": name, "token": granted.json()["token"], "instance": "7"})
}

fn release(guarded: &Guarded, grant: &Value) {
    assert_eq!(guarded.post(Some(&guarded.admin), "/v1/release", grant).status, 200);
}

/// Releases with a cooldown, as a job does after its success.
fn finish(guarded: &Guarded, grant: &Value) {
    let mut body = grant.clone();
    body["cooldown_ms"] = 600_000.into();
    release(guarded, &body);
}

fn names(items: &Value) -> Vec<&str> {
    items.as_array().unwrap().iter().map(|item| item["name"].as_str().unwrap()).collect()
}

#[test]
fn replicas_share_a_token_and_the_audit_log_names_both() {
    let guarded = Guarded::start();
    let token = app(&guarded, json!({}));
    assert_eq!(guarded.claim(&token, "prod", "billing/leader", "pod-7").status, 200);
    assert_eq!(guarded.claim(&token, "prod", "billing/leader", "pod-8").problem().1, "held");
    guarded.audited("the grant is in the audit log", |line| {
        line["who"] == "billing" && line["role"] == "app" && line["holder"] == "pod-7"
    });
    assert_eq!(guarded.get(Some(&token), "/v1/whoami").json()["leases"], json!(["billing"]));
}

#[test]
fn list_and_count_show_only_own_leases() {
    let guarded = Guarded::start();
    for name in FOREIGN.into_iter().chain(OWN) {
        claimed(&guarded, "prod", name);
        claimed(&guarded, "other", name);
    }
    let (one, two) = (app(&guarded, json!({})), app(&guarded, json!({"leases": ["payroll", "billing/a"]})));
    for (token, query, expected) in [
        (&one, "", &OWN[..]),
        (&one, "prefix=bill", &OWN),
        (&one, "prefix=billing", &OWN),
        (&one, "prefix=billing/", &OWN[1..]),
        (&one, "holder=secret-holder", &OWN),
        (&two, "", &["billing/a", "payroll"]),
        (&two, "prefix=b", &["billing/a"]),
    ] {
        let page = guarded.get(Some(token), &format!("/v1/leases?{query}")).json();
        assert_eq!(names(&page["leases"]), expected, "{query}");
        assert_eq!(guarded.get(Some(token), &format!("/v1/count?{query}")).json()["held"], expected.len());
    }
    assert_eq!(guarded.get(Some(&one), "/v1/leases?prefix=billing2").status, 403);

    // No page is short, and none follows the last own lease.
    let first = guarded.get(Some(&one), "/v1/leases?limit=2").json();
    let path = format!("/v1/leases?limit=1&after={}", first["next"].as_str().unwrap());
    let last = guarded.get(Some(&one), &path).json();
    assert_eq!([names(&first["leases"]), names(&last["leases"])].concat(), OWN);
    assert!(last["next"].is_null(), "{last}");
}

#[test]
fn search_jobs_and_queues_show_only_own_leases() {
    let guarded = Guarded::start();
    let mut waiter = guarded.session(&guarded.admin);
    let all =
        ["prod", "other"].map(|namespace| FOREIGN.into_iter().chain(OWN).map(move |name| (namespace, name)));
    for (id, (namespace, name)) in (1..).zip(all.into_iter().flatten()) {
        let mut report = claimed(&guarded, namespace, name);
        (report["occurrence"], report["started_at_ms"]) = (json!("k"), json!(1));
        assert_eq!(guarded.post(Some(&guarded.admin), "/v1/report", &report).status, 204);
        support::call(
            &mut waiter,
            id,
            "acquire",
            json!({"namespace": namespace, "name": name, "holder": "w"}),
        );
        support::until("it waits", || guarded.get(Some(&guarded.admin), "/v1/queues").json()["total"] == id);
    }
    let (one, two) = (app(&guarded, json!({})), app(&guarded, json!({"leases": ["billing/a", "billing/b"]})));
    for (route, field) in [("search", "rows"), ("jobs", "jobs"), ("queues", "queues")] {
        let get = |token: &str, query: &str| guarded.get(Some(token), &format!("/v1/{route}?{query}"));
        assert_eq!(names(&get(&one, "").json()[field]), OWN, "{route}");
        assert_eq!(names(&get(&two, "prefix=b").json()[field]), OWN[1..], "{route}");
        assert_eq!((get(&one, "prefix=billing2").status, get(&one, "namespace=other").status), (403, 403));
    }
    let tree = guarded.get(Some(&one), "/v1/search?tree=true").json();
    assert_eq!((names(&tree["rows"]), &tree["matches"]), (vec!["billing", "billing/"], &json!(3)));
    assert_eq!(guarded.get(Some(&one), "/v1/queues").json()["total"], 3);
    assert_eq!(guarded.get(Some(&one), "/v1/jobs?name=payroll").status, 403);
    let mut report = claimed(&guarded, "prod", "billing/c");
    release(&guarded, &report);
    (report["occurrence"], report["started_at_ms"]) = (json!("k"), json!(1));
    for (instance, status) in [(Value::Null, 400), (json!("8"), 409), (json!("7"), 204)] {
        report["instance"] = instance;
        assert_eq!(guarded.post(Some(&one), "/v1/report", &report).status, status);
    }
    let forget = json!({"namespace": "prod", "name": "billing"});
    assert_eq!(guarded.post(Some(&one), "/v1/jobs/forget", &forget).status, 204);
    let foreign = json!({"namespace": "prod", "name": "payroll"});
    assert_eq!(guarded.post(Some(&one), "/v1/jobs/forget", &foreign).status, 403);
}

#[test]
fn history_and_watch_show_only_own_leases() {
    let guarded = Guarded::start();
    let token = app(&guarded, json!({}));
    for name in ["billing"].into_iter().chain(FOREIGN) {
        release(&guarded, &claimed(&guarded, "prod", name));
    }
    let ends = guarded.get(Some(&token), "/v1/history?namespace=prod&limit=1").json();
    assert_eq!(names(&ends["ends"]), ["billing"]);

    claimed(&guarded, "prod", "billing/last");
    let expected = ["billing", "billing", "billing/last"];
    let stream = BufReader::new(guarded.begin(&token, "GET /v1/watch?namespace=prod&after=0"));
    let data =
        stream.lines().filter_map(|line| serde_json::from_str(line.unwrap().strip_prefix("data: ")?).ok());
    assert_eq!(names(&Value::Array(data.take(3).collect())), expected);

    let mut session = guarded.session(&token);
    ask(&mut session, 1, "watch", json!({"namespace": "prod", "prefix": "bill", "after": "0"}));
    let mut events = Vec::new();
    while events.len() < 3 {
        events.extend(session.next()["push"]["events"]["events"].as_array().unwrap().clone());
    }
    assert_eq!(names(&Value::Array(events)), expected);
}

/// A call names the app's lease, but the token of another grant, with that grant's instance.
#[test]
fn foreign_token_looks_like_one_that_was_never_issued() {
    let guarded = Guarded::start();
    let token = app(&guarded, json!({}));
    let [held, ended, elsewhere] = [("prod", "payroll"), ("prod", "billing2"), ("other", "billing")]
        .map(|(ns, name)| claimed(&guarded, ns, name));
    finish(&guarded, &ended);
    let mut session = guarded.session(&token);
    let mut ids = 1..;
    for (call, more) in [
        ("extend", json!({"instance": "7", "value": "x"})),
        ("release", json!({"instance": "7"})),
        ("transfer", json!({"instance": "7", "to": "pod-7", "force": true})),
        ("revoke", json!({})),
        ("revoke", json!({"now": true})),
        ("check", json!({})),
    ] {
        let mut reply_to = |grant: &Value| {
            let mut body = more.clone();
            (body["namespace"], body["name"], body["token"]) =
                ("prod".into(), "billing".into(), grant.clone());
            let error = ask(&mut session, ids.next().unwrap(), call, body)["error"].clone();
            assert_eq!(error["code"], "lost", "{call}: {error}");
            error.to_string().replace(&format!("token {}", grant.as_str().unwrap()), "token N")
        };
        let never_issued = reply_to(&"999".into());
        for grant in [&held, &ended, &elsewhere] {
            assert_eq!(reply_to(&grant["token"]), never_issued, "{call} with {grant}");
        }
    }
    let after = guarded.get(Some(&guarded.admin), "/v1/leases/prod/payroll").json();
    assert_eq!(after["held"]["token"], held["token"]);
    assert!(after["held"]["ending"].is_null() && after["held"]["value"].is_null(), "{after}");
}

#[test]
fn app_repeats_its_own_finished_job_but_ends_no_grant() {
    let guarded = Guarded::start();
    let token = app(&guarded, json!({}));
    let revoke_now = |grant: &Value, heir: Option<&str>| {
        let body = json!({"namespace": "prod", "name": grant["name"], "token": grant["token"], "now": true, "heir": heir});
        guarded.post(Some(&token), "/v1/revoke", &body).status
    };
    let [own, foreign] = ["billing/for/1", "payroll"].map(|name| claimed(&guarded, "prod", name));
    assert_eq!([revoke_now(&own, None), revoke_now(&own, Some("pod-7"))], [403, 403]);
    finish(&guarded, &own);
    finish(&guarded, &foreign);
    assert_eq!([revoke_now(&foreign, None), revoke_now(&own, None)], [403, 200]);
    assert_eq!(guarded.claim(&token, "prod", "billing/for/1", "pod-7").status, 200);
    assert_eq!(revoke_now(&own, None), 409, "a late repeat leaves the new grant alone");
}

/// Juju's grants share one instance, and a reserved grant has the instance 0.
#[test]
fn well_known_instance_ends_no_grant() {
    let guarded = Guarded::start();
    let token = app(&guarded, json!({}));
    for instance in [0, juju::JUJU_INSTANCE] {
        let mut grant =
            json!({"namespace": "prod", "name": "billing", "token": "1", "instance": instance.to_string()});
        assert_eq!(guarded.post(Some(&token), "/v1/release", &grant).status, 403, "{instance}");
        grant["to"] = "pod-7".into();
        assert_eq!(guarded.post(Some(&token), "/v1/transfer", &grant).status, 403, "{instance}");
    }
}

#[test]
fn lease_that_looks_like_a_pattern_is_refused() {
    let guarded = Guarded::start();
    for lease in ["billing/", "billing/*"] {
        let create = json!({
            "id": "1".repeat(16), "hash": "2".repeat(64), "principal": "shop", "role": "app",
            "namespace": "prod", "leases": [lease],
        });
        let refused =
            guarded.post(Some(&guarded.admin), "/v1/tokens", &json!({"change": {"create": create}}));
        assert_eq!(
            (refused.status, &refused.json()["error"]["field"]),
            (400, &json!("leases")),
            "{refused:?}"
        );
    }
}

#[test]
fn claim_of_several_needs_the_right_to_each() {
    let guarded = Guarded::start();
    let token = app(&guarded, json!({}));
    let claim = |names| {
        guarded.post(
            Some(&token),
            "/v1/claim",
            &json!({"namespace": "prod", "names": names, "holder": "pod-7"}),
        )
    };
    assert_eq!(claim(["billing/a", "payroll"]).status, 403);
    assert_eq!(claim(["billing/a", "billing/b"]).status, 200);
}

#[test]
fn welcome_names_the_holder_only_for_a_unit() {
    let guarded = Guarded::start();
    let unit = guarded.token("mysql/0", "unit", &json!({"namespace": "prod"})).1;
    for (token, holder) in [(unit, json!("mysql/0")), (app(&guarded, json!({})), Value::Null)] {
        assert_eq!(guarded.get(Some(&token), "/v1/hello").json()["holder"], holder);
        let hello = ask(&mut guarded.session(&token), 1, "hello", json!({"version": 1, "agent": "test"}));
        assert_eq!(hello["welcome"]["holder"], holder);
    }
}
