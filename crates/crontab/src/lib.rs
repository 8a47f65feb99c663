//! Reads a crontab as Debian's cron does (crontab(5)), and the comments that name its jobs. This
//! crate is pure. It only splits off a line's schedule; the crate `schedule` parses that.
//!
//! ```text
//! SHELL=/bin/bash                       a variable, for all later lines       variable
//! # tenure: cron/dump --attempts 4      the name and options of the next job  names
//! 0 3 * * * [USER] dump | gzip%input    a job
//! ```

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

mod names;
#[cfg(test)]
mod tests;
mod variable;

use std::rc::Rc;

use variable::Assignments;

pub use names::with_names;
pub use variable::Variables;

/// What separates the fields of a line.
const BLANKS: [char; 2] = [' ', '\t'];
/// The most bytes of a line. Debian's cron allows about 1,000.
const LINE_BYTES_MAX: usize = 16 * 1024;
/// The most variables of a file.
const VARIABLES_MAX: usize = 1_000;
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// A line with a schedule and a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// Its number, from 1.
    pub line: usize,
    /// The words after `# tenure:` in the comments above: the name, and then the options.
    pub comment: Option<Vec<String>>,
    /// Five fields, a name such as `@daily`, or an interval such as `@every 90m`.
    pub schedule: String,
    /// `None` unless the file has a column of users.
    pub user: Option<String>,
    /// The text for the shell.
    pub command: String,
    /// The command's standard input.
    pub input: String,
    /// Whether a `%` without a backslash has ended the command.
    pub has_percent: bool,
    /// The variables of the lines above.
    pub variables: Variables,
}

/// Why a line is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Its number, from 1.
    pub line: usize,
    /// What is wrong, and what to do.
    pub message: String,
}

/// Each job or fault of a file, in order. `has_users` is true for the form of `/etc/cron.d`.
pub fn parse(text: &str, has_users: bool) -> Vec<Result<Job, Fault>> {
    let mut results = Vec::new();
    let mut assignments = Assignments::new();
    let mut next_comment = None;
    for (line, whole) in (1..).zip(text.split_inclusive('\n')) {
        let text = whole.lines().next().unwrap_or_default().trim_start_matches(BLANKS);
        let mut comment = next_comment.take();
        next_comment =
            names::words_of_comment(text).or_else(|| comment.take_if(|_| names::passes_name_on(text)));
        let mut refuse = |message| results.push(Err(Fault { line, message }));
        // A comment may hide all lines of a file that ends them with carriage returns.
        if text.contains(['\r', '\0']) {
            refuse(
                "it has a carriage return or a zero byte; save the file as text with Unix line endings"
                    .into(),
            );
        } else if !whole.ends_with('\n') && !text.trim().is_empty() {
            refuse(
                "it has no newline at its end, so the file may be cut off, as on a full disk; if it is \
                 complete, add the newline"
                    .into(),
            );
        } else if text.trim().is_empty() || text.starts_with('#') {
            continue;
        } else if text.len() > LINE_BYTES_MAX {
            refuse(format!(
                "it has {} bytes, and the limit is {LINE_BYTES_MAX}; move it into a script",
                text.len()
            ));
        } else if let Some((name, value)) = variable::parse(text) {
            if assignments.len() == VARIABLES_MAX && !assignments.contains_key(name) {
                refuse(format!("the limit is {VARIABLES_MAX} variables; move some into a script"));
            } else {
                assignments.entry(name.to_owned()).or_default().push((line, value.to_owned()));
            }
        } else {
            match split_job(text, has_users) {
                Ok((schedule, user, rest)) => {
                    let (command, input) = split_command(rest);
                    let has_percent = input.is_some();
                    let input = input.unwrap_or_default();
                    let variables = Variables::default();
                    results.push(Ok(Job {
                        line,
                        comment,
                        schedule,
                        user,
                        command,
                        input,
                        has_percent,
                        variables,
                    }));
                }
                Err(message) => refuse(message.to_owned()),
            }
        }
    }
    let assignments = Rc::new(assignments);
    for job in results.iter_mut().flatten() {
        job.variables = Variables { assignments: Rc::clone(&assignments), line: job.line };
    }
    results
}

