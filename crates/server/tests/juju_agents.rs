//! Authentication and authorization in Juju's API, where the password is a Tenure token.
// promise:access-control

use std::fs;
use std::io::{Read, Write};

use auth::identity::Secret;
use member::config::{Config, Flags};
use serde_json::{Value, json};
use server::Server;
use support::juju::{CONTROLLER_PATH, Juju, MODEL, OTHER_MODEL, claim_params, model_path};
use support::{answer, connect, until};

/// A member with authentication and Juju's API.
struct AuthServer {
    server: Option<Server>,
    folder: tempfile::TempDir,
    admin: String,
}

impl AuthServer {
    fn start() -> AuthServer {
        let folder = tempfile::tempdir().unwrap();
        let secret = Secret::draw();
        let first = format!("{}-{}-admin", secret.id(), secret.hash_hex());
        let file = folder.path().join("tenure.toml");
        let text = format!(
            "data = \"data\"\nlisten = \"127.0.0.1:0\"\nallow_volatile_data = true\n\
             [auth]\nfirst_token = \"{first}\"\n[audit]\nfile = \"audit.jsonl\"\n\
             [juju]\nenabled = true\nagent_ratelimit_max = 0\n"
        );
        fs::write(&file, text).unwrap();
        let config =
            Config::load(&Flags { config: Some(file), first_start: true, ..Flags::default() }).unwrap();
        let server = Some(Server::start(&config).unwrap());
        let member = AuthServer { server, folder, admin: secret.reveal() };
        until("the first token is accepted", || member.ask("GET /v1/tokens", "").status == 200);
        member
    }

    /// Sends an HTTP request as the first operator.
    fn ask(&self, line: &str, body: &str) -> support::Answer {
        let (token, length) = (&self.admin, body.len());
        let request = format!(
            "{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\nauthorization: Bearer {token}\r\n\
             content-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
        );
        let mut stream = connect(self.server.as_ref().unwrap().address());
        stream.write_all(request.as_bytes()).unwrap();
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).unwrap();
        answer(&String::from_utf8_lossy(&bytes))
    }

    fn change(&self, change: &Value) {
        let answer = self.ask("POST /v1/tokens", &json!({"change": change}).to_string());
        assert_eq!(answer.status, 200, "{answer:?}");
    }

    /// Creates a token, and returns its id and text.
    fn token(&self, principal: &str, role: &str, more: &Value) -> (String, String) {
        let secret = Secret::draw();
        let mut create = json!({
            "id": secret.id().to_string(), "hash": secret.hash_hex(), "principal": principal, "role": role,
        });
        for (field, value) in more.as_object().unwrap() {
            create[field] = value.clone();
        }
        self.change(&json!({"create": create}));
        (secret.id().to_string(), secret.reveal())
    }

    /// Creates a token for the model's leadership namespace.
    fn here(&self, principal: &str, role: &str) -> String {
        self.token(principal, role, &json!({"namespace": leadership(MODEL)})).1
    }

    fn open(&self, path: &str) -> Juju {
        Juju::open_at(self.server.as_ref().unwrap().address(), path)
    }

    fn login(&self, tag: &str, token: &str) -> Juju {
        let mut juju = self.open(&model_path(MODEL));
        let reply = juju.try_login(tag, token);
        assert!(reply["error"].is_null(), "{tag}: {reply}");
        juju
    }

    fn may_login(&self, path: &str, tag: &str, token: &str) -> bool {
        let reply = self.open(path).try_login(tag, token);
        if reply["error"].is_null() {
            return true;
        }
        // The other model has no tokens.
        let code = if path == model_path(OTHER_MODEL) { "model not found" } else { "unauthorized access" };
        assert_eq!(reply["error-code"], code, "{reply}");
        false
    }

    fn audited(&self, what: &str, is_it: impl Fn(&Value) -> bool) {
        until(what, || {
            let text = fs::read_to_string(self.folder.path().join("audit.jsonl")).unwrap();
            text.lines().any(|line| is_it(&serde_json::from_str(line).unwrap_or_default()))
        });
    }
}

