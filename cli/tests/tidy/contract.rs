//! Checks that each promise of the contract has tagged tests, and that the tests and files named in
//! docs/internals/testing.md exist.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use crate::docs::{anchor, select};
use crate::source::{relative, root};

const PROMISES: &str = "docs/internals/promises.md";
/// The start of a tag. The promise's name follows it.
const TAG: &str = "promise:";

fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap()
}

/// Every text file of the project except the pages, with its text.
fn sources() -> Vec<(PathBuf, String)> {
    let with_text = |file: PathBuf| fs::read_to_string(&file).ok().map(|text| (file, text));
    select(|path| !path.ends_with(".md")).into_iter().filter_map(with_text).collect()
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

/// The words of the comment lines that start with a tag, in any of the project's languages.
fn tags(text: &str) -> impl Iterator<Item = &str> {
    let comments = text.lines().map(str::trim_start).filter_map(|line| line.split_once(' '));
    comments
        .filter(|(marker, rest)| ["//", "#"].contains(marker) && rest.starts_with(TAG))
        .flat_map(|(_, rest)| rest.split_whitespace())
}

#[test]
fn named_tests_and_files_exist() {
    let page = read("docs/internals/testing.md");
    let sources = sources();
    let is_there = |name: &str| {
        let function = format!("fn {name}(");
        sources.iter().any(|(path, text)| text.contains(&function) || path.ends_with(name))
    };
    // The page may name a file by a suffix of its path.
    let is_file = |word: &str| word.ends_with(".rs") && !word.contains([' ', '*']);
    let named = quoted(&page).filter(|word| is_a_tests_name(word) || is_file(word));
    let missing: Vec<&str> = named.filter(|word| !is_there(word)).collect();
    assert!(missing.is_empty(), "these tests or files do not exist: {missing:?}");
}

/// A section of the contract makes a guarantee if it has bold text, "always" or "never".
#[test]
fn every_guarantee_has_a_tag() {
    let promises = read(PROMISES);
    let mut checked = 0;
    for section in read("docs/reference/contract.md").to_lowercase().split("\n#") {
        let mut words = section.split(|it: char| !it.is_alphanumeric() && it != '_');
        if section.contains("**") || words.any(|word| word == "always" || word == "never") {
            let link = format!("contract.md#{})", anchor(section.lines().next().unwrap()));
            let is_its_row = |row: &str| row.contains(&link) && quoted(row).any(|it| it.starts_with(TAG));
            assert!(promises.lines().any(is_its_row), "{PROMISES} has no tag for ({link}");
            checked += 1;
        }
    }
    assert!(checked >= 13, "only {checked} guarantees were found");
}

#[test]
fn every_promise_has_a_test_and_every_tag_a_promise() {
    let page = read(PROMISES);
    let rows = page.lines().filter(|line| line.contains("contract.md#"));
    let promises: BTreeSet<&str> = rows.flat_map(quoted).collect();
    let mut untested = promises.clone();
    for (file, text) in sources() {
        let name = relative(&file);
        for tag in tags(&text) {
            assert!(promises.contains(tag), "{name}: {PROMISES} does not list {tag}");
            assert!(name.contains("test") || text.contains("#[test]"), "{name} has {tag}, but no test");
            untested.remove(tag);
        }
    }
    assert!(untested.is_empty(), "no test has these tags: {untested:?}");
}
