//! The pagination cursor. It is opaque to clients and encodes the last key of a page.
//!
//! The format is the namespace's length, the namespace and the name, all in hexadecimal, so that it
//! needs no escaping in a URL.

use api::wire::{Code, Problem};
use data_encoding::HEXLOWER_PERMISSIVE;
use lease::{Key, Name, Namespace, PAGE_LEASES_DEFAULT, PAGE_LEASES_MAX, Quoted};

/// The cursor for the page after `key`.
pub(in crate::service) fn cursor(key: &Key) -> String {
    cursor_of(key.namespace.as_str(), key.name.as_str())
}

/// The cursor for the page after this name.
pub(in crate::service) fn cursor_of(namespace: &str, name: &str) -> String {
    let (namespace, name) = (namespace.as_bytes(), name.as_bytes());
    format!("{:02x}{}", namespace.len(), HEXLOWER_PERMISSIVE.encode(&[namespace, name].concat()))
}

/// Decodes a cursor.
pub(in crate::service) fn parse(cursor: &str) -> Result<Key, Problem> {
    decode(cursor).ok_or_else(|| {
        let message = format!(
            "after {} is not a valid cursor: pass the `next` of a page unchanged, or omit it",
            Quoted(cursor)
        );
        Problem::new(Code::BadRequest, message).in_field("after")
    })
}

fn decode(cursor: &str) -> Option<Key> {
    let bytes = HEXLOWER_PERMISSIVE.decode(cursor.as_bytes()).ok()?;
    let (length, texts) = bytes.split_first()?;
    let (namespace, name) = texts.split_at_checked(usize::from(*length))?;
    let namespace = Namespace::parse(std::str::from_utf8(namespace).ok()?).ok()?;
    let name = Name::parse(std::str::from_utf8(name).ok()?).ok()?;
    Some(Key { namespace, name })
}

/// Validates the page size of a list.
pub(in crate::service) fn limit(limit: Option<u64>) -> Result<usize, Problem> {
    bounded(limit, ", and follow `next`")
}

/// Validates the limit of a history or a queue, which are not paginated.
pub(in crate::service) fn newest(limit: Option<u64>) -> Result<usize, Problem> {
    bounded(limit, "")
}

fn bounded(limit: Option<u64>, rest: &str) -> Result<usize, Problem> {
    let limit = limit.unwrap_or(PAGE_LEASES_DEFAULT as u64);
    match usize::try_from(limit) {
        Ok(leases) if (1..=PAGE_LEASES_MAX).contains(&leases) => Ok(leases),
        _ => {
            let message = format!("limit {limit} is out of bounds: give 1 to {PAGE_LEASES_MAX}{rest}");
            Err(Problem::new(Code::BadRequest, message).in_field("limit"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_round_trips() {
        for (namespace, name) in [("default", "db/primary"), ("n", "é"), (&"x".repeat(64), &"y".repeat(256))]
        {
            let key = crate::service::parse::key(namespace, name).unwrap();
            let cursor = cursor(&key);
            assert_eq!(parse(&cursor), Ok(key));
            assert!(cursor.bytes().all(|byte| byte.is_ascii_hexdigit()));
        }
    }

    #[test]
    fn invalid_cursor_is_rejected() {
        for text in ["", "0", "zz", "ff00", "01", "0161", "é", "0100ff", "04616263"] {
            let problem = parse(text).unwrap_err();
            assert_eq!((problem.code, problem.field.as_deref()), (Code::BadRequest, Some("after")), "{text}");
        }
    }

    #[test]
    fn page_size_is_bounded() {
        assert_eq!(limit(None), Ok(100));
        assert_eq!(limit(Some(1_000)), Ok(1_000));
        for wrong in [0, 1_001, u64::MAX] {
            let [listed, history] = [limit, newest].map(|of| of(Some(wrong)).unwrap_err());
            assert_eq!((listed.field.as_deref(), history.field.as_deref()), (Some("limit"), Some("limit")));
            assert!(listed.message.ends_with("give 1 to 1000, and follow `next`"), "{listed}");
            assert!(history.message.ends_with("give 1 to 1000"), "history has no pages: {history}");
        }
    }
}
