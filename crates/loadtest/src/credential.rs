//! The bearer token that holders authenticate with.

use std::fmt;

use serde::{Deserialize, Serialize};
use tenure_client::{Bearer, InvalidToken};

/// A bearer token. It is sent to the servers, and to worker processes over their stdin. `Debug`
/// hides it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Credential(pub String);

impl Credential {
    /// Parses the token for a client session.
    ///
    /// # Errors
    /// The token is malformed.
    pub fn bearer(&self) -> Result<Bearer, InvalidToken> {
        Bearer::parse(&self.0)
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credential(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::Credential;

    #[test]
    fn token_is_never_shown() {
        assert_eq!(format!("{:?}", Credential("tenure-token-sesame".to_owned())), "Credential(…)");
    }
}
