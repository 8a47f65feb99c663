//! Checks that the tests and files named in docs/reference/contract.md and docs/internals/testing.md exist.

use std::fs;
use std::path::{Path, PathBuf};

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
    let contract = ["docs/reference/contract.md", "docs/internals/testing.md"].map(read).concat();
    let sources = sources(&root);
    let is_there = |name: &str| {
        let (function, script) = (format!("fn {name}("), Path::new(name));
        sources.iter().any(|(path, text)| text.contains(&function) || path.ends_with(script))
    };
    let missing: Vec<&str> =
        quoted(&contract).filter(|word| is_a_tests_name(word) && !is_there(word)).collect();
    assert!(missing.is_empty(), "these tests do not exist: {missing:?}");
    // The contract names invariants by a suffix of their path.
    let ends = |word: &&str| word.ends_with(".rs") && !word.contains([' ', '*']);
    let missing: Vec<&str> = quoted(&contract)
        .filter(ends)
        .filter(|file| !sources.iter().any(|(path, _)| path.ends_with(file)))
        .collect();
    assert!(missing.is_empty(), "these files do not exist: {missing:?}");
}

/// A paragraph that says "always" or "never" must name the test for that guarantee.
#[test]
fn every_guarantee_names_a_test() {
    let root = root();
    let contract = fs::read_to_string(root.join("docs/reference/contract.md")).unwrap();
    for paragraph in contract.split("\n\n") {
        let words = || paragraph.split(|it: char| !it.is_alphanumeric() && it != '_').map(str::to_lowercase);
        if words().any(|word| word == "always" || word == "never") {
            let names = quoted(paragraph)
                .any(|word| is_a_tests_name(word) || word.contains(".rs") || word.contains("tests"));
            assert!(names, "this names no test:\n{paragraph}");
        }
    }
}
