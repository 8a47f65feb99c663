//! Credentials, roles, namespaces, quotas and the audit log on the etcd port.

use auth::identity::Secret;
use support::guarded::Guarded;

use super::*;

/// A member that authenticates, and its gateway without a token.
fn guarded() -> (Guarded, Gateway) {
    let member = Guarded::start_with("[etcd]\nlisten = \"127.0.0.1:0\"\n");
    let gateway = Gateway::of(member.server());
    (member, gateway)
}

fn in_prod() -> Value {
    json!({"namespace": "prod"})
}

#[test]
fn password_is_a_token() {
    let (member, anonymous) = guarded();
    let login =
        |password: &str| anonymous.call("auth/authenticate", &json!({"name": "x", "password": password}));
    let token = member.token("db", "app-admin", &in_prod()).1;
    assert_eq!(login(&token).json()["token"], token);
    let unknown = Secret::draw().reveal();
    assert_eq!(code(&login(&unknown)), INVALID_ARGUMENT);
    assert_eq!(code(&anonymous.range("k")), INVALID_ARGUMENT);
    for token in [&unknown, "malformed"] {
        assert_eq!(code(&anonymous.with_token(token).range("k")), UNAUTHENTICATED);
    }
    member.audited("the failure", |line| line["outcome"] == "unauthenticated");
}

#[test]
fn each_role_has_its_rights() {
    let (member, anonymous) = guarded();
    let roles = [
        ("operator", in_prod(), true, true),
        ("app-admin", in_prod(), true, true),
        ("reader", in_prod(), true, false),
        ("auditor", json!({}), true, false),
        ("app", in_prod(), false, false),
        ("unit", in_prod(), false, false),
        ("backup", json!({}), false, false),
    ];
    for (role, namespace, may_read, may_write) in roles {
        let gateway = anonymous.logged_in("prod", &member.token("etcd", role, &namespace).1);
        let (key, id) = (json!({"key": base64("k")}), json!({"ID": 26}));
        let calls = [
            ("kv/range", &key, may_read),
            ("kv/txn", &json!({"success": [{"request_range": key}]}), may_read),
            ("lease/timetolive", &id, may_read),
            ("lease/leases", &json!({}), may_read),
            ("kv/put", &key, may_write),
            ("kv/txn", &json!({"failure": [{"request_put": key}]}), may_write),
            ("kv/deleterange", &key, may_write),
            ("lease/grant", &json!({"ID": 26, "TTL": 600}), may_write),
            ("lock/lock", &json!({"name": base64("lock"), "lease": 26}), may_write),
            ("lease/revoke", &id, may_write),
        ];
        for (path, body, may) in calls {
            let expected = if may { 0 } else { PERMISSION_DENIED };
            assert_eq!(code(&gateway.call(path, body)), expected, "{role}: {path} {body}");
        }
        let is_denied = |path, body| gateway.call(path, body).text.contains("permission denied");
        assert_eq!(is_denied("lease/keepalive", &id), !may_write, "{role}");
        let watch = json!({"create_request": key});
        if may_read {
            gateway.watch("k");
        } else {
            assert!(is_denied("watch", &watch), "{role}");
        }
    }
}

#[test]
fn credential_selects_the_keyspace() {
    let (member, anonymous) = guarded();
    let of =
        |namespace| anonymous.with_token(&member.token("db", "operator", &json!({"namespace": namespace})).1);
    let (admin, default, prod) = (anonymous.logged_in("etcd", &member.admin), of("etcd"), of("prod"));
    assert_eq!((code(&admin.grant(26)), code(&admin.put("k", "admin's", 26))), (0, 0));
    assert_eq!((default.value("k").as_deref(), prod.value("k")), (Some("admin's"), None));
    assert_eq!((default.keep_alive(26), prod.keep_alive(26)), (true, false));
    assert_eq!(code(&prod.grant(26)), 0);
    let seen = member.get(Some(&member.admin), &format!("/v1/leases/prod/{LEASE}")).json();
    assert_eq!(seen["held"]["holder"], "db");
}

#[test]
fn application_called_etcd_cannot_touch_etcd_leases() {
    let (member, anonymous) = guarded();
    let owner = anonymous.with_token(&member.token("etcd/0", "operator", &in_prod()).1);
    assert_eq!((code(&owner.grant(26)), code(&owner.put("k", "v", 26))), (0, 0));
    let get = |token: &str| member.get(Some(token), &format!("/v1/leases/prod/{LEASE}")).json();
    assert_eq!(get(&member.token("r", "reader", &in_prod()).1)["keys"]["first"], json!(["k"]));
    for (principal, role) in [("etcd", "app"), ("etcd/0", "unit")] {
        let (_, token) = member.token(principal, role, &in_prod());
        let seen = get(&token);
        assert!(seen["held"].is_object() && seen["keys"].is_null(), "{seen}");
        let grant = json!({"namespace": "prod", "name": LEASE, "token": seen["held"]["token"]});
        for path in ["/v1/extend", "/v1/revoke", "/v1/release"] {
            assert_eq!(member.post(Some(&token), path, &grant).status, 403, "{role}: {path}");
        }
        assert_eq!(member.claim(&token, "prod", "etcd/000000000000001b", "etcd/0").status, 403);
        assert_eq!(member.claim(&token, "prod", &format!("etcd/{role}"), "etcd/0").status, 200);
    }
    assert_eq!((owner.keep_alive(26), owner.value("k").as_deref()), (true, Some("v")));
}

