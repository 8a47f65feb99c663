//! The public items of `tenure_client::api::rules::mutants`.

use std::fmt::Debug;

use tenure_client::api::rules::mutants::{Bug, is};

use super::Shared;

functions! {
    fn is(Bug) -> bool;
}

traits! {
    Bug: [Copy + Debug + Eq + Shared];
}
