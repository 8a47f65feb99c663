//! Reads the names of jobs from their comments, and invents missing ones. An invented name comes
//! from its line's text and never from its position, because a generator may write the file again
//! with another first line.

use std::collections::{BTreeMap, BTreeSet};

use crate::{BLANKS, Job, is_time_field};

/// The most characters of a name that come from a program, and from its other words.
const PART_CHARS_MAX: usize = 40;
/// Words that say nothing about a job, because they start or guard another program.
const WRAPPERS: &str = "bash bundle cd chronic command env exec flock if ionice nice node nohup perl php python \
     ruby sh sleep source sudo test then time timeout";
/// The word after one of these programs says what a job does.
const TASK_RUNNERS: [&str; 8] = ["artisan", "console", "drush", "make", "manage", "rails", "rake", "wp"];
/// A name is public, so it takes no word that has one of these, and none that follows such a word or an option.
const SECRET_MARKS: [&str; 8] = ["://", "@", "auth", "bearer", "key", "pass", "secret", "token"];

/// Adds a comment above each of `jobs` that has none. All other bytes stay as they are.
pub fn with_names(text: &str, jobs: &[Job], prefix: &str) -> String {
    let lines = Vec::from_iter(text.split_inclusive('\n'));
    // A line that is commented out keeps its name too.
    let comments = lines.iter().filter_map(|line| words_of_comment(line.trim_start()));
    let mut taken: BTreeSet<_> = comments.filter_map(|words| words.into_iter().next()).collect();
    let mut numbers = BTreeMap::new();
    let mut names = BTreeMap::new();
    for (job, name) in jobs.iter().zip(names_of(jobs)).filter(|(job, _)| job.comment.is_none()) {
        let first = format!("{prefix}/{name}");
        let number = numbers.entry(name).or_insert(1);
        let mut name = first.clone();
        while !taken.insert(name.clone()) {
            *number += 1;
            name = format!("{first}-{number}");
        }
        let is_ansibles = job.line > 1 && lines[job.line - 2].starts_with(ANSIBLE);
        names.insert(job.line - usize::from(is_ansibles), name);
    }
    let ending = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut named = String::new();
    for (number, line) in (1..).zip(lines) {
        if let Some(name) = names.get(&number) {
            named += &format!("# {KEYWORD}: {name}{ending}");
        }
        named += line;
    }
    named
}

/// The name of each job. Only equal lines get the same one.
fn names_of(jobs: &[Job]) -> Vec<String> {
    let words = Vec::from_iter(jobs.iter().map(public_words));
    let stems =
        Vec::from_iter(jobs.iter().zip(&words).map(|(job, words)| with_task(stem(&job.command), words)));
    let stem_counts = counts(&stems);
    let word_counts = counts(
        stems
            .iter()
            .zip(&words)
            .flat_map(|(stem, words)| BTreeSet::from_iter(words).into_iter().map(move |word| (stem, word))),
    );
    let mut names = Vec::new();
    for (stem, words) in stems.iter().zip(&words) {
        let rare = words.iter().filter(|word| word_counts[&(stem, *word)] < stem_counts[stem]);
        // A word that no other line has stays the same when lines come and go.
        let difference = match rare.clone().find(|word| word_counts[&(stem, *word)] == 1) {
            Some(own) => own.clone(),
            None => Vec::from_iter(rare.map(String::as_str)).join("-"),
        };
        let difference = &difference[..difference.len().min(PART_CHARS_MAX)];
        names.push(format!("{stem}-{difference}").trim_end_matches('-').to_owned());
    }
    let name_counts = counts(names.clone());
    for (name, job) in names.iter_mut().zip(jobs).filter(|(name, _)| name_counts[name.as_str()] > 1) {
        *name += &format!("-{:06x}", fingerprint(job));
    }
    names
}

