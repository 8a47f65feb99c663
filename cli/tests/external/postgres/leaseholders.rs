//! The table `leaseholders`, in both stores.

use support::folder::{Folder, Member, exits, token, until};
use support::{Database, done};

#[track_caller]
fn wait_for_names(database: &Database, names: &str) {
    let query = "SELECT string_agg(name, ' ' ORDER BY name) FROM tenure.leaseholders";
    until(&format!("the table lists {names:?}"), || database.psql(query).is_ok_and(|rows| rows == names));
}

/// Leaves the lease `a` held, and returns its token.
fn claim_and_expire(database: &Database, server: &Member) -> u64 {
    let held = token(&done(server.command("claim a --holder h --ttl 10m --value v")));
    done(server.command("claim brief --ttl 1s"));
    let released = server.claim("released");
    wait_for_names(database, "a released");
    done(server.command(&format!("release released --token {released}")));
    wait_for_names(database, "a");
    let query = "SELECT namespace, holder, token, value, ttl, now() - granted_at BETWEEN '0' AND '5 min' \
                 FROM tenure.leaseholders";
    assert_eq!(database.psql(query).unwrap(), format!("default|h|{held}|v|00:10:00|t"));
    held
}

#[test]
fn table_of_the_store_resumes_after_an_outage() {
    let (folder, mut database) = (Folder::new(), Database::start().unwrap());
    let server = folder.serve_store(&database.url());
    claim_and_expire(&database, &server);
    database.crash().unwrap();
    database.restart().unwrap();
    server.claim("b");
    wait_for_names(&database, "a b");

    drop(server);
    database.psql("DELETE FROM tenure.leaseholders").unwrap();
    let _new_leader = folder.serve_store(&database.url());
    wait_for_names(&database, "a b");
}

#[test]
fn raft_serves_while_its_mirror_is_down() {
    let (folder, mut database) = (Folder::new(), Database::start().unwrap());
    let flags = format!("--dev --mirror-postgres {}", database.url());
    let server = folder.serve(&flags);
    let held = claim_and_expire(&database, &server);
    database.crash().unwrap();
    done(server.command(&format!("release a --token {held}")));
    server.claim("b");
    database.restart().unwrap();
    wait_for_names(&database, "b");

    database.stop().unwrap();
    server.stop();
    let server = folder.serve(&flags);
    server.claim("c");
    database.restart().unwrap();
    wait_for_names(&database, "b c");
    // A store in the mirror's schema would be a second, empty cluster with the same id.
    exits(1, folder.serve_command(&format!("--dev --store {}", database.url())));
}
