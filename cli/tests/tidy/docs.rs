//! Checks that the commands, paths and links in the documentation exist, limits its length, and
//! generates docs/internals/format.md.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use crate::CRATES;
use crate::source::{files, relative, root};

/// The files below `folder` that no `.gitignore` excludes. The tests must work without git.
fn tracked(folder: &Path, inherited: &str) -> Vec<PathBuf> {
    let own = fs::read_to_string(folder.join(".gitignore")).unwrap_or_default();
    let patterns = format!("{inherited}\n{own}");
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        let matches = |pattern: &str| match pattern.strip_prefix('*') {
            Some(suffix) => path.to_string_lossy().ends_with(suffix),
            None => !pattern.is_empty() && path.ends_with(pattern),
        };
        if patterns.lines().any(|line| matches(line.trim_matches('/'))) {
            continue;
        } else if entry.file_type().unwrap().is_dir() {
            found.extend(tracked(&path, &patterns));
        } else {
            found.push(path);
        }
    }
    found
}

/// The project's files whose relative paths pass the filter.
pub(crate) fn select(filter: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let mut files = tracked(&root(), ".git");
    files.retain(|file| filter(&relative(file)));
    assert!(!files.is_empty(), "no file was found");
    files
}

fn pages() -> Vec<PathBuf> {
    select(|path| path.ends_with(".md"))
}

/// Counts as `wc -w` does.
#[test]
fn guide_is_short() {
    let count = |page| fs::read_to_string(page).unwrap().split_whitespace().count();
    let pages = select(|path| path.starts_with("docs/guide/") && path.ends_with(".md"));
    let words: usize = pages.into_iter().map(count).sum();
    assert!(words <= 12_000, "the guide has {words} words, and the limit is 12,000: cut repetition");
}

#[test]
fn changelog_of_each_release_is_short() {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let releases: Vec<&str> = changelog.split("\n## ").skip(1).collect();
    assert!(!releases.is_empty(), "no release was found");
    for release in releases {
        let name = release.lines().next().unwrap();
        let words = release.split_whitespace().count();
        // The rare cases are cut when the release is made, and all its changes are known.
        let limit = if name == "Unreleased" { 2_200 } else { 700 };
        assert!(words <= limit, "{name} has {words} words, and the limit is {limit}: cut repetition");
    }
}

