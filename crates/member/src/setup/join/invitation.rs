//! The text of a secret invitation: `tenure-invitation-`, and these fields in hexadecimal.
//!
//! ```text
//! version 1 u8 │ id u64 │ secret 32 bytes │ SHA-256 of the client CA │ HOST:PORT,… │ crc32c u32
//! ```
//!
//! Numbers are little-endian. The checksum covers all preceding bytes.

use std::str::FromStr;

use auth::identity::Secret;
use auth::tls::Fingerprint;
use data_encoding::HEXLOWER;
use lease::CredentialId;
use replica::{VOTERS_MAX, is_address};

/// The prefix of every invitation.
pub const INVITATION_START: &str = "tenure-invitation-";
const VERSION: u8 = 1;

/// What a machine needs to join a cluster with managed certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvitationText {
    pub(super) secret: Secret,
    pub(in crate::setup) ca: Fingerprint,
    /// The client ports of 1 to [`VOTERS_MAX`] members.
    pub(in crate::setup) addresses: Vec<String>,
}

impl InvitationText {
    /// `ca` is a fingerprint in hexadecimal. Returns `None` if that is malformed, or if no endpoint
    /// has the form `https://HOST:PORT`.
    pub fn new(secret: Secret, ca: &str, endpoints: &[String]) -> Option<InvitationText> {
        let ca = Fingerprint(HEXLOWER.decode(ca.as_bytes()).ok()?.try_into().ok()?);
        let addresses =
            endpoints.iter().filter_map(|url| url.strip_prefix("https://")).filter(|it| is_address(it));
        let addresses: Vec<_> = addresses.take(VOTERS_MAX).map(str::to_owned).collect();
        (!addresses.is_empty()).then_some(InvitationText { secret, ca, addresses })
    }

    /// The text, which is a secret.
    pub fn reveal(&self) -> String {
        let id = self.secret.id().0.to_le_bytes();
        let addresses = self.addresses.join(",");
        InvitationText::sealed(
            &[&[VERSION][..], &id, self.secret.bytes(), &self.ca.0, addresses.as_bytes()].concat(),
        )
    }

    /// Adds the prefix and the checksum.
    pub fn sealed(bytes: &[u8]) -> String {
        format!(
            "{INVITATION_START}{}",
            HEXLOWER.encode(&[bytes, &crc32c::crc32c(bytes).to_le_bytes()].concat())
        )
    }

    fn read(bytes: &[u8]) -> Option<InvitationText> {
        let (id, rest) = bytes.split_first_chunk()?;
        let (secret, rest) = rest.split_first_chunk()?;
        let (ca, rest) = rest.split_first_chunk()?;
        let addresses = str::from_utf8(rest).ok()?.split(',');
        let is_valid = addresses.clone().count() <= VOTERS_MAX && addresses.clone().all(is_address);
        is_valid.then(|| InvitationText {
            secret: Secret::of(CredentialId(u64::from_le_bytes(*id)), *secret),
            ca: Fingerprint(*ca),
            addresses: addresses.map(str::to_owned).collect(),
        })
    }
}

impl FromStr for InvitationText {
    /// A fixed message, which cannot reveal the secret.
    type Err = &'static str;

    /// Ignores letter case and quotes, and the line breaks that mail or a terminal may have added.
    fn from_str(text: &str) -> Result<InvitationText, &'static str> {
        const DAMAGED: &str = "the invitation was cut or altered: copy all of it, and nothing else";
        let text = text.replace(|it: char| it.is_whitespace() || "\"'".contains(it), "").to_ascii_lowercase();
        let other = "it has no invitation, which begins with tenure-invitation-: create one with `tenure \
             members invite` and --voters, --replace or --servers";
        let (_, digits) = text.split_once(INVITATION_START).ok_or(other)?;
        let bytes = HEXLOWER.decode(digits.as_bytes()).map_err(|_| DAMAGED)?;
        let (body, checksum) = bytes.split_last_chunk().ok_or(DAMAGED)?;
        match body.split_first().filter(|_| crc32c::crc32c(body) == u32::from_le_bytes(*checksum)) {
            Some((&VERSION, rest)) => InvitationText::read(rest).ok_or(DAMAGED),
            Some(_) => Err("the invitation is from a newer version: install the cluster's version here"),
            None => Err(DAMAGED),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use server::parsers::{invitation, sealed_invitation};

    use super::*;

    proptest! {
        #[test]
        fn only_the_whole_invitation_is_read(bytes: [u8; 32], host in "[a-z]{1,40}", at: prop::sample::Index) {
            let secret = Secret::of(CredentialId(7), bytes);
            let original = InvitationText::new(secret, &"ab".repeat(32), &[format!("https://{host}:1")]).unwrap();
            let text = original.reveal();
            let (start, end) = text.split_at(at.index(text.len()));
            prop_assert_eq!(format!(" '{start}\r\n{}'\n", end.to_uppercase()).parse(), Ok(original));
            let altered = [start, if end.starts_with('0') { "1" } else { "0" }, &end[1..]].concat();
            prop_assert!(invitation(&text) && !invitation(start) && !invitation(&altered));
        }

        #[test]
        fn arbitrary_content_is_read_or_refused(length in 70..75_usize, tail in "([a-c]:[0-9],?){0,9}|\\PC*") {
            sealed_invitation(&[&vec![VERSION; length], tail.as_bytes()].concat());
            prop_assert!(!invitation(&tail));
        }
    }
}
