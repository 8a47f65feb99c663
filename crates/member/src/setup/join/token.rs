//! The join token. It tells a new member its id and the addresses of the cluster's members.
//!
//! A token is `tenure-join-` followed by these little-endian fields in lower-case hexadecimal:
//!
//! ```text
//! version 1 u8 │ cluster u128 │ member u64 │ expiry in Unix seconds u64
//! CA count u8, each: SHA-256 (32 bytes)
//! member count u8, each: id u64, length u16, address
//! crc32c u32 of all preceding bytes
//! ```
//!
//! The token is not secret, because members authenticate by certificate. It works only once,
//! because a member id is never reused.

use std::fmt;
use std::str::FromStr;

use auth::tls::Fingerprint;
use data_encoding::HEXLOWER;
use replica::{VOTERS_MAX, is_address};

const START: &str = "tenure-join-";
const VERSION: u8 = 1;
/// The maximum number of CAs in a token. Normally there is one, or two during a rotation.
const AUTHORITIES_MAX: usize = 8;

/// A decoded join token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinToken {
    /// The cluster.
    pub cluster: u128,
    /// The new member's id.
    pub member: u64,
    /// The expiry, in Unix seconds.
    pub until: u64,
    /// The SHA-256 of each peer CA. Empty if the members use no TLS.
    pub(super) authorities: Vec<Fingerprint>,
    /// The ids and peer addresses of the members to contact.
    pub members: Vec<(u64, String)>,
}

/// Why a join token is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidToken {
    /// The prefix is missing.
    #[error(
        "this is not a join token, which begins with {START}: copy the line that `tenure members invite` \
         prints"
    )]
    Start,
    /// The token was truncated or altered.
    #[error("the token was cut or altered: copy all of it, as `tenure members invite` prints it")]
    Damaged,
    /// The token has this unsupported version.
    #[error(
        "the token has version {0}, but this program reads up to {VERSION}: upgrade this program to the \
         cluster's version"
    )]
    Newer(u8),
    /// An argument of [`JoinToken::new`] is invalid.
    #[error("{0}")]
    Unfit(String),
}

impl JoinToken {
    /// Creates a token. `authorities` are SHA-256 fingerprints in hexadecimal.
    ///
    /// # Errors
    /// A fingerprint or address is invalid, or their number is out of range.
    pub fn new(
        cluster: u128,
        member: u64,
        until: u64,
        authorities: &[String],
        members: Vec<(u64, String)>,
    ) -> Result<JoinToken, InvalidToken> {
        let unfit = |what: String| Err(InvalidToken::Unfit(what));
        let prints = authorities
            .iter()
            .map(|digits| Some(Fingerprint(HEXLOWER.decode(digits.as_bytes()).ok()?.try_into().ok()?)));
        let Some(authorities) = prints.collect::<Option<Vec<_>>>() else {
            return unfit("the fingerprint of a CA is not 64 hexadecimal digits".to_owned());
        };
        if let Some((id, _)) = members.iter().find(|(_, address)| !is_address(address)) {
            return unfit(format!(
                "member {id} has no peer address: restart it with --peer-listen, and set its address \
                 with `tenure members set-address {id} HOST:PORT`"
            ));
        }
        if members.is_empty() || members.len() > VOTERS_MAX || authorities.len() > AUTHORITIES_MAX {
            return unfit(format!(
                "a token needs 1 to {VOTERS_MAX} members and at most {AUTHORITIES_MAX} CAs, not {} \
                 and {}",
                members.len(),
                authorities.len()
            ));
        }
        Ok(JoinToken { cluster, member, until, authorities, members })
    }

    /// Encodes arbitrary bytes as a token with a correct checksum.
    #[cfg(any(test, feature = "testing"))]
    pub fn sealed_text(bytes: &[u8]) -> String {
        let checksum = crc32c::crc32c(bytes).to_le_bytes();
        let digits = bytes.iter().chain(&checksum).map(|byte| format!("{byte:02x}"));
        START.to_owned() + &digits.collect::<String>()
    }

    fn bytes(&self) -> Vec<u8> {
        let mut bytes = vec![VERSION];
        bytes.extend(self.cluster.to_le_bytes());
        bytes.extend(self.member.to_le_bytes());
        bytes.extend(self.until.to_le_bytes());
        bytes.push(self.authorities.len() as u8);
        self.authorities.iter().for_each(|print| bytes.extend(print.0));
        bytes.push(self.members.len() as u8);
        for (id, address) in &self.members {
            bytes.extend(id.to_le_bytes());
            bytes.extend((address.len() as u16).to_le_bytes());
            bytes.extend(address.as_bytes());
        }
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend(checksum.to_le_bytes());
        bytes
    }

