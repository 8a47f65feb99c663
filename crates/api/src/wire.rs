//! The payloads of the calls and replies in [`crate::calls`], and the other bodies of HTTP.

pub use crate::call::*;
pub use crate::claim_all::*;
pub use crate::event::*;
pub use crate::frame::*;
pub use crate::inspect::*;
pub use crate::jobs::*;
pub use crate::members::*;
pub use crate::namespaces::*;
pub use crate::problem::*;
pub use crate::problem_list::*;
pub use crate::read::*;
pub use crate::reply::*;
pub use crate::schedule::*;
pub use crate::search::*;
pub use crate::span::Span;
pub use crate::status::*;
pub use crate::tokens::*;
pub use crate::{NAMESPACE_DEFAULT, VERSION};

/// The header with which a session's handshake offers [`Extend::patience_ms`]. Without it, the
/// member refuses that field.
pub const PATIENCE_OFFER_HEADER: &str = "tenure-patience";

/// The header with which a handshake announces a short session at a full member. Such a session
/// serves only `hello`, `extend` and `release`.
pub const SHORT_SESSION_HEADER: &str = "tenure-short-session";
