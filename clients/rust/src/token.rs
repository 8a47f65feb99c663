//! Bearer tokens, which authenticate a client. They are unrelated to fencing tokens.

use std::fmt;
use std::net::SocketAddr;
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

/// Checks that a connection to `peer` may carry a token, which an eavesdropper could use.
pub(crate) fn require_private(is_tls: bool, peer: Option<SocketAddr>) -> Result<(), String> {
    if is_tls || peer.is_some_and(|peer| peer.ip().to_canonical().is_loopback()) {
        return Ok(());
    }
    Err("sending a token to another machine requires TLS: use https:// in the address".to_owned())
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
    fn token_needs_tls_or_loopback() {
        let peers = ["127.0.0.1:1", "[::1]:1", "192.0.2.1:1", "unknown"].map(|peer| peer.parse().ok());
        assert_eq!(peers.map(|peer| require_private(false, peer).is_ok()), [true, true, false, false]);
        assert_eq!(peers.map(|peer| require_private(true, peer).is_ok()), [true; 4]);
    }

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
