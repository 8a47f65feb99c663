//! Bearer tokens, which authenticate a client. They are unrelated to fencing tokens.

use std::fmt;
use std::sync::Arc;

/// The prefix of every bearer token.
pub const BEARER_START: &str = "tenure-token-";

/// A bearer token. It is a secret, so `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Bearer(Arc<str>);

/// A string is not a bearer token. The error does not quote the string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a valid token: a token begins with {BEARER_START}; create one with `tenure token create`")]
pub struct InvalidToken;

impl Bearer {
    /// Parses a token, ignoring surrounding whitespace.
    ///
    /// # Errors
    /// The prefix is missing, or a character is invalid.
    pub fn parse(text: &str) -> Result<Bearer, InvalidToken> {
        let text = text.trim();
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        if text.starts_with(BEARER_START) && text.bytes().all(plain) {
            Ok(Bearer(text.into()))
        } else {
            Err(InvalidToken)
        }
    }

    /// The value of `Authorization`.
    pub(crate) fn header(&self) -> String {
        format!("Bearer {}", self.0)
    }
}

impl fmt::Debug for Bearer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Bearer(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_is_trimmed_and_redacted() {
        let token = Bearer::parse(" tenure-token-00-11-22\n");
        assert_eq!(token.as_ref().map(Bearer::header).as_deref(), Ok("Bearer tenure-token-00-11-22"));
        assert_eq!(format!("{token:?}"), "Ok(Bearer(…))");
        for wrong in ["", "41", "tenure-token-a\r\nx: y", "tenure-join-00"] {
            assert_eq!(Bearer::parse(wrong), Err(InvalidToken), "{wrong:?}");
        }
    }
}
