//! Mistakes in the flags of the PostgreSQL store. No command here connects to a database.

use std::fs;

use member::setup::join::{JoinToken, wall_seconds};
use support::done;
use support::folder::{Folder, exits};

/// A Unix socket that does not exist.
const URL: &str = "postgres://app:hunter2@%2Fnonexistent/app";

#[test]
fn commands_of_raft_explain_that_they_do_not_apply() {
    let folder = Folder::new();
    done(folder.command(&format!("init --store {URL}")));
    let voters = [(1, "127.0.0.1:1".to_owned())].into_iter().collect();
    let token = JoinToken::new(7, 2, wall_seconds() + 3_600, &[], voters).unwrap();
    for line in [
        "serve --config tenure/tenure.toml --data data --print-config",
        "recover tenure --sole-survivor",
        "recover data --config tenure/tenure.toml --sole-survivor",
        "init --from tenure --node 2 --join",
        "restore backup --from tenure",
        "restore backup --config tenure/tenure.toml --address 127.0.0.1:1",
        &format!("join --config tenure/tenure.toml --address 127.0.0.1:1 --token {token}"),
    ] {
        let message = exits(2, folder.command(line));
        assert!(message.contains("PostgreSQL") && !message.contains("hunter"), "{line}: {message}");
    }
    assert_eq!(folder.path("").read_dir().unwrap().count(), 1, "nothing was created");
}

#[test]
fn no_output_shows_a_password() {
    let folder = Folder::new();
    // Messages truncate long values, here before the `@`.
    let long = URL.replace("hunter2", &"hunter2".repeat(40));
    let urls = [URL, &long, "postgresql://%2Fnonexistent/app?password=hunter2"];
    for (number, url) in urls.into_iter().enumerate() {
        let settings = format!("store.url = \"x{url}\"\nlisten = \"{url}\"\nmirror.postgres = {url}\n");
        fs::write(folder.path("wrong.toml"), settings).unwrap();
        for (code, line) in [
            (0, format!("serve --print-config --store {url}")),
            (0, format!("serve --print-config --mirror-postgres {url}")),
            (0, format!("init folder-{number} --store {url}")),
            (2, format!("serve --print-config {url}")),
            (2, format!("serve --print-config --stor={url}")),
            (2, format!("serve --print-config --data {url}")),
            (2, format!("serve --print-config --config {url}")),
            (2, format!("serve --print-config --store {url} --store {url}2")),
            (2, format!("serve --print-config --store {}", url.replace("://", ":"))),
            (2, format!("restore backup --json --store {}", url.replace("postgres", "pg"))),
            (2, format!("restore {url} --json --data data")),
            (2, "config check wrong.toml --json".to_owned()),
            (2, format!("serve --listen 127.0.0.1:0 --insecure-no-authentication --store {url}")),
            (3, format!("serve --listen 127.0.0.1:0 --dev --store {url}")),
        ] {
            let output = exits(code, folder.command(&line));
            assert!(!output.contains("hunter"), "{line}: {output}");
        }
    }
}
