//! The text form of a client token. A checksum distinguishes a mistyped token from an unknown one.
//!
//! ```text
//! tenure-token-ID-SECRET-CHECK
//!   ID      16 lowercase hex digits: the credential's id, which is public
//!   SECRET  64 lowercase hex digits: 256 random bits
//!   CHECK    8 lowercase hex digits: CRC-32C of the text `ID-SECRET`
//! ```
//!
//! The settings store the SHA-256 of the secret. A fast hash is enough, because 256 random bits
//! cannot be guessed. Hashes are compared in constant time, and `Debug` shows only the id.

use std::fmt;
use std::str::FromStr;

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use lease::{CredentialId, SecretHash};

const START: &str = "tenure-token-";

/// A client token. Only [`Secret::reveal`] exposes its text.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    id: CredentialId,
    secret: [u8; 32],
}

/// Why a text is not a token. The error never quotes the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidBearer {
    /// The text is empty or only white space.
    #[error("it is not a token: it is empty")]
    Empty,
    /// The prefix is missing.
    #[error("it is not a token: tokens begin with {START}, and a JWT with eyJ")]
    Start,
    /// The token is truncated or mistyped.
    #[error("the token was cut or mistyped: copy all of it")]
    Damaged,
}

impl Secret {
    /// Generates a random token.
    pub fn draw() -> Secret {
        Secret { id: CredentialId(rand::random()), secret: rand::random() }
    }

    /// Builds a token from its id and its random part.
    pub fn of(id: CredentialId, secret: [u8; 32]) -> Secret {
        Secret { id, secret }
    }

    /// The secret itself, for the text of an invitation.
    pub fn bytes(&self) -> &[u8; 32] {
        &self.secret
    }

    /// Its credential's id.
    pub fn id(&self) -> CredentialId {
        self.id
    }

    /// The hash that the settings store.
    pub fn hash(&self) -> SecretHash {
        let mut hash = [0; 32];
        hash.copy_from_slice(digest(&SHA256, &self.secret).as_ref());
        SecretHash(hash)
    }

    /// Whether the secret matches `hash`, compared in constant time.
    pub fn is_of(&self, hash: &SecretHash) -> bool {
        let differ = |differ, (own, other): (&u8, &u8)| differ | (own ^ other);
        self.hash().0.iter().zip(&hash.0).fold(0, differ) == 0
    }

    /// The hash in hexadecimal, as the API transmits it.
    pub fn hash_hex(&self) -> String {
        HEXLOWER.encode(&self.hash().0)
    }

    /// The token's text. Give it only to its intended user.
    pub fn reveal(&self) -> String {
        Secret::sealed(&format!("{}-{}", self.id, HEXLOWER.encode(&self.secret)))
    }

    fn sealed(body: &str) -> String {
        format!("{START}{body}-{:08x}", crc32c::crc32c(body.as_bytes()))
    }

    /// Adds the prefix and a valid checksum to arbitrary text.
    #[cfg(any(test, feature = "testing"))]
    pub fn sealed_text(body: &str) -> String {
        Secret::sealed(body)
    }
}

/// Parses a hash from 64 lowercase hex digits.
pub fn hash_of_hex(text: &str) -> Option<SecretHash> {
    bytes_of(text).map(SecretHash)
}

fn is_lower_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

fn bytes_of(text: &str) -> Option<[u8; 32]> {
    HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()
}

impl FromStr for Secret {
    type Err = InvalidBearer;

    fn from_str(text: &str) -> Result<Secret, InvalidBearer> {
        if text.trim().is_empty() {
            return Err(InvalidBearer::Empty);
        }
        let rest = text.trim().strip_prefix(START).ok_or(InvalidBearer::Start)?;
        read(rest).ok_or(InvalidBearer::Damaged)
    }
}

fn read(rest: &str) -> Option<Secret> {
    let (body, check) = rest.rsplit_once('-')?;
    let (id, secret) = body.split_once('-')?;
    if !is_lower_hex(id, 16) || !is_lower_hex(check, 8) {
        return None;
    }
    if u32::from_str_radix(check, 16).ok()? != crc32c::crc32c(body.as_bytes()) {
        return None;
    }
    Some(Secret { id: CredentialId(u64::from_str_radix(id, 16).ok()?), secret: bytes_of(secret)? })
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret({}, …)", self.id)
    }
}

#[cfg(test)]
mod tests {
    use edits::{edited_text, edits, edits_of_text, within_bounds};
    use proptest::prelude::*;
    use server::parsers;

    use super::*;

    #[test]
    fn token_round_trips_and_matches_its_hash() {
        let secret = Secret::draw();
        let text = secret.reveal();
        assert_eq!(text.len(), START.len() + 16 + 1 + 64 + 1 + 8);
        let read: Secret = text.parse().unwrap();
        assert_eq!(read, secret);
        assert!(read.is_of(&secret.hash()) && !read.is_of(&Secret::draw().hash()));
        assert_eq!(format!(" {text}\n").parse(), Ok(secret), "surrounding white space is ignored");
    }

    #[test]
    fn debug_shows_only_the_id() {
        let secret = Secret::draw();
        let shown = format!("{secret:?}");
        assert_eq!(shown, format!("Secret({}, …)", secret.id()));
    }

    #[test]
    fn checksum_detects_one_wrong_character() {
        let text = Secret::draw().reveal();
        for at in START.len()..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[at] = if bytes[at] == b'0' { b'1' } else { b'0' };
            let wrong = String::from_utf8(bytes).unwrap();
            assert_eq!(wrong.parse::<Secret>(), Err(InvalidBearer::Damaged), "{wrong}");
        }
        assert_eq!(text[..text.len() - 1].parse::<Secret>(), Err(InvalidBearer::Damaged));
        assert_eq!(text.to_uppercase().parse::<Secret>(), Err(InvalidBearer::Start));
        assert_eq!("".parse::<Secret>(), Err(InvalidBearer::Empty));
    }

    const WORDS: &[&str] = &[START, "tenure-join-", "-", "--", "00", "ff", "A", "0x", "+1", " ", "\u{202e}"];

    proptest! {
        #[test]
        fn arbitrary_text_is_parsed_or_rejected(text in "(tenure-token-)?[0-9a-f-]{0,100}|\\PC{0,60}") {
            within_bounds(text.len(), || parsers::bearer_token(&text));
        }

        #[test]
        fn mutated_token_is_rejected(edits in edits(), words in edits_of_text(WORDS)) {
            let text = Secret { id: CredentialId(7), secret: [9; 32] }.reveal();
            for changed in [edited_text(&text, &words), edited_text(&text, &edits)] {
                let is_token = within_bounds(changed.len(), || parsers::bearer_token(&changed));
                prop_assert_eq!(is_token, changed.trim() == text, "{}", changed);
            }
        }

        #[test]
        fn valid_checksum_does_not_excuse_a_malformed_body(words in edits_of_text(WORDS)) {
            let body = format!("{}-{}", CredentialId(7), HEXLOWER.encode(&[9; 32]));
            let changed = edited_text(&body, &words);
            let is_token = within_bounds(changed.len(), || parsers::sealed_bearer_token(&changed));
            let digits = |text: &str, length| text.len() == length && text.bytes().all(|it| b"0123456789abcdef".contains(&it));
            let should = changed.split_once('-').is_some_and(|(id, secret)| digits(id, 16) && digits(secret, 64));
            prop_assert_eq!(is_token, should, "{}", changed);
        }
    }
}
