//! `tenure backup` and `tenure restore`, with real processes.
// promise:fencing promise:restore

use member::setup::join::wall_seconds;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use member::setup::restore::read_backup;
use serde_json::Value;
use support::{Server, binary, columns, program, until};
use tempfile::TempDir;

/// Claims a lease and returns its token.
fn claimed(node: &Server, args: &[&str]) -> u64 {
    let line = node.done(&[&["claim"], args].concat());
    columns(&line)[0].parse().expect("a token comes first")
}

/// Runs a command that needs no cluster.
fn tenure(args: &[&str]) -> Output {
    support::tenure(args).output().expect("the binary runs")
}

fn refused(output: &Output, code: i32) -> String {
    let stderr = String::from_utf8(output.stderr.clone()).expect("messages are UTF-8");
    assert_eq!(output.status.code(), Some(code), "{stderr}");
    stderr
}

fn path(folder: &TempDir, name: &str) -> String {
    folder.path().join(name).to_str().expect("UTF-8").to_owned()
}

fn restore(file: &str, data: &str, more: &[&str]) -> Output {
    tenure(&[&["restore", file, "--data", data, "--allow-volatile-data"], more].concat())
}

fn restored(file: &str, data: &str, more: &[&str]) -> Value {
    let output = restore(file, data, &[&["--json"], more].concat());
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("a document")
}

/// Backs up a temporary node with two grants. Returns the file and the token of `db/primary`.
fn create_backup(folder: &TempDir, ttl: &str) -> (String, u64) {
    let node = Server::start();
    claimed(&node, &["first", "--holder", "h1", "--ttl", "1h"]);
    node.done(&["pin", "first", "--entity", "machine-0", "--why", "repair"]);
    let token = claimed(&node, &["db/primary", "--holder", "h1", "--ttl", ttl]);
    let file = path(folder, "backup");
    let told = node.done(&["backup", &file]);
    let [name, cluster, revision, held, bytes] = columns(&told)[..] else { panic!("{told:?}") };
    assert_eq!((name, cluster.len(), revision, held), (file.as_str(), 32, "3", "2"));
    assert_eq!(bytes.parse(), Ok(fs::metadata(&file).expect("it exists").len()));
    (file, token)
}

#[test]
fn restored_leases_are_unclaimable_for_their_ttl() {
    let folder = TempDir::new().expect("a temporary folder");
    let (file, old) = create_backup(&folder, "4s");
    assert_eq!(fs::metadata(&file).expect("it exists").permissions().mode() & 0o777, 0o600, "it is a secret");

    let home = TempDir::new().expect("a temporary folder");
    let made = restored(&file, &path(&home, "data"), &[]);
    assert_eq!((&made["ended"], &made["unclaimable"]), (&2.into(), &2.into()));
    let node = Server::start_in(home);
    let token = old.to_string();
    let stderr = node.fails(&["extend", "db/primary", "--token", &token], 1);
    assert!(stderr.contains("error[lost]: ") && stderr.contains("restored"), "{stderr}");
    node.fails(&["check", "db/primary", &token], 1);
    node.done(&["members", "resume-grants"]);
    let stderr = node.fails(&["claim", "db/primary", "--holder", "h2"], 1);
    assert!(stderr.contains("error[cooldown]: "), "{stderr}");
    let history = node.done(&["history", "db/primary"]);
    assert!(columns(&history).contains(&"restored"), "{history}");
    assert!(
        node.done(&["get", "first"]).contains("pinned")
            || node.done(&["get", "first", "--json"]).contains("machine-0")
    );

    // It is free when its ttl has passed, and not before.
    node.done(&["wait", "db/primary", "--timeout", "1m"]);
    let new = claimed(&node, &["db/primary", "--holder", "h2"]);
    let next: u64 = made["next_token"].as_str().and_then(|token| token.parse().ok()).expect("a token");
    assert!(new >= next && next > old, "{new} and {next} are above {old}");
    node.fails(&["claim", "first", "--holder", "h2"], 1);
}

#[test]
fn release_after_a_restore_names_the_reservation() {
    let (folder, home) = (TempDir::new().expect("a folder"), TempDir::new().expect("a folder"));
    let (file, token) = create_backup(&folder, "3h");
    restored(&file, &path(&home, "data"), &[]);
    let stderr = Server::start_in(home).fails(&["release", "db/primary", "--token", &token.to_string()], 1);
    assert!(stderr.contains("acquire") && stderr.contains("in cooldown"), "{stderr}");
    assert!(!stderr.contains("claim it again"), "{stderr}");
}