#[test]
fn revoked_token_ends_only_its_own_streams() {
    let (member, anonymous) = guarded();
    let (id, token) = member.token("r", "reader", &json!({}));
    let (admin, reader) = (anonymous.logged_in("etcd", &member.admin), anonymous.logged_in("etcd", &token));
    let (mut kept, ended) = (admin.watch("k"), reader.watch("k"));
    member.revoke(&id);
    assert_eq!(ended.end(), UNAUTHENTICATED);
    assert_eq!(code(&reader.range("k")), UNAUTHENTICATED);
    assert_eq!(code(&admin.put("k", "v", 0)), 0);
    assert_eq!(kept.next().unwrap()["result"]["events"][0]["kv"]["value"], base64("v"));
}

#[test]
fn claim_rate_limits_grants_and_puts_but_not_keep_alives_or_deletes() {
    let (member, anonymous) = guarded();
    let gateway =
        anonymous.logged_in("etcd", &member.token("o", "operator", &json!({"claims_per_second": 1})).1);
    assert_eq!(code(&gateway.grant(26)), 0);
    until("a put is over the quota", || code(&gateway.put("k", "v", 26)) == UNAVAILABLE);
    until("a grant is over the quota", || code(&gateway.grant(0)) == UNAVAILABLE);
    gateway.done("kv/deleterange", &json!({"key": base64("k")}));
    assert!(gateway.keep_alive(26));
    gateway.done("lease/revoke", &json!({"ID": 26}));
}

#[test]
fn audit_log_has_keys_but_no_values() {
    let (member, anonymous) = guarded();
    let admin = anonymous.logged_in("etcd", &member.admin);
    assert_eq!((code(&admin.grant(26)), admin.keep_alive(26)), (0, true));
    let put = |key| json!({"request_put": {"key": base64(key), "value": base64("hunter2")}});
    admin.done("kv/txn", &json!({"success": [put("/b"), {"request_txn": {"success": [put("/a")]}}]}));
    admin.value("/a").unwrap();
    admin.done("lease/revoke", &json!({"ID": 26}));
    member.audited("the revoke", |line| line["verb"] == "release");
    let lines = member.audit().into_iter().filter(|line| line["namespace"] == "etcd");
    let fields =
        |line: Value| json!([line["who"], line["verb"], line["name"], line["what"], line["outcome"]]);
    let expected = [
        json!(["admin", "claim", LEASE, null, "granted"]),
        json!(["admin", "write keys", null, "writes: 2; first key: /b", "written"]),
        json!(["admin", "release", LEASE, null, "released"]),
    ];
    assert_eq!(lines.map(fields).collect::<Vec<_>>(), expected);
    let text = json!(member.audit()).to_string();
    assert!(!text.contains("hunter2") && !text.contains(&base64("hunter2")), "{text}");
}

#[test]
fn user_name_states_the_keyspace() {
    let (member, anonymous) = guarded();
    let login = |name: &str, token: &str| {
        anonymous.call("auth/authenticate", &json!({"name": name, "password": token}))
    };
    let token = member.token("db", "app-admin", &json!({"namespace": "b\u{fc}ro"})).1;
    for name in ["keyspace=db", "keyspace=etcd", " Keyspace = db", "\"keyspace=db\""] {
        assert_eq!(code(&login(name, &token)), PERMISSION_DENIED, "{name}");
    }
    assert_eq!(code(&login("keyspace=", &member.admin)), INVALID_ARGUMENT);
    assert_eq!(login("keyspace=bu\u{308}ro", &token).json()["token"], token);

    let choose = |name| login(name, &member.admin).json()["token"].as_str().unwrap().to_owned();
    let chosen = choose("keyspace=bu\u{308}ro");
    assert_eq!(code(&anonymous.with_token(&chosen).put("k", "v", 0)), 0);
    assert_eq!(anonymous.with_token(&token).value("k").as_deref(), Some("v"));
    assert_eq!(anonymous.logged_in("etcd", &member.admin).value("k"), None);

    let edited = anonymous.with_token(&choose("keyspace=db").replace(&member.admin, &token));
    assert_eq!([code(&edited.range("k")), code(&edited.put("k", "v", 0))], [PERMISSION_DENIED; 2]);
}
