//! The payloads of the calls and replies in [`crate::calls`], and the other bodies of HTTP.

pub use crate::{
    NAMESPACE_DEFAULT, VERSION, call::*, claim_all::*, event::*, frame::*, inspect::*, jobs::*, members::*,
    namespaces::*, problem::*, problem_list::*, read::*, recent::*, reply::*, schedule::*, search::*,
    span::Span, status::*, timing::*, tokens::*,
};

/// The header with which a session's handshake offers [`Extend::patience_ms`]. Without it, the
/// member refuses that field.
pub const PATIENCE_OFFER_HEADER: &str = "tenure-patience";

/// The header with which a handshake announces a short session at a full member. Such a session
/// serves only `hello`, `extend` and `release`.
pub const SHORT_SESSION_HEADER: &str = "tenure-short-session";
