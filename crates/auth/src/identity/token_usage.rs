//! Which tokens are in use at this member. The figures are only in memory, and only for display.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use lease::{CREDENTIALS_MAX, CredentialId};
use serde::{Deserialize, Serialize};

/// The use of each token that this member has accepted.
#[derive(Debug, Default)]
pub struct TokenUsage(Mutex<BTreeMap<CredentialId, Arc<Mutex<Instant>>>>);

/// One session or request. It shares its token's time of last use, which it sets when it ends.
#[derive(Debug)]
pub(super) struct TokenUse(Arc<Mutex<Instant>>);

/// The use of one token at one member.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Usage {
    /// Its sessions and requests.
    pub open: u64,
    /// Zero unless `open` is zero.
    pub idle_ms: u64,
}

/// The use of tokens, by id.
pub type UsageReport = BTreeMap<String, Usage>;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl TokenUsage {
    /// Counts a use of the token `id`. Drops the entries of deleted tokens once there are many.
    pub(super) fn begin(&self, id: CredentialId, exists: impl Fn(CredentialId) -> bool) -> TokenUse {
        let mut tokens = lock(&self.0);
        if tokens.len() > 2 * CREDENTIALS_MAX {
            tokens.retain(|id, _| exists(*id));
        }
        TokenUse(Arc::clone(tokens.entry(id).or_insert_with(|| Arc::new(Mutex::new(Instant::now())))))
    }

    pub fn report(&self) -> UsageReport {
        let usage = |last: &Arc<Mutex<Instant>>| match Arc::strong_count(last) as u64 - 1 {
            0 => Usage { open: 0, idle_ms: lock(last).elapsed().as_millis() as u64 },
            open => Usage { open, idle_ms: 0 },
        };
        lock(&self.0).iter().map(|(id, last)| (id.to_string(), usage(last))).collect()
    }
}

impl Drop for TokenUse {
    fn drop(&mut self) {
        *lock(&self.0) = Instant::now();
    }
}
