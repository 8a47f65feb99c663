//! The server's rate limiter: a token bucket. Pure: the time is an argument.
//!
//! A bucket holds up to `burst` tokens and gains one in each `interval`. It stores only the time at
//! which it will be full again (the generic cell rate algorithm).

use std::time::{Duration, Instant};

/// The refill rate and capacity of a [`TokenBucket`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    /// The time in which the bucket gains one token.
    pub interval: Duration,
    /// The capacity of the bucket.
    pub burst: u32,
}

impl Rate {
    /// A refill rate of `tokens` per second. A rate of 0 is treated as 1.
    pub const fn per_second(tokens: u32, burst: u32) -> Rate {
        let tokens = if tokens == 0 { 1 } else { tokens as u64 };
        Rate { interval: Duration::from_nanos(1_000_000_000 / tokens), burst }
    }
}

/// A token bucket. It is full by default.
#[derive(Clone, Copy, Debug, Default)]
pub struct TokenBucket {
    /// When the bucket will be full again; `None` if it was never used.
    full_at: Option<Instant>,
}

impl TokenBucket {
    /// An unused bucket.
    pub const FULL: TokenBucket = TokenBucket { full_at: None };

    /// Whether the bucket is full. A full bucket can be discarded, because a new one is equivalent.
    pub fn is_full(&self, now: Instant) -> bool {
        self.full_at.is_none_or(|full_at| full_at <= now)
    }

    /// Takes one token.
    ///
    /// # Errors
    /// The bucket is empty. The error is the time until the next token.
    pub fn take(&mut self, rate: Rate, now: Instant) -> Result<(), Duration> {
        self.take_many(1, rate, now)
    }

    /// Takes `count` tokens if at least one is left. Later calls wait for the deficit, so a count
    /// above the burst can succeed, and the average rate still holds.
    ///
    /// # Errors
    /// As [`TokenBucket::take`].
    pub fn take_many(&mut self, count: u32, rate: Rate, now: Instant) -> Result<(), Duration> {
        let owed = self.full_at.map_or(Duration::ZERO, |full_at| full_at.saturating_duration_since(now));
        let owed = owed.saturating_add(rate.interval);
        let wait = owed.saturating_sub(rate.interval.saturating_mul(rate.burst));
        if !wait.is_zero() {
            return Err(wait);
        }
        let owed = owed.saturating_add(rate.interval.saturating_mul(count.saturating_sub(1)));
        self.full_at = Some(now.checked_add(owed).ok_or(rate.interval)?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn count_above_the_burst_delays_later_calls() {
        let (rate, now, mut bucket) = (Rate::per_second(1, 5), Instant::now(), TokenBucket::FULL);
        assert_eq!(bucket.take_many(16, rate, now), Ok(()));
        assert_eq!(bucket.take(rate, now), Err(Duration::from_secs(12)));
    }

    #[test]
    fn bucket_allows_its_burst_and_then_its_rate() {
        let (rate, start, mut bucket) = (Rate::per_second(10, 3), Instant::now(), TokenBucket::FULL);
        let at = |millis| start + Duration::from_millis(millis);
        for (millis, tokens) in [(0, 3), (99, 0), (100, 1), (300, 2), (60_000, 3)] {
            assert_eq!((0..9).filter(|_| bucket.take(rate, at(millis)).is_ok()).count(), tokens);
        }
        assert_eq!(bucket.take(rate, at(60_030)), Err(Duration::from_millis(70)));
        assert!(!bucket.is_full(at(60_299)) && bucket.is_full(at(60_300)));
    }
}
