//! Tests every role, operation and scope over HTTP and sessions against an independent permission
//! table. A denial must not depend on whether the lease exists.
// promise:access-control

mod cases;

use std::collections::{BTreeMap, BTreeSet};

use cases::{cases, may};
use serde_json::{Value, json};
use support::answer;
use support::guarded::Guarded;

/// The calls that can be bulk steps. The ids of bulk calls start at `BULK`.
const STEPS: [&str; 3] = ["claim", "extend", "release"];
const BULK: u64 = 1_000_000;

/// Routes without authorization: the public paths, the caller's own identity, and the session, which
/// authorizes each call. A subscription is empty until jobs join, each of which is authorized: see runs.rs.
const WITHOUT_A_VERB: [&str; 9] = [
    "GET /v1/jobs/subscribe",
    "POST /v1/jobs/join",
    "POST /v1/join",
    "GET /healthz",
    "GET /readyz",
    "GET /v1/openapi.json",
    "GET /v1/whoami",
    "GET /v1/hello",
    "GET /v1/session",
];
/// Session calls without authorization. `bulk` is authorized per step, and `cancel` affects only
/// its own session.
const CALLS_WITHOUT_A_VERB: [&str; 5] = ["hello", "cancel", "bulk", "subscribe", "join_jobs"];

/// The variant names of a `oneOf` schema.
fn alternatives(document: &Value, schema: &str) -> BTreeSet<String> {
    let of = &document["components"]["schemas"][schema]["oneOf"];
    let of = of.as_array().unwrap_or_else(|| panic!("{schema} has no alternatives"));
    of.iter().map(|one| one["required"][0].as_str().unwrap().to_owned()).collect()
}

/// All routes, read from the router's source so that undocumented ones are included.
fn routed() -> BTreeSet<String> {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/protocols/http")).unwrap();
    let files = files.map(|file| file.unwrap().path()).filter(|path| path.is_file());
    let router: String = files.map(|path| std::fs::read_to_string(path).unwrap()).collect();
    let mut routed = BTreeSet::new();
    for route in router.split(".route(\"").skip(1) {
        let (path, handlers) = route.lines().next().unwrap().split_once('"').unwrap();
        // These are aliases of the paths without the prefix.
        if path.starts_with("/introspection/") {
            continue;
        }
        let methods = ["get", "post", "put", "delete", "patch", "any"];
        let handlers = handlers.replace("revoke_route()", "post()");
        let methods = methods.iter().filter(|method| handlers.contains(&format!("{method}(")));
        let before = routed.len();
        routed.extend(methods.map(|method| format!("{} {}", method.to_uppercase(), path.replace("{*", "{"))));
        assert!(routed.len() > before, "{path} has no method here: {handlers}");
    }
    // An empty name is rejected for every caller.
    assert!(routed.remove("GET /v1/leases/{namespace}/"));
    routed
}

/// Fails if a new route or call is missing from the permission test.
#[test]
fn permission_test_covers_every_route_and_call() {
    let document: Value = serde_json::from_str(&server::openapi_json()).unwrap();
    let mut paths: BTreeSet<String> = WITHOUT_A_VERB.map(str::to_owned).into();
    let mut calls: BTreeSet<String> = CALLS_WITHOUT_A_VERB.map(str::to_owned).into();
    for ask in cases() {
        paths.insert(verb_of(&ask.http.0));
        calls.extend(ask.session.iter().flat_map(|call| call.as_object().unwrap().keys().cloned()));
    }
    let mut described = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let of_path = |method: &String| format!("{} {path}", method.to_uppercase());
        described.extend(methods.as_object().unwrap().keys().map(of_path));
    }
    assert_eq!(paths, described);
    assert_eq!(described, routed());
    assert_eq!(calls, alternatives(&document, "Call"));
    assert_eq!(BTreeSet::from(STEPS.map(str::to_owned)), alternatives(&document, "Step"));
}