    fn read(bytes: &[u8]) -> Option<JoinToken> {
        let mut rest = bytes;
        let cluster = u128::from_le_bytes(take(&mut rest)?);
        let member = u64::from_le_bytes(take(&mut rest)?);
        let until = u64::from_le_bytes(take(&mut rest)?);
        let [count] = take(&mut rest)?;
        let authorities = (0..count).map(|_| take(&mut rest).map(Fingerprint)).collect::<Option<_>>()?;
        let [count] = take(&mut rest)?;
        let mut members = Vec::new();
        for _ in 0..count {
            let id = u64::from_le_bytes(take(&mut rest)?);
            let length = usize::from(u16::from_le_bytes(take(&mut rest)?));
            let (address, after) = rest.split_at_checked(length)?;
            rest = after;
            let address = str::from_utf8(address).ok().filter(|address| is_address(address))?;
            members.push((id, address.to_owned()));
        }
        let token = JoinToken { cluster, member, until, authorities, members };
        let counts = (token.authorities.len(), token.members.len());
        let is_token = matches!(counts, (..=AUTHORITIES_MAX, 1..=VOTERS_MAX)) && member > 0;
        (is_token && rest.is_empty()).then_some(token)
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, after) = rest.split_first_chunk()?;
    *rest = after;
    Some(*taken)
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{START}{}", HEXLOWER.encode(&self.bytes()))
    }
}

impl FromStr for JoinToken {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<JoinToken, InvalidToken> {
        let digits = text.trim().strip_prefix(START).ok_or(InvalidToken::Start)?;
        let bytes = HEXLOWER.decode(digits.as_bytes()).map_err(|_| InvalidToken::Damaged)?;
        let (token, checksum) = bytes.split_last_chunk().ok_or(InvalidToken::Damaged)?;
        match token.split_first() {
            _ if crc32c::crc32c(token) != u32::from_le_bytes(*checksum) => Err(InvalidToken::Damaged),
            Some((&VERSION, rest)) => JoinToken::read(rest).ok_or(InvalidToken::Damaged),
            Some((newer, _)) => Err(InvalidToken::Newer(*newer)),
            None => Err(InvalidToken::Damaged),
        }
    }
}

#[cfg(test)]
mod tests {
    use edits::{edited, edited_text, edits, edits_of_text, within_bounds};
    use proptest::prelude::*;
    use server::parsers;

    use super::*;

    fn token() -> JoinToken {
        let members = vec![(1, "a.example:7401".to_owned()), (2, "[::1]:7401".to_owned())];
        JoinToken::new(7, 4, 1_800_000_000, &["ab".repeat(32)], members).unwrap()
    }

    #[test]
    fn token_round_trips_and_damage_is_detected() {
        let text = token().to_string();
        assert_eq!(text.parse(), Ok(token()));
        assert_eq!(format!(" {text}\n").parse(), Ok(token()));
        for length in START.len()..text.len() {
            assert_eq!(text[..length].parse::<JoinToken>(), Err(InvalidToken::Damaged), "{length}");
        }
        let altered = format!("{}f{}", &text[..40], &text[41..]);
        let other = format!("{}0{}", &text[..40], &text[41..]);
        assert!([altered, other].iter().any(|text| text.parse::<JoinToken>() == Err(InvalidToken::Damaged)));
        assert_eq!("K10abc::server:1".parse::<JoinToken>(), Err(InvalidToken::Start));
    }

    #[test]
    fn newer_token_version_is_recognized() {
        let mut bytes = token().bytes();
        bytes[0] = 2;
        let length = bytes.len() - 4;
        let checksum = crc32c::crc32c(&bytes[..length]);
        bytes[length..].copy_from_slice(&checksum.to_le_bytes());
        let text: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(format!("{START}{text}").parse::<JoinToken>(), Err(InvalidToken::Newer(2)));
    }

    #[test]
    fn token_needs_valid_addresses_and_fingerprints() {
        let made = JoinToken::new(7, 2, 1, &[], vec![(1, String::new())]);
        let said = made.unwrap_err().to_string();
        assert!(said.contains("set-address 1 HOST:PORT"), "{said}");
        assert!(JoinToken::new(7, 2, 1, &["xy".to_owned()], token().members).is_err());
    }

    proptest! {
        #[test]
        fn mutated_token_is_rejected(edits in edits(), words in edits_of_text(&["tenure-join-", "00", "ff", "A", " "])) {
            let text = token().to_string();
            for changed in [edited_text(&text, &words), edited_text(&text, &edits)] {
                let is_token = within_bounds(changed.len(), || parsers::join_token(&changed));
                assert_eq!(is_token, changed.trim() == text, "{changed}");
            }
        }

        #[test]
        fn mutated_token_with_valid_checksum_is_parsed_or_rejected(edits in edits()) {
            let mut bytes = token().bytes();
            bytes.truncate(bytes.len() - 4);
            let bytes = edited(&bytes, &edits);
            within_bounds(bytes.len(), || parsers::sealed_join_token(&bytes));
        }
    }

    #[test]
    fn token_with_out_of_range_fields_is_rejected() {
        let sealed = |authorities: usize, members: usize, member: u64| {
            let members = vec![(1, "a:7401".to_owned()); members];
            let authorities = vec![Fingerprint([7; 32]); authorities];
            let bytes = JoinToken { cluster: 7, member, until: 9, authorities, members }.bytes();
            parsers::sealed_join_token(&bytes[..bytes.len() - 4])
        };
        assert!(sealed(0, 1, 4) && sealed(AUTHORITIES_MAX, VOTERS_MAX, 4));
        assert!(!sealed(AUTHORITIES_MAX + 1, 1, 4) && !sealed(0, VOTERS_MAX + 1, 4));
        assert!(!sealed(0, 0, 4) && !sealed(0, 1, 0));
        assert!(!parsers::join_token(&token().to_string().to_uppercase().replace("TENURE-JOIN-", START)));
    }
}