/// A lone `rake db:dump` has the name that it would get beside other tasks.
fn with_task(program: String, words: &[String]) -> String {
    let mut rest = words.iter().skip_while(|word| word.split('-').next() != Some(&program)).skip(1);
    match rest.next().filter(|task| TASK_RUNNERS.contains(&program.as_str()) && !task.starts_with("at-")) {
        Some(task) => format!("{program}-{}", &task[..task.len().min(PART_CHARS_MAX)]),
        None => program,
    }
}

fn counts<T: Ord>(items: impl IntoIterator<Item = T>) -> BTreeMap<T, usize> {
    let mut counts = BTreeMap::new();
    for item in items {
        *counts.entry(item).or_default() += 1;
    }
    counts
}

/// The words of a command and then its schedule, in the letters of a name.
fn public_words(job: &Job) -> Vec<String> {
    let mut words = Vec::new();
    let mut follows_mark = false;
    for word in job.command.to_ascii_lowercase().split_whitespace() {
        let has_mark = SECRET_MARKS.iter().any(|mark| word.contains(mark));
        // An option or a variable can have a password as its value, as in `-pVALUE`.
        if !has_mark && !follows_mark && !word.starts_with('-') && !word.contains('=') {
            words.push(plain(word.rsplit('/').find(|it| !plain(it).is_empty()).unwrap_or_default()));
        }
        follows_mark = has_mark || word.starts_with('-');
    }
    words.push(plain(&format!("at {}", job.schedule.to_ascii_lowercase())));
    words.retain(|word| !word.is_empty());
    words
}

fn plain(word: &str) -> String {
    let parts = word.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    Vec::from_iter(parts.filter(|part| !part.is_empty())).join("-")
}

/// 24 bits of a line's FNV-1a hash, which is the same in every release.
fn fingerprint(job: &Job) -> u32 {
    let bytes = [&job.schedule, &job.command, &job.input].into_iter().flat_map(|it| it.bytes());
    bytes.fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)) >> 8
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
            let word = word.trim_matches(['"', '\'', '(', ')', '{', '}']);
            let file = word.rsplit('/').next().unwrap_or(word);
            let name = file.split('.').next().unwrap_or(file).to_ascii_lowercase();
            // The other words of this part are folders, files and conditions.
            if matches!(word, "cd" | "test" | "[" | "[[" | "." | "source") {
                break;
            }
            if name.starts_with(|first: char| first.is_ascii_alphabetic()) && !is_wrapper(&name) {
                let is_plain = |it: &char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_');
                return name.chars().take_while(is_plain).take(PART_CHARS_MAX).collect();
            }
        }
    }
    "job".to_owned()
}

pub(crate) const KEYWORD: &str = "tenure";
/// Ansible finds its job in the line below such a comment.
pub(crate) const ANSIBLE: &str = "#Ansible:";
const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/// The words after `# tenure:`, or `None` for any other line.
pub(crate) fn words_of_comment(line: &str) -> Option<Vec<String>> {
    let (keyword, rest) = line.strip_prefix('#')?.split_once(':')?;
    let words = rest.split_whitespace().map(str::to_owned);
    keyword.trim().eq_ignore_ascii_case(KEYWORD).then(|| words.collect())
}

/// Whether a name above this line also holds below it. A job that is commented out keeps its name.
pub(crate) fn passes_name_on(line: &str) -> bool {
    let words = line.trim_start_matches(['#', ' ', '\t']).split(BLANKS).filter(|it| !it.is_empty());
    let words = Vec::from_iter(words.take(6));
    // A label may come first, as in `#DISABLED 0 3 * * * dump`.
    let is_job = (0..2).filter_map(|skipped| words.get(skipped..)).any(begins_with_schedule);
    line.starts_with(ANSIBLE) || (line.starts_with('#') && !is_job)
}

fn begins_with_schedule(words: &[&str]) -> bool {
    let is_month = |word: &str| MONTHS.iter().any(|it| word.to_ascii_lowercase().starts_with(it));
    match words {
        [name, _, ..] if name.starts_with('@') => true,
        [minute, hour, day, month, weekday, ..] => {
            [minute, hour, day, weekday].into_iter().all(|it| is_time_field(it))
                && (is_time_field(month) || is_month(month))
        }
        _ => false,
    }
}
