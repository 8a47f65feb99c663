//! A server creates a cluster only at its first start.
// promise:postgresql

use std::fs;

use support::folder::{Folder, exits};
use support::{Database, done};

use super::finding;

/// Expects that a server refuses to start, and returns its message.
#[track_caller]
fn refuses(folder: &Folder, flags: &str) -> String {
    let message = exits(3, folder.serve_command(flags));
    assert!(message.contains("--first-start"), "{message}");
    message
}

fn schemas(database: &Database) -> String {
    database.psql("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'tenur%'").unwrap()
}

#[test]
fn folder_from_init_creates_its_cluster_once() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let url = database.url();
    done(folder.command(&format!("init --store {url}")));
    for node in [2, 3, 4] {
        done(folder.command(&format!("init --from tenure --node {node}")));
    }
    let doctor = || finding(folder.command("doctor --config tenure-2/tenure.toml"), "database").0;
    assert_eq!(doctor(), "ok", "the first start will create the schema");
    folder.serve_secured("tenure-2").claim("a");
    // The folder tenure-3 has never been used.
    for name in ["tenure-2", "tenure-3"] {
        refuses(&folder, &format!("--config {name}/tenure.toml --store {url}?schema=tenur"));
    }
    assert_eq!(schemas(&database), "tenure");
    assert!(folder.serve_secured("tenure-3").held("a").is_some());

    database.psql("DROP SCHEMA tenure CASCADE").unwrap();
    for name in ["tenure-2", "tenure-3"] {
        refuses(&folder, &format!("--config {name}/tenure.toml"));
    }
    assert_eq!(doctor(), "critical");
    let permit = folder.path("tenure-4/first-start.toml");
    let text = fs::read_to_string(&permit).unwrap();
    fs::write(&permit, format!("{}expires = 1", text.split_once("expires = ").unwrap().0)).unwrap();
    assert!(refuses(&folder, "--config tenure-4/tenure.toml").contains("7 days"));
    assert_eq!(schemas(&database), "");
}

#[test]
fn empty_schema_needs_the_flag_and_later_starts_refuse_it() {
    for id in [String::new(), format!("--cluster {:032x}", 7)] {
        let (folder, database) = (Folder::new(), Database::start().unwrap());
        let flags = format!("--store {} --insecure-no-authentication {id}", database.url());
        refuses(&folder, &flags);
        database.psql(&done(folder.command("sql"))).unwrap();
        refuses(&folder, &flags);
        assert_eq!(database.psql("TABLE tenure.about").unwrap(), "");

        let first_flags = format!("{flags} --first-start");
        let first = folder.serve(&first_flags);
        let held = first.claim("a");
        assert!(exits(2, folder.serve_command(&first_flags)).contains("Remove --first-start"));
        assert_eq!(folder.serve(&flags).held("a"), Some(held));
    }
}
