//! Properties of this crate's parsers, shared by the property tests and `tests/fuzz/`. Not part of a
//! release build.
//!
//! * No input causes a panic, or an allocation out of proportion to its size.
//! * Accepted input round-trips: encoding and parsing it again gives the same value.
//! * An error message fits on a screen, however long the input is.
//!
//! Each function parses its input, panics if a property is violated, and returns whether the input
//! was accepted.

use std::fmt::Display;
use std::path::Path;

use api::calls::ClientFrame;
use auth::identity::Secret;
use member::config::Config;
use member::data::{parse_identity, text_of_identity};
use member::setup::join::{InvitationText, JoinToken};

use crate::protocols::json;
pub use member::peers::parsers::hello;

/// The maximum length of an error message, in bytes.
const REFUSAL_BYTES_MAX: usize = 2_000;

fn refused(why: impl Display) -> bool {
    let why = why.to_string();
    assert!(why.len() <= REFUSAL_BYTES_MAX, "an error message of {} bytes: {why}", why.len());
    assert!(!why.chars().any(char::is_control), "control characters in an error message: {why:?}");
    false
}

/// A frame of a session's client.
pub fn client_frame(bytes: &[u8]) -> bool {
    let frame = match json::read::<ClientFrame>(bytes) {
        Ok(frame) => frame,
        Err(problem) => {
            assert!(
                problem.field.as_ref().is_none_or(|field| field.len() <= REFUSAL_BYTES_MAX),
                "a long field"
            );
            str::from_utf8(bytes).ok().and_then(json::call_id);
            return refused(problem.message);
        }
    };
    let again = serde_json::to_vec(&frame).unwrap_or_default();
    assert_eq!(json::read::<ClientFrame>(&again), Ok(frame));
    true
}

/// A frame of a Juju client.
pub fn juju_request(text: &str) -> bool {
    juju::apiserver::check_request(text)
}

/// The text of a configuration file.
pub fn config(text: &str) -> bool {
    match Config::of_text(text) {
        Ok(config) => {
            let day = std::time::Duration::from_secs(24 * 60 * 60);
            let times = [
                config.ping_every,
                config.dead_after,
                config.stall_after,
                config.start_within,
                config.stop_within,
            ];
            assert!(times.iter().all(|time| !time.is_zero() && *time <= day), "{times:?}");
            assert!(config.dead_after >= 2 * config.ping_every, "{times:?}");
            assert!((1..=lease::CONNECTIONS_MAX).contains(&config.connections), "{}", config.connections);
            assert!((1..=lease::QUEUE_MAX).contains(&config.commands), "{}", config.commands);
            let is_open = !config.listen.ip().is_loopback();
            assert!(!is_open || config.tls.is_some() || config.insecure_plain_listener, "{}", config.listen);
            assert!(config.peer_voters.is_empty() || config.peer_voters.len() % 2 == 1);
            assert_eq!(Config::of_text(text), Ok(config));
            true
        }
        Err(error) => refused(error),
    }
}

/// The text of a data folder's identity.
pub fn identity(text: &str) -> bool {
    match parse_identity(Path::new("identity.toml"), text) {
        Ok(identity) => {
            let again = text_of_identity(&identity).unwrap_or_default();
            assert_eq!(parse_identity(Path::new("identity.toml"), &again).ok(), Some(identity));
            true
        }
        Err(error) => refused(error),
    }
}

/// A join token.
pub fn join_token(text: &str) -> bool {
    match text.parse::<JoinToken>() {
        Ok(token) => {
            assert_eq!(token.to_string(), text.trim());
            true
        }
        Err(error) => refused(error),
    }
}

/// A client's bearer token. The error is one of two fixed messages, so it cannot reveal the secret.
pub fn bearer_token(text: &str) -> bool {
    match text.parse::<Secret>() {
        Ok(secret) => {
            assert_eq!(secret.reveal(), text.trim());
            assert!(secret.is_of(&secret.hash()));
            assert_eq!(format!("{secret:?}"), format!("Secret({}, …)", secret.id()));
            true
        }
        Err(error) => refused(error),
    }
}

/// A bearer token with a correct checksum. `body` is the text between the prefix and the checksum.
pub fn sealed_bearer_token(body: &str) -> bool {
    bearer_token(&Secret::sealed_text(body))
}

/// A join token with a correct checksum. `bytes` is everything before the checksum.
pub fn sealed_join_token(bytes: &[u8]) -> bool {
    join_token(&JoinToken::sealed_text(bytes))
}

/// A secret invitation.
pub fn invitation(text: &str) -> bool {
    match text.parse::<InvitationText>() {
        Ok(invitation) => {
            assert_eq!(invitation.reveal().parse(), Ok(invitation));
            true
        }
        Err(error) => refused(error),
    }
}

/// An invitation with a correct checksum. `bytes` is everything before the checksum.
pub fn sealed_invitation(bytes: &[u8]) -> bool {
    invitation(&InvitationText::sealed(bytes))
}