/// The error code of a session reply, if any.
fn code_of(reply: &Value) -> Option<&str> {
    reply["error"]["code"].as_str()
}

/// The route of a request line, without its parameters.
fn verb_of(line: &str) -> String {
    let path = line.split(['?']).next().unwrap();
    match path.strip_prefix("GET /v1/leases/") {
        Some(_) => "GET /v1/leases/{namespace}/{name}".to_owned(),
        None => path.to_owned(),
    }
}

#[test]
fn bulk_steps_are_authorized_individually() {
    let guarded = Guarded::start();
    let (_, token) = guarded.token("mysql/0", "unit", &json!({"namespace": "mine"}));
    let step =
        |name: &str, holder: &str| json!({"claim": {"namespace": "mine", "name": name, "holder": holder}});
    let steps = json!([step("mysql", "mysql/1"), step("mysql", "mysql/0"), step("redis", "mysql/0")]);
    let mut session = guarded.session(&token);
    let reply = support::ask(&mut session, 1, "bulk", steps);
    let outcomes = reply["bulk"].as_array().unwrap_or_else(|| panic!("{reply}"));
    assert_eq!(code_of(&outcomes[0]), Some("forbidden"), "{reply}");
    assert!(outcomes[1]["granted"].is_object(), "{reply}");
    assert_eq!(code_of(&outcomes[2]), Some("forbidden"), "{reply}");
}

/// The denial does not reveal that the lease exists.
#[test]
fn claim_for_another_holder_is_forbidden_and_audited() {
    let guarded = Guarded::start();
    let (id, token) = guarded.token("mysql/0", "unit", &json!({"namespace": "mine"}));
    assert_eq!(guarded.claim(&guarded.admin, "mine", "redis", "redis/0").status, 200);
    let [held, free] = ["redis", "nothing"].map(|name| guarded.claim(&token, "mine", name, "redis/0"));
    assert_eq!((held.status, held.problem().1.as_str()), (403, "forbidden"), "{held:?}");
    assert_eq!(held.text, free.text.replace("nothing", "redis"));
    guarded.audited("the refusal is in the audit log", |line| {
        line["outcome"] == "denied"
            && line["verb"] == "claim"
            && line["who"] == "mysql/0"
            && line["name"] == "redis"
            && line["by"] == format!("token {id}")
    });
}

#[test]
fn unit_extends_and_releases_only_its_own_grant() {
    let guarded = Guarded::start();
    let mine = json!({"namespace": "mine"});
    let [(_, zero), (_, one)] = ["mysql/0", "mysql/1"].map(|unit| guarded.token(unit, "unit", &mine));
    let granted = guarded.claim(&zero, "mine", "mysql", "mysql/0");
    assert_eq!(granted.status, 200, "{granted:?}");
    let mut grant = json!({"namespace": "mine", "name": "mysql", "token": granted.json()["token"]});
    // Neither omitting the instance, as an operator may, nor knowing it gives access to another
    // unit's grant.
    for instance in [None, Some("7")] {
        let mut body = grant.clone();
        if let Some(instance) = instance {
            body["instance"] = instance.into();
        }
        for path in ["/v1/extend", "/v1/release"] {
            let refused = guarded.post(Some(&one), path, &body);
            assert_eq!(
                (refused.status, refused.problem().1.as_str()),
                (409, "not_yours"),
                "{path}: {refused:?}"
            );
        }
    }
    grant["instance"] = "7".into();
    for path in ["/v1/extend", "/v1/release"] {
        assert_eq!(guarded.post(Some(&zero), path, &grant).status, 200, "{path}");
    }
    guarded.audited("a grant is in the audit log", |line| {
        line["outcome"] == "granted" && line["token"] == grant["token"] && line["holder"] == "mysql/0"
    });
    guarded.audited("a release is in the audit log", |line| line["outcome"] == "released");
}

