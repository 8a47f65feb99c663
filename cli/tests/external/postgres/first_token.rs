//! The first operator's token stays invalid once it was revoked or forgotten, on both stores.

use std::fs;

use support::folder::{Folder, Member, exits};
use support::{Database, done};

const FIRST_TOKEN: &str = "--token-file tenure/operator/admin.token";

fn assert_rejects_first_token(mut server: Member) {
    server.credential = FIRST_TOKEN;
    assert!(exits(1, server.command("count")).contains("error[unauthenticated]"));
}

/// Restores the backup into each store. The servers still have the first token in their settings.
fn restored(folder: &Folder, database: &Database, name: &str, flags: &str) -> [Member; 2] {
    let config = fs::read_to_string(folder.path("tenure/tenure.toml")).unwrap();
    let setting = config.lines().find(|line| line.starts_with("first_token")).unwrap();
    fs::write(folder.path("plain.toml"), format!("auth.{setting}")).unwrap();
    let stores =
        [format!("--data {name} --allow-volatile-data"), format!("--store {}?schema={name}", database.url())];
    stores.map(|store| {
        done(folder.command(&format!("restore backup {store} {flags}")));
        folder.serve(&format!("--config plain.toml {store}"))
    })
}

/// Runs these subcommands of `token` on the first token, and takes a backup.
fn back_up_after(subcommands: &[&str], has_second_token: bool) -> (Folder, Database) {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    done(folder.command(&format!("init --store {}", database.url())));
    let mut server = folder.serve_secured("tenure");
    let certificate = std::mem::replace(&mut server.credential, FIRST_TOKEN);
    let id = server.json("token list")["tokens"][0]["id"].as_str().unwrap().to_owned();
    server.credential = certificate;
    if has_second_token {
        done(server.command("token create second --role operator"));
    }
    for subcommand in subcommands {
        done(server.command(&format!("token {subcommand} {id}")));
    }
    done(server.command("backup backup"));
    server.stop();
    (folder, database)
}

#[test]
fn valid_first_token_survives_a_restore() {
    let (folder, database) = back_up_after(&[], true);
    for mut server in restored(&folder, &database, "new", "") {
        server.credential = FIRST_TOKEN;
        assert_eq!(server.json("token list")["tokens"].as_array().unwrap().len(), 1);
    }
    done(folder.command("init fresh"));
    done(folder.command("restore backup --from fresh --folder whole"));
    assert!(fs::read_to_string(folder.path("whole/tenure.toml")).unwrap().contains("first_token"));
}

#[test]
fn restore_revives_no_revoked_or_forgotten_first_token() {
    for subcommands in [&["revoke", "forget"][..], &["revoke"]] {
        let (folder, database) = back_up_after(subcommands, true);
        done(folder.command(&format!(
            "restore backup --from tenure --folder whole --store {}?schema=whole",
            database.url()
        )));
        assert_rejects_first_token(folder.serve_secured("whole"));
        for server in restored(&folder, &database, "new", "") {
            assert_rejects_first_token(server);
        }
    }
}

#[test]
fn empty_list_of_tokens_stays_empty() {
    let (folder, database) = back_up_after(&["forget"], false);
    assert_rejects_first_token(folder.serve_secured("tenure"));
    for (name, flags) in [("dropped", ""), ("kept", "--keep-tokens")] {
        for server in restored(&folder, &database, name, flags) {
            assert_rejects_first_token(server);
        }
    }
    assert_rejects_first_token(folder.serve("--config plain.toml --data kept"));
}
