//! Backups and restores, within a store and between the stores.

use std::fs;

use support::folder::{Folder, Member, exits};
use support::{Database, done};

use crate::common::steps::killed_at_each_step;

/// Expects that the restore has ended the grant of `name`, and still protects its holder.
#[track_caller]
fn assert_restored(server: &Member, name: &str) {
    assert_eq!(server.json(&format!("get {name}"))["last_end"]["why"], "restored");
    server.resume_grants();
    exits(1, server.command(&format!("claim {name} --holder other")));
}

/// Writes the file `backup` of a Raft cluster with the lease `a`, and returns that lease's token.
fn back_up_raft(folder: &Folder) -> u64 {
    let server = folder.serve("--dev");
    let held = server.claim("a");
    done(server.command("backup backup"));
    held
}

#[test]
fn secured_cluster_moves_to_postgresql_and_back() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    done(folder.command("init"));
    let mut server = folder.serve_secured("tenure");
    done(server.command("token create app --role operator --out app.token"));
    let mut held = server.claim("tenure");
    let other_schema = format!("{}?schema=other", database.url());
    for (old, new, store) in
        [("tenure", "b", &*database.url()), ("b", "c", &other_schema), ("c", "d", "raft")]
    {
        done(server.command(&format!("backup {old}.backup")));
        server.stop();
        done(folder.command(&format!(
            "restore {old}.backup --from {old} --folder {new} --store {store} --keep-tokens"
        )));
        assert_eq!(folder.path(new).join("data").exists(), store == "raft");
        done(folder.command(&format!("init {new}-renewed --from {new} --node 1 --renew")));

        server = folder.serve_secured(new);
        assert_restored(&server, old);
        server.credential = "--token-file app.token";
        let next = server.claim(new);
        assert!(next > held, "{new}: {next} after {held}");
        held = next;
    }
}

#[test]
fn restore_never_replaces_a_cluster() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    let (old, url) = (back_up_raft(&folder), database.url());
    fs::write(folder.path("damaged"), &fs::read(folder.path("backup")).unwrap()[..100]).unwrap();
    exits(1, folder.command(&format!("restore damaged --store {url}")));
    assert_eq!(database.psql("SELECT to_regnamespace('tenure') IS NULL").unwrap(), "t");

    let restore = format!("restore backup --store {url} --discard-grants");
    done(folder.command(&restore));
    let server = folder.serve_store(&url);
    let held = server.claim("a");
    assert!(held > old);
    exits(1, folder.command(&restore));
    server.stop();
    exits(1, folder.command(&restore));
    assert_eq!(folder.serve_store(&url).held("a"), Some(held));
}

#[test]
fn restore_fills_the_store_of_a_new_configuration() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    back_up_raft(&folder);
    done(folder.command(&format!("init --store {}", database.url())));
    done(folder.command("restore backup --config tenure/tenure.toml"));
    assert_restored(&folder.serve_secured("tenure"), "a");
}

#[test]
fn killed_restore_can_be_repeated() {
    let (folder, database) = (Folder::new(), Database::start().unwrap());
    back_up_raft(&folder);
    fs::write(folder.path("old.toml"), "data = \"tenure-data\"\n").unwrap();
    let url = database.url();
    let mut refusals = 0;
    let restore = |_| {
        // The folder is renamed last. If it exists, only its final sync was missing.
        drop(fs::remove_dir_all(folder.path("new")));
        folder.command(&format!("restore backup --from old.toml --folder new --store {url}"))
    };
    killed_at_each_step(restore, |_| {
        if database.psql("SELECT count(*) FROM tenure.snapshots").is_ok_and(|count| count == "0") {
            assert!(!folder.path("new").exists());
            assert!(exits(1, folder.serve_command(&format!("--dev --store {url}"))).contains("restore"));
            refusals += 1;
        }
    });
    assert!(refusals > 0, "no kill left an unfinished schema");
    assert_restored(&folder.serve("--config new/tenure.toml --insecure-no-authentication"), "a");
}
