//! Reads a line that sets a variable. Cron expands nothing in its value.

use crate::BLANKS;

/// The name and the value, or `None` if the line sets no variable.
pub(crate) fn parse(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once('=')?;
    let name = unquoted(name.trim_end_matches(BLANKS))?;
    if name.is_empty() || name.contains(char::is_whitespace) {
        return None;
    }
    // Debian's cron trims the end once more, and then removes a second pair of quotes.
    let value = unquoted(value.trim_matches(BLANKS))?.trim_end_matches(BLANKS);
    let inner = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
    Some((name, inner.unwrap_or(value)))
}

/// Removes the quotes around a text. Returns `None` if anything follows the closing one.
fn unquoted(text: &str) -> Option<&str> {
    match text.chars().next() {
        Some(quote @ ('"' | '\'')) => text[1..].strip_suffix(quote).filter(|inner| !inner.contains(quote)),
        _ => Some(text),
    }
}
