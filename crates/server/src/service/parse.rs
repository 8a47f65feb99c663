//! Validates client input and converts it to the types of `lease`, which are trusted from then on.
//! Names from all protocols are normalized here ([`input::spelling`]).

pub(crate) mod runs;

use std::time::Duration;

use api::wire::{Code, Problem, Span};
use input::spelling::composed;
use lease::{
    DEADLINE_DEFAULT, DEADLINE_MAX, Entity, Filter, Holder, Instance, InvalidName, Key, NAME_BYTES_MAX,
    NAMESPACE_BYTES_MAX, Name, Namespace, PAGE_LEASES_MAX, POOL_SLOTS_MAX, Quoted, RELEASE_COOLDOWN_MAX,
    Reason, Seq, TTL_DEFAULT, TTL_MAX, TTL_MIN, TTL_MIN_DEFAULT, Token, Ttl, VALUE_BYTES_MAX, Value,
    WAIT_MAX, WHY_BYTES_MAX,
};

pub(crate) use self::runs::REPORT_MS_MAX;
pub(super) use self::runs::{attempts, report, shortened, wall_time};
pub(super) use self::runs::{finish, marker, occurrence, runner, start};

/// The key of `namespace` and `name`.
pub(super) fn key(namespace: &str, name: &str) -> Result<Key, Problem> {
    Ok(Key { namespace: self::namespace(namespace)?, name: self::name(name)? })
}

pub(super) fn namespace(text: &str) -> Result<Namespace, Problem> {
    Namespace::parse(&composed(text)).map_err(|why| bad_name("namespace", text, &why, NAMESPACE_BYTES_MAX))
}

pub(super) fn name(text: &str) -> Result<Name, Problem> {
    name_in("name", text)
}

fn name_in(field: &str, text: &str) -> Result<Name, Problem> {
    Name::parse(&composed(text)).map_err(|why| bad_name(field, text, &why, NAME_BYTES_MAX))
}

pub(super) fn holder(text: &str) -> Result<Holder, Problem> {
    holder_in("holder", text)
}

/// Parses a holder, and reports errors under `field`.
pub(super) fn holder_in(field: &str, text: &str) -> Result<Holder, Problem> {
    Holder::parse(&composed(text)).map_err(|why| bad_name(field, text, &why, NAME_BYTES_MAX))
}

/// The filter of a list or count.
pub(super) fn filter(
    namespace: Option<&str>,
    prefix: Option<&str>,
    holder: Option<&str>,
) -> Result<Filter, Problem> {
    Ok(Filter {
        namespace: namespace.map(self::namespace).transpose()?,
        prefix: prefix.map(self::prefix).transpose()?,
        holder: holder.map(self::holder).transpose()?,
        ..Filter::default()
    })
}

pub(super) fn entity(text: &str) -> Result<Entity, Problem> {
    Entity::parse(&composed(text)).map_err(|why| bad_name("entity", text, &why, NAME_BYTES_MAX))
}

pub(super) fn reason(text: &str) -> Result<Reason, Problem> {
    Reason::parse(text).map_err(|why| {
        if matches!(why, InvalidName::Forbidden { .. }) {
            return bad_name("why", text, &why, WHY_BYTES_MAX);
        }
        let message = format!("why {}: {why}; keep it short", Quoted(text));
        Problem::new(Code::TooLarge, message).in_field("why")
    })
}

/// A name prefix: any text that is no longer than a name.
pub(super) fn prefix(text: &str) -> Result<String, Problem> {
    part_of_name("prefix", text)
}

/// Parses a text that names are compared with, and reports errors under `field`.
pub(super) fn part_of_name(field: &str, text: &str) -> Result<String, Problem> {
    let text = composed(text);
    if text.len() <= NAME_BYTES_MAX {
        Ok(text.into_owned())
    } else {
        let why = InvalidName::TooLong { bytes: text.len(), limit: NAME_BYTES_MAX };
        Err(bad_name(field, &text, &why, NAME_BYTES_MAX))
    }
}

pub(super) fn value(text: &str) -> Result<Value, Problem> {
    Value::parse(text).map_err(|why| {
        let message = format!("value {}: {why}; keep it short and store the rest elsewhere", Quoted(text));
        debug_assert!(text.len() > VALUE_BYTES_MAX, "only its length can be wrong");
        Problem::new(Code::TooLarge, message).in_field("value")
    })
}

fn bad_name(field: &str, text: &str, why: &InvalidName, limit: usize) -> Problem {
    let message = match why {
        InvalidName::Empty => format!("{field} is empty: give 1 to {limit} bytes of UTF-8"),
        InvalidName::TooLong { .. } => format!("{field} {}: {why}; choose a shorter one", Quoted(text)),
        InvalidName::Forbidden { .. } => {
            format!("{field} {}: {why}; choose one without control and invisible characters", Quoted(text))
        }
        InvalidName::Dots { .. } => format!("{field} {}: {why}; choose one without it", Quoted(text)),
        _ => format!("{field} {}: {why}; leave that out", Quoted(text)),
    };
    Problem::new(Code::BadName, message).in_field(field)
}

