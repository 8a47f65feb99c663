//! Tests of secrets in the wrong place.

use super::*;

#[test]
fn encoded_key_in_place_of_a_path_is_not_repeated() {
    let encoded = data_encoding::BASE64.encode(b"-----BEGIN PRIVATE KEY-----\nsecret\n");
    for name in ["TENURE_TLS_KEY", "TENURE_CONFIG"] {
        let error = load(dev(), &[("TENURE_TLS_CERT", "a.crt"), (name, &encoded)]).unwrap_err().to_string();
        assert!(error.contains("not its content") && !error.contains(&encoded[..16]), "{error}");
    }
}
