//! The etcd port of servers that share a database.

use serde_json::json;
use support::Database;
use support::etcd::{Gateway, code};
use support::folder::{Folder, Member, until};

fn gateway(server: &Member) -> Gateway {
    let log = server.log();
    let address = log.lines().find_map(|line| line.strip_prefix("etcd API on http://"));
    Gateway::at(address.unwrap().parse().unwrap())
}

#[test]
fn servers_share_keys_and_list_each_other() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let serve = || folder.serve(&format!("--dev --store {} --etcd-listen 127.0.0.1:0", database.url()));
    let first = serve();
    let writer = gateway(&first);
    until("the key is written", || code(&writer.put("k", "v", 0)) == 0);
    let second = serve();
    let reader = gateway(&second);
    assert_eq!(reader.value("k").as_deref(), Some("v"));
    until("both servers have a URL", || {
        let members = &reader.done("cluster/member/list", &json!({}))["members"];
        (0..2).all(|at| members[at]["clientURLs"][0].is_string())
    });
}