impl Drop for AuthServer {
    fn drop(&mut self) {
        if let Some(server) = self.server.take() {
            server.stop();
        }
    }
}

fn leadership(model: &str) -> String {
    format!("application-leadership:{model}")
}

fn permission_denied() -> Value {
    json!({"message": "permission denied", "code": "unauthorized access"})
}

/// Tries every kind of token with every kind of tag, at its model, another model and the
/// controller.
#[test]
fn token_logs_in_only_with_matching_tags() {
    let member = AuthServer::start();
    let singular = json!({"namespace": format!("singular-controller:{MODEL}"), "lease": MODEL});
    let tokens = [
        ("unit", member.here("mysql/0", "unit")),
        ("machine", member.token("machine-0", "unit", &singular).1),
        ("app-admin", member.here("mysql", "app-admin")),
        ("machine's app-admin", member.here("machine-0", "app-admin")),
        ("reader", member.here("bob", "reader")),
        ("auditor", member.token("bob", "auditor", &json!({})).1),
        ("model's operator", member.here("eve", "operator")),
        ("operator", member.admin.clone()),
    ];
    let tags = [
        "unit-mysql-0",
        "unit-mysql-1",
        "machine-0",
        "machine-1",
        "application-mysql",
        "user-bob",
        "user-bob@local",
    ];
    let anybody: &[&str] = &tags;
    let expected: [(&str, &[&str], &[&str]); 8] = [
        // The token, the tags accepted at its model, and the tags accepted elsewhere.
        ("unit", &["unit-mysql-0"], &[]),
        ("machine", &["machine-0"], &[]),
        ("app-admin", &["application-mysql"], &[]),
        ("machine's app-admin", &["machine-0"], &[]),
        ("reader", &["user-bob", "user-bob@local"], &[]),
        ("auditor", &["user-bob", "user-bob@local"], &["user-bob", "user-bob@local"]),
        ("model's operator", anybody, &[]),
        ("operator", anybody, anybody),
    ];
    for ((name, token), (of, here, elsewhere)) in tokens.iter().zip(expected) {
        assert_eq!(*name, of);
        for tag in tags {
            assert_eq!(
                member.may_login(&model_path(MODEL), tag, token),
                here.contains(&tag),
                "{name} as {tag}"
            );
            for path in [&model_path(OTHER_MODEL), CONTROLLER_PATH] {
                assert_eq!(
                    member.may_login(path, tag, token),
                    elsewhere.contains(&tag),
                    "{name} as {tag} at {path}"
                );
            }
        }
    }
}

/// An agent would uninstall itself after `unauthorized access`.
#[test]
fn login_to_a_model_without_a_token_finds_no_model() {
    let member = AuthServer::start();
    let mut juju = member.open(&model_path(MODEL));
    let reply = juju.try_login("machine-0", "password");
    assert_eq!(reply["error-code"], "model not found", "{reply}");
    let singular = json!({"namespace": format!("singular-controller:{MODEL}")});
    let (_, token) = member.token("machine-0", "unit", &singular);
    until("the model is there", || {
        juju.try_login("machine-0", "password")["error-code"] == "unauthorized access"
    });
    assert!(juju.try_login("machine-0", &token)["error"].is_null());
}

#[test]
fn controller_agents_claim_singular_leases() {
    let member = AuthServer::start();
    let singular = json!({"namespace": format!("singular-controller:{MODEL}"), "lease": MODEL});
    let mut controller = member.login("controller-0", &member.token("controller-0", "unit", &singular).1);
    let claim = json!({"claims": [{
        "entity-tag": format!("model-{MODEL}"), "claimant-tag": "controller-0", "duration": 60_000_000_000_u64,
    }]});
    let reply = controller.call("Singular", 2, "Claim", &claim);
    assert_eq!(reply["response"], json!({"results": [{}]}));
    let reply = controller.call("UpgradeSeries", 1, "PinMachineApplications", &json!({}));
    assert_eq!(reply["error-code"], "unauthorized access", "only machines pin");
}

