//! Warnings that reach the user of any program.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::{Mutex, PoisonError};

use tracing::subscriber::NoSubscriber;

/// The warnings that [`warn_once`] has logged.
static LOGGED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Like [`warn`], unless this process has already logged the same message.
pub(crate) fn warn_once(message: &str) {
    let is_new = LOGGED.lock().unwrap_or_else(PoisonError::into_inner).insert(message.to_owned());
    if is_new {
        warn(message);
    }
}

/// Logs a warning through `tracing` or, without a subscriber, on stderr.
pub(crate) fn warn(message: &str) {
    let message = input::secret::hidden(message);
    // Many programs install no subscriber, and would never show the warning.
    if tracing::dispatcher::get_default(tracing::Dispatch::is::<NoSubscriber>) {
        let _ = writeln!(std::io::stderr(), "tenure-client: warning: {message}");
    } else {
        tracing::warn!("{message}");
    }
}
