//! Parsers for command-line values: durations, names, numbers and addresses. Errors state the
//! accepted forms and limits, before any request is sent.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::SocketAddr;
use std::time::Duration;

use api::rules::{
    CLAIM_NAMES_MAX, DEADLINE_MAX, Holder, InvalidName, JOIN_TOKEN_LIFE_MAX, Name, Namespace,
    RELEASE_COOLDOWN_MAX, Reason, TTL_MAX, TTL_MIN, TTL_MIN_DEFAULT, Value, WAIT_MAX,
};
use clap::builder::{OsStringValueParser, RangedU64ValueParser, TypedValueParser};
use input::duration::GoDuration;
use member::config::{ClusterName, MANAGED_LIFETIMES, parse_voters};
use member::setup::init::{Host, InvalidHost};
use member::setup::join::{INVITATION_START, InvalidToken, JoinToken};
use tenure_client::{Endpoint, normalized};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::exit::{Failure, quoted};

/// The maximum number of voters. Every change waits for a majority of them.
const MEMBERS_MAX: u64 = 7;
/// The limit of `--first-start-until`. Until that time, a loss of all disks goes unnoticed.
const FIRST_START_DAYS_MAX: i64 = 7;

/// Why a value is invalid. The caller adds the flag and the value to the message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct BadValue {
    /// The stable error code for scripts.
    pub(crate) code: &'static str,
    /// What is wrong with it, and what to do.
    pub message: String,
}

fn bad(code: &'static str, message: impl Into<String>) -> BadValue {
    BadValue { code, message: message.into() }
}

/// Wraps a string parser, so that invalid UTF-8 is reported with its byte offset.
fn text<T, F>(parse: F) -> impl TypedValueParser<Value = T>
where
    T: Clone + Send + Sync + 'static,
    F: Fn(&str) -> Result<T, BadValue> + Clone + Send + Sync + 'static,
{
    OsStringValueParser::new().try_map(move |value: OsString| {
        match str::from_utf8(value.as_encoded_bytes()) {
            Ok(value) => parse(value),
            Err(error) => Err(bad(
                "bad_name",
                format!("it has invalid UTF-8 at byte {}; encode it as UTF-8", error.valid_up_to()),
            )),
        }
    })
}

/// An odd number of members.
pub fn members() -> impl TypedValueParser<Value = u64> {
    RangedU64ValueParser::<u64>::new().range(1..=MEMBERS_MAX).try_map(|count| match count % 2 {
        1 => Ok(count),
        _ => {
            Err(format!("this number tolerates no more failures than {} would; use 1, 3, 5 or 7", count - 1))
        }
    })
}

/// The end of the permission to bootstrap, as Unix time in seconds.
pub fn first_start_until() -> impl TypedValueParser<Value = i64> {
    text(|value| first_start_time(value, OffsetDateTime::now_utc()))
}

fn first_start_time(value: &str, now: OffsetDateTime) -> Result<i64, BadValue> {
    let value = value.trim();
    let end_of_day = |_| OffsetDateTime::parse(&format!("{value}T23:59:59Z"), &Rfc3339);
    let until = OffsetDateTime::parse(value, &Rfc3339).or_else(end_of_day).map_err(|_| {
        let today = now.date();
        bad(
            "usage",
            format!("write a date such as {today}, or a time with its zone such as {today}T18:00:00Z"),
        )
    })?;
    if until - now > time::Duration::days(FIRST_START_DAYS_MAX) {
        return Err(bad(
            "usage",
            format!(
                "it is more than {FIRST_START_DAYS_MAX} days ahead of this machine's clock, which shows {}. \
                 Until then, a cluster that lost its data would start again empty; use an earlier time",
                now.date()
            ),
        ));
    }
    Ok(until.unix_timestamp())
}

/// A lease's name.
pub fn name() -> impl TypedValueParser<Value = String> {
    text(|value| checked(value, Name::parse(value).map(drop), "give a lease name of 1 to 256 bytes"))
}

/// A namespace.
pub fn namespace() -> impl TypedValueParser<Value = String> {
    text(|value| checked(value, Namespace::parse(value).map(drop), "give a namespace of 1 to 64 bytes"))
}

/// The value of `--holder`.
pub fn holder() -> impl TypedValueParser<Value = String> {
    identity_name(
        "give a holder of 1 to 256 bytes with --holder or TENURE_HOLDER, or omit both to generate a \
         unique name",
    )
}

/// A holder or pin owner. `remedy` names the flag.
pub fn identity_name(remedy: &'static str) -> impl TypedValueParser<Value = String> {
    text(move |value| checked(value, Holder::parse(value).map(drop), remedy))
}

