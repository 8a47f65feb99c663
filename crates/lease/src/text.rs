//! Escapes untrusted text for messages. Escaped text cannot hide characters, forge a log line, move
//! the cursor, or break out of its quotes.

use std::fmt::{self, Write};

/// The maximum number of characters that [`Quoted`] shows.
pub const SHOWN_CHARS_MAX: usize = 64;

/// Whether `character` is invisible: a control character, a line or paragraph separator, or a
/// bidirectional or zero-width mark. These can make one name look like another.
pub fn is_hidden(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
        )
}

/// Displays text with invisible characters escaped. Quotes and backslashes are unchanged.
#[derive(Clone, Copy, Debug)]
pub struct EscapedText<'a>(pub &'a str);

impl fmt::Display for EscapedText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|character| show(character, f))
    }
}

/// Displays text in quotes, and escapes invisible characters, quotes and backslashes. Truncates it
/// after [`SHOWN_CHARS_MAX`] characters, and then appends `…`.
#[derive(Clone, Copy, Debug)]
pub struct Quoted<'a>(pub &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut characters = self.0.chars();
        f.write_char('"')?;
        for character in characters.by_ref().take(SHOWN_CHARS_MAX) {
            match character {
                '"' | '\\' => write!(f, "\\{character}")?,
                other => show(other, f)?,
            }
        }
        f.write_char('"')?;
        if characters.next().is_some() { f.write_char('…') } else { Ok(()) }
    }
}

fn show(character: char, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match character {
        // Prefer familiar escapes such as `\n`.
        control if control.is_control() => write!(f, "{}", control.escape_debug()),
        hidden if is_hidden(hidden) => write!(f, "{}", hidden.escape_unicode()),
        plain => f.write_char(plain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_is_cut_at_64_characters() {
        assert_eq!(Quoted(&"é".repeat(300)).to_string(), format!("\"{}\"…", "é".repeat(64)));
        assert_eq!(Quoted(&"x".repeat(64)).to_string(), format!("\"{}\"", "x".repeat(64)));
    }

    #[test]
    fn control_and_reordering_characters_are_escaped() {
        let text = "a\nb\u{202e}c\0\u{1b}[2J\u{feff}\u{61c}";
        let shown = r"a\nb\u{202e}c\0\u{1b}[2J\u{feff}\u{61c}";
        assert_eq!(EscapedText(text).to_string(), shown);
        assert_eq!(Quoted(text).to_string(), format!("\"{shown}\""));
    }

    #[test]
    fn text_cannot_break_out_of_its_quotes() {
        assert_eq!(Quoted(r#"a" is held; "b\"#).to_string(), r#""a\" is held; \"b\\""#);
        assert_eq!(
            EscapedText(r#"field "a\b""#).to_string(),
            r#"field "a\b""#,
            "a message's own quotes stay"
        );
    }
}