#[test]
fn app_admin_claims_for_its_units_and_manages_its_leases() {
    let guarded = Guarded::start();
    let (_, token) = guarded.token("mysql", "app-admin", &json!({"namespace": "mine"}));
    assert_eq!(guarded.claim(&guarded.admin, "mine", "redis", "redis/0").status, 200);
    for (namespace, name, holder) in [
        ("mine", "mysql", "redis/0"),
        ("mine", "mysql", "mysql"),
        ("mine", "mysql", "mysql/00"),
        ("mine", "redis", "mysql/0"),
        ("mine", "redis", "redis/0"),
        ("mine", "mysql2", "mysql/0"),
        ("theirs", "mysql", "mysql/0"),
    ] {
        let refused = guarded.claim(&token, namespace, name, holder);
        assert_eq!((refused.status, refused.problem().1.as_str()), (403, "forbidden"), "{name}: {refused:?}");
    }
    for (name, holder) in [("mysql", "mysql/0"), ("mysql/backup", "mysql/7")] {
        let granted = guarded.claim(&token, "mine", name, holder);
        assert_eq!(granted.status, 200, "{granted:?}");
        let token_of_grant = granted.json()["token"].take();
        let grant = json!({"namespace": "mine", "name": name, "token": token_of_grant, "instance": "7"});
        for path in ["/v1/extend", "/v1/release"] {
            let done = guarded.post(Some(&token), path, &grant);
            assert_eq!(done.status, 200, "{path}: {done:?}");
        }
    }
    // The app-admin may extend and release the grant of any holder's script.
    let claim = json!({"namespace": "mine", "name": "mysql", "holder": "somebody"});
    let granted = guarded.post(Some(&guarded.admin), "/v1/claim", &claim);
    assert_eq!(granted.status, 200, "{granted:?}");
    let grant = json!({"namespace": "mine", "name": "mysql", "token": granted.json()["token"]});
    // The successor in a revoke must be one of its units too.
    for heir in ["somebody", "redis/0", "mysql"] {
        let mut revoke = grant.clone();
        revoke["heir"] = heir.into();
        let refused = guarded.post(Some(&token), "/v1/revoke", &revoke);
        assert_eq!((refused.status, refused.problem().1.as_str()), (403, "forbidden"), "{heir}: {refused:?}");
    }
    for path in ["/v1/extend", "/v1/release"] {
        let done = guarded.post(Some(&token), path, &grant);
        assert_eq!(done.status, 200, "{path}: {done:?}");
    }
    // Another lease's token gets the same error as a token that was never issued.
    let theirs = guarded.get(Some(&guarded.admin), "/v1/leases/mine/redis").json()["held"]["token"].clone();
    for path in ["/v1/extend", "/v1/release"] {
        let told = |other: &str| {
            let own = json!({"namespace": "mine", "name": "mysql", "token": other});
            let refused = guarded.post(Some(&token), path, &own);
            assert_eq!((refused.status, refused.problem().1.as_str()), (409, "lost"), "{path}: {refused:?}");
            let mut error = refused.json()["error"].take();
            // The revision varies between reads.
            error.as_object_mut().unwrap().remove("revision");
            error.to_string().replace(&format!("token {other} "), "token … ")
        };
        assert_eq!(told(theirs.as_str().unwrap()), told("999"), "{path}");
        let named = json!({"namespace": "mine", "name": "redis", "token": theirs});
        assert_eq!(guarded.post(Some(&token), path, &named).status, 403, "{path}");
    }
    let held = guarded.get(Some(&guarded.admin), "/v1/leases/mine/redis").json();
    assert_eq!(held["held"]["holder"], "redis/0", "{held}");
    guarded.audited("its grant is in the audit log", |line| {
        line["who"] == "mysql" && line["outcome"] == "granted" && line["holder"] == "mysql/7"
    });
}

mod slow {
    use api::calls::{Call, Reply};

    use super::*;

