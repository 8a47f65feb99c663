//! When grants were made. The lease table does not store this, to keep its records small.
//!
//! Tokens rise with time, so one range of tokens describes all grants of one second. The times are
//! those of the lease clock, so they are also correct for entries that are replayed after a restart.

use std::collections::VecDeque;

use lease::{Time, Token, Ttl};

/// The period that one range covers.
const RESOLUTION: Ttl = Ttl::from_millis(1_000);
/// The most ranges that are kept: 1.5 MB, or 18 hours with a grant in every second.
const RANGES_MAX: usize = 65_536;

/// How long ago a grant was made, on the lease clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantAge {
    /// The age. It may be up to a second too high.
    pub age: Ttl,
    /// If false, this member has no record of the grant, and `age` is a lower bound.
    pub is_exact: bool,
}

/// Ranges in rising order of tokens and of time. A snapshot leaves a gap between two of them.
#[derive(Default)]
pub(super) struct GrantTimes(VecDeque<TokenRange>);

/// The tokens `first..=last`, granted within [`RESOLUTION`] after `at`.
struct TokenRange {
    first: Token,
    last: Token,
    at: Time,
}

impl GrantTimes {
    pub(super) fn record(&mut self, token: Token, at: Time) {
        // A database that loses commits can take the table back to an earlier state.
        while self.0.pop_back_if(|range| range.last >= token || range.at > at).is_some() {}
        if let Some(range) = self.0.back_mut()
            && range.last.as_u64() + 1 == token.as_u64()
            && at < range.at.after(RESOLUTION)
        {
            range.last = token;
            return;
        }
        if self.0.len() == RANGES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(TokenRange { first: token, last: token, at });
    }

    /// `None` if neither this grant nor a later one was recorded.
    pub(super) fn age(&self, token: Token, now: Time) -> Option<GrantAge> {
        let range = self.0.get(self.0.partition_point(|range| range.last < token))?;
        Some(GrantAge { age: range.at.until(now), is_exact: range.first <= token })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::ZERO.after(Ttl::from_millis(millis))
    }

    fn recorded(grants: impl IntoIterator<Item = (u64, u64)>) -> GrantTimes {
        let mut times = GrantTimes::default();
        for (token, millis) in grants {
            times.record(Token::from_u64(token), at(millis));
        }
        times
    }

    fn age(times: &GrantTimes, token: u64) -> Option<(u64, bool)> {
        times.age(Token::from_u64(token), at(9_000)).map(|grant| (grant.age.as_millis(), grant.is_exact))
    }

    #[test]
    fn grants_of_one_second_share_their_time() {
        let times = recorded([(5, 1_000), (6, 1_999), (7, 2_000)]);
        let expected = [Some((8_000, true)), Some((8_000, true)), Some((7_000, true))];
        assert_eq!([5, 6, 7].map(|token| age(&times, token)), expected);
    }

    #[test]
    fn unrecorded_grant_is_at_least_as_old_as_the_next() {
        let times = recorded([(5, 1_000), (9, 1_500)]);
        assert_eq!(
            [4, 7, 10].map(|token| age(&times, token)),
            [Some((8_000, false)), Some((7_500, false)), None]
        );
    }

    #[test]
    fn lost_history_is_forgotten() {
        let times = recorded([(5, 1_000), (6, 8_000), (20, 3_000)]);
        assert_eq!([6, 20].map(|token| age(&times, token)), [Some((6_000, false)), Some((6_000, true))]);
    }

    #[test]
    fn memory_is_bounded() {
        let times = recorded((1..=RANGES_MAX as u64 + 1).map(|token| (token, token * 1_000)));
        assert_eq!((times.0.len(), age(&times, 1)), (RANGES_MAX, Some((7_000, false))));
    }
}
