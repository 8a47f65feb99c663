//! Tests of the first token's hash.

use super::*;

#[test]
fn first_token_round_trips() {
    let text = format!("{}-{}-alice-2", "0123456789abcdef", "ab".repeat(32));
    let load = |text: &str| {
        let flags = Flags { data: Some("d".into()), ..Flags::default() };
        load(flags, &[("TENURE_AUTH_FIRST_TOKEN", text)])
    };
    assert_eq!(load(&text).unwrap().first_token.unwrap().to_string(), text);
    for wrong in ["", "x", &text[1..], &text[..81], &text.to_uppercase()] {
        let error = load(wrong).unwrap_err().to_string();
        assert!(error.contains("ID-HASH-NAME"), "{error}");
    }
}
