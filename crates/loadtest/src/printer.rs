//! Prints data to stdout and errors to stderr. On a terminal, it also shows a progress bar.
//!
//! Error lines are rate-limited, and the excess is counted. Otherwise a server crash would make
//! each of ten thousand holders print several lines a second.

use std::io::{self, Write};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::lines::OutputLine;

/// Maximum error lines per second.
const ERRORS_PER_SECOND: u32 = 20;

/// Where the lines of a run go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputStream {
    /// To stdout, as the article's tool did.
    Stdout,
    /// To stderr, since stdout carries JSON.
    Stderr,
    /// Nowhere, and there is no progress bar.
    Nowhere,
}

pub(crate) struct Printer {
    to: OutputStream,
    bar: ProgressBar,
    out: String,
    err: String,
    errors: u32,
    suppressed: u64,
    /// Whether the reader has closed stdout.
    pub(crate) closed: bool,
}

impl Printer {
    /// Creates a printer. If stderr is a terminal, its bar shows how many of `leases` are held.
    pub(crate) fn new(to: OutputStream, leases: usize) -> Printer {
        let bar =
            if to == OutputStream::Nowhere { ProgressBar::hidden() } else { ProgressBar::new(leases as u64) };
        if let Ok(style) = ProgressStyle::with_template("{elapsed:>6} [{wide_bar}] {pos}/{len} held{msg}") {
            bar.set_style(style);
        }
        Printer { to, bar, out: String::new(), err: String::new(), errors: 0, suppressed: 0, closed: false }
    }

    /// Buffers a line until the next [`Printer::flush`].
    pub(crate) fn take(&mut self, line: OutputLine) {
        match (line, self.to) {
            (_, OutputStream::Nowhere) => {}
            (OutputLine::Out(text), OutputStream::Stdout) => push(&mut self.out, &text),
            (OutputLine::Out(text), OutputStream::Stderr) => push(&mut self.err, &text),
            (OutputLine::Err(text), _) | (OutputLine::Both(text), OutputStream::Stderr) => {
                self.push_error(&text)
            }
            (OutputLine::Both(text), OutputStream::Stdout) => {
                push(&mut self.out, &text);
                self.push_error(&text);
            }
        }
    }

    fn push_error(&mut self, text: &str) {
        if self.errors < ERRORS_PER_SECOND {
            push(&mut self.err, text)
        } else {
            self.suppressed += 1
        }
        self.errors = self.errors.saturating_add(1);
    }

    /// Writes the buffered lines.
    pub(crate) fn flush(&mut self) {
        if self.out.is_empty() && self.err.is_empty() {
            return;
        }
        let (out, err) = (std::mem::take(&mut self.out), std::mem::take(&mut self.err));
        let written = self.bar.suspend(|| {
            let _ = io::stderr().lock().write_all(err.as_bytes());
            let mut stdout = io::stdout().lock();
            stdout.write_all(out.as_bytes()).and_then(|()| stdout.flush())
        });
        self.closed |= written.is_err();
    }

    /// Updates the bar and resets the rate limit. Called once a second.
    pub(crate) fn second(&mut self, held: usize, lost: u64, errors: u64) {
        if self.suppressed > 0 {
            push(&mut self.err, &format!("… and {} more error lines in this second", self.suppressed));
        }
        (self.errors, self.suppressed) = (0, 0);
        self.flush();
        self.bar.set_message(format!(", {lost} lost, {errors} errors"));
        self.bar.set_position(u64::try_from(held).unwrap_or(u64::MAX));
    }

    /// Flushes the output and removes the bar.
    pub(crate) fn finish(&mut self) {
        self.flush();
        self.bar.finish_and_clear();
    }
}

/// Interval at which held leases are counted and the bar is updated.
pub(crate) const SECOND: Duration = Duration::from_secs(1);

fn push(buffer: &mut String, text: &str) {
    buffer.push_str(text);
    buffer.push('\n');
}

#[cfg(test)]
mod tests {
    use super::{ERRORS_PER_SECOND, OutputStream, Printer};
    use crate::lines::OutputLine;

    #[test]
    fn errors_over_the_limit_are_counted() {
        let mut printer = Printer::new(OutputStream::Stdout, 1);
        for _ in 0..ERRORS_PER_SECOND + 5 {
            printer.take(OutputLine::Err("no".into()));
        }
        assert_eq!(printer.err.lines().count(), ERRORS_PER_SECOND as usize);
        assert_eq!(printer.suppressed, 5);
    }

    #[test]
    fn json_mode_keeps_lines_off_stdout() {
        let mut printer = Printer::new(OutputStream::Stderr, 1);
        printer.take(OutputLine::Out("claimed".into()));
        printer.take(OutputLine::Both("timed out".into()));
        assert_eq!((printer.out.as_str(), printer.err.as_str()), ("", "claimed\ntimed out\n"));
    }
}
