//! Bearer tokens, which authenticate a client. They are unrelated to fencing tokens.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use input::access::AccessFile;
use input::secret::is_jwt;

use crate::secret_file;
use crate::token_file::TokenFile;

/// The prefix of every token that a cluster issues.
pub const BEARER_START: &str = "tenure-token-";

/// The length of a token that a cluster has issued: its id, secret and checksum, in hexadecimal.
const ISSUED_BYTES: usize = BEARER_START.len() + 16 + 1 + 64 + 1 + 8;

/// The length of the shortest signature of a JWT, in Base64.
const SIGNATURE_BYTES_MIN: usize = 86;

/// How long a new connection waits for the token file.
const RELOAD_WAIT: Duration = Duration::from_millis(250);

/// A bearer token. It is a secret, so `Debug` does not show it.
#[derive(Clone)]
pub struct Bearer {
    text: Arc<str>,
    /// The file whose content replaces `text`.
    file: Option<Arc<TokenFile>>,
}

/// A string is not a bearer token. The error does not quote the string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "not a valid token: a token begins with {BEARER_START} or is a JWT; create one with `tenure token create`"
)]
pub struct InvalidToken;

impl Bearer {
    /// Parses a token or a JWT, ignoring surrounding whitespace.
    ///
    /// # Errors
    /// The prefix is missing, or a character is invalid.
    pub fn parse(text: &str) -> Result<Bearer, InvalidToken> {
        let text = text.trim();
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        if is_jwt(text) || (text.starts_with(BEARER_START) && text.bytes().all(plain)) {
            Ok(Bearer { text: text.into(), file: None })
        } else {
            Err(InvalidToken)
        }
    }

    /// Follows the file that this token came from. A session reads it for each connection, after
    /// `unauthenticated`, and every 2 s. If the token has changed, the session reconnects, and keeps
    /// its grants and its places in queues.
    ///
    /// The last good token stays in use while the file is missing or incomplete, or while other
    /// users can change it.
    #[must_use]
    pub fn follow_file(self, path: impl AsRef<Path>) -> Bearer {
        Bearer {
            file: Some(TokenFile::new(
                path.as_ref(),
                self.text.clone(),
                secret_file::read_again,
                may_replace,
            )),
            ..self
        }
    }

    /// Like [`Bearer::follow_file`], for the token in an access file.
    #[must_use]
    pub fn follow_access_file(self, path: impl AsRef<Path>) -> Bearer {
        let reader = |path: &Path| Ok(AccessFile::read(path)?.token);
        Bearer { file: Some(TokenFile::new(path.as_ref(), self.text.clone(), reader, may_replace)), ..self }
    }

    pub(crate) fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// The token for a new connection.
    pub(crate) async fn current(&self) -> Bearer {
        self.reload(Duration::ZERO, RELOAD_WAIT).await
    }

    /// See [`TokenFile::token`].
    pub(crate) async fn reload(&self, age_max: Duration, wait: Duration) -> Bearer {
        let Some(file) = &self.file else { return self.clone() };
        Bearer { text: file.token(age_max, wait).await, file: self.file.clone() }
    }

    /// The value of `Authorization`.
    pub(crate) fn header(&self) -> String {
        format!("Bearer {}", self.text)
    }
}

/// The start of a half-written token parses too, so the length must be checked.
fn may_replace(old: &str, new: &str) -> bool {
    let is_cut = match new.rsplit_once('.') {
        Some((_, signature)) => signature.len() < SIGNATURE_BYTES_MIN,
        None => old.len() >= ISSUED_BYTES && new.len() < ISSUED_BYTES,
    };
    !is_cut && Bearer::parse(new).is_ok()
}

impl PartialEq for Bearer {
    fn eq(&self, other: &Bearer) -> bool {
        self.text == other.text
    }
}

impl Eq for Bearer {}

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