/// The value attached to a grant.
pub fn value() -> impl TypedValueParser<Value = String> {
    text(|value| free_text(value, Value::parse(value).map(drop), "give at most 1024 bytes"))
}

/// The reason for a revoke or pin.
pub fn reason() -> impl TypedValueParser<Value = String> {
    text(|value| free_text(value, Reason::parse(value).map(drop), "give at most 256 bytes"))
}

fn free_text(value: &str, result: Result<(), InvalidName>, limit: &str) -> Result<String, BadValue> {
    match result {
        Ok(()) => Ok(value.to_owned()),
        Err(error @ InvalidName::TooLong { .. }) => Err(bad("too_large", format!("{error}; {limit}"))),
        Err(error) => Err(bad("bad_request", format!("{error}; use one line of printable characters"))),
    }
}

/// Any UTF-8 text.
pub fn any_text() -> impl TypedValueParser<Value = String> {
    text(|value| Ok(value.to_owned()))
}

fn checked(value: &str, result: Result<(), InvalidName>, remedy: &str) -> Result<String, BadValue> {
    match result {
        Ok(()) => Ok(value.to_owned()),
        Err(error @ InvalidName::Forbidden { .. }) => {
            Err(bad("bad_name", format!("{error}; remove control and invisible characters")))
        }
        Err(error @ InvalidName::Dots { .. }) => {
            Err(bad("bad_name", format!("{error}; remove that segment")))
        }
        Err(error) => Err(bad("bad_name", format!("{error}; {remedy}"))),
    }
}

/// A ttl from 200 ms to 24 h. The server checks the namespace's narrower limits.
pub fn ttl() -> impl TypedValueParser<Value = Duration> {
    let (min, max) = (Duration::from_nanos(TTL_MIN.as_nanos()), Duration::from_nanos(TTL_MAX.as_nanos()));
    text(move |value| duration(value, "bad_ttl", min, max, &ttl_note(min)))
}

/// A namespace's cooldown, from zero to the maximum.
pub fn cooldown() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::ZERO, Duration::from_nanos(api::rules::COOLDOWN_MAX.as_nanos()))
}

/// A namespace's limit for the cooldown of a release.
pub fn release_cooldown_max() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::ZERO, Duration::from_nanos(RELEASE_COOLDOWN_MAX.as_nanos()))
}

/// Explains the minimum ttl.
fn ttl_note(min: Duration) -> String {
    format!(
        " ({} is the absolute minimum; a namespace's default minimum is {})",
        GoDuration::from(min),
        GoDuration::from(Duration::from_nanos(TTL_MIN_DEFAULT.as_nanos()))
    )
}

/// The ttl of `tenure run`, which has a higher minimum than other commands.
pub fn run_ttl(min: Duration) -> impl TypedValueParser<Value = Duration> {
    let max = Duration::from_nanos(TTL_MAX.as_nanos());
    text(move |value| {
        let why = "a shorter lease leaves too little time to stop the command";
        duration(value, "bad_ttl", min, max, &format!(" ({}: {why})", GoDuration::from(min)))
    })
}

/// A shell command.
pub fn script() -> impl TypedValueParser<Value = String> {
    text(|value| {
        if value.trim().is_empty() {
            Err(bad("bad_request", "it is empty; give a shell command, or omit the flag"))
        } else {
            Ok(value.to_owned())
        }
    })
}

/// The cooldown after a release: 0 to 366 days.
pub fn release_cooldown() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::ZERO, Duration::from_nanos(RELEASE_COOLDOWN_MAX.as_nanos()))
}

/// How long an occurrence counts as done: 1 s to 366 days.
pub fn remember() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::from_secs(1), Duration::from_nanos(RELEASE_COOLDOWN_MAX.as_nanos()))
}

/// How long to wait for a lease: 0 to 24 h, rounded down to milliseconds.
pub fn wait_timeout() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::ZERO, Duration::from_nanos(WAIT_MAX.as_nanos()))
        .map(|length| Duration::from_millis(length.as_millis() as u64))
}

/// A timeout or interval: 1 ms to 24 h.
pub fn timeout() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::from_millis(1), Duration::from_nanos(WAIT_MAX.as_nanos()))
}

/// How long to try: 1 ms to the longest deadline of a call.
pub fn patience() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::from_millis(1), Duration::from_nanos(DEADLINE_MAX.as_nanos()))
}

/// The longest time without a success of a job: 1 s to ten years.
pub fn max_age() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::from_secs(1), Duration::from_hours(10 * 366 * 24))
}

/// A duration in a load test, from 0 to 30 days.
pub fn span() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::ZERO, Duration::from_secs(30 * 24 * 60 * 60))
}

fn between(code: &'static str, min: Duration, max: Duration) -> impl TypedValueParser<Value = Duration> {
    text(move |value| duration(value, code, min, max, ""))
}

