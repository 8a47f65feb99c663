//! Automatic backups follow the changes of bearer tokens, so that a restore revives none.

use std::fs;
use std::path::{Path, PathBuf};

use member::setup::join::wall_seconds;
use support::folder::{Folder, exits, until};
use support::{Server, done};

/// The backups in a folder, oldest first.
fn backups(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> = paths.filter(|it| it.extension().is_some_and(|end| end == "backup")).collect();
    found.sort();
    found
}

#[test]
fn revocation_is_backed_up_and_displaces_no_scheduled_backup() {
    let folder = Folder::new();
    let path = folder.path("backups");
    done(folder.command("init --listen 127.0.0.1:0"));
    // A member looks at the folder when it starts, and then only once a minute.
    let change_and_back_up = |line: &str| {
        let output = done(folder.serve_secured("tenure").command(line));
        let changed_at = wall_seconds();
        until("a new backup would get a new name", || wall_seconds() > changed_at);
        let settings = [("TENURE_BACKUP_FOLDER", path.to_str().unwrap())];
        (Server::of_with(&folder.path("tenure"), &settings), output)
    };
    let (member, id) = change_and_back_up("token create leaked --role reader --out leaked.token");
    member.logged("wrote a backup", 1);
    drop(member);
    let scheduled = backups(&path).remove(0);
    for line in ["token create new --role reader --out new.token".to_owned(), format!("token revoke {id}")] {
        let (member, _) = change_and_back_up(&line);
        member.logged("wrote a backup", 1);
        until("an early backup replaces the previous early one", || backups(&path).len() == 2);
    }
    assert_eq!(backups(&path)[0], scheduled);

    let newest = backups(&path).remove(1);
    let restore = format!("restore {} --from tenure --folder restored --keep-tokens", newest.display());
    done(folder.command(&format!("{restore} --allow-volatile-data")));
    let mut member = folder.serve_secured("restored");
    member.credential = "--token-file new.token";
    done(member.command("get a"));
    member.credential = "--token-file leaked.token";
    assert!(exits(1, member.command("get a")).contains("error[unauthenticated]"));
}