#[test]
fn only_the_audit_log_says_why_a_login_failed() {
    let member = AuthServer::start();
    let token = member.here("mysql/0", "unit");
    let stranger = Secret::draw().reveal();
    let cut = &token[..token.len() - 1];
    for (wrong, why) in [
        ("", "not a token"),
        ("password", "not a token"),
        (cut, "cut or mistyped"),
        (&stranger, "there is no token"),
    ] {
        assert!(!member.may_login(&model_path(MODEL), "unit-mysql-0", wrong), "{wrong}");
        member.audited(why, |line| line["why"].as_str().is_some_and(|told| told.contains(why)));
    }
    assert!(!member.may_login(&model_path(MODEL), "unit-mysql-1", &token));
    member.audited("another's tag", |line| {
        line["why"].as_str().is_some_and(|why| why.contains("not for the tag"))
    });
    // A client may retry on the same connection.
    let mut juju = member.open(&model_path(MODEL));
    assert!(juju.try_login("unit-mysql-0", &stranger)["error"].is_string());
    assert!(juju.try_login("unit-mysql-0", &token)["error"].is_null());
}

#[test]
fn unit_claims_only_its_own_leadership_and_is_audited() {
    let member = AuthServer::start();
    let mut unit = member.login("unit-mysql-0", &member.here("mysql/0", "unit"));
    assert_eq!(unit.claim("mysql/0", 60.0), Value::Null);
    assert_eq!(unit.claim("mysql/0", 60.0), Value::Null, "and extends it");
    assert_eq!(unit.claim("mysql/1", 60.0), permission_denied());
    assert_eq!(unit.claim("wordpress/0", 60.0), permission_denied());
    member.audited("its claim", |line| {
        line["who"] == "mysql/0"
            && line["verb"] == "claim"
            && line["outcome"] == "granted"
            && line["name"] == "mysql"
    });
    // A token for another lease can log in, but is denied whether or not the lease is held.
    let other = json!({"namespace": leadership(MODEL), "lease": "wordpress"});
    let mut other = member.login("unit-mysql-7", &member.token("mysql/7", "unit", &other).1);
    assert_eq!(other.claim("mysql/7", 60.0), permission_denied());
    other.block("mysql");
    assert_eq!(other.next()["response"]["error"], permission_denied());
    member.audited("its refusal", |line| line["who"] == "mysql/7" && line["outcome"] == "denied");
}

#[test]
fn application_claims_for_its_units() {
    let member = AuthServer::start();
    let mut operator = member.login("application-mysql", &member.here("eve", "operator"));
    assert_eq!(operator.claim("mysql/3", 60.0), Value::Null);
    assert_eq!(
        operator.claim("wordpress/0", 60.0),
        permission_denied(),
        "the tag also restricts an operator"
    );
    let mut admin = member.login("application-gitlab", &member.here("gitlab", "app-admin"));
    admin.block("gitlab");
    assert_eq!(admin.next()["response"], json!({}), "the lease is free");
    assert_eq!(admin.claim("gitlab/0", 60.0), Value::Null);
    assert_eq!(admin.claim("gitlab/0", 60.0), Value::Null, "and extends it");
    let held = json!({"message": "leadership claim denied", "code": "leadership claim denied"});
    assert_eq!(admin.claim("gitlab/1", 60.0), held, "for one of its units at a time");
    assert_eq!(admin.claim("wordpress/0", 60.0), permission_denied(), "another application's");
    for (application, unit) in [("gitlab", "wordpress-0"), ("wordpress", "gitlab-0")] {
        let claim = json!({"params": [{
            "application-tag": format!("application-{application}"), "unit-tag": format!("unit-{unit}"), "duration": 60.0,
        }]});
        let reply = admin.call("LeadershipService", 2, "ClaimLeadership", &claim);
        assert_eq!(reply["response"]["results"][0]["error"], permission_denied(), "{unit} of {application}");
    }
    admin.block("mysql");
    assert_eq!(admin.next()["response"]["error"], permission_denied());
    member.audited("its claim", |line| {
        line["who"] == "gitlab" && line["outcome"] == "granted" && line["holder"] == "gitlab/0"
    });
    // The unit can extend the same lease with its own token.
    let mut unit = member.login("unit-gitlab-0", &member.here("gitlab/0", "unit"));
    assert_eq!(unit.claim("gitlab/0", 60.0), Value::Null);
}

