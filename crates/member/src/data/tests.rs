//! Tests of opening and creating data folders.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, Permissions};
use std::os::unix::fs::DirBuilderExt;

use edits::{edited_text, edits_of_text, within_bounds};
use proptest::prelude::*;
use server::parsers;

use super::*;
use crate::config::Flags;

pub(super) fn config(data: &Path) -> Config {
    let flags = Flags { data: Some(data.to_owned()), allow_volatile_data: true, ..Flags::default() };
    Config { first_start_until: Some(i64::MAX), ..Config::load(&flags).unwrap() }
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

/// A folder's contents, for checking that nothing changed.
fn contents(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files.into_iter().map(|path| (path.clone(), fs::read(&path).unwrap_or_default())).collect()
}

#[test]
fn a_new_folder_is_private_and_keeps_its_identity() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("a/b");
    let data = DataFolder::open(&config(&root)).unwrap();
    let made = data.identity();
    assert_eq!((made.member, made.begun), (1, false));
    for folder in [&root, &root.join("log"), &root.join("snapshots")] {
        assert_eq!(mode(folder), 0o700, "{}", folder.display());
    }
    assert_eq!(mode(&root.join("identity.toml")), 0o600);
    data.on_begun()().unwrap();
    drop(data);
    let again = DataFolder::open(&config(&root)).unwrap().identity();
    assert_eq!(again, Identity { begun: true, ..made });
    let other = DataFolder::open(&config(&parent.path().join("c"))).unwrap().identity();
    assert_ne!(other.cluster, made.cluster, "cluster ids are random");
}

#[test]
fn folder_accessible_to_others_is_rejected() {
    let parent = tempfile::tempdir().unwrap();
    for loose in [0o755, 0o772, 0o701] {
        let root = parent.path().join(format!("{loose:o}"));
        fs::create_dir(&root).unwrap();
        fs::set_permissions(&root, Permissions::from_mode(loose)).unwrap();
        let error = DataFolder::open(&config(&root)).unwrap_err().to_string();
        assert!(error.contains(&format!("has mode 0{loose:o}")) && error.contains("chmod 700"), "{error}");
        assert!(contents(&root).is_empty(), "nothing was created");
    }
}

#[test]
fn folder_with_unrelated_files_is_rejected() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("home");
    DirBuilder::new().mode(0o700).create(&root).unwrap();
    for name in ["d", "a", "c", "b"] {
        fs::write(root.join(name), "x").unwrap();
    }
    let before = contents(&root);
    let error = DataFolder::open(&config(&root)).unwrap_err().to_string();
    assert!(error.contains("\"a\", \"b\", \"c\", …; use an empty"), "{error}");
    assert_eq!(contents(&root), before, "nothing was created");
    let disk = parent.path().join("disk");
    DirBuilder::new().mode(0o700).create(&disk).unwrap();
    fs::create_dir(disk.join("lost+found")).unwrap();
    DataFolder::open(&config(&disk)).unwrap();
}

#[test]
fn unusable_path_is_reported() {
    let parent = tempfile::tempdir().unwrap();
    let file = parent.path().join("file");
    fs::write(&file, "").unwrap();
    let error = DataFolder::open(&config(&file)).unwrap_err().to_string();
    assert!(error.contains("is not a folder"), "{error}");
    let error = DataFolder::open(&config(&file.join("data"))).unwrap_err().to_string();
    assert!(error.contains("file/data: reading its metadata: Not a directory"), "{error}");
    let denied =
        DataError::io("creating it", Path::new("/d"), io::ErrorKind::PermissionDenied.into()).to_string();
    assert!(
        denied.contains("/d: creating it: permission denied") && denied.contains("mode 0700"),
        "{denied}"
    );
}

#[test]
fn locked_folder_names_the_pid_and_is_unchanged() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("data");
    let data = DataFolder::open(&config(&root)).unwrap();
    let before = contents(&root);
    let error = DataFolder::open(&config(&root)).unwrap_err().to_string();
    assert!(error.contains(&format!("the process with pid {}", std::process::id())), "{error}");
    assert_eq!(contents(&root), before);
    drop(data);
    DataFolder::open(&config(&root)).unwrap();
}