#[test]
fn later_restore_has_higher_tokens_and_can_discard_grants() {
    let folder = TempDir::new().expect("a temporary folder");
    let (file, _) = create_backup(&folder, "1h");
    let first = restored(&file, &path(&folder, "first"), &["--member", "3"]);
    let token = |made: &Value| made["next_token"].as_str().and_then(|token| token.parse::<u64>().ok());
    // The high bits of a token come from the wall clock, so they change only once a second.
    let mut second = Value::Null;
    until("a later restore has higher tokens", || {
        let data = TempDir::new_in(folder.path()).expect("a temporary folder");
        second = restored(&file, &path(&data, "data"), &["--discard-grants"]);
        assert!(token(&second) >= token(&first), "tokens never decrease");
        token(&second) > token(&first)
    });
    assert_ne!(first["cluster"], second["cluster"]);
    assert_eq!((&first["member"], &second["member"]), (&"3".into(), &"1".into()));
    assert_eq!((&second["ended"], &second["unclaimable"]), (&2.into(), &0.into()));
}

/// The temporary file is in the target folder, so the rename never crosses file systems.
#[test]
fn backup_is_verified_and_never_overwrites() {
    let folder = TempDir::new().expect("a temporary folder");
    let node = Server::start();
    claimed(&node, &["a", "--holder", "h1"]);
    let file = path(&folder, "backup");
    node.done(&["backup", &file]);
    let before = fs::read(&file).expect("it exists");
    let stderr = node.fails(&["backup", &file], 2);
    assert!(stderr.contains("nothing was changed"), "{stderr}");
    assert_eq!(fs::read(&file).expect("it exists"), before);
    assert_eq!(files(folder.path()), [PathBuf::from("backup")], "no temporary file remains");

    let checked = tenure(&["backup", "--check", &file, "--json"]);
    let held: Value = serde_json::from_slice(&checked.stdout).expect("a document");
    assert_eq!((&held["held"], &held["voters"]), (&1.into(), &serde_json::json!(["1"])));

    // A backup on stdout has the same content, apart from later ticks.
    let streamed = node.tenure(&["backup", "-"]);
    let copy = path(&folder, "copy");
    fs::write(&copy, &streamed.stdout).expect("the file is writable");
    assert!(tenure(&["backup", "--check", &copy]).status.success());
    let stderr = String::from_utf8_lossy(&streamed.stderr).into_owned();
    assert_eq!(columns(&stderr)[3], "1", "{stderr}");

    let stderr = node.fails(&["backup", &path(&folder, "no/such/folder")], 2);
    assert!(stderr.contains("no/such/folder"), "{stderr}");
}

/// A file size limit simulates a disk that fills up during the download.
#[test]
fn backup_to_a_full_disk_leaves_no_file() {
    let folder = TempDir::new().expect("a temporary folder");
    let node = Server::start();
    let value = "v".repeat(1_000);
    for name in ["a", "b", "c", "d"] {
        claimed(&node, &[name, "--holder", "h1", "--value", &value]);
    }
    let file = path(&folder, "backup");
    let script = r#"trap '' XFSZ; ulimit -f 1; exec "$0" backup "$1" --endpoints "$2""#;
    let mut shell = program("sh");
    shell.args(["-c", script, binary(), &file, &node.address]);
    let stderr = refused(&shell.output().expect("a shell"), 3);
    assert!(stderr.contains("cannot write") && stderr.contains("enough space"), "{stderr}");
    assert!(files(folder.path()).is_empty(), "{:?}", files(folder.path()));
    node.done(&["backup", &file]);
}

#[test]
fn backup_without_a_server_leaves_no_file() {
    let folder = TempDir::new().expect("a temporary folder");
    let mut node = Server::start();
    node.kill();
    let stderr = node.fails(&["backup", &path(&folder, "backup"), "--patience", "500ms"], 3);
    assert!(stderr.contains(&node.address) && stderr.contains("connection refused"), "{stderr}");
    assert!(files(folder.path()).is_empty());
}