#[test]
fn machines_claim_by_one_token_and_pin_by_another() {
    let member = AuthServer::start();
    let singular = json!({"namespace": format!("singular-controller:{MODEL}"), "lease": MODEL});
    let mut controller = member.login("machine-0", &member.token("machine-0", "unit", &singular).1);
    let mut other = member.login("machine-0", &member.here("machine-0", "app-admin"));
    let claim = json!({"claims": [{
        "entity-tag": format!("model-{MODEL}"), "claimant-tag": "machine-0", "duration": 60_000_000_000_u64,
    }]});
    let reply = controller.call("Singular", 2, "Claim", &claim);
    assert_eq!(reply["response"], json!({"results": [{}]}));
    let reply = other.call("Singular", 2, "Claim", &claim);
    let refused = json!({"error": reply["error"], "code": reply["error-code"]});
    assert_eq!(
        refused,
        json!({"error": "permission denied", "code": "unauthorized access"}),
        "it is not a controller machine"
    );
    let entities = json!({"entities": [{"tag": format!("model-{MODEL}")}]});
    let reply = other.call("Singular", 2, "Wait", &entities);
    assert_eq!(reply["error"], "permission denied", "nor may it wait");

    let mut unit = member.login("unit-mysql-0", &member.here("mysql/0", "unit"));
    assert_eq!(unit.claim("mysql/0", 60.0), Value::Null);
    let reply = controller.call("UpgradeSeries", 1, "PinMachineApplications", &json!({}));
    assert_eq!(
        (&reply["error"], &reply["error-code"]),
        (&json!("permission denied"), &json!("unauthorized access"))
    );
    let named = json!({"applications": ["mysql"]});
    let reply = controller.call("UpgradeSeries", 1, "PinMachineApplications", &named);
    assert_eq!(reply["response"]["results"][0]["error"], permission_denied());
    let reply = other.call("UpgradeSeries", 1, "PinMachineApplications", &json!({}));
    assert_eq!(reply["response"], json!({"results": [{"application-name": "mysql"}]}));

    let mut reader = member.login("user-bob", &member.here("bob", "reader"));
    let reply = reader.call("LeadershipPinning", 1, "PinnedLeadership", &json!({}));
    assert_eq!(reply["response"], json!({"result": {"mysql": ["machine-0"]}}));
}

#[test]
fn call_limit_audits_claims_but_not_waits() {
    let member = AuthServer::start();
    let mut other = member.login("unit-mysql-1", &member.here("mysql/1", "unit"));
    assert_eq!(other.claim("mysql/1", 60.0), Value::Null);
    let mut unit = member.login("unit-mysql-0", &member.here("mysql/0", "unit"));
    (0..lease::JUJU_CALLS_MAX).for_each(|_| _ = unit.block("mysql"));
    unit.block("mysql");
    assert_eq!(unit.next()["error-code"], "try again");
    let claim = claim_params("mysql/0", 60.0);
    let reply = unit.call("LeadershipService", 2, "ClaimLeadership", &claim);
    assert_eq!(reply["error-code"], "try again", "{reply}");
    let is_it = |line: &Value| line["who"] == "mysql/0" && line["outcome"] == "overloaded";
    member.audited("the claim", |line| {
        is_it(line) && line["verb"] == "claim" && line["namespace"] == leadership(MODEL)
    });
    let text = fs::read_to_string(member.folder.path().join("audit.jsonl")).unwrap();
    let lines = text.lines().filter(|line| is_it(&serde_json::from_str(line).unwrap_or_default()));
    assert_eq!(lines.count(), 1, "{text}");
}

