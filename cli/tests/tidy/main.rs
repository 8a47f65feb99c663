//! Checks the project's structure against ARCHITECTURE.md, and the documentation against the code.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod contract;
mod cycles;
mod docs;
mod source;

use std::fs;

use source::{code, files, product_files, relative, root};

/// The folder of each crate, and the crates that it may depend on.
const CRATES: &[(&str, &str)] = &[
    ("crates/lease", ""),
    ("crates/clock", ""),
    ("crates/crontab", ""),
    ("crates/pki", ""),
    ("crates/api", "lease"),
    ("crates/input", "lease"),
    ("crates/replica", "lease"),
    ("crates/schedule", "api lease"),
    ("crates/activity", "api lease"),
    ("crates/etcd", "lease replica"),
    ("crates/juju", "api input lease pki replica"),
    ("crates/database", "input lease pki replica"),
    ("crates/os", "clock input lease replica"),
    ("crates/auth", "activity api database input lease os pki replica"),
    ("crates/member", "api auth database input lease os pki replica"),
    ("crates/server", "activity api auth clock database etcd input juju lease member os replica schedule"),
    ("clients/rust", "api clock input pki"),
    ("crates/command", "api auth input member tenure-client"),
    ("crates/supervisor", "api command crontab input member schedule tenure-client"),
    ("crates/loadtest", "api clock command database etcd input juju tenure-client"),
    ("cli", "activity api auth command database input juju member os replica schedule server tenure-client"),
    ("tests/bench", "api clock command database input juju loadtest pki tenure-client"),
    ("tests/sim", "api lease replica schedule tenure-client"),
    ("tests/support", "auth loadtest member server"),
    ("tests/torture", "api tenure-client"),
];

/// Deterministic code: its folder, the files that are exempt, and the words that are forbidden.
const PURE: [(&str, &[&str], &[&str]); 5] = [
    (
        "crates/lease/src",
        &[],
        &[
            "std::time",
            "std::net",
            "std::fs",
            "std::thread",
            "std::io",
            "HashMap",
            "HashSet",
            "async ",
            "println!",
            "unsafe ",
        ],
    ),
    (
        "crates/schedule/src",
        &[],
        &["std::time", "std::net", "std::fs", "Timestamp::now", "HashMap", "async "],
    ),
    ("crates/api/src", &[], &["std::time", "std::net", "std::fs", "std::thread", "HashMap", "async "]),
    (
        "crates/replica/src",
        // These implement the traits of the log with real threads and files.
        &[
            "crates/replica/src/log/log_thread.rs",
            "crates/replica/src/log/folder.rs",
            "crates/replica/src/log/reclaim.rs",
            // These read the time of the runtime, which a simulation replaces.
            "crates/replica/src/raft_clock.rs",
            "crates/replica/src/raft_clock/runtime.rs",
        ],
        &[
            "Instant::now",
            "SystemTime",
            "std::net",
            "std::fs",
            "thread::spawn",
            "tokio::",
            "HashMap",
            "HashSet",
            "select!",
        ],
    ),
    (
        "clients/rust/src/machine",
        &[],
        &["Instant::now", "SystemTime", "std::net", "tokio::", "HashMap", "HashSet", "async "],
    ),
];

#[test]
fn crates_import_in_one_direction() {
    let manifest = |folder: &str| fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap();
    for (folder, allowed) in CRATES {
        let own = manifest(folder);
        let dependencies = own.split("[dependencies]").nth(1).unwrap_or_default();
        let dependencies = dependencies.split("\n[").next().unwrap_or_default();
        for (other, _) in CRATES {
            // The key of a dependency is the name of its folder.
            let key = if *other == "clients/rust" { Some("tenure-client") } else { other.rsplit('/').next() };
            let is_allowed = allowed.split(' ').any(|name| Some(name) == key);
            let uses = dependencies.lines().any(|line| line.split(['.', ' ']).next() == key);
            assert!(!uses || is_allowed, "{folder} may not use {other}: see ARCHITECTURE.md");
        }
        if *folder == "crates/lease" {
            assert!(dependencies.trim().is_empty(), "lease must have no dependencies: {dependencies}");
        }
    }
}

