//! The validity of one grant, shared between the session's task and the callers' threads.
//!
//! The end of the belief is one atomic number, so a caller can read it without a round trip to the
//! task. The number only increases, until the belief ends permanently and it becomes zero.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::{Instant, LostWhy};

#[derive(Debug)]
pub(crate) struct Cell {
    until: AtomicU64,
    news: Mutex<News>,
    told: Notify,
}

#[derive(Debug, Default)]
struct News {
    /// Why the grant can no longer be extended. This becomes the reason when the belief expires.
    doom: Option<LostWhy>,
    /// Why the belief has ended permanently.
    over: Option<LostWhy>,
}

const OVER: u64 = 0;
const UNCONFIRMED: u64 = 1;

impl Cell {
    pub(crate) fn new() -> Arc<Cell> {
        Arc::new(Cell {
            until: AtomicU64::new(UNCONFIRMED),
            news: Mutex::new(News::default()),
            told: Notify::new(),
        })
    }

    /// The validity of a grant that has already ended.
    pub(crate) fn ended() -> Arc<Cell> {
        let cell = Cell::new();
        cell.end(LostWhy::Expired);
        cell
    }

    /// Extends the belief, unless it has ended permanently.
    pub(crate) fn hold(&self, safe_until: Option<Instant>) {
        let Some(until) = safe_until else { return };
        let before = self.until.fetch_update(Ordering::AcqRel, Ordering::Acquire, |old| {
            (old != OVER).then(|| old.max(until.as_nanos()))
        });
        if before == Ok(UNCONFIRMED) {
            // Waiting tasks now have a deadline to sleep until.
            self.told.notify_waiters();
        }
    }

    /// Records why the grant can no longer be extended.
    pub(crate) fn doom(&self, why: LostWhy) {
        self.news().doom = Some(why);
        self.told.notify_waiters();
    }

    /// Ends the belief permanently. Only the first reason is kept.
    pub(crate) fn end(&self, why: LostWhy) {
        self.news().over.get_or_insert(why);
        self.until.store(OVER, Ordering::Release);
        self.told.notify_waiters();
    }

    /// Ends the belief permanently if it has expired at `now`. A concurrent extend either comes
    /// first and prevents this, or has no effect.
    pub(crate) fn expire(&self, now: Instant) {
        let mut news = self.news();
        let ended = self.until.fetch_update(Ordering::AcqRel, Ordering::Acquire, |until| {
            (until != UNCONFIRMED && until <= now.as_nanos()).then_some(OVER)
        });
        if ended.is_ok_and(|until| until != OVER) {
            let why = news.doom.clone().unwrap_or(LostWhy::Expired);
            news.over.get_or_insert(why);
            self.told.notify_waiters();
        }
    }

    /// Why the belief has ended permanently, if it has.
    pub(crate) fn over(&self) -> Option<LostWhy> {
        self.news().over.clone()
    }

    /// Why the grant can no longer be extended, if that is so.
    pub(crate) fn doomed(&self) -> Option<LostWhy> {
        self.news().doom.clone()
    }

    /// Notified when the grant is confirmed, can no longer be extended, or ends.
    pub(crate) fn told(&self) -> &Notify {
        &self.told
    }

    pub(crate) fn is_over(&self) -> bool {
        self.until.load(Ordering::Acquire) == OVER
    }

    /// `None` while the grant is unconfirmed, and after the belief has ended permanently.
    pub(crate) fn safe_until(&self) -> Option<Instant> {
        match self.until.load(Ordering::Acquire) {
            OVER | UNCONFIRMED => None,
            nanos => Some(Instant::from_nanos(nanos)),
        }
    }

    fn news(&self) -> MutexGuard<'_, News> {
        self.news.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: fn(u64) -> Option<Instant> = |ms| Some(Instant::from_millis(ms));

    #[test]
    fn validity_only_grows_until_it_ends() {
        let cell = Cell::new();
        assert!(!cell.is_over() && cell.safe_until().is_none());
        cell.hold(T(10));
        cell.hold(T(5));
        assert_eq!(cell.safe_until(), T(10));
        cell.end(LostWhy::Released);
        cell.hold(T(100));
        cell.end(LostWhy::Expired);
        assert!(cell.is_over() && cell.safe_until().is_none());
        assert_eq!(cell.over(), Some(LostWhy::Released), "the first reason stands");
    }

    #[test]
    fn expiry_reports_the_extend_refusal() {
        let cell = Cell::new();
        cell.expire(Instant::from_millis(100));
        assert!(!cell.is_over(), "an unconfirmed grant does not expire");
        cell.hold(T(10));
        cell.expire(Instant::from_nanos(9_999_999));
        assert!(!cell.is_over());
        let revoked = LostWhy::Revoked { reason: Some("drill".to_owned()) };
        cell.doom(revoked.clone());
        assert!(!cell.is_over());
        cell.expire(Instant::from_millis(10));
        assert_eq!(cell.over(), Some(revoked));
    }
}
