//! Each grant has a higher token than all earlier grants.
// promise:fencing

use lease::{EventKind, Token};

use super::{CheckResult, CommittedEntry};

#[derive(Default)]
pub(crate) struct TokenOrder {
    last: Option<Token>,
}

impl TokenOrder {
    /// Allows the tokens from `next` on to be issued again.
    pub(crate) fn rewind(&mut self, next: Token) {
        self.last = Some(Token::from_u64(next.as_u64() - 1));
    }

    pub(crate) fn committed(&mut self, entry: &CommittedEntry<'_>) -> CheckResult {
        for event in &entry.applied.events {
            let EventKind::Granted { key, token, .. } = &event.what else { continue };
            if self.last >= Some(*token) {
                return Err(format!("{key} was granted under token {token}, after {:?}", self.last));
            }
            self.last = Some(*token);
        }
        Ok(())
    }
}
