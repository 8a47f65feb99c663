//! Finds the project's files, and reads Rust files without their comments and tests.

use std::fs;
use std::path::{Path, PathBuf};

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").to_owned()
}

pub(crate) fn relative(path: &Path) -> String {
    path.strip_prefix(root()).unwrap().to_string_lossy().into_owned()
}

/// The files below `folder` with this extension, sorted.
pub(crate) fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let Ok(entries) = fs::read_dir(folder) else { return found };
    for entry in entries {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|found| found == extension) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// The Rust files below `folder`, except for modules named `tests`.
pub(crate) fn product_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = files(folder, "rs");
    files.retain(|file| {
        !file.strip_prefix(folder).unwrap().with_extension("").iter().any(|part| part == "tests")
    });
    assert!(!files.is_empty(), "{} has no code", folder.display());
    files
}

/// A file's code, without comments and `#[cfg(test)]` items.
pub(crate) fn code(path: &Path) -> String {
    without_tests(&fs::read_to_string(path).unwrap())
}

/// Relies on rustfmt's layout: an item ends at the first line that has the indentation of its
/// attribute and ends with `;`, `,` or `}`.
fn without_tests(text: &str) -> String {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let mut kept = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if line.trim() == "#[cfg(test)]" {
            lines.by_ref().find(|last| indent(last) == indent(line) && last.ends_with([';', ',', '}']));
        } else if !["//", "#[doc ="].iter().any(|comment| line.trim_start().starts_with(comment)) {
            kept += line;
            kept.push('\n');
        }
    }
    kept
}

#[test]
fn only_tests_and_comments_are_removed() {
    let text = "mod a;\n#[cfg(test)]\nmod tests;\nuse b;\n// c\n#[doc = c]\nimpl D {\n    #[cfg(test)]\n    fn e() {\n        f();\n    }\n\n    \
                fn g() {}\n}\n#[cfg(test)]\nmod tests {\n    use h;\n}\nfn i() {}\n";
    assert_eq!(without_tests(text), "mod a;\nuse b;\nimpl D {\n\n    fn g() {}\n}\nfn i() {}\n");
}
