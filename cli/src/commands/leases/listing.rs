//! Prints a list of any length page by page, so that memory does not grow with it.
//!
//! Piped text and JSON do not depend on the page boundaries. A table's columns fit the rows so far:
//! a later page can widen a column, but never narrows one.

use std::io;

use command::output::{Format, PipeState, Table, json_text, plain, write_out, write_stream};
use serde::Serialize;

/// A list that is being printed. It must end with [`Listing::finish`] or [`Listing::abort`].
pub(crate) struct Listing {
    format: Format,
    table: Table,
    /// Whether an item has been printed.
    pub(crate) is_started: bool,
}

impl Listing {
    pub(crate) fn new(format: Format, titles: &[&str]) -> Listing {
        Listing { format, table: Table::new(titles), is_started: false }
    }

    /// Prints the next items.
    ///
    /// # Errors
    /// If stdout cannot be written. A closed pipe is not an error.
    pub(crate) fn print<T: Serialize>(
        &mut self,
        items: &[T],
        row: impl Fn(&T) -> Vec<String>,
    ) -> io::Result<PipeState> {
        // A filter can leave a page empty. The header waits for the widths of the first rows.
        if items.is_empty() {
            return Ok(PipeState::Open);
        }
        let rows = || items.iter().map(&row).collect::<Vec<_>>();
        let text = match self.format {
            Format::Table => self.table.format(&rows()),
            Format::Plain => plain(&rows()),
            Format::Json => {
                let items: Vec<_> = items.iter().map(json_text).collect::<Result<_, _>>()?;
                format!("{}{}", if self.is_started { ',' } else { '[' }, items.join(","))
            }
        };
        self.is_started = true;
        write_stream(&text)
    }

    /// Ends a complete list.
    ///
    /// # Errors
    /// If stdout cannot be written. A closed pipe is not an error.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        match self.format {
            Format::Table => write_out(self.table.format(&[]).as_bytes()),
            Format::Plain => Ok(()),
            Format::Json => write_out(if self.is_started { b"]\n" } else { b"[]\n" }),
        }
    }

    /// Ends an incomplete list. A JSON array stays open, so that no parser takes it for the whole
    /// list. The error object then gets a line of its own.
    pub(crate) fn abort(self) {
        if self.is_started && self.format == Format::Json {
            // Ignore a write error: the caller reports the first failure.
            let _ = write_out(b"\n");
        }
    }
}