fn duration(
    value: &str,
    code: &'static str,
    min: Duration,
    max: Duration,
    note: &str,
) -> Result<Duration, BadValue> {
    let (least, most) = (GoDuration::from(min), GoDuration::from(max));
    let forms = format!("write it as 15s, 1m30s or 1500ms, from {least} to {most}{note}");
    let parsed = GoDuration::parse(value).map_err(|error| bad(code, format!("{error}; {forms}")))?;
    match parsed.unsigned() {
        None => Err(bad(code, format!("it is negative; {forms}"))),
        // Go's syntax accepts 0 without a unit. If 0 is out of range, report the missing unit
        // instead.
        Some(length) if value.trim_start_matches(['+', '-']) == "0" && min > length => {
            Err(bad(code, format!("it has no unit; {forms}")))
        }
        Some(length) if length < min => Err(bad(code, format!("it is shorter than {least}; {forms}"))),
        Some(length) if length > max => Err(bad(code, format!("it is longer than {most}; {forms}"))),
        Some(length) => Ok(length),
    }
}

/// A revision or another number, in decimal.
pub fn number(what: &'static str) -> impl TypedValueParser<Value = u64> {
    within(what, 0, u64::MAX, "")
}

/// A grant's token.
pub fn token() -> impl TypedValueParser<Value = u64> {
    within("a token", 1, u64::MAX, "; use the token that `claim` printed")
}

/// A holder's instance. Zero is reserved.
pub fn instance() -> impl TypedValueParser<Value = u64> {
    within("an instance", 1, u64::MAX, "")
}

/// The size of a pool.
pub fn slots() -> impl TypedValueParser<Value = u32> {
    within("the number of slots", 1, api::rules::POOL_SLOTS_MAX.into(), "").try_map(u32::try_from)
}

/// The number of shards.
pub fn shards() -> impl TypedValueParser<Value = u32> {
    within("the number of shards", 1, api::rules::POOL_SLOTS_MAX.into(), "").try_map(u32::try_from)
}

/// The limit on a job's attempts.
pub fn attempts() -> impl TypedValueParser<Value = u32> {
    within("the number of attempts", 1, u32::MAX.into(), "").try_map(u32::try_from)
}

/// A process's exit code.
pub fn exit_code() -> impl TypedValueParser<Value = u8> {
    within("an exit code", 0, u8::MAX.into(), "").try_map(u8::try_from)
}

/// A limit on the number of results.
pub fn limit(most: u64) -> impl TypedValueParser<Value = u64> {
    within("a limit", 1, most, "")
}

fn within(
    what: &'static str,
    least: u64,
    most: u64,
    remedy: &'static str,
) -> impl TypedValueParser<Value = u64> {
    text(move |value| {
        let digits_only = value.bytes().all(|byte| byte.is_ascii_digit());
        let number = value.parse().ok().filter(|number| digits_only && (least..=most).contains(number));
        number.ok_or_else(|| {
            let form = format!("{what} is a whole number from {least} to {most}, in decimal digits");
            bad("bad_number", form + remedy)
        })
    })
}

/// A member's id.
pub fn member() -> impl TypedValueParser<Value = u64> {
    within("a member", 1, u64::MAX, "")
}

/// A cluster's initial voters and their peer addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voters(pub BTreeMap<u64, String>);

/// `1=HOST:PORT,2=HOST:PORT,3=HOST:PORT`.
pub fn voters() -> impl TypedValueParser<Value = Voters> {
    text(|value| {
        parse_voters(value).map(Voters).map_err(|wanted| bad("bad_voters", format!("give {wanted}")))
    })
}

/// A join token, as printed by `members invite`.
pub fn join_token() -> impl TypedValueParser<Value = JoinToken> {
    text(|value| {
        if value.to_ascii_lowercase().contains(INVITATION_START) {
            let message =
                "an invitation is a secret, and other users can see arguments: use --invitation-file";
            return Err(bad("bad_join_token", message));
        }
        value.parse().map_err(|error: InvalidToken| bad("bad_join_token", error.to_string()))
    })
}

/// The lifetime of a managed certificate.
pub fn certificate_lifetime() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", *MANAGED_LIFETIMES.start(), *MANAGED_LIFETIMES.end())
}

/// The lifetime of a join token, from 1 s to 7 days.
pub fn join_token_lifetime() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::from_secs(1), Duration::from_nanos(JOIN_TOKEN_LIFE_MAX.as_nanos()))
}

/// The lifetime of a bearer token, from 1 s to 100 years.
pub fn bearer_token_lifetime() -> impl TypedValueParser<Value = Duration> {
    between("bad_duration", Duration::from_secs(1), Duration::from_secs(100 * 366 * 24 * 60 * 60))
}

