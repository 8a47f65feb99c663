//! A server without its database cannot learn that a token was revoked.
// promise:access-control

use std::fs;

use serde_json::{Value, json};
use support::folder::{Folder, Member, until};
use support::{Database, done, program};

/// Sends one HTTP request. A session would leave a server that has lost its database.
fn post(folder: &Folder, server: &Member, token_file: &str, path: &str, body: &Value) -> Value {
    let token = fs::read_to_string(folder.path(token_file)).unwrap();
    let mut curl = program("curl");
    curl.args(["--silent", "--show-error", "--noproxy", "*", "--cacert"])
        .arg(folder.path("tenure/ca/client.crt"));
    curl.args(["--header", &format!("authorization: Bearer {}", token.trim())]);
    curl.args(["--json", &body.to_string(), &format!("https://{}/v1/{path}", server.server.address)]);
    serde_json::from_str(&done(curl)).unwrap()
}

#[test]
fn revoked_token_changes_nothing_through_a_server_without_its_database() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    done(folder.command(&format!("init --store {}", database.url())));
    done(folder.command("init --node 2 --from tenure"));
    database.psql("CREATE ROLE second LOGIN SUPERUSER").unwrap();
    let config = folder.path("tenure-2/tenure.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace("//postgres@", "//second@")).unwrap();
    let leader = folder.serve_secured("tenure");
    let held = leader.claim("a").to_string();
    let leaked = leader.json("token create leaked --role operator --out leaked.token");
    leader.json("token create valid --role operator --out valid.token");
    let mut lagging = folder.serve_secured("tenure-2");
    lagging.credential = "--token-file leaked.token";
    lagging.claim("b");

    database.psql("ALTER ROLE second NOLOGIN").unwrap();
    until("the server has no connection", || {
        let sql = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = 'second'";
        database.psql(sql).unwrap().trim() == "0"
    });
    done(leader.command(&format!("token revoke {}", leaked["id"].as_str().unwrap())));
    for (path, body) in [
        ("claim", json!({"name": "c", "holder": "h"})),
        ("claim", json!({"names": ["c", "d"], "holder": "h"})),
        ("revoke", json!({"name": "a", "token": held, "now": true})),
        ("members", json!({"change": {"transfer_leadership": {}}})),
    ] {
        let response = post(&folder, &lagging, "leaked.token", path, &body);
        assert_eq!(response["error"]["code"], "unauthenticated", "{body}: {response}");
    }
    let extended = post(&folder, &lagging, "valid.token", "extend", &json!({"name": "a", "token": held}));
    assert_eq!(extended["token"], held, "{extended}");
    assert_eq!(leader.held("c"), None);
}
