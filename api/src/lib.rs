//! The earlier name of [`tenure_api`], for programs that depend on the package `api`.

pub use tenure_api::*;
