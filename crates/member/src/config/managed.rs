//! The settings of managed certificates.

use std::ops::RangeInclusive;
use std::time::Duration;

use input::duration::GoDuration;

use super::error::ConfigError;
use super::raw::RawSettings;
use super::value::{self, RawValue};

/// The default of `tls.managed_lifetime`.
pub const MANAGED_LIFETIME_DEFAULT: Duration = Duration::from_hours(365 * 24);
/// Its valid values.
pub const MANAGED_LIFETIMES: RangeInclusive<Duration> = Duration::from_secs(10)..=MANAGED_LIFETIME_DEFAULT;

/// `None` unless `tls.managed` is true.
pub(super) fn lifetime(raws: &RawSettings) -> Option<Duration> {
    let lifetime = raws.get("tls.managed_lifetime", duration).unwrap_or(MANAGED_LIFETIME_DEFAULT);
    let is_managed = raws.get("tls.managed", value::yes_or_no)?;
    if is_managed && raws.effective("tls.client_ca").is_none() {
        let origin = raws.from("tls.managed");
        raws.mistake(None, ConfigError::Incomplete { missing: "tls.client_ca", set: "tls.managed", origin });
    }
    is_managed.then_some(lifetime)
}

fn duration(raw: &RawValue) -> Result<Duration, String> {
    let duration = raw.words().and_then(|words| GoDuration::parse(words).ok()?.unsigned());
    let expected = || "a duration with its unit (s, m or h) from 10s to 8760h".to_owned();
    duration.filter(|it| MANAGED_LIFETIMES.contains(it)).ok_or_else(expected)
}
