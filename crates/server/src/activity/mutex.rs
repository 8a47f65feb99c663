//! Locks the activity's mutexes.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// No update of the activity can panic halfway, so poisoning is harmless.
pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
