//! Reads a crontab as Debian's cron does (crontab(5)), and the comments that name its jobs. This
//! crate is pure. It only splits off a line's schedule; the crate `schedule` parses that.
//!
//! ```text
//! SHELL=/bin/bash                       a variable, for all later lines       variable
//! # tenure: cron/dump --attempts 4      the name and options of the next line names
//! 0 3 * * * [USER] dump | gzip%input    a job                                 command
//! ```

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

mod command;
mod names;
#[cfg(test)]
mod tests;
mod variable;

use std::collections::BTreeMap;
use std::rc::Rc;

pub use names::with_names;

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
    /// The words after `# tenure:` in the line above: the name, and then the options.
    pub comment: Option<Vec<String>>,
    /// Five fields, or a name such as `@daily`.
    pub schedule: String,
    /// `None` unless the file has a column of users.
    pub user: Option<String>,
    /// The text for the shell.
    pub command: String,
    /// The command's standard input.
    pub input: String,
    /// The variables of the lines above.
    pub variables: Rc<BTreeMap<String, String>>,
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
    let mut variables = Rc::new(BTreeMap::new());
    let mut next_comment = None;
    for (line, text) in (1..).zip(text.lines()) {
        let text = text.trim_start_matches(BLANKS);
        let comment = std::mem::replace(&mut next_comment, names::words_of_comment(text));
        let mut refuse = |message| results.push(Err(Fault { line, message }));
        // A comment may hide all lines of a file that ends them with carriage returns.
        if text.contains(['\r', '\0']) {
            refuse(
                "it has a carriage return or a zero byte; save the file as text with Unix line endings"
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
            if variables.len() == VARIABLES_MAX {
                refuse(format!("the limit is {VARIABLES_MAX} variables; move some into a script"));
            } else {
                Rc::make_mut(&mut variables).insert(name.to_owned(), value.to_owned());
            }
        } else {
            match split_job(text, has_users) {
                Ok((schedule, user, rest)) => {
                    let (command, input) = command::split(rest);
                    let variables = Rc::clone(&variables);
                    results.push(Ok(Job { line, comment, schedule, user, command, input, variables }));
                }
                Err(message) => refuse(message.to_owned()),
            }
        }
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
    if !text.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '*' | '@')) {
        return Err("it is neither a job nor a variable; write five time fields and a command, or \
                    NAME=value with matching quotes, or begin a comment with #");
    }
    let mut rest = text;
    let mut fields = Vec::new();
    for _ in 0..if text.starts_with('@') { 1 } else { 5 } {
        let (field, after) = first_word(rest);
        fields.push(field);
        rest = after;
    }
    if fields.iter().any(|field| field.contains(char::is_whitespace)) || rest.starts_with(char::is_whitespace)
    {
        return Err("its schedule has an unusual space, such as a no-break space; type it again");
    }
    if is_time_field(first_word(rest).0) {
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

/// Whether a word is a day of the week or a year. No program has such a name.
fn is_time_field(word: &str) -> bool {
    let mut rest = word.to_ascii_lowercase();
    for day in WEEKDAYS {
        rest = rest.replace(day, "0");
    }
    rest.starts_with(|first: char| first.is_ascii_digit() || matches!(first, '*' | '?'))
        && rest.chars().all(|it| it.is_ascii_digit() || "*?/,-#l".contains(it))
}
