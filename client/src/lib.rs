//! The Rust API of the first release.

pub use tenure_client::*;
