//! Redacts secrets in messages.
//!
//! An error about a credential never has the setting's value. This filter guards the other
//! messages, which quote their input: a database's URL, a token in place of a name, or the output
//! of a job.
//!
//! | before | after |
//! |---|---|
//! | `tenure-token-0123-4567-89` | `tenure-token-…` |
//! | `-----BEGIN PRIVATE KEY-----MIGHAgEA…` | `-----BEGIN PRIVATE KEY-----…` |
//! | `postgres://app:secret@db/app` | `postgres://app:…@db/app` |
//! | `postgres://db/app?password=secret` | `postgres://db/app?password=…` |
//! | `host=db password='two words' user=app` | `host=db password=… user=app` |

use std::borrow::Cow;
use std::ops::Range;

/// A secret's prefix, and a predicate for the characters that follow it.
type Kind = (&'static str, fn(char) -> bool);

const KINDS: [Kind; 5] = [
    ("tenure-token-", is_token),
    ("tenure-join-", is_token),
    ("tenure-invitation-", is_token),
    ("PRIVATE KEY-----", is_key),
    // The second part of a JWT. A name such as `surveyJob` has the start of the first.
    (".eyJ", is_in_jwt),
];

fn is_token(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '-'
}

/// Matches Base64 and line breaks, including the escapes `\n` and `\u{a}`.
fn is_key(character: char) -> bool {
    character.is_ascii_alphanumeric() || character.is_whitespace() || "+/=\\{}".contains(character)
}

/// The start of every JWT: `{"` and a letter, in Base64.
const JWT_START: &str = "eyJ";

fn is_in_jwt(character: char) -> bool {
    character.is_ascii_alphanumeric() || "-_.".contains(character)
}

/// Whether `text` has the form of a signed JWT.
pub fn is_jwt(text: &str) -> bool {
    let has_three_parts = || text.split('.').map(str::is_empty).eq([false; 3]);
    text.starts_with(JWT_START) && text.chars().all(is_in_jwt) && has_three_parts()
}

/// The claim `exp` of a JWT, in Unix seconds. The signature is not verified.
pub fn jwt_expiry(text: &str) -> Option<u64> {
    let claims = data_encoding::BASE64URL_NOPAD.decode(text.split('.').nth(1)?.as_bytes()).ok()?;
    let claims: serde_json::Value = serde_json::from_slice(&claims).ok()?;
    claims["exp"].as_f64().map(|seconds| seconds as u64)
}

/// Replaces each secret in `text` with `…`.
pub fn hidden(text: &str) -> Cow<'_, str> {
    let mut shown = Cow::Borrowed(text);
    for (start, belongs) in KINDS {
        if let Cow::Owned(text) = without(&shown, start, belongs) {
            shown = Cow::Owned(text);
        }
    }
    for start in ["://", "password", "oauth_client_secret", "scram_client_key", "scram_server_key"] {
        let mut from = 0;
        while let Some(offset) = shown[from..].find(start) {
            from += offset + start.len();
            let rest = until_quote(&shown[from..]);
            let secret =
                if start == "://" { url_password(rest) } else { parameter_value(&shown[..from], rest) };
            if let Some(secret) = secret.filter(|secret| !matches!(&rest[secret.clone()], "" | "…")) {
                shown.to_mut().replace_range(from + secret.start..from + secret.end, "…");
            }
        }
    }
    shown
}

/// The text up to the end of its line or JSON string.
fn until_quote(text: &str) -> &str {
    let mut is_escaped = false;
    let end = text.find(|character| {
        let ends = character == '\n' || (character == '"' && !is_escaped);
        is_escaped = character == '\\' && !is_escaped;
        ends
    });
    &text[..end.unwrap_or(text.len())]
}

/// Finds the password in the text after `://`. The password may contain unescaped delimiters. The
/// `@` may be missing, because messages truncate long URLs.
fn url_password(text: &str) -> Option<Range<usize>> {
    let word = text.split(' ').next()?;
    let start = word.find([':', '/', '[']).filter(|at| word[*at..].starts_with(':'))? + 1;
    if let Some(length) = word[start..].rfind('@') {
        return Some(start..start + length);
    }
    let field = word[start..].split(|character: char| !character.is_alphanumeric()).next()?;
    if start == word.len() || field.parse::<u16>().is_ok() || field.eq_ignore_ascii_case("port") {
        return None;
    }
    let is_truncated = word.contains('…') || word.len() >= lease::SHOWN_CHARS_MAX / 2;
    let end = text[start..].find('@').map(|length| start + length);
    Some(start..end.or(is_truncated.then_some(word.len()))?)
}

