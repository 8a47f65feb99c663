//! Checks that each promise of the contract has tests, and that the named tests and files exist.

use std::fs;
use std::path::{Path, PathBuf};

use crate::docs::anchor;
use crate::source::root;

/// Lists every file of the crates, with the text of Rust files.
fn sources(root: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    let mut folders: Vec<PathBuf> =
        ["cli", "client", "clients", "crates", "tests"].map(|name| root.join(name)).into();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.ends_with("node_modules") || path.ends_with("target") {
                continue;
            } else if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|end| end == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                found.push((path, text));
            } else {
                found.push((path, String::new()));
            }
        }
    }
    found
}

/// The code spans of a Markdown text.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Whether `word` looks like a test name: at least four words in snake case.
fn is_a_tests_name(word: &str) -> bool {
    word.matches('_').count() >= 3
        && word.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '_')
}

#[test]
fn named_tests_and_files_exist() {
    let root = root();
    let read = |page| fs::read_to_string(root.join(page)).unwrap();
    let pages = ["docs/internals/promises.md", "docs/internals/testing.md"].map(read).concat();
    let sources = sources(&root);
    let is_there = |name: &str| {
        let (function, script) = (format!("fn {name}("), Path::new(name));
        sources.iter().any(|(path, text)| text.contains(&function) || path.ends_with(script))
    };
    let missing: Vec<&str> = quoted(&pages).filter(|word| is_a_tests_name(word) && !is_there(word)).collect();
    assert!(missing.is_empty(), "these tests do not exist: {missing:?}");
    // The pages name invariants by a suffix of their path.
    let ends = |word: &&str| word.ends_with(".rs") && !word.contains([' ', '*']);
    let missing: Vec<&str> = quoted(&pages)
        .filter(ends)
        .filter(|file| !sources.iter().any(|(path, _)| path.ends_with(file)))
        .collect();
    assert!(missing.is_empty(), "these files do not exist: {missing:?}");
}

/// A section of the contract makes a guarantee if it has bold text, "always" or "never". A paragraph
/// of the map must then link to that section, and name a test.
#[test]
fn every_guarantee_names_a_test() {
    let contract = fs::read_to_string(root().join("docs/reference/contract.md")).unwrap();
    let map = fs::read_to_string(root().join("docs/internals/promises.md")).unwrap();
    let is_test = |word: &str| is_a_tests_name(word) || word.contains(".rs") || word.contains("tests");
    let mut checked = 0;
    for section in contract.to_lowercase().split("\n#") {
        let mut words = section.split(|it: char| !it.is_alphanumeric() && it != '_');
        if section.contains("**") || words.any(|word| word == "always" || word == "never") {
            let link = format!("contract.md#{})", anchor(section.lines().next().unwrap()));
            let has_test = map.split("\n\n").any(|entry| entry.contains(&link) && quoted(entry).any(is_test));
            assert!(has_test, "docs/internals/promises.md names no test for ({link}");
            checked += 1;
        }
    }
    assert!(checked >= 13, "only {checked} guarantees were found");
}
