//! Redacts secrets in messages.
//!
//! Messages must not contain secrets in the first place. This is the second line of defence, for a
//! secret in the wrong place, such as a token passed as a file name.
//!
//! | before | after |
//! |---|---|
//! | `tenure-token-0123-4567-89` | `tenure-token-…` |
//! | `-----BEGIN PRIVATE KEY-----MIGHAgEA…` | `-----BEGIN PRIVATE KEY-----…` |

use std::borrow::Cow;

/// A secret's prefix, and a predicate for the characters that follow it.
type Kind = (&'static str, fn(char) -> bool);

const KINDS: [Kind; 3] =
    [("tenure-token-", is_token), ("tenure-join-", is_token), ("PRIVATE KEY-----", is_key)];

fn is_token(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '-'
}

/// Matches Base64 and line breaks, including the escapes `\n` and `\u{a}`.
fn is_key(character: char) -> bool {
    character.is_ascii_alphanumeric() || character.is_whitespace() || "+/=\\{}".contains(character)
}

/// Whether `text` appears to contain a secret.
pub fn is_in(text: &str) -> bool {
    matches!(hidden(text), Cow::Owned(_))
}

/// Replaces each secret in `text` with `…`.
pub fn hidden(text: &str) -> Cow<'_, str> {
    let mut shown = Cow::Borrowed(text);
    for (start, belongs) in KINDS {
        if let Cow::Owned(text) = without(&shown, start, belongs) {
            shown = Cow::Owned(text);
        }
    }
    shown
}

fn without<'a>(text: &'a str, start: &str, belongs: fn(char) -> bool) -> Cow<'a, str> {
    let mut parts = text.split(start);
    let mut shown = parts.next().unwrap_or_default().to_owned();
    let mut found = false;
    for part in parts {
        shown += start;
        let rest = part.trim_start_matches(belongs);
        if part[..part.len() - rest.len()].chars().any(|character| character.is_ascii_alphanumeric()) {
            found = true;
            shown.push('…');
            shown += rest;
        } else {
            shown += part;
        }
    }
    if found { Cow::Owned(shown) } else { Cow::Borrowed(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tokens_and_keys_are_redacted() {
        let key = "-----BEGIN EC PRIVATE KEY-----\nMIGH+/=\nAgEA==\n-----END EC PRIVATE KEY-----\n";
        let cases = [
            ("a token is \"tenure-token-01-ab\": no", "a token is \"tenure-token-…\": no"),
            ("/x/tenure-join-0a, tenure-token-1", "/x/tenure-join-…, tenure-token-…"),
            (key, "-----BEGIN EC PRIVATE KEY-----…-----END EC PRIVATE KEY-----\n"),
            ("\"-----BEGIN PRIVATE KEY-----\\nMIGH\"…: no", "\"-----BEGIN PRIVATE KEY-----…\"…: no"),
        ];
        for (text, shown) in cases {
            assert_eq!(hidden(text), shown);
            assert!(is_in(text));
        }
    }

    #[test]
    fn bare_prefix_is_not_a_secret() {
        for text in [
            "one begins with tenure-token-, and `tenure token create` makes it",
            "one in PEM begins with -----BEGIN PRIVATE KEY-----",
            "-----BEGIN CERTIFICATE-----MIIB",
        ] {
            assert_eq!(hidden(text), text);
            assert!(!is_in(text));
        }
    }
}
