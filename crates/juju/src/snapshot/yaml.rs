//! Builds a tree with line numbers from the events of a YAML parser.
//!
//! Anchors, tags, multi-line scalars and multiple documents are rejected. Juju's snapshots have
//! none, and they could expand the input or hide a wrong indentation.

use std::cell::Cell;
use std::fmt;

use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, Span};

/// The maximum nesting depth. A snapshot needs four levels.
const DEPTH_MAX: usize = 8;
/// Limits the tree's memory. A lease needs 16 parser events.
const EVENTS_MAX: usize = 16_000_000;
/// Limits the characters per event, because the parser may buffer a whole `[…]` or `{…}`.
const LOOKAHEAD_MAX: usize = 1 << 20;

/// A node and the line on which it starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Node {
    pub(super) line: usize,
    pub(super) kind: Kind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Null,
    Scalar(String),
    List(Vec<Node>),
    /// The entries in input order, including duplicates.
    Map(Vec<(Node, Node)>),
}

/// An error on one line of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct InvalidYaml {
    /// The line number, starting at 1.
    pub line: usize,
    /// The cause.
    pub why: String,
}

pub(super) fn invalid<T>(line: usize, why: impl fmt::Display) -> Result<T, InvalidYaml> {
    Err(InvalidYaml { line, why: why.to_string() })
}

/// Parses one document.
pub(super) fn read(text: &str) -> Result<Node, InvalidYaml> {
    read_within(text, EVENTS_MAX)
}

fn read_within(text: &str, events_max: usize) -> Result<Node, InvalidYaml> {
    for (number, line) in (1..).zip(text.lines()) {
        // The parser would treat a NUL as the end of the input, and silently ignore the rest.
        if line.contains('\0') {
            return invalid(number, "unexpected NUL character");
        }
        // The parser would report this error on the next line.
        if line
            .split_once(':')
            .is_some_and(|(key, rest)| !key.contains(['#', '"', '\'']) && rest.starts_with('\u{a0}'))
        {
            return invalid(number, "non-breaking space after the colon; use an ordinary space");
        }
        // Check for tabs here, because the parser would report the error on the previous line.
        if line.trim_start_matches(' ').starts_with('\t') {
            return invalid(number, "indented with a tab; use spaces");
        }
    }
    let lookahead = Cell::new(0);
    let within_limit = |_: &char| lookahead.replace(lookahead.get() + 1) < LOOKAHEAD_MAX;
    let parser = Parser::new_from_iter(text.chars().take_while(within_limit));
    let mut events = parser.enumerate().map(|(count, event)| {
        let line = event.as_ref().map_or_else(|error| error.marker().line(), |(_, span)| span.start.line());
        if lookahead.take() > LOOKAHEAD_MAX {
            return invalid(line, format!("a value or comment exceeds {LOOKAHEAD_MAX} characters"));
        }
        if count >= events_max {
            return invalid(line, format!("more than {events_max} YAML elements: split the snapshot"));
        }
        event.or_else(|error| syntax_error(text, &error))
    });
    Ok(children(&mut events, 0)?.pop().unwrap_or(Node { line: 1, kind: Kind::Null }))
}

/// Converts a parser error. The parser notices a missing colon only at the next token, so this
/// function reports the line of the key instead. It has to match the error's text, because the
/// parser has no error codes.
fn syntax_error<T>(text: &str, error: &ScanError) -> Result<T, InvalidYaml> {
    let line = error.marker().line();
    if !error.info().starts_with("simple key") {
        return invalid(line, error.info());
    }
    let has_content = |text: &str| text.trim_start().starts_with(|first| first != '#');
    let previous = (1..line).zip(text.lines()).filter(|(_, text)| has_content(text)).last();
    invalid(previous.map_or(line, |(number, _)| number), "expected a key and a colon")
}

/// Reads nodes until the enclosing collection or the input ends.
fn children<'a>(
    events: &mut impl Iterator<Item = Result<(Event<'a>, Span), InvalidYaml>>,
    depth: usize,
) -> Result<Vec<Node>, InvalidYaml> {
    let mut nodes = Vec::new();
    while let Some((event, span)) = events.next().transpose()? {
        let line = span.start.line();
        let kind = match event {
            Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => break,
            Event::DocumentStart(_) if !nodes.is_empty() => {
                return invalid(line, "expected only one document");
            }
            Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd => continue,
            _ if depth > DEPTH_MAX => {
                return invalid(line, format!("nested more than {DEPTH_MAX} levels deep"));
            }
            Event::Scalar(text, ScalarStyle::Plain, 0, None) if matches!(&*text, "" | "~" | "null") => {
                Kind::Null
            }
            Event::Scalar(_, ScalarStyle::Plain, ..) if span.end.line() > line => {
                return invalid(span.end.line(), "unexpected indentation: a value must be on one line");
            }
            Event::Scalar(_, style, ..)
                if span.end.line() > line || matches!(style, ScalarStyle::Literal | ScalarStyle::Folded) =>
            {
                return invalid(line, "a value must be on one line");
            }
            Event::Scalar(text, _, 0, None) => Kind::Scalar(String::from(&*text)),
            Event::SequenceStart(0, None) => Kind::List(children(events, depth + 1)?),
            Event::MappingStart(0, None) => mapping(children(events, depth + 1)?),
            _ => return invalid(line, "anchors and tags are not supported"),
        };
        nodes.push(Node { line, kind });
    }
    Ok(nodes)
}

/// Pairs alternating keys and values. A missing value gets the line of its key.
fn mapping(nodes: Vec<Node>) -> Kind {
    let (mut entries, mut nodes) = (Vec::new(), nodes.into_iter());
    while let (Some(key), Some(mut value)) = (nodes.next(), nodes.next()) {
        if value.kind == Kind::Null {
            value.line = key.line;
        }
        entries.push((key, value));
    }
    Kind::Map(entries)
}

#[cfg(test)]
mod tests;