/// The commands that `tenure --help` lists.
fn commands() -> BTreeSet<String> {
    let help = support::done(support::tenure(&["--help"]));
    // A command is indented by two columns, and the continuation of its description by more.
    let is_command = |rest: &&str| rest.starts_with(|c: char| c.is_ascii_lowercase());
    let lines = help.lines().filter_map(|line| line.strip_prefix("  ").filter(is_command));
    lines.map(|line| line.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn mentioned_commands_exist() {
    let commands = commands();
    assert!(commands.contains("serve") && commands.len() > 8, "cannot parse the help: {commands:?}");
    let sources = CRATES.iter().flat_map(|(folder, _)| files(&root().join(folder).join("src"), "rs"));
    let mut checked = 0;
    for file in pages().into_iter().chain(sources) {
        let text = fs::read_to_string(&file).unwrap();
        for rest in ["`tenure ", "optimized/tenure "].iter().flat_map(|start| text.split(start).skip(1)) {
            let word = rest.split(|c: char| !c.is_ascii_alphabetic() && c != '-').next().unwrap_or_default();
            if !word.is_empty() && !word.starts_with('-') {
                assert!(commands.contains(word), "{}: `tenure {word}` does not exist", relative(&file));
                checked += 1;
            }
        }
    }
    assert!(checked > 10, "only {checked} commands were found");
}

/// Whether a path of the project exists. A `*` matches the rest of a file name.
fn exists(path: &str) -> bool {
    let Some((start, _)) = path.split_once('*') else { return root().join(path).exists() };
    let (folder, start) = start.rsplit_once('/').unwrap();
    let Ok(mut entries) = fs::read_dir(root().join(folder)) else { return false };
    entries.any(|entry| entry.unwrap().file_name().to_string_lossy().starts_with(start))
}

#[test]
fn mentioned_paths_exist() {
    let folders = || CRATES.iter().map(|(folder, _)| *folder).chain(["crates", "docs"]);
    let is_path = |word: &&str| folders().any(|folder| word.starts_with(&format!("{folder}/")));
    let (mut checked, mut missing) = (0, Vec::new());
    for page in pages() {
        for path in fs::read_to_string(&page).unwrap().split('`').skip(1).step_by(2).filter(is_path) {
            checked += 1;
            if !exists(path) {
                missing.push(format!("{}: {path}", relative(&page)));
            }
        }
    }
    assert!(missing.is_empty(), "these paths do not exist: {missing:#?}");
    assert!(checked > 20, "only {checked} paths were found");
}

/// The anchor of a Markdown heading.
pub(crate) fn anchor(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    title.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

/// Whether a file exists, and has a heading with the anchor `section` unless that is empty.
fn resolves(file: &Path, section: &str) -> bool {
    let has_section =
        |text: String| text.lines().any(|line| line.starts_with('#') && anchor(line) == section);
    if section.is_empty() { file.exists() } else { fs::read_to_string(file).is_ok_and(has_section) }
}

#[test]
fn links_between_pages_resolve() {
    let (mut checked, mut broken) = (0, Vec::new());
    for page in pages() {
        let text = fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains(':')) {
            let (file, section) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            checked += 1;
            if !resolves(&target, section) {
                broken.push(format!("{}: {link}", relative(&page)));
            }
        }
    }
    assert!(broken.is_empty(), "these links are broken: {broken:#?}");
    assert!(checked > 50, "only {checked} links were found");
}

/// Covers comments, messages and alerts. The data of releases cannot change.
#[test]
fn pages_named_in_code_exist() {
    let mut checked = 0;
    let mut broken = Vec::new();
    for file in select(|path| !path.ends_with(".md") && !path.starts_with("tests/released/data/")) {
        let Ok(text) = fs::read_to_string(&file) else { continue };
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"/.-_#*".contains(c));
        for link in words.map(|word| word.trim_matches(['.', '/'])).filter(|word| word.starts_with("docs/")) {
            let is_found = match link.split_once('#') {
                Some((page, section)) => resolves(&root().join(page), section),
                // A decision is named by its number, and a template by the start of a file name.
                None if link.ends_with(|c: char| c.is_ascii_digit() || c == '-') => {
                    exists(&format!("{link}*"))
                }
                None => exists(link),
            };
            checked += 1;
            if !is_found {
                broken.push(format!("{}: {link}", relative(&file)));
            }
        }
    }
    assert!(broken.is_empty(), "these pages or sections do not exist: {broken:#?}");
    assert!(checked > 100, "only {checked} paths were found");
}

/// Two programs that copy one instance from an example would share a grant.
#[test]
fn examples_have_no_fixed_instance() {
    let mut checked = 0;
    for page in pages() {
        for value in fs::read_to_string(&page).unwrap().split("\"instance\":").skip(1) {
            let is_fixed = value.trim_start_matches([' ', '"']).starts_with(|c: char| c.is_ascii_digit());
            assert!(!is_fixed, "{} shows a fixed instance", relative(&page));
            checked += 1;
        }
    }
    assert!(checked > 5, "only {checked} examples were found");
}

/// The generated sections of docs/internals/format.md: heading and source file.
const FORMAT: [(&str, &str); 6] = [
    ("The log", "crates/replica/src/log/format.rs"),
    ("An entry's payload", "crates/replica/src/codec.rs"),
    ("A batch", "crates/lease/src/codec.rs"),
    ("A snapshot", "crates/replica/src/snapshot/mod.rs"),
    ("The table in a snapshot", "crates/lease/src/snapshot.rs"),
    ("An entry in PostgreSQL", "crates/replica/src/postgres/body.rs"),
];

fn module_docs(path: &str) -> String {
    let text = fs::read_to_string(root().join(path)).unwrap();
    let docs = text.lines().map_while(|line| line.strip_prefix("//!"));
    docs.map(|line| format!("{}\n", line.strip_prefix(' ').unwrap_or(line))).collect()
}

/// `UPDATE_GOLDENFILES=1` rewrites the generated sections.
#[test]
fn format_page_matches_the_module_docs() {
    let file = root().join("docs/internals/format.md");
    let page = fs::read_to_string(&file).unwrap();
    let mut expected = page.split_once("\n## The log\n").unwrap().0.to_owned();
    for (heading, path) in FORMAT {
        expected += &format!("\n## {heading}\n\n`{path}`\n\n{}", module_docs(path));
    }
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        fs::write(&file, &expected).unwrap();
    } else {
        assert!(
            page == expected,
            "docs/internals/format.md is out of date: run `just fix`, and review the change"
        );
    }
}
