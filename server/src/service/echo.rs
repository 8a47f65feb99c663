//! Makes client text safe to include in messages. Escaping prevents forged log lines and hidden
//! text. Truncation prevents echoing large inputs.

pub(crate) use input::message::clean;
/// Displays a caller's text in quotes.
pub(crate) use lease::Quoted as Echo;
