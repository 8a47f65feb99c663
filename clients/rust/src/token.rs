//! Bearer tokens, which authenticate a client. They are unrelated to fencing tokens.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use input::access::AccessFile;
use input::secret::{is_jwt, jwt_expiry};

use crate::followed_file::{FollowedFile, Format, is_pipe};
use crate::warning::warn_in_library;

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
    file: Option<Arc<FollowedFile>>,
}

/// A string is not a bearer token. The error does not quote the string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "not a valid token: it must be one word of visible ASCII, alone in a UTF-8 file. Create one with `tenure token create`"
)]
pub struct InvalidToken;

impl Bearer {
    /// Parses a token or a JWT, ignoring surrounding whitespace.
    ///
    /// # Errors
    /// The text is not one word of visible ASCII.
    pub fn parse(text: &str) -> Result<Bearer, InvalidToken> {
        let text = text.trim();
        if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic()) {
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
        self.follow_file_in("the path of Bearer::follow_file", path.as_ref())
    }

    /// Like [`Bearer::follow_file`], with the setting that warnings name. Only for the `tenure`
    /// command.
    #[doc(hidden)]
    #[must_use]
    pub fn follow_file_in(self, setting: &'static str, path: &Path) -> Bearer {
        self.follow(setting, path, read_secret_file)
    }

    /// Like [`Bearer::follow_file`], for the token in an access file.
    #[must_use]
    pub fn follow_access_file(self, path: impl AsRef<Path>) -> Bearer {
        self.follow(input::access::VARIABLE, path.as_ref(), |path| Ok(AccessFile::read(path)?.token))
    }

    fn follow(self, setting: &'static str, path: &Path, read: fn(&Path) -> Result<String, String>) -> Bearer {
        if is_pipe(path) {
            return self;
        }
        let format = Format { name: "token", setting, read, check: check_replacement };
        Bearer { file: Some(FollowedFile::new(path, self.text.clone(), format)), ..self }
    }

    /// The warning about a JWT that cannot be replaced. Only for the `tenure` command.
    #[doc(hidden)]
    pub fn expiry_warning(&self) -> Option<String> {
        let now = crate::clock::wall_ms() / 1_000;
        let expiry = match self.final_expiry()?.checked_sub(now) {
            Some(left) => format!("expires in {}", api::wire::Span(left.saturating_mul(1_000))),
            None => "has expired".to_owned(),
        };
        Some(format!(
            "the JWT {expiry}, and cannot be replaced while this program runs. Without a valid JWT, calls \
             fail and leases are lost; keep a current JWT in a file, and name that in TENURE_TOKEN_FILE"
        ))
    }

    /// Logs [`Bearer::expiry_warning`] once, however many sessions use the JWT.
    pub(crate) fn warn_of_expiry(&self) {
        static WARNED: AtomicU64 = AtomicU64::new(0);
        if let Some(expiry) = self.final_expiry()
            && WARNED.swap(expiry, Ordering::Relaxed) != expiry
            && let Some(warning) = self.expiry_warning()
        {
            warn_in_library(&warning);
        }
    }

    /// When a JWT without a file expires, in Unix seconds.
    fn final_expiry(&self) -> Option<u64> {
        if self.has_file() { None } else { jwt_expiry(&self.text) }
    }

    pub(crate) fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// The token for a new connection.
    pub(crate) async fn current(&self) -> Bearer {
        self.reload(Duration::ZERO, RELOAD_WAIT).await
    }

    /// See [`FollowedFile::reload`].
    pub(crate) async fn reload(&self, age_max: Duration, wait: Duration) -> Bearer {
        let Some(file) = &self.file else { return self.clone() };
        Bearer { text: file.reload(age_max, wait).await, file: self.file.clone() }
    }

    /// The value of `Authorization`.
    pub(crate) fn header(&self) -> String {
        format!("Bearer {}", self.text)
    }
}

/// The start of a half-written token parses too, so the length must be checked.
fn check_replacement(old: &str, new: &str) -> Result<(), &'static str> {
    let is_cut = match new.rsplit_once('.') {
        Some((_, signature)) => !is_jwt(new) || signature.len() < SIGNATURE_BYTES_MIN,
        None => !new.starts_with(BEARER_START) || (old.len() >= ISSUED_BYTES && new.len() < ISSUED_BYTES),
    };
    if is_cut || Bearer::parse(new).is_err() {
        return Err("it has no complete token; copy the new token again");
    }
    Ok(())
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

/// Reads the text of a file, unless other users have access to it. No error has the file's path.
pub(crate) fn read_secret_file(path: &Path) -> Result<String, String> {
    let bytes = input::file::read_credential(path)?;
    input::file::check_secret(path)?;
    input::text::read(&bytes).map(str::to_owned).map_err(|error| error.to_string())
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
    fn half_written_jwt_replaces_no_token() {
        let jwt = format!("eyJ{0}.eyJ{0}.{1}", "a".repeat(200), "b".repeat(SIGNATURE_BYTES_MIN));
        let accepted = (0..=jwt.len()).filter(|length| check_replacement(&jwt, &jwt[..*length]).is_ok());
        assert_eq!(Vec::from_iter(accepted), [jwt.len()]);
    }

    #[test]
    fn token_is_trimmed_and_redacted() {
        let token = Bearer::parse(" tenure-token-00-11-22\n");
        assert_eq!(token.as_ref().map(Bearer::header).as_deref(), Ok("Bearer tenure-token-00-11-22"));
        assert_eq!(format!("{token:?}"), "Ok(Bearer(…))");
        for wrong in ["", "a b", "tenure-token-a\r\nx: y", "a\0", "é"] {
            assert_eq!(Bearer::parse(wrong), Err(InvalidToken), "{wrong:?}");
        }
    }
}