#[test]
fn invalid_backup_is_rejected_and_creates_no_folder() {
    let folder = TempDir::new().expect("a temporary folder");
    let (file, _) = create_backup(&folder, "1h");
    let bytes = fs::read(&file).expect("it exists");
    let mut flipped = bytes.clone();
    flipped[bytes.len() / 2] ^= 4;
    let cases = [
        ("cut", bytes[..bytes.len() - 3].to_vec(), "is damaged at byte"),
        ("flipped", flipped, "is damaged at byte"),
        ("notes", b"# notes of a meeting, long enough".to_vec(), "not a backup"),
    ];
    for (name, bytes, words) in cases {
        let (bad, data) = (path(&folder, name), path(&folder, "data"));
        fs::write(&bad, bytes).expect("the file is writable");
        let stderr = refused(&restore(&bad, &data, &[]), 1);
        assert!(stderr.contains(&bad) && stderr.contains(words), "{stderr}");
        assert!(!Path::new(&data).exists(), "{name}: no folder is made");
        assert!(refused(&tenure(&["backup", "--check", &bad]), 1).contains(words));
    }
    let stderr = refused(&restore(&path(&folder, "no-such"), &path(&folder, "data"), &[]), 2);
    assert!(stderr.contains("no-such") && stderr.contains("name a backup"), "{stderr}");
}

#[test]
fn restore_leaves_a_non_empty_folder_unchanged() {
    let folder = TempDir::new().expect("a temporary folder");
    let (file, _) = create_backup(&folder, "1h");
    let data = path(&folder, "data");
    restored(&file, &data, &[]);
    let before = files(Path::new(&data));
    let stderr = refused(&restore(&file, &data, &[]), 2);
    assert!(stderr.contains("is not empty") && stderr.contains("nothing was changed"), "{stderr}");
    assert_eq!(files(Path::new(&data)), before);
    let stderr = refused(&restore(&file, &file, &[]), 2);
    assert!(stderr.contains("not a folder"), "{stderr}");
    // The folder of a running node is rejected too.
    let node = Server::start_in(TempDir::new().expect("a temporary folder"));
    assert!(refused(&restore(&file, &node.path("data"), &[]), 2).contains("is not empty"));
    claimed(&node, &["still", "--holder", "h1"]);
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("it exists");
    let mut names: Vec<PathBuf> =
        entries.map(|entry| PathBuf::from(entry.expect("it exists").file_name())).collect();
    names.sort();
    names
}

#[test]
fn restore_fills_a_folder_from_init() {
    let folder = TempDir::new().expect("a temporary folder");
    let (file, _) = create_backup(&folder, "1h");
    let new = path(&folder, "new");
    assert!(tenure(&["init", "--host", "localhost", &new]).status.success());
    let config = format!("{new}/tenure.toml");
    let identity = fs::read_to_string(format!("{new}/data/identity.toml")).expect("init has made it");
    let into = |config: &str, more: &[&str]| {
        tenure(&[&["restore", &file, "--config", config, "--allow-volatile-data"], more].concat())
    };
    refused(&into(&config, &["--member", "2"]), 2);

    // A damaged backup leaves the existing identity unchanged.
    let damaged = path(&folder, "damaged");
    fs::write(&damaged, b"TENURESN").expect("it can be written");
    refused(&tenure(&["restore", &damaged, "--config", &config, "--allow-volatile-data"]), 1);
    assert_eq!(fs::read_to_string(format!("{new}/data/identity.toml")).ok(), Some(identity.clone()));

    let output = into(&config, &["--json"]);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        output.status.success() && stderr.contains(&format!("tenure serve --config {config}")),
        "{stderr}"
    );
    let made: Value = serde_json::from_slice(&output.stdout).expect("a document");
    let cluster = made["cluster"].as_str().expect("an id").to_owned();
    assert!(identity.contains(&cluster), "the cluster id matches the certificates");
    assert!(refused(&into(&config, &[]), 2).contains("is not empty"), "once only");

    // A configuration is rejected if it has the old cluster's id or expects other members.
    let old = cluster_of(&file);
    let text = fs::read_to_string(&config).expect("it exists");
    let other = |name: &str, text: &str| {
        let path = format!("{new}/{name}.toml");
        fs::write(&path, text.replace("data = \"data\"", &format!("data = \"{name}\"")))
            .expect("it can be written");
        path
    };
    let stderr = refused(&into(&other("old", &text.replace(&cluster, &old)), &[]), 1);
    assert!(stderr.contains(&old) && stderr.contains("`tenure init`"), "{stderr}");
    let joins = text.replace("[tls]", "[peer]\nlisten = \"127.0.0.1:7401\"\njoin = true\n\n[tls]");
    let stderr = refused(&into(&other("joins", &joins), &[]), 2);
    assert!(stderr.contains("peer.join"), "{stderr}");
}