/// A claim's ttl, or the default. The table checks the namespace's own range.
pub(super) fn ttl_or_default(ttl_ms: Option<u64>) -> Result<Ttl, Problem> {
    ttl_ms.map_or(Ok(TTL_DEFAULT), ttl)
}

pub(super) fn ttl(ttl_ms: u64) -> Result<Ttl, Problem> {
    let (least, most) = (TTL_MIN.as_millis(), TTL_MAX.as_millis());
    if (least..=most).contains(&ttl_ms) {
        Ok(Ttl::from_millis(ttl_ms))
    } else {
        let usual = TTL_MIN_DEFAULT.as_millis();
        let message = format!(
            "ttl_ms {ttl_ms} is out of bounds: give {least} to {most} milliseconds ({least} is \
                 the absolute minimum; a namespace's default minimum is {usual})"
        );
        Err(Problem::new(Code::BadTtl, message).in_field("ttl_ms"))
    }
}

/// A grant's token.
pub(super) fn token(token: u64) -> Result<Token, Problem> {
    match token {
        0 => {
            let message = "token 0 is invalid: tokens start at 1; use the token that the claim returned";
            Err(Problem::new(Code::BadRequest, message).in_field("token"))
        }
        token => Ok(Token::from_u64(token)),
    }
}

/// The valid range of a numeric field, as a remedy for a value that could not be parsed.
pub(crate) fn bounds(field: &str) -> Option<String> {
    let millis = |least: Ttl, most: Ttl| {
        let (least, most) = (least.as_millis(), most.as_millis());
        Some(format!("give {least} to {most} milliseconds"))
    };
    let least = Ttl::from_millis(1);
    match field {
        "ttl_ms" | "heir_ttl_ms" => millis(TTL_MIN, TTL_MAX),
        "deadline_ms" => millis(least, DEADLINE_MAX),
        "timeout_ms" => millis(least, WAIT_MAX),
        "slots" => Some(format!("give 1 to {POOL_SLOTS_MAX}")),
        "limit" => Some(format!("give 1 to {PAGE_LEASES_MAX}")),
        _ => None,
    }
}

/// How long the caller waits for a response.
pub(super) fn deadline(deadline_ms: Option<u64>) -> Result<Ttl, Problem> {
    Ok(millis("deadline_ms", deadline_ms, DEADLINE_MAX)?.map_or(DEADLINE_DEFAULT, Ttl::from_millis))
}

/// The timeout of a wait; `None` means no timeout.
pub(super) fn timeout(timeout_ms: Option<u64>) -> Result<Option<Duration>, Problem> {
    Ok(millis("timeout_ms", timeout_ms, WAIT_MAX)?.map(Duration::from_millis))
}

/// The cooldown of a release; `None` for a plain release.
pub(super) fn cooldown(cooldown_ms: Option<u64>) -> Result<Option<Ttl>, Problem> {
    let cooldown_ms = cooldown_ms.filter(|millis| *millis > 0);
    Ok(millis("cooldown_ms", cooldown_ms, RELEASE_COOLDOWN_MAX)?.map(Ttl::from_millis))
}

/// The size of the pool `key`. Each slot must have a valid name.
pub(super) fn slots(key: &Key, slots: u32) -> Result<u32, Problem> {
    if !(1..=POOL_SLOTS_MAX).contains(&slots) {
        let message = format!("slots {slots} is out of bounds: give 1 to {POOL_SLOTS_MAX}");
        return Err(Problem::new(Code::BadRequest, message).in_field("slots"));
    }
    let last = slots - 1;
    if key.pool_slot(last).is_none() {
        let message = format!(
            "name {} with the slot's suffix /{last} exceeds the limit of {NAME_BYTES_MAX} bytes: choose a \
             shorter one",
            Quoted(key.name.as_str())
        );
        return Err(Problem::new(Code::BadName, message).in_field("name"));
    }
    Ok(slots)
}

/// Checks that an optional number of milliseconds is between 1 and `max`.
fn millis(field: &str, value: Option<u64>, max: Ttl) -> Result<Option<u64>, Problem> {
    let max = max.as_millis();
    let Some(millis) = value.filter(|millis| !(1..=max).contains(millis)) else { return Ok(value) };
    let message = format!("{field} {millis} is out of bounds: give 1 to {max} milliseconds ({})", Span(max));
    Err(Problem::new(Code::BadRequest, message).in_field(field))
}