/// Another protocol may have pinned a name that Juju's API rejects.
#[test]
fn invalid_application_names_can_only_be_unpinned() {
    let member = AuthServer::start();
    let mut machine = member.login("machine-0", &member.here("machine-0", "app-admin"));
    let pin = |name: &str| {
        let pin = json!({"namespace": leadership(MODEL), "name": name, "entity": "machine-0", "why": "old"});
        assert_eq!(member.ask("POST /v1/pin", &pin.to_string()).status, 204, "{name}");
    };
    ["mysql", "Old One", "mysql/0"].into_iter().for_each(pin);
    let mut ask = |what: &str, params: Value| {
        machine.call("UpgradeSeries", 1, &format!("{what}MachineApplications"), &params)["response"].clone()
    };
    let refused = ask("Pin", json!({"applications": ["Old One"]}));
    let why = &refused["results"][0]["error"]["message"];
    assert_eq!(why, "cannot pin lease \"Old One\": not an application name");
    let done = |name: &str| json!({"application-name": name});
    let named = ask("Unpin", json!({"applications": ["mysql/0", "no/such"]}));
    assert_eq!(named, json!({"results": [done("mysql/0"), done("no/such")]}));
    // An invalid lease name is an error.
    let wrong = ask("Unpin", json!({"applications": [""]}));
    assert_eq!(wrong["results"][0]["application-name"], "", "{wrong}");
    assert!(wrong["results"][0]["error"]["message"].is_string(), "{wrong}");
    let rest = ask("Unpin", json!({}));
    assert_eq!(rest, json!({"results": [done("Old One"), done("mysql")]}));
    let mut reader = member.login("user-bob", &member.here("bob", "reader"));
    let pinned = reader.call("LeadershipPinning", 1, "PinnedLeadership", &json!({}));
    assert_eq!(pinned["response"], json!({"result": {}}));
}

#[test]
fn login_reports_a_users_access() {
    let member = AuthServer::start();
    let access = |path: &str, tag: &str, token: &str| {
        let reply = member.open(path).try_login(tag, token);
        let info = &reply["response"]["user-info"];
        [&info["controller-access"], &info["model-access"]].map(|it| it.as_str().unwrap().to_owned())
    };
    let model = model_path(MODEL);
    assert_eq!(access(&model, "user-bob", &member.here("bob", "reader")), ["login", "read"]);
    assert_eq!(access(&model, "user-eve", &member.here("eve", "app-admin")), ["login", "write"]);
    assert_eq!(access(&model, "user-admin", &member.admin), ["superuser", "admin"]);
    assert_eq!(access(CONTROLLER_PATH, "user-admin", &member.admin), ["superuser", ""]);
}

#[test]
fn revoking_a_token_closes_its_connection() {
    let member = AuthServer::start();
    let (id, token) = member.token("mysql/0", "unit", &json!({"namespace": leadership(MODEL)}));
    let mut unit = member.login("unit-mysql-0", &token);
    let mut other = member.login("unit-mysql-1", &member.here("mysql/1", "unit"));
    assert_eq!(unit.claim("mysql/0", 60.0), Value::Null);
    member.change(&json!({"revoke": {"id": id}}));
    assert_eq!(unit.rest(), (vec![], Some(1001)));
    assert!(!member.may_login(&model_path(MODEL), "unit-mysql-0", &token));
    other.ping();
    let reply = other.call("LeadershipService", 2, "ClaimLeadership", &claim_params("mysql/1", 60.0));
    let denied = &reply["response"]["results"][0]["error"]["message"];
    assert_eq!(denied, "leadership claim denied", "the lease stays held until it expires");
}