#[test]
fn another_cluster_or_member_is_refused_with_both_ids() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("data");
    let ours = DataFolder::open(&config(&root)).unwrap().identity();
    let wanted = Config { member: Some(2), ..config(&root) };
    let error = DataFolder::open(&wanted).unwrap_err().to_string();
    let expected =
        format!("member 1 of cluster {:032x}, but the configuration says member 2 of", ours.cluster);
    assert!(error.contains(&expected), "{error}");
    let wanted = Config { cluster: Some(7), ..config(&root) };
    let error = DataFolder::open(&wanted).unwrap_err().to_string();
    assert!(error.contains("says member 1 of cluster 00000000000000000000000000000007"), "{error}");
    assert!(
        DataFolder::open(&Config { cluster: Some(ours.cluster), member: Some(1), ..config(&root) }).is_ok()
    );
}

/// The configuration of member 1 of cluster 7, with `others` further voters.
fn named(root: &Path, others: u64) -> Config {
    let voters = (1..=others + 1).map(|id| (id, format!("m{id}:7401"))).collect();
    let peer_voters = if others == 0 { BTreeMap::new() } else { voters };
    Config { cluster: Some(7), member: Some(1), peer_voters, first_start_until: None, ..config(root) }
}

#[test]
fn configured_cluster_bootstraps_only_with_first_start() {
    let parent = tempfile::tempdir().unwrap();
    for others in [0, 2] {
        let root = parent.path().join(others.to_string());
        let plain = named(&root, others);
        let refused = DataFolder::open(&plain).unwrap_err();
        assert!(matches!(refused, DataError::NeedsFirstStart { .. }), "{refused}");
        assert!(refused.to_string().contains("--first-start"), "{refused}");
        assert!(!root.exists(), "nothing may be created under an unmounted mount point");
        // An empty mount point.
        files::make_folder(&root).unwrap();
        assert!(matches!(DataFolder::open(&plain).unwrap_err(), DataError::NeedsFirstStart { .. }));
        drop(DataFolder::open(&Config { first_start: true, ..plain.clone() }).unwrap());
        let again = DataFolder::open(&plain).unwrap().identity();
        assert_eq!((again.cluster, again.begun), (7, false), "an interrupted first start resumes");
    }
}

#[test]
fn first_start_until_bootstraps_only_before_its_time() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("data");
    let until =
        |seconds| Config { first_start_until: Some(os::clock::wall_seconds() + seconds), ..named(&root, 2) };
    assert!(matches!(DataFolder::open(&until(0)).unwrap_err(), DataError::NeedsFirstStart { .. }));
    drop(DataFolder::open(&until(3_600)).unwrap());
    assert_eq!(DataFolder::open(&until(0)).unwrap().identity().cluster, 7, "a member with data ignores it");
}

#[test]
fn identity_from_init_allows_the_first_start() {
    let parent = tempfile::tempdir().unwrap();
    for others in [0, 2] {
        let root = parent.path().join(others.to_string());
        files::make_folder(&root).unwrap();
        fs::write(root.join("identity.toml"), first_identity(7, 1, false).unwrap()).unwrap();
        let identity = DataFolder::open(&named(&root, others)).unwrap().identity();
        assert_eq!(identity, Identity { cluster: 7, member: 1, begun: false, joined: false, lost: false });
    }
}

#[test]
fn joining_member_needs_no_first_start() {
    let parent = tempfile::tempdir().unwrap();
    let joins = Config { peer_join: true, ..named(&parent.path().join("data"), 0) };
    assert!(!DataFolder::open(&joins).unwrap().identity().begun);
}

#[test]
fn a_newer_format_is_left_alone() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("data");
    drop(DataFolder::open(&config(&root)).unwrap());
    let newer = "format = 3\nanything = \"new\"\n";
    fs::write(root.join("identity.toml"), newer).unwrap();
    let error = DataFolder::open(&config(&root)).unwrap_err().to_string();
    assert!(error.contains("has format 3, but this program reads up to 2"), "{error}");
    assert_eq!(fs::read_to_string(root.join("identity.toml")).unwrap(), newer);
}

#[test]
fn damaged_or_lost_identity_is_not_recreated() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("data");
    drop(DataFolder::open(&config(&root)).unwrap());
    let path = root.join("identity.toml");
    for damaged in
        ["", "format = 1", "format = 1\ncluster = \"12\"\nmember = 1\nbegun = false\n", "format = \"x\""]
    {
        fs::write(&path, damaged).unwrap();
        let error = DataFolder::open(&config(&root)).unwrap_err().to_string();
        assert!(error.contains("identity.toml cannot be read"), "{error}");
    }
    fs::write(&path, b"\xff").unwrap();
    assert!(DataFolder::open(&config(&root)).unwrap_err().to_string().contains("not UTF-8"));
    fs::remove_file(&path).unwrap();
    fs::write(root.join("log/segment"), "x").unwrap();
    let error = DataFolder::open(&config(&root)).unwrap_err().to_string();
    assert!(error.contains("identity.toml is missing"), "{error}");
    assert!(!path.exists());
}

