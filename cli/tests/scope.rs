//! Under a namespace, a command reaches beyond it only with an explicit scope.
// promise:access-control

use std::process::Command;

use support::folder::exits;
use support::{Server, done};

fn operator(member: &Server, line: &str) -> Command {
    let mut command = member.operator(&line.split(' ').collect::<Vec<_>>());
    command.args(["--patience", "20s"]).current_dir(&member.folder);
    command
}

fn in_staging(member: &Server, line: &str) -> Command {
    let mut command = operator(member, line);
    command.env("TENURE_NAMESPACE", "staging");
    command
}

/// The namespaces of the valid tokens named `ci`.
fn namespaces(member: &Server) -> Vec<String> {
    let list = done(operator(member, "token list"));
    let rows = list.lines().map(|line| line.split('\t').collect::<Vec<_>>());
    let mut found: Vec<_> =
        rows.filter(|row| row[1] == "ci" && row[5] == "always").map(|row| row[3].to_owned()).collect();
    found.sort();
    found
}

#[test]
fn new_token_needs_an_explicit_scope() {
    let member = Server::secured();
    done(operator(&member, "token create web --role app -n staging --access-file staging.json"));
    for role in ["operator", "auditor", "reader", "backup", "app", "unit", "app-admin"] {
        let line = format!("token create ci --role {role}");
        let mut by_file = operator(&member, &line);
        by_file.env("TENURE_ACCESS_FILE", "staging.json").env_remove("TENURE_ENDPOINTS");
        by_file.env_remove("TENURE_CA").env_remove("TENURE_CERT").env_remove("TENURE_KEY");
        by_file.args(["--token-file", "operator/admin.token"]);
        for command in [in_staging(&member, &line), by_file] {
            let message = exits(2, command);
            assert!(message.contains("namespace"), "{role}: {message}");
        }
    }
    exits(2, operator(&member, "token create ci --role operator -n staging --all-namespaces"));
    assert_eq!(namespaces(&member), [""; 0]);

    for scope in ["-n staging", "-n prod", "--all-namespaces"] {
        done(in_staging(&member, &format!("token create ci --role operator {scope}")));
    }
    done(operator(&member, "token create ci --role operator"));
    assert_eq!(namespaces(&member), ["-", "-", "prod", "staging"]);
}

#[test]
fn token_of_another_namespace_is_changed_only_with_its_scope() {
    let member = Server::secured();
    let scopes = ["-n staging", "-n prod", "--all-namespaces"];
    let [staging, prod, all] = ["-n staging --out a", "-n prod --out b", "--out c"].map(|flags| {
        done(operator(&member, &format!("token create ci --role operator {flags}"))).trim().to_owned()
    });
    for verb in ["rotate", "revoke", "forget"] {
        for id in [&prod, &all] {
            let message = exits(2, in_staging(&member, &format!("token {verb} {id}")));
            assert!(message.contains("TENURE_NAMESPACE"), "{message}");
            exits(2, operator(&member, &format!("token {verb} {id} -n staging")));
        }
    }
    assert_eq!(namespaces(&member), ["-", "prod", "staging"]);

    done(in_staging(&member, &format!("token rotate {staging}")));
    for (id, scope) in [staging, prod, all].iter().zip(scopes) {
        done(in_staging(&member, &format!("token revoke {id} {scope}")));
    }
    assert_eq!(namespaces(&member), ["staging"]);
}
