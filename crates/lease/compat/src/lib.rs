//! The earlier name of `tenure-lease`, for programs that depend on the package `lease`.

pub use rules::*;