/// The cluster id in a backup.
fn cluster_of(file: &str) -> String {
    let output = tenure(&["backup", "--check", file, "--json"]);
    let held: Value = serde_json::from_slice(&output.stdout).expect("a document");
    held["cluster"].as_str().expect("an id").to_owned()
}

#[test]
fn new_peer_listener_has_the_port_of_the_address() {
    let folder = TempDir::new().unwrap();
    let (file, _) = create_backup(&folder, "1m");
    for (name, store) in [("raft", &[][..]), ("postgres", &["--store", "postgres://localhost/db"])] {
        let [old, new] = ["old", "new"].map(|age| path(&folder, &format!("{age}-{name}")));
        support::init(Path::new(&old), &[&["--host", "a.example"], store].concat());
        let mut restore = support::tenure(&["restore", &file, "--from", &old, "--folder", &new]);
        support::done(restore.args(["--store=raft", "--address=a.example:7555", "--allow-volatile-data"]));
        let config = fs::read_to_string(format!("{new}/tenure.toml")).unwrap();
        assert!(config.contains("0.0.0.0:7555"), "{config}");
    }
}

fn files_in(folder: &str) -> Vec<String> {
    let files = fs::read_dir(folder).into_iter().flatten();
    let mut paths: Vec<_> = files.map(|file| file.unwrap().path().display().to_string()).collect();
    paths.sort();
    paths
}

#[test]
fn member_keeps_its_newest_backups_and_reports_a_failure() {
    let parent = support::folder_in_memory();
    let folder = path(&parent, "backups");
    fs::write(&folder, "not a folder").unwrap();
    let settings =
        [("TENURE_BACKUP_FOLDER", &*folder), ("TENURE_BACKUP_EVERY", "1s"), ("TENURE_BACKUP_KEEP", "2")];
    let mut node = Server::start_with(&[], &settings);
    claimed(&node, &["a", "--ttl", "1h"]);
    until("the failure is reported", || node.done(&["status"]).contains("backup_failed"));
    fs::remove_file(&folder).unwrap();
    until("the failure is over", || !node.done(&["status"]).contains("backup_failed"));
    assert!(node.on_terminal("status").iter().any(|line| line.starts_with("Last backup: ")));

    let first = files_in(&folder).remove(0);
    let prefix = first.rsplit_once('-').unwrap().0;
    let abandoned = format!("{prefix}-1.7tmp");
    let kept = [
        format!("{prefix}-99999999999.backup"),
        format!("{prefix}-1.backup.gz"),
        format!("{folder}/tenure-{:032x}-1.backup", 7),
    ];
    let orphan = format!("{prefix}-2.toml");
    for file in kept.iter().chain([&abandoned, &orphan]) {
        fs::write(file, "").unwrap();
    }
    let old = [first.replace(".backup", ".toml"), first, abandoned, orphan];
    until("old files are deleted", || !files_in(&folder).iter().any(|it| old.contains(it)));
    node.kill();
    assert!(kept.iter().all(|file| fs::remove_file(file).is_ok()));
    let backups: Vec<_> = files_in(&folder).into_iter().filter(|file| file.ends_with(".backup")).collect();
    // The kill may fall between a write and its deletions.
    assert!((2..=3).contains(&backups.len()), "{backups:?}");
    for file in [&backups[1], &backups[1].replace(".backup", ".toml")] {
        assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o777, 0o600);
    }
    assert_eq!(columns(&node.done(&["backup", "--check", &backups[1]]))[3], "1");
    restored(&backups[1], &path(&parent, "data"), &[]);
}

