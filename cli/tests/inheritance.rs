//! The settings that a joiner takes from the member that admits it.

use std::fs;

use support::done;
use support::folder::until;

use crate::common::managed::Managed;

/// Adds `settings` to the first member's, and lets machine 1 join. No member runs afterwards.
fn joined_with(settings: &str) -> Managed {
    let cluster = Managed::init("");
    fs::write(cluster.folder.path("0/tenure.toml"), cluster.read("0/tenure.toml") + settings).unwrap();
    let _first = cluster.start(0);
    cluster.invite("--servers 1");
    done(cluster.join(1));
    cluster
}

#[test]
fn joiner_writes_backups_by_default() {
    let cluster = joined_with("[backup]\nfolder = '../backups'\n");
    let folder = cluster.folder.path("backups");
    let settings = cluster.read("0/tenure.toml");
    fs::write(cluster.folder.path("0/tenure.toml"), settings.split("[backup]").next().unwrap()).unwrap();
    fs::remove_dir_all(&folder).unwrap();
    let members = [0, 1].map(|machine| cluster.start(machine));
    until("the joiner writes a backup", || members[1].log().contains("wrote a backup"));
    assert!(folder.read_dir().unwrap().next().is_some());
}

#[test]
fn joiner_inherits_no_postponement_and_no_backups_that_are_local() {
    let settings = "[upgrade]\npostpone = true\n[limits]\ncommands = 77\n\
                    [backup]\nfolder = '../backups'\ninherit = false\n";
    let inherited = joined_with(settings).read("1/tenure.toml");
    assert!(inherited.contains("commands = 77"), "{inherited}");
    assert!(!inherited.contains("postpone"), "{inherited}");
    assert!(!inherited.contains("[backup]"), "{inherited}");
}
