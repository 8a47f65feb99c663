//! What the headers of a request say about its call. The gateway's clients put `Grpc-Metadata-`
//! before the names of gRPC's metadata.

use std::time::Duration;

use axum::http::HeaderMap;
use lease::{DEADLINE_DEFAULT, DEADLINE_MAX};

/// The client's token. etcd's clients send it without a scheme.
pub(crate) fn token(headers: &HeaderMap) -> Option<&str> {
    let value =
        ["token", "authorization", "grpc-metadata-token"].into_iter().find_map(|name| headers.get(name))?;
    // A token that is not text is invalid, not missing.
    let text = value.to_str().unwrap_or("?");
    let bearer = text.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    Some(bearer.map_or(text, |(_, token)| token).trim()).filter(|token| !token.is_empty())
}

/// Whether the client wants its call to fail if the member has no leader.
pub(crate) fn requires_leader(headers: &HeaderMap) -> bool {
    ["hasleader", "grpc-metadata-hasleader"]
        .into_iter()
        .any(|name| headers.get(name).is_some_and(|it| it == "true"))
}

/// How long the call may take.
pub(crate) fn timeout(headers: &HeaderMap) -> Duration {
    let requested = headers.get("grpc-timeout").and_then(|value| parse_timeout(value.to_str().ok()?));
    Duration::from_nanos(requested.unwrap_or(DEADLINE_DEFAULT.as_nanos()).min(DEADLINE_MAX.as_nanos()))
}

/// The nanoseconds of a number that is followed by one of gRPC's units.
fn parse_timeout(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit: u64 = match unit {
        "n" => 1,
        "u" => 1_000,
        "m" => 1_000_000,
        "S" => 1_000_000_000,
        "M" => 60_000_000_000,
        "H" => 3_600_000_000_000,
        _ => return None,
    };
    Some(number.parse::<u64>().ok()?.saturating_mul(unit))
}
