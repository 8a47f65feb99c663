//! Parses the initial voters of a cluster: `1=a.example:7401,2=b.example:7401,3=10.0.0.3:7401`.

use std::collections::{BTreeMap, BTreeSet};

use lease::Quoted;
use replica::{VOTERS_MAX, is_address};

use super::value::RawValue;

const FORM: &str = "a comma-separated list of ID=HOST:PORT, such as \"1=a:7401,2=b:7401,3=c:7401\"";

/// Parses the list into peer addresses by member id.
pub(super) fn addresses(raw: &RawValue) -> Result<BTreeMap<u64, String>, String> {
    let words = raw.words().filter(|words| !words.is_empty()).ok_or_else(|| FORM.to_owned())?;
    let mut voters = BTreeMap::new();
    let mut addresses = BTreeSet::new();
    for word in words.split(',') {
        let wrong = || format!("{FORM}, not {}", Quoted(word));
        let (id, address) = word.trim().split_once('=').ok_or_else(wrong)?;
        let is_number = id.bytes().all(|byte| byte.is_ascii_digit());
        let id: u64 = id.parse().ok().filter(|id| is_number && *id > 0).ok_or_else(wrong)?;
        if !is_address(address) {
            return Err(wrong());
        }
        if !addresses.insert(address) {
            return Err(format!("each voter its own address: {address} appears twice"));
        }
        if voters.insert(id, address.to_owned()).is_some() {
            return Err(format!("each voter once: {id} appears twice"));
        }
    }
    Ok(voters)
}

/// Also checks the number of voters.
pub(super) fn voters(raw: &RawValue) -> Result<BTreeMap<u64, String>, String> {
    let voters = addresses(raw)?;
    match voters.len() {
        count if count > VOTERS_MAX => Err(format!(
            "at most {VOTERS_MAX} voters, not {count}: every write waits for a majority, so more \
             voters are slower"
        )),
        count if count % 2 == 0 => Err(format!(
            "an odd number of voters, not {count}: they tolerate no more failures than {} would",
            count - 1
        )),
        _ => Ok(voters),
    }
}

/// Parses a cluster's initial voters, in the format of `peer.voters`.
///
/// # Errors
/// A description of the expected value.
pub fn parse_voters(words: &str) -> Result<BTreeMap<u64, String>, String> {
    voters(&RawValue::Word(words.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::{FORM, parse_voters as parse};

    #[test]
    fn voters_accept_host_names_and_addresses() {
        let found = parse("2=b.example:7401, 1=[::1]:7401,30=10.0.0.3:1").unwrap();
        let found: Vec<_> = found.iter().map(|(id, address)| (*id, address.as_str())).collect();
        assert_eq!(found, [(1, "[::1]:7401"), (2, "b.example:7401"), (30, "10.0.0.3:1")]);
        assert!(parse("1=localhost:7401").is_ok(), "a single voter with an address can grow later");
    }

    #[test]
    fn invalid_voter_is_quoted_in_the_error() {
        let words = [
            "1",
            "1=a",
            "1=a:0",
            "1=a:70000",
            "0=a:1",
            "-1=a:1",
            "x=a:1",
            "1=:1",
            "1=a b:1",
            "1=::1:7401",
            "1=[::1:7401",
            "1=10.0.0.300:1",
            "1=-a:1",
        ];
        for word in words {
            let expected = parse(&format!("7=z:1,{word}")).unwrap_err();
            assert!(expected.starts_with(FORM) && expected.contains(&format!("not {word:?}")), "{expected}");
        }
        assert_eq!(parse(""), Err(FORM.to_owned()));
    }

    #[test]
    fn even_excessive_or_duplicate_voters_are_rejected() {
        let cases = [
            ("1=a:1,2=b:1", "an odd number of voters, not 2"),
            ("1=a:1,1=b:1,2=c:1", "once: 1 appears twice"),
            ("1=a:1,2=a:1,3=c:1", "a:1 appears twice"),
            ("1=a:1,2=a:2,3=a:3,4=a:4,5=a:5,6=a:6,7=a:7,8=a:8,9=a:9", "at most 7 voters, not 9"),
        ];
        for (words, expected) in cases {
            let error = parse(words).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