/// A member's host name or IP address.
pub fn host() -> impl TypedValueParser<Value = Host> {
    text(|value| value.parse().map_err(|error: InvalidHost| bad("bad_host", error.to_string())))
}

/// The name of a whole cluster.
pub fn cluster_name() -> impl TypedValueParser<Value = ClusterName> {
    text(|value| value.parse().map_err(|expected| bad("bad_host", format!("give {expected}"))))
}

/// A listen address.
pub fn listen() -> impl TypedValueParser<Value = SocketAddr> {
    text(|value| {
        let wrong = "give an IP address and a port from 0 to 65535, such as 127.0.0.1:7400 or [::1]:7400";
        value.parse().map_err(|_| bad("bad_address", wrong))
    })
}

/// The value of `--endpoints`. The wrapper makes clap treat the list as one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoints(pub Vec<Endpoint>);

/// `HOST:PORT[,HOST:PORT…]`.
pub fn endpoints() -> impl TypedValueParser<Value = Endpoints> {
    text(|value| {
        Endpoint::parse_list(value).map(Endpoints).map_err(|error| bad("bad_endpoint", error.to_string()))
    })
}

/// A duration in whole milliseconds, as the API has it.
pub fn millis(length: Duration) -> u64 {
    u64::try_from(length.as_millis()).unwrap_or(u64::MAX)
}

/// Rejects a list that is too long or has duplicates. Names are compared after Unicode
/// normalization.
pub fn check_names(names: &[String]) -> Result<(), Failure> {
    if names.len() > CLAIM_NAMES_MAX {
        return Err(Failure::usage(format!(
            "{} lease names are given, and the limit is {CLAIM_NAMES_MAX}; let one lease cover several resources",
            names.len()
        )));
    }
    let mut seen = BTreeSet::new();
    match names.iter().find(|name| !seen.insert(normalized(name))) {
        Some(name) => Err(Failure::usage(format!("lease {} is given twice; give it once", quoted(name)))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::{OffsetDateTime, duration, first_start_time};

    #[test]
    fn first_start_ends_within_a_week() {
        const DAY: i64 = 24 * 60 * 60;
        let now = OffsetDateTime::UNIX_EPOCH + time::Duration::days(10);
        let parse = |value| first_start_time(value, now).map_err(|error| error.message);
        for noon in ["1970-01-12T12:00:00Z", "1970-01-12t12:00:00z", " 1970-01-12 14:00:00+02:00\n"] {
            assert_eq!(parse(noon), Ok(11 * DAY + DAY / 2), "{noon}");
        }
        assert_eq!(parse("1970-01-01"), Ok(DAY - 1), "a past time is valid");
        assert_eq!(parse("1970-01-18T00:00:00Z"), Ok(17 * DAY));
        assert!(parse("1970-01-18T00:00:01Z").unwrap_err().contains("more than 7 days"));
        for wrong in ["", "1d", "12.01.1970", "1970-01-12T12:00:00", "1970-02-30"] {
            assert!(parse(wrong).unwrap_err().contains("such as 1970-01-11"), "{wrong}");
        }
    }

    fn ttl(value: &str) -> Result<Duration, String> {
        let day = Duration::from_secs(24 * 60 * 60);
        duration(value, "bad_ttl", Duration::from_millis(200), day, "").map_err(|error| error.message)
    }

    #[test]
    fn durations_use_go_syntax() {
        for (text, millis) in
            [("15s", 15_000), ("1m30s", 90_000), ("200ms", 200), ("24h", 86_400_000), ("1.5s", 1_500)]
        {
            assert_eq!(ttl(text), Ok(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn duration_errors_state_forms_and_limits() {
        for text in [
            "5",
            "-5s",
            "0s",
            "0",
            "1e9h",
            "NaN",
            "",
            "s",
            "100ms",
            "25h",
            "9999999h",
            "99999999999999999999h",
        ] {
            let error = ttl(text).expect_err(text);
            assert!(error.contains("15s, 1m30s or 1500ms, from 200ms to 24h0m0s"), "{text}: {error}");
        }
    }

    proptest! {
        #[test]
        fn accepted_durations_are_within_limits(
            text in prop_oneof!["\\PC{0,12}", "[-+0-9.numsh]{0,12}", "[0-9]{1,6}(ms|s|m|h)"],
        ) {
            match ttl(&text) {
                Ok(ttl) => assert!((200..=86_400_000).contains(&ttl.as_millis()), "{text}: {ttl:?}"),
                Err(error) => assert!(error.contains("from 200ms to 24h0m0s") && error.len() < 1_000, "{text}: {error}"),
            }
        }
    }
}
