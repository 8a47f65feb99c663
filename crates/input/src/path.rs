//! Detects a file's content that was given in place of its path. No message may repeat it.

use std::path::Path;

use crate::{base64, secret};

/// The fault of such a value.
pub const CONTENT: &str = "it must be the file's path, not its content";

/// A token or a key is longer. A shorter text, such as `tenure-token-billing`, may name a new file.
const SECRET_BYTES_MIN: usize = 64;

/// Whether `path` is JSON, PEM, a token, or the Base64 of one of them, and names no file.
pub fn is_content(path: &Path) -> bool {
    let text = path.to_string_lossy();
    let text = text.trim().trim_matches(['"', '\'']);
    // Tools put Base64 behind a prefix, as in `base64:…`, `NAME=…` or Python's `b'…'`.
    let mut parts = text.split([':', ',', '=', '"', '\'']);
    (is_plain_content(text) || parts.any(is_encoded_content)) && !path.exists()
}

fn is_plain_content(text: &str) -> bool {
    // The replacement character stands for the byte-order mark of UTF-16.
    let text = text.trim_start_matches(['\u{feff}', char::REPLACEMENT_CHARACTER]).trim();
    let is_json = text.starts_with('{') && text.contains(':');
    let is_token = text.len() >= SECRET_BYTES_MIN && !text.contains('/') && secret::is_in(text);
    is_json || is_token || secret::is_jwt(text) || text.contains("-----BEGIN")
}

fn is_encoded_content(text: &str) -> bool {
    let Some(bytes) = base64::decode(&text.replace("\\n", "").replace("\\r", "")) else { return false };
    // The body of a PEM file is one DER sequence, which begins with its length.
    let is_der = match bytes.as_slice() {
        [0x30, 0x81 | 0x82, ..] => true,
        [0x30, length, rest @ ..] => usize::from(*length) == rest.len(),
        _ => false,
    };
    let decoded = String::from_utf8_lossy(&bytes).replace('\0', "");
    // Many paths are valid Base64, but they do not decode to text.
    let is_text = decoded.matches(char::REPLACEMENT_CHARACTER).count() <= 2 && decoded.len() >= 16;
    (is_der && text.len() >= SECRET_BYTES_MIN)
        || (is_text && (is_plain_content(&decoded) || secret::is_in(&decoded)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_is_detected_in_each_encoding() {
        for text in [
            "'{\"token\": \"a\"}'",
            "subject=a\n-----BEGIN CERTIFICATE-----\nMIIB",
            "eyJh.eyJz.c2ln",
            "ewogICJ0b2tlbiI6\nICJodW50ZXIyIgp9Cg==\n",
            "LS0tLS1CRUdJTiBQ\\nUklWQVRFIEtFWS0tLS0t",
            "\"dGVudXJlLXRva2VuLTAxMjMtNDU2Nw\"",
            "b'dGVudXJlLXRva2VuLTAxMjMtNDU2Nw=='",
            "data:application/json;base64,ewogICJ0b2tlbiI6ICJodW50ZXIyIgp9Cg==",
            "TENURE_ACCESS_FILE=ewogICJ0b2tlbiI6ICJodW50ZXIyIgp9Cg==",
            &format!("MIGHAgEA{}", "A".repeat(176)),
        ] {
            assert!(is_content(Path::new(text)), "{text}");
        }
    }

    #[test]
    fn unusual_paths_are_accepted() {
        let long = "/var/run/secrets/of/a/service/with/a/long/name/tenure-token-billing";
        for text in ["", "-", "tenure-token-billing", "{{dir}}/a.json", "examples/access", "MIGRATIONS", long]
        {
            assert!(!is_content(Path::new(text)), "{text}");
        }
    }
}
