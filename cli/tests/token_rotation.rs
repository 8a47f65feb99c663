//! `tenure token rotate`, and what `token list` and `token create` tell an operator.

use serde_json::{Value, json};
use support::{Server, said};

fn token(member: &Server, line: &str) -> Value {
    let mut command = member.operator(&["token"]);
    let output = command.args(line.split(' ')).args(["--json", "--patience", "20s"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn listed(member: &Server, created: &Value) -> Value {
    let list = token(member, "list");
    list["tokens"].as_array().unwrap().iter().find(|it| it["id"] == created["id"]).unwrap().clone()
}

#[test]
fn rotated_token_has_the_same_rights_and_revokes_nothing() {
    let member = Server::secured();
    for rights in [
        "app -n prod --lease a --lease b --expires 2h --claims-per-second 9",
        "unit -n prod --lease a",
        "auditor",
    ] {
        let old = token(&member, &format!("create shop --role {rights}"));
        let id = old["id"].as_str().unwrap();
        let new = token(&member, &format!("rotate {}", id.to_uppercase()));
        let (before, after) = (listed(&member, &old), listed(&member, &new));
        for field in
            ["principal", "role", "namespace", "lease", "leases", "claims_per_second", "valid_for_ms"]
        {
            assert_eq!(before[field], after[field], "{field}");
        }
        assert_eq!(after["valid_for_ms"] == 7_200_000, rights.contains("--expires"));
        assert!(before["created_at_ms"].as_u64().unwrap() < after["created_at_ms"].as_u64().unwrap());
        for created in [&old, &new] {
            let run = |args: &[&str]| {
                said(member.command(args).env("TENURE_CREDENTIAL", created["token"].as_str().unwrap()))
            };
            assert_eq!(listed(&member, created)["idle_ms"], json!(null));
            assert_eq!(run(&["get", "a", "-n", "prod"]).0, Some(0));
            assert!(listed(&member, created)["idle_ms"].is_u64());
            assert!(run(&["token", "rotate", id]).1.contains("error[forbidden]"));
        }
    }
    assert!(said(&mut member.operator(&["token", "rotate", "shop"])).1.contains("error[not_found]"));
}

#[test]
fn name_that_is_live_in_another_namespace_gets_a_warning() {
    let member = Server::secured();
    let warns = |name, namespace| {
        let (code, message) =
            said(&mut member.operator(&["token", "create", name, "--role", "app-admin", "-n", namespace]));
        assert_eq!(code, Some(0), "{message}");
        message.contains("warning")
    };
    let first = token(&member, "create patroni --role app-admin -n db");
    assert!(!warns("other", "patroni"));
    assert!(warns("patroni", "patroni"));
    assert_eq!(said(&mut member.operator(&["token", "revoke", first["id"].as_str().unwrap()])).0, Some(0));
    assert!(!warns("patroni", "patroni"));
}
