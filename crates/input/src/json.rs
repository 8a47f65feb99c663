//! Makes JSON safe to show. Serializers escape only the characters below U+0020, but others can
//! also control a terminal, or reorder and hide text.

use std::fmt::Write as _;

/// Replaces DEL, C1 controls, and bidirectional and invisible format characters by `\uXXXX`. JSON
/// has them only inside strings, so the result parses to the same value.
pub fn escape(json: String) -> String {
    if json.bytes().all(|byte| byte < 0x7f) {
        return json;
    }
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        if needs_escape(character) {
            for unit in character.encode_utf16(&mut [0; 2]) {
                let _ = write!(escaped, "\\u{unit:04x}");
            }
        } else {
            escaped.push(character);
        }
    }
    escaped
}

fn needs_escape(character: char) -> bool {
    match character {
        // The serializer has handled these. A remaining newline is not in a string.
        '\0'..='~' => false,
        // Invisible format characters that are valid in names.
        '\u{ad}' | '\u{180e}' | '\u{fff9}'..='\u{fffb}' | '\u{13430}'..='\u{1343f}' => true,
        '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0001}'..='\u{e007f}' => true,
        _ => lease::is_hidden(character),
    }
}