const JOINED: &str =
    "format = 2\ncluster = \"000102030405060708090a0b0c0d0e0f\"\nmember = 12\nbegun = false\njoined = true\n";

#[test]
fn truncated_identity_of_a_joined_member_is_rejected() {
    assert!(parsers::identity(JOINED));
    // Otherwise a truncated file would let the member bootstrap its own cluster.
    for length in 0..JOINED.len() - 1 {
        assert!(!parsers::identity(&JOINED[..length]), "{:?}", &JOINED[..length]);
    }
    assert!(!parsers::identity(&JOINED.replace("format = 2", "format = 1")));
    assert!(!parsers::identity(&JOINED.replace("\"00", "\"+0")), "a sign is not a digit");
}

proptest! {
    #[test]
    fn mutated_identity_is_parsed_or_rejected(
        edits in edits_of_text(&["format", "=", "1", "2", "\n", "\"", "true", "false", "joined = true\n", "-", "+", "0x1"]),
        text in "\\PC{0,80}",
    ) {
        for text in [edited_text(JOINED, &edits), text] {
            within_bounds(text.len(), || parsers::identity(&text));
        }
    }
}

fn names(root: &Path) -> Vec<String> {
    let entries = fs::read_dir(root).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// Creates the folder that an interrupted `restore` leaves.
fn half_made(root: &Path, owner: (u128, u64)) {
    let new = NewDataFolder::begin(root, Command::Restore, Some(owner), true).unwrap();
    fs::write(new.log().join("segment"), "x").unwrap();
    new.leave();
}

#[test]
fn incomplete_folder_blocks_a_start_but_not_a_retry() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("data");
    half_made(&root, (7, 1));
    let refused = DataFolder::open(&config(&root)).unwrap_err();
    assert!(matches!(&refused, DataError::Unfinished { command, .. } if command == "restore"), "{refused}");
    // Interrupted again, after it wrote the identity.
    let new = NewDataFolder::begin(&root, Command::Restore, Some((8, 1)), true).unwrap();
    assert_eq!(fs::read_dir(new.log()).unwrap().count(), 0, "it starts over");
    identity::write(&root, &Identity { cluster: 8, member: 1, begun: true, joined: false, lost: false })
        .unwrap();
    new.leave();
    assert!(matches!(DataFolder::open(&config(&root)).unwrap_err(), DataError::Unfinished { .. }));
    NewDataFolder::begin(&root, Command::Restore, Some((9, 1)), true).unwrap().finish(9, 1).unwrap();
    assert_eq!(DataFolder::open(&config(&root)).unwrap().identity().cluster, 9);
    assert!(matches!(
        NewDataFolder::begin(&root, Command::Restore, Some((9, 1)), true).err(),
        Some(DataError::NotEmpty { .. })
    ));
}

#[test]
fn failed_restore_keeps_the_identity_from_init() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("data");
    files::make_folder(&root).unwrap();
    let identity = root.join("identity.toml");
    fs::write(&identity, first_identity(7, 1, false).unwrap()).unwrap();
    let left = fs::read_to_string(&identity).unwrap();

    let refused = NewDataFolder::begin(&root, Command::Restore, Some((7, 2)), true).map(drop).unwrap_err();
    assert!(matches!(refused, DataError::NotEmpty { .. }), "it belongs to another member: {refused}");
    assert_eq!(names(&root), ["identity.toml"]);

    drop(NewDataFolder::begin(&root, Command::Restore, Some((7, 1)), true).unwrap());
    assert_eq!(
        (names(&root), fs::read_to_string(&identity).unwrap()),
        (vec!["identity.toml".into()], left.clone())
    );

    // The same holds after an attempt that was interrupted once it had written its own identity.
    half_made(&root, (7, 1));
    identity::write(&root, &Identity { cluster: 7, member: 1, begun: true, joined: false, lost: false })
        .unwrap();
    drop(NewDataFolder::begin(&root, Command::Restore, Some((7, 1)), true).unwrap());
    assert_eq!((names(&root), fs::read_to_string(&identity).unwrap()), (vec!["identity.toml".into()], left));

    NewDataFolder::begin(&root, Command::Restore, Some((7, 1)), true).unwrap().finish(7, 1).unwrap();
    assert!(fs::read_to_string(&identity).unwrap().contains("begun = true"));
}
