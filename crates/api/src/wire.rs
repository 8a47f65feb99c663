//! The messages of version 0.1.3, which never change. The payloads are current, but [`Call`],
//! [`Reply`] and the frames have successors in [`crate::calls`].
//!
//! The types at the crate's root never change. Where one differs from its namesake here, `From`
//! converts it to the current type, and `From` or `TryFrom` converts it back.

pub use crate::compat::NewerMessage;
pub use crate::compat::envelopes::{Call, ClientFrame, Reply, ServerFrame};
pub use crate::{
    NAMESPACE_DEFAULT, Span, VERSION, call::*, claim_all::*, event::*, frame::*, inspect::*, invitations::*,
    jobs::*, limit_usage::*, members::*, namespaces::*, problem::*, read::*, recent::*, reply::*,
    schedule::*, search::*, status::*, timing::*, tokens::*, upgrade::*,
};

/// The header with which a session's handshake offers [`Extend::patience_ms`]. Without it, the
/// member refuses that field.
pub const PATIENCE_OFFER_HEADER: &str = "tenure-patience";

/// The header with which a handshake announces a short session at a full member. Such a session
/// serves only `hello`, `extend` and `release`.
pub const SHORT_SESSION_HEADER: &str = "tenure-short-session";