/// The incarnation of the claiming holder and the claim's sequence number. `random` generates an
/// instance if the claim has none.
pub(super) fn instance(
    instance: Option<u64>,
    seq: Option<u64>,
    random: impl FnOnce() -> u64,
) -> Result<(Instance, Seq), Problem> {
    match (instance, seq) {
        (Some(0), _) => {
            let message = "instance 0 is reserved for forced grants: use a random nonzero number";
            Err(Problem::new(Code::BadRequest, message).in_field("instance"))
        }
        (Some(instance), Some(seq)) => Ok((Instance(instance), Seq(seq))),
        (Some(_), None) => {
            let message =
                "instance is given without seq: give both, and raise seq for each claim that is not a retry";
            Err(Problem::new(Code::BadRequest, message).in_field("seq"))
        }
        (None, Some(_)) => {
            let message = "seq is given without instance: it numbers the claims of one instance, so give both or neither";
            Err(Problem::new(Code::BadRequest, message).in_field("instance"))
        }
        (None, None) => Ok((Instance(random().max(1)), Seq(1))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each error names the field, and the position or the limit.
    #[test]
    fn bad_names_say_which_byte_or_limit() {
        let long = "n".repeat(257);
        let cases = [
            ("", "1 to 256"),
            ("  ", "1 to 256"),
            (long.as_str(), "257 bytes"),
            (long.as_str(), "256;"),
            ("a\0b", "byte 1"),
            ("é\n", "byte 2"),
            ("a/../b", "byte 2"),
            ("a/b/.", "byte 4"),
            (".", "byte 0"),
            ("ab\u{202e}", "byte 2"),
            (" a", "byte 0"),
        ];
        for (text, expected) in cases {
            let problem = name(text).unwrap_err();
            assert_eq!((problem.code, problem.field.as_deref()), (Code::BadName, Some("name")), "{text:?}");
            assert!(problem.message.contains(expected), "{}", problem.message);
            assert!(problem.message.len() < 220, "the name is not echoed whole: {}", problem.message);
        }
        for text in ["a.b", "..a/b..", "a/.b", "..."] {
            assert!(name(text).is_ok(), "{text}: a dot is no segment of its own");
        }
        let problem = namespace(&"n".repeat(65)).unwrap_err();
        assert!(problem.message.contains("64;"), "{}", problem.message);
        let problem = reason("a\nb").unwrap_err();
        assert_eq!((problem.code, problem.field.as_deref()), (Code::BadName, Some("why")));
        assert_eq!(reason(&"w".repeat(257)).unwrap_err().code, Code::TooLarge);
        let problem = value(&"v".repeat(1_025)).unwrap_err();
        assert_eq!(problem.code, Code::TooLarge);
        assert!(problem.message.contains("1024;"), "{}", problem.message);
    }

    #[test]
    fn a_ttl_out_of_bounds_names_both_limits() {
        for ttl_ms in [0, 199, 86_400_001, u64::MAX] {
            let problem = ttl(ttl_ms).unwrap_err();
            assert_eq!((problem.code, problem.field.as_deref()), (Code::BadTtl, Some("ttl_ms")));
            assert!(
                [&ttl_ms.to_string(), "200 to 86400000"].iter().all(|it| problem.message.contains(it)),
                "{problem}"
            );
        }
        assert_eq!(ttl(200), Ok(TTL_MIN));
        assert_eq!(ttl(86_400_000), Ok(TTL_MAX));
        assert_eq!(ttl_or_default(None), Ok(TTL_DEFAULT));
    }

    #[test]
    fn deadlines_and_timeouts_have_bounds() {
        assert_eq!(deadline(None), Ok(DEADLINE_DEFAULT));
        assert_eq!(deadline(Some(60_000)), Ok(DEADLINE_MAX));
        assert_eq!(deadline(Some(0)).unwrap_err().field.as_deref(), Some("deadline_ms"));
        assert!(deadline(Some(60_001)).unwrap_err().message.contains("60001"));
        assert_eq!(timeout(None), Ok(None));
        assert_eq!(timeout(Some(1)), Ok(Some(Duration::from_millis(1))));
        assert_eq!(timeout(Some(0)).unwrap_err().field.as_deref(), Some("timeout_ms"));
        assert_eq!(timeout(Some(86_400_001)).unwrap_err().code, Code::BadRequest);
    }

    #[test]
    fn instance_and_seq_require_each_other() {
        assert_eq!(instance(Some(7), Some(3), || 9), Ok((Instance(7), Seq(3))));
        assert_eq!(instance(None, None, || 9), Ok((Instance(9), Seq(1))));
        assert_eq!(instance(None, None, || 0), Ok((Instance(1), Seq(1))), "0 is reserved for forced grants");
        assert_eq!(instance(Some(7), None, || 9).unwrap_err().field.as_deref(), Some("seq"));
        assert_eq!(instance(None, Some(1), || 9).unwrap_err().field.as_deref(), Some("instance"));
        assert_eq!(instance(Some(0), Some(1), || 9).unwrap_err().field.as_deref(), Some("instance"));
    }
}
