//! Prints results on stdout: a table on a terminal, tab-separated text in a pipe, or JSON. It also
//! formats durations and times.
//!
//! A closed pipe is not an error. If the result of a change cannot be written, it goes to stderr
//! instead, and the exit code is never 3 ("nothing was done").

use std::borrow::Cow;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use api::rules::EscapedText;
use input::duration::GoDuration;
use serde::Serialize;
use time::OffsetDateTime;

use crate::exit::{Failure, escaped};

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Aligned columns with a header.
    Table,
    /// Tab-separated columns without a header.
    Plain,
    /// One JSON document per result.
    Json,
}

/// Whether `--json` was given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::Args)]
pub struct JsonFlag {
    /// Print JSON on stdout.
    #[arg(long)]
    pub json: bool,
}

impl JsonFlag {
    /// Chooses the format from the flag and from whether stdout is a terminal.
    pub fn format(self) -> Format {
        match (self.json, io::stdout().is_terminal()) {
            (true, _) => Format::Json,
            (false, true) => Format::Table,
            (false, false) => Format::Plain,
        }
    }
}

/// A reply together with its lease's namespace and name, for `--json`.
#[derive(Debug, Serialize)]
pub struct LeaseReply<'a, T> {
    /// The lease's namespace.
    pub namespace: &'a str,
    /// The lease's name.
    pub name: &'a str,
    /// Its fields follow the name.
    #[serde(flatten)]
    pub reply: &'a T,
}

/// Prints `rows` or `json`, depending on the format.
///
/// # Errors
/// If stdout cannot be written. A closed pipe is not an error.
pub fn print(format: Format, titles: &[&str], rows: &[Vec<String>], json: &impl Serialize) -> io::Result<()> {
    write_out(text(format, titles, rows, json)?.as_bytes())
}

/// The state of stdout after a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PipeState {
    /// The write succeeded.
    Open,
    /// The reader has closed the pipe.
    Closed,
}

/// Prints one row of a stream, tab-separated or as JSON. Columns are not aligned, because later
/// widths are unknown.
///
/// # Errors
/// If stdout cannot be written. A closed pipe is not an error.
pub fn print_line(format: Format, row: &[String], json: &impl Serialize) -> io::Result<PipeState> {
    let line = match format {
        Format::Json => json_line(json)?,
        Format::Table | Format::Plain => plain(&[row.to_vec()]),
    };
    write_stream(&line)
}

/// Writes a part of a stream to stdout, and reports whether its reader is still there.
pub fn write_stream(text: &str) -> io::Result<PipeState> {
    match try_write_out(text.as_bytes()) {
        Ok(()) => Ok(PipeState::Open),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(PipeState::Closed),
        Err(error) => Err(error),
    }
}

/// Like [`print()`], for the result of a change. If stdout fails, stderr gets `summary`, such as
/// `lease a was claimed, token 43`.
///
/// # Errors
/// Exit code 4 (unknown) if stdout cannot be written, because a script has then missed the result.
pub fn print_done(
    format: Format,
    titles: &[&str],
    rows: &[Vec<String>],
    json: &impl Serialize,
    summary: &str,
) -> Result<(), Failure> {
    match try_write_out(text(format, titles, rows, json)?.as_bytes()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
            say(format!("{}; stdout was closed before the result was written", escaped(summary)));
            Ok(())
        }
        Err(error) => Err(Failure::unknown(format!("{summary}; its result could not be written: {error}"))),
    }
}

/// Formats `rows` or `json`, depending on the format.
pub fn text(
    format: Format,
    titles: &[&str],
    rows: &[Vec<String>],
    json: &impl Serialize,
) -> io::Result<String> {
    Ok(match format {
        Format::Table => Table::new(titles).format(rows),
        Format::Plain => plain(rows),
        Format::Json => json_line(json)?,
    })
}

/// One JSON document on a line.
pub fn json_line(json: &impl Serialize) -> io::Result<String> {
    Ok(json_text(json)? + "\n")
}

/// JSON that is safe to show on a terminal.
pub fn json_text(json: &impl Serialize) -> io::Result<String> {
    Ok(input::json::escape(serde_json::to_string(json)?))
}

/// Writes to stdout. A closed pipe is not an error.
pub fn write_out(bytes: &[u8]) -> io::Result<()> {
    match try_write_out(bytes) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

fn try_write_out(bytes: &[u8]) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(bytes).and_then(|()| stdout.flush())
}