/// Finds the value in the `text` after a parameter's name, in a URL's query or in libpq's `key=value`
/// form. `before` ends with the name.
fn parameter_value(before: &str, text: &str) -> Option<Range<usize>> {
    let value = text.trim_ascii_start().strip_prefix('=')?;
    if before.trim_end_matches(|it: char| it.is_ascii_lowercase() || it == '_').ends_with(['?', '&']) {
        let start = text.len() - value.len();
        return Some(start..start + value.find(['&', ' ']).unwrap_or(value.len()));
    }
    let value = value.trim_ascii_start();
    let start = text.len() - value.len();
    // A message may have escaped the value again, so any number of backslashes counts as an escape.
    let is_quoted = value.trim_start_matches('\\').starts_with('\'');
    let is_end = |(at, character): &(usize, char)| {
        let is_delimiter = if is_quoted { *character == '\'' && *at > 0 } else { *character == ' ' };
        is_delimiter && !value[..*at].ends_with('\\')
    };
    let length = value.char_indices().find(is_end).map_or(value.len(), |(at, _)| at + usize::from(is_quoted));
    Some(start..start + length)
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
            ("surveyJob eyJh.eyJz.c2-_ x", "surveyJob eyJh.eyJ… x"),
            ("/x/tenure-join-0a, tenure-token-1", "/x/tenure-join-…, tenure-token-…"),
            (key, "-----BEGIN EC PRIVATE KEY-----…-----END EC PRIVATE KEY-----\n"),
            ("\"-----BEGIN PRIVATE KEY-----\\nMIGH\"…: no", "\"-----BEGIN PRIVATE KEY-----…\"…: no"),
        ];
        for (text, shown) in cases {
            assert_eq!(hidden(text), shown);
        }
    }

    #[test]
    fn passwords_in_urls_are_redacted() {
        let truncated = lease::Quoted(&format!("postgres://u:{}@db", "x".repeat(99))).to_string();
        let cases = [
            ("postgres://u:pw@db:5432/a and pg://v:pw@db", "postgres://u:…@db:5432/a and pg://v:…@db"),
            ("'postgres://u:12/a?b@c@db'", "'postgres://u:…@db'"),
            ("postgres://u:two words@db", "postgres://u:…@db"),
            (r#"{"a":"postgres://u:p\"w@db","b":"c@d"}"#, r#"{"a":"postgres://u:…@db","b":"c@d"}"#),
            ("postgres://db?password=pw&user=u&password=é x", "postgres://db?password=…&user=u&password=… x"),
            ("postgres://u:secr… is invalid", "postgres://u:… is invalid"),
            (&truncated, "\"postgres://u:…\"…"),
        ];
        for (text, shown) in cases {
            assert_eq!(hidden(text), shown);
            assert_eq!(hidden(shown), shown);
        }
    }

    #[test]
    fn passwords_in_key_value_pairs_are_redacted() {
        let cases = [
            ("host=db password=a&b user=u", "host=db password=… user=u"),
            ("password = 'a b' sslpassword=é", "password = … sslpassword=…"),
            (r"password='a\' b' oauth_client_secret=a\ b c", "password=… oauth_client_secret=… c"),
            (r#"{"a":"password='a\\' \"b' x","b":"c"}"#, r#"{"a":"password=… x","b":"c"}"#),
            ("\"host=db password='trunca\"…: no", "\"host=db password=…\"…: no"),
            ("postgres://db?sslpassword=a&user=u", "postgres://db?sslpassword=…&user=u"),
        ];
        for (text, shown) in cases {
            assert_eq!(hidden(text), shown);
            assert_eq!(hidden(shown), shown);
        }
        let harmless = "the password is wrong; set passfile=FILE";
        assert_eq!(hidden(harmless), harmless);
    }

    #[test]
    fn urls_without_passwords_are_unchanged() {
        for text in [
            "postgres://u@db:5432,[::1]:5433/a: ask me@example.org",
            "postgres://u@[::1]/a",
            "https://[fe80::1]:7 or https://HOST:PORT or http://db:99999",
            "https://a-long-name-of-a-host.in.example.org: ask me@example.org",
            r#"{"a":"https://db:7","b":"c@d"}"#,
        ] {
            assert_eq!(hidden(text), text);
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
        }
    }
}