#[test]
fn modules_have_no_import_cycles() {
    for (folder, _) in CRATES {
        let imports = cycles::cyclic_imports(&root().join(folder).join("src")).join("\n");
        assert!(
            imports.is_empty(),
            "import cycle in {folder}; move shared items to a leaf module:\n{imports}"
        );
    }
}

#[test]
fn java_packages_have_no_import_cycles() {
    let imports = cycles::cyclic_java_imports(&root().join("clients/java")).join("\n");
    assert!(imports.is_empty(), "import cycle in Java; move shared classes to a leaf package:\n{imports}");
}

#[test]
fn pure_code_has_no_side_effects() {
    for (folder, exempt, words) in PURE {
        for file in product_files(&root().join(folder)) {
            let (name, code) = (relative(&file), code(&file));
            if !exempt.contains(&name.as_str()) {
                let word = words.iter().find(|word| code.contains(**word));
                assert_eq!(word, None, "{name} must be deterministic");
            }
        }
    }
}

#[test]
fn no_stubs_or_ignored_tests() {
    // Concatenated, so that this file does not match.
    let words = [concat!("to", "do!("), concat!("unimple", "mented!("), concat!("#[ig", "nore")];
    for (folder, _) in CRATES {
        for file in files(&root().join(folder), "rs") {
            let text = fs::read_to_string(&file).unwrap();
            for word in words {
                assert!(!text.contains(word), "{} has {word}", relative(&file));
            }
        }
    }
}

/// The migration raises every cluster to a version that has all of these.
#[test]
fn only_the_table_knows_old_cluster_versions() {
    let versions = fs::read_to_string(root().join("crates/lease/src/versions.rs")).unwrap();
    let constants =
        versions.lines().filter_map(|line| line.strip_prefix("pub const ")?.split_once(": u32 = "));
    let is_old = |number: &str| {
        number.trim_end_matches(';').parse().is_ok_and(|it: u32| it <= lease::CLUSTER_VERSION_SERVED)
    };
    let old: Vec<_> = constants.filter(|(_, number)| is_old(number)).map(|(name, _)| name).collect();
    assert!(old.len() > 10, "{old:?}");
    for (folder, _) in CRATES.iter().filter(|(folder, _)| *folder != "crates/lease") {
        for file in product_files(&root().join(folder).join("src")) {
            let code = code(&file);
            assert_eq!(old.iter().find(|name| code.contains(**name)), None, "{}", relative(&file));
        }
    }
}

/// Cargo does not look for test files in these crates, so a file without a `mod` would never run.
#[test]
fn every_test_file_is_compiled() {
    let mut checked = 0;
    for (folder, _) in CRATES {
        let Ok(main) = fs::read_to_string(root().join(folder).join("tests/main.rs")) else { continue };
        let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap();
        for entry in fs::read_dir(root().join(folder).join("tests")).unwrap() {
            let path = entry.unwrap().path();
            let is_module = path.extension().is_some_and(|end| end == "rs")
                || ["mod.rs", "main.rs"].iter().any(|file| path.join(file).exists());
            let name = path.file_stem().unwrap().to_string_lossy();
            let is_compiled = name == "main"
                || main.contains(&format!("mod {name};"))
                || manifest.contains(&format!("[[test]]\nname = \"{name}\""));
            assert!(!is_module || is_compiled, "add `mod {name};` to {folder}/tests/main.rs");
            checked += 1;
        }
    }
    assert!(checked > 50, "only {checked} files were found");
}

#[test]
fn only_load_commands_use_the_load_test() {
    for file in product_files(&root().join("cli/src")) {
        let name = relative(&file);
        assert!(
            name.starts_with("cli/src/commands/load/") || !code(&file).contains("loadtest::"),
            "{name} uses loadtest"
        );
    }
}