    /// Fails if the call has no handler, or if its row in the table names another reply.
    fn assert_is_handled(call: &Value, reply: &Value) {
        let reply: Reply = serde_json::from_str(&reply.to_string()).unwrap();
        if let Some(problem) = reply.problem() {
            assert!(!problem.message.contains("no handler"), "{call}: {problem}");
        } else {
            let call: Call = serde_json::from_str(&call.to_string()).unwrap();
            assert!(call.is_answered_by(&reply), "{call:?}: {reply:?}");
        }
    }

    #[test]
    fn permissions_match_the_table_on_every_protocol() {
        let guarded = Guarded::start();
        // Hold some leases in both namespaces, so that a leak of their existence would show.
        for namespace in ["mine", "theirs"] {
            for name in ["redis", "mysql"] {
                let claim =
                    json!({"namespace": namespace, "name": name, "holder": "someone", "ttl_ms": 3_600_000});
                assert_eq!(guarded.post(Some(&guarded.admin), "/v1/claim", &claim).status, 200);
            }
        }
        let mine = json!({"namespace": "mine"});
        let everywhere = json!({});
        let principals = [
            ("app", true, &mine),
            ("unit", true, &mine),
            ("app-admin", true, &mine),
            ("reader", true, &mine),
            ("operator", true, &mine),
            ("auditor", true, &mine),
            ("reader", false, &everywhere),
            ("operator", false, &everywhere),
            ("auditor", false, &everywhere),
            ("backup", false, &everywhere),
        ];
        let (mut asked, mut denied) = (0, 0);
        for (role, scoped, scope) in principals {
            let principal = if role.starts_with("app") { "mysql" } else { "mysql/0" };
            let (_, token) = guarded.token(principal, role, scope);
            let mut session = guarded.session(&token);
            // The denial of a request must be the same for a held lease and for an unused name.
            let mut said: BTreeMap<String, String> = BTreeMap::new();
            for (id, ask) in (1..).zip(cases()) {
                let should = may(role, scoped, &ask);
                let (line, body) = &ask.http;
                let what = format!("{role}, scoped {scoped}: {line} {body:?}");
                let text =
                    guarded.request(Some(&token), line, body.as_ref().map(Value::to_string).as_deref());
                let is_denied = text.starts_with("HTTP/1.1 403");
                assert_eq!(is_denied, !should, "{what}: {text}");
                assert!(!text.starts_with("HTTP/1.1 401"), "{what}: {text}");
                if is_denied {
                    let request = format!("{line} {body:?}")
                        .replace("=nothing", "=redis")
                        .replace("/nothing", "/redis");
                    let request = request.replace("\"nothing\"", "\"redis\"");
                    let told = answer(&text).text.replace("\"nothing\\", "\"redis\\");
                    assert_eq!(*said.entry(request).or_insert_with(|| told.clone()), told, "{what}");
                    denied += 1;
                }
                if let Some(call) = &ask.session {
                    session.send(&json!({"id": id, "call": call}).to_string());
                    let mut frame = session.next();
                    while frame["id"] != id {
                        frame = session.next();
                    }
                    let is_denied = code_of(&frame["reply"]) == Some("forbidden");
                    assert_eq!(is_denied, !should, "{role}, scoped {scoped}: {call}: {frame}");
                    assert_is_handled(call, &frame["reply"]);
                    // Bulk steps take a separate code path.
                    if STEPS.iter().any(|step| call[step].is_object()) {
                        let reply = support::ask(&mut session, id + BULK, "bulk", json!([call]));
                        let is_denied = code_of(&reply["bulk"][0]) == Some("forbidden");
                        assert_eq!(is_denied, !should, "{role}, scoped {scoped}: bulk {call}: {reply}");
                    }
                }
                asked += 1;
            }
        }
        assert!(asked > 1_000 && denied > 500, "{asked} asked, {denied} denied");
    }
}