/// Prints a message on stderr, ignoring write errors. Secrets are redacted, because stderr is often
/// logged and a message may quote a secret that was passed as a file name. Invisible characters are
/// escaped, except newlines and tabs.
pub fn say(text: impl std::fmt::Display) {
    let cells: Vec<_> = input::secret::hidden(&text.to_string()).split('\t').map(escaped).collect();
    let _ = writeln!(io::stderr().lock(), "{}", cells.join("\t"));
}

/// Formats one line per row. Tabs and newlines in values are escaped, to keep the columns intact.
pub fn plain(rows: &[Vec<String>]) -> String {
    rows.iter().map(|row| row.iter().map(|cell| escape(cell)).collect::<Vec<_>>().join("\t") + "\n").collect()
}

/// Copies nothing in the usual case, because a list can have millions of cells.
fn escape(cell: &str) -> Cow<'_, str> {
    let is_printable_ascii = cell.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    if is_printable_ascii { cell.into() } else { EscapedText(cell).to_string().into() }
}

/// Aligns the rows of a table, which may arrive in several parts.
pub struct Table {
    /// `None` once the header has been formatted.
    titles: Option<Vec<String>>,
    /// For each column, the width of its widest cell so far.
    widths: Vec<usize>,
}

impl Table {
    /// A table with these column titles.
    pub fn new(titles: &[&str]) -> Table {
        Table {
            titles: Some(titles.iter().map(ToString::to_string).collect()),
            widths: vec![0; titles.len()],
        }
    }

    /// Formats the next rows. The first call puts the header before them.
    pub fn format(&mut self, rows: &[Vec<String>]) -> String {
        let escape = |row: &Vec<String>| row.iter().map(|cell| EscapedText(cell).to_string()).collect();
        let all: Vec<Vec<String>> = self.titles.take().iter().chain(rows).map(escape).collect();
        for row in &all {
            for (width, cell) in self.widths.iter_mut().zip(row) {
                *width = (*width).max(cell.chars().count());
            }
        }
        all.iter().map(|row| line(row, &self.widths) + "\n").collect()
    }
}

fn line(row: &[String], widths: &[usize]) -> String {
    let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
    cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
}

/// Formats a value for a row. A missing value is a dash, so that every row has the same columns.
pub fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Formats milliseconds from the API as a duration, such as `1m30s`.
pub fn format_millis(millis: u64) -> String {
    GoDuration::from(Duration::from_millis(millis)).to_string()
}

/// Like [`format_millis`], rounded up to whole seconds.
pub fn format_seconds(millis: u64) -> String {
    GoDuration::from(Duration::from_secs(millis.div_ceil(1_000))).to_string()
}

/// The age of a time in its two largest units, such as `9h12m ago`.
pub fn ago(at_ms: u64, now_ms: u64) -> String {
    let seconds = now_ms.saturating_sub(at_ms) / 1_000;
    let (minutes, hours) = (seconds / 60, seconds / 3_600);
    match hours {
        48.. => format!("{}d{}h ago", hours / 24, hours % 24),
        1.. => format!("{hours}h{}m ago", minutes % 60),
        0 => format!("{} ago", format_seconds(seconds * 1_000)),
    }
}

/// A time as in RFC 3339, or a dash if it is beyond the calendar.
pub fn utc(unix_ms: u64) -> String {
    let time = OffsetDateTime::from_unix_timestamp((unix_ms / 1_000).cast_signed()).ok();
    cell(time.map(|it| format!("{}T{:02}:{:02}:{:02}Z", it.date(), it.hour(), it.minute(), it.second())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use super::{Table, plain};

    fn rows() -> Vec<Vec<String>> {
        vec![vec!["db/primary".into(), "41".into()], vec!["q".into(), "a\tb\nc".into()]]
    }

    #[test]
    fn table_columns_are_aligned() {
        assert_eq!(
            Table::new(&["NAME", "TOKEN"]).format(&rows()),
            "NAME        TOKEN\ndb/primary  41\nq           a\\tb\\nc\n"
        );
    }

    #[test]
    fn plain_text_has_tabs_and_no_titles() {
        assert_eq!(plain(&rows()), "db/primary\t41\nq\ta\\tb\\nc\n");
    }

    #[test]
    fn ages_have_at_most_two_units() {
        let now_ms = 1_000_000_000;
        let ages = [61_900, 26 * 3_600_000 + 61_000, 50 * 3_600_000].map(|age| ago(now_ms - age, now_ms));
        assert_eq!(ages, ["1m1s ago", "26h1m ago", "2d2h ago"]);
        assert_eq!(ago(now_ms + 5_000, now_ms), "0s ago");
    }

    #[test]
    fn any_reported_time_can_be_shown() {
        assert_eq!([1_709_175_845_999, u64::MAX].map(utc), ["2024-02-29T03:04:05Z", "-"]);
    }
}