#[test]
fn restart_keeps_the_schedule_of_backups() {
    let parent = support::folder_in_memory();
    let folder = path(&parent, "backups");
    let mut node = Server::start_with(&[], &[("TENURE_BACKUP_FOLDER", &folder)]);
    node.logged("wrote a backup", 1);
    node.kill();
    let written = files_in(&folder).remove(0);
    let time = wall_seconds() - 3_600;
    let aged = format!("{}-{time}.backup", written.rsplit_once('-').unwrap().0);
    let aged_settings = aged.replace(".backup", ".toml");
    fs::rename(written.replace(".backup", ".toml"), &aged_settings).unwrap();
    fs::rename(written, &aged).unwrap();
    node.start_again();
    claimed(&node, &["a"]);
    let series = format!("tenure_backup_timestamp_seconds {time}");
    until("the backup is found", || support::get(node.clients(), "/metrics").text.contains(&series));
    assert_eq!(files_in(&folder), [aged, aged_settings]);
}

#[test]
fn unreadable_settings_are_reported_and_stop_no_backup() {
    let parent = support::folder_in_memory();
    let config = path(&parent, "member.toml");
    fs::write(&config, "[backup]\nfolder = 'backups'\nevery = '1s'").unwrap();
    let node = Server::start_with(&["--config", &config], &[]);
    claimed(&node, &["a"]);
    fs::write(&config, "[").unwrap();
    until("the failure is reported", || node.done(&["status"]).contains("backup_failed"));
    let files = files_in(&path(&parent, "backups"));
    assert!(
        files.iter().any(|it| it.ends_with(".backup") && !files.contains(&it.replace(".backup", ".toml")))
    );
    fs::write(&config, "").unwrap();
    until("the failure is over", || !node.done(&["status"]).contains("backup_failed"));
}

#[test]
fn stopped_backups_are_reported_until_the_operator_accepts_that() {
    let parent = support::folder_in_memory();
    let mut writer = Server::start_with(&[], &[("TENURE_BACKUP_FOLDER", &path(&parent, "backups"))]);
    writer.logged("wrote a backup", 1);
    assert!(!writer.done(&["status", "--json"]).contains("backups_stopped"));
    writer.kill();
    let config = path(&parent, "drill.toml");
    fs::write(&config, "notify.delay_max = '1s'").unwrap();
    let node = Server::start_on(&writer.folder.join("data"), &["--config", &config]);
    let gauge_is = |value: u8| {
        let series = format!(r#"tenure_problem{{code="backups_stopped"}} {value}"#);
        support::get(node.clients(), "/metrics").text.contains(&series)
    };
    until("the gauge rises", || gauge_is(1));
    assert_eq!(node.done(&["namespace", "list"]), "");
    let remedy = ["namespace", "set", "tenure:backups", "--defaults"];
    assert!(node.done(&["status", "--json"]).contains(&remedy.join(" ")));
    node.done(&remedy);
    until("the gauge falls", || gauge_is(0));
}

#[test]
fn keep_deletes_only_older_backups_of_the_same_cluster() {
    let folder = support::folder_in_memory();
    fs::rename(create_backup(&folder, "1h").0, path(&folder, "foreign.backup")).unwrap();
    fs::write(path(&folder, "text.backup"), "text").unwrap();
    let node = Server::start();
    claimed(&node, &["a"]);
    for (name, hours_ahead) in [("a.backup", 2), ("b.backup", 1), ("c.saved", 0)] {
        node.done(&["backup", &path(&folder, name)]);
        let time = fs::metadata(path(&folder, name)).unwrap().modified().unwrap()
            + Duration::from_hours(hours_ahead);
        fs::File::open(path(&folder, name)).unwrap().set_modified(time).unwrap();
    }
    node.fails(&["backup", &path(&folder, "a.backup"), "--keep", "1"], 2);
    node.fails(&["backup", "-", "--keep", "1"], 2);
    let cluster = read_backup(path(&folder, "a.backup").as_ref()).unwrap().cluster();
    let automatic = format!("tenure-{cluster:032x}-1.backup");
    node.done(&["backup", &path(&folder, &automatic)]);
    node.done(&["backup", &path(&folder, "new.backup"), "--keep", "2"]);
    let kept = ["a.backup", "c.saved", "foreign.backup", "new.backup", &automatic, "text.backup"];
    assert_eq!(files_in(&path(&folder, "")), kept.map(|name| path(&folder, name)));
}
