//! Decides when the expiry of a certificate is near.

use super::error::Date;

const DAY: i64 = 24 * 60 * 60;
/// Warnings start at most this long before a certificate expires.
const NOTICE_MAX: i64 = 30 * DAY;
/// The same for a CA. Its successor must reach every client first.
const CA_NOTICE_MAX: i64 = 365 * DAY;

/// When a certificate expires.
#[derive(Clone, Copy, Debug)]
pub struct Expiry {
    /// `client` or `peer`.
    pub port: &'static str,
    /// `leaf` or `ca`.
    pub kind: &'static str,
    /// In Unix seconds.
    pub until: i64,
    /// The whole period of validity, in seconds.
    pub lifetime: i64,
    /// False for a CA that only verifies the other side.
    pub is_in_chain: bool,
}

impl Expiry {
    /// How many seconds before the expiry the warnings start. Tools such as cert-manager renew with a
    /// third of the lifetime left, so a quarter shows that they have failed.
    pub fn notice(&self) -> i64 {
        let longest = if self.kind == "ca" { CA_NOTICE_MAX } else { NOTICE_MAX };
        longest.min(self.lifetime / 4)
    }

    /// Describes the expiry, if it is near enough for a warning.
    pub(super) fn warning(&self, now: i64) -> Option<String> {
        let date = Date(self.until);
        let left = self.until - now;
        (left < self.notice()).then(|| match left.div_euclid(DAY) {
            ..0 => format!("expired at {date}"),
            0 => format!("expires within a day, at {date}"),
            days => format!("expires in {days} days, at {date}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notice_of_a_ca_is_a_year_or_a_quarter() {
        let ca =
            |days| Expiry { port: "peer", kind: "ca", until: 0, lifetime: days * DAY, is_in_chain: true };
        assert_eq!([3_650, 400].map(|days| ca(days).notice() / DAY), [365, 100]);
    }

    #[test]
    fn warning_starts_in_the_last_quarter_or_month() {
        let warning = |days, until| {
            Expiry { port: "peer", kind: "leaf", until, lifetime: days * DAY, is_in_chain: true }.warning(0)
        };
        assert_eq!(warning(365, 30 * DAY), None);
        assert_eq!(warning(365, 30 * DAY - 1).unwrap(), "expires in 29 days, at 1970-01-30 23:59 UTC");
        assert_eq!(warning(4, DAY), None);
        assert_eq!(warning(4, DAY - 1).unwrap(), "expires within a day, at 1970-01-01 23:59 UTC");
        assert_eq!(warning(4, -1).unwrap(), "expired at 1969-12-31 23:59 UTC");
    }
}
