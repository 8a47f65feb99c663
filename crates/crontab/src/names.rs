//! Reads and writes the comments that name jobs.

use std::collections::{BTreeMap, BTreeSet};

use crate::Job;

const KEYWORD: &str = "tenure";
/// The most characters of a name that come from a command.
const STEM_CHARS_MAX: usize = 40;
/// Words that say nothing about a job, because they start or guard another program.
const WRAPPERS: &str = "bash bundle cd chronic command env exec flock if ionice nice node nohup perl php python \
     ruby sh sleep source sudo test then time timeout";

/// The words after `# tenure:`, or `None` for any other line.
pub(crate) fn words_of_comment(line: &str) -> Option<Vec<String>> {
    let (keyword, rest) = line.strip_prefix('#')?.split_once(':')?;
    let words = rest.split_whitespace().map(str::to_owned);
    keyword.trim().eq_ignore_ascii_case(KEYWORD).then(|| words.collect())
}

/// Adds a comment above each of `jobs` that has none. All other bytes stay as they are.
pub fn with_names(text: &str, jobs: &[Job], prefix: &str) -> String {
    // A line that is commented out keeps its name too.
    let comments = text.lines().filter_map(|line| words_of_comment(line.trim_start()));
    let mut taken: BTreeSet<_> = comments.filter_map(|words| words.into_iter().next()).collect();
    let mut names = BTreeMap::new();
    for job in jobs.iter().filter(|job| job.comment.is_none()) {
        let first = format!("{prefix}/{}", stem(&job.command));
        let mut name = first.clone();
        let mut number = 1;
        while !taken.insert(name.clone()) {
            number += 1;
            name = format!("{first}-{number}");
        }
        names.insert(job.line, name);
    }
    let ending = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut named = String::new();
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        if let Some(name) = names.get(&number) {
            named += &format!("# {KEYWORD}: {name}{ending}");
        }
        named += line;
    }
    named
}

/// The name of the first program or script that the command runs.
fn stem(command: &str) -> String {
    let is_wrapper = |name: &str| {
        WRAPPERS.split_whitespace().any(|it| it == name.trim_end_matches(|it: char| it.is_ascii_digit()))
    };
    for part in command.split(['&', ';', '|']) {
        let part = part.rsplit(" -- ").next().unwrap_or(part);
        let mut words = part.split(['>', '<']).take(1).flat_map(str::split_whitespace);
        while let Some(mut word) = words.next() {
            if word.ends_with("flock") {
                // This drops its options and its lock file.
                words.find(|it| it.contains('/'));
            } else if word == "-m" {
                word = words.next().and_then(|module| module.rsplit('.').next()).unwrap_or(word);
            } else if word.contains('=') {
                continue;
            }
            let file = word.trim_matches(['"', '\'', '(', ')', '{', '}']).rsplit('/').next().unwrap_or(word);
            let name = file.split('.').next().unwrap_or(file).to_ascii_lowercase();
            // The other words of this part are folders, files and conditions.
            if matches!(word, "cd" | "test" | "[" | "[[" | "." | "source") {
                break;
            }
            if name.starts_with(|first: char| first.is_ascii_alphabetic()) && !is_wrapper(&name) {
                let is_plain = |it: &char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_');
                return name.chars().take_while(is_plain).take(STEM_CHARS_MAX).collect();
            }
        }
    }
    "job".to_owned()
}
