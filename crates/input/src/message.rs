//! Sanitizes messages that contain user input.

use lease::EscapedText;

/// Longer messages are shortened, so that a large input is not sent back in full.
const MESSAGE_CHARS_MAX: usize = 400;

/// Escapes a message, so that it cannot forge a log line or hide text, and shortens a long one.
pub fn clean(message: &str) -> String {
    match message.char_indices().nth(MESSAGE_CHARS_MAX) {
        None => EscapedText(message).to_string(),
        // Keep both ends: the start says what is wrong, and the end says where.
        Some((cut, _)) => {
            let tail = message.char_indices().rev().nth(80).map_or(0, |(at, _)| at);
            let (start, end) = (&message[..cut.min(tail)], &message[tail.max(cut.min(tail))..]);
            let start = start.char_indices().nth(240).map_or(start, |(at, _)| &start[..at]);
            format!("{} … {}", EscapedText(start), EscapedText(end))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_message_keeps_its_start_and_its_end() {
        let message = format!("unknown field `{}` at line 1 column 9", "x".repeat(100_000));
        let shown = clean(&message);
        assert!(shown.len() < 500, "{} bytes", shown.len());
        assert!(shown.starts_with("unknown field `xxx"), "{shown}");
        assert!(shown.ends_with("at line 1 column 9"), "{shown}");
        assert_eq!(clean("plain `x`"), "plain `x`");
    }
}