/// The first word, and the text after the blanks that follow it.
fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(BLANKS).unwrap_or((text, ""));
    (word, rest.trim_start_matches(BLANKS))
}

/// Returns the schedule, the user and the rest of the line.
fn split_job(text: &str, has_users: bool) -> Result<(String, Option<String>, &str), &'static str> {
    if text.starts_with("cron(") || text.starts_with("rate(") {
        return Err(
            "it has the form of Amazon EventBridge; write five time fields, or an interval such as @every 90m",
        );
    }
    if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '*' | '@')) {
        return Err("it is neither a job nor a variable; write five time fields and a command, or \
                    NAME=value with matching quotes, or begin a comment with #");
    }
    let mut rest = text;
    let mut fields = Vec::new();
    let count = match first_word(text).0 {
        word if word.eq_ignore_ascii_case("@every") => 2,
        word if word.starts_with('@') => 1,
        _ => 5,
    };
    for _ in 0..count {
        let (field, after) = first_word(rest);
        fields.push(field);
        rest = after;
    }
    if fields.iter().any(|field| field.contains(char::is_whitespace)) || rest.starts_with(char::is_whitespace)
    {
        return Err("its schedule has an unusual space, such as a no-break space; type it again");
    }
    let next = first_word(rest).0;
    if fields.iter().any(|field| field.ends_with([',', '-'])) || next.starts_with([',', '-']) {
        return Err("its schedule has a space inside a list or a range; remove that");
    }
    if count == 2 && is_length(next) {
        return Err("its interval has a space; write it as one word, such as 1h30m or 5m");
    }
    if is_time_field(next) {
        return Err("it has more than five time fields, which schedulers read differently; leave out the \
                    seconds and the year");
    }
    let mut user = None;
    if has_users {
        let (name, after) = rest.split_once(BLANKS).unwrap_or((rest, ""));
        user = Some(name.to_owned());
        rest = after;
    }
    match (rest.trim().is_empty(), has_users) {
        (false, _) => Ok((fields.join(" "), user, rest)),
        (true, false) => {
            Err("it lacks a time field or the command; write five time fields, and then the command")
        }
        (true, true) => {
            Err("it lacks a field or the command; write five time fields, the user, and then the command")
        }
    }
}

/// Whether a word continues an interval, as `30m` or `minutes` does. `w` alone is a program.
fn is_length(word: &str) -> bool {
    let unit = word.trim_start_matches(|it: char| it.is_ascii_digit());
    (unit != word && ["s", "m", "h", "d", "w"].contains(&unit))
        || ["min", "minute", "hour", "day", "week"].contains(&unit.trim_end_matches('s'))
}

/// Whether a word is a day of the week or a year. No program has such a name.
fn is_time_field(word: &str) -> bool {
    let mut rest = word.to_ascii_lowercase();
    for day in WEEKDAYS {
        rest = rest.replace(day, "0");
    }
    rest.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '*' | '?'))
        && rest.chars().all(|it| it.is_ascii_digit() || "*?/,-#l".contains(it))
}

/// Applies cron's rule for `%`: the first one ends the command, and the rest is its input.
pub(crate) fn split_command(text: &str) -> (String, Option<String>) {
    let mut command = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match character {
            '%' => return (command, Some(input(characters.as_str()))),
            // Debian's cron also halves a pair of backslashes.
            '\\' => match characters.next() {
                Some(escaped @ ('%' | '\\')) => command.push(escaped),
                next => command.extend([character].into_iter().chain(next)),
            },
            _ => command.push(character),
        }
    }
    (command, None)
}

/// Each `%` ends a line, unless a backslash precedes it. The last line is ended too.
fn input(text: &str) -> String {
    let parts: Vec<_> = text.split("\\%").map(|part| part.replace('%', "\n")).collect();
    let mut input = parts.join("%");
    if input.trim_end_matches('\\').ends_with(|last| last != '\n') {
        input.push('\n');
    }
    input
}
