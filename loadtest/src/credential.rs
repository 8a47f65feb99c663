//! The token that holders are known by.

use std::fmt;

use client::{Bearer, InvalidToken};
use serde::{Deserialize, Serialize};

/// A token's text. It goes to the processes of a run, over their stdin, and to the servers; `Debug`
/// does not show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Credential(pub String);

impl Credential {
    /// As sessions take it.
    ///
    /// # Errors
    /// It is no token.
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
