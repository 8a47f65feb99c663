//! The names and types of earlier releases. Clients reach this crate as `api::rules`.

mod envelopes;

pub use envelopes::{Batch, Command, Request};

/// The former name of [`crate::BatchResult`].
#[deprecated(note = "use `BatchResult`")]
pub type Applied = crate::BatchResult;

/// The former name of [`crate::FrozenTable`].
#[deprecated(note = "use `FrozenTable`")]
pub type Frozen = crate::FrozenTable;

/// The former name of [`crate::Resource`].
#[deprecated(note = "use `Resource`")]
pub type Full = crate::Resource;

/// The former name of [`crate::GrantOwner`].
#[deprecated(note = "use `GrantOwner`")]
pub type GrantOf<'a> = crate::GrantOwner<'a>;

/// The former name of [`crate::GrantInfo`].
#[deprecated(note = "use `GrantInfo`")]
pub type Granted = crate::GrantInfo;

/// The former name of [`crate::Successor`].
#[deprecated(note = "use `Successor`")]
pub type Heir = crate::Successor;

/// The former name of [`crate::GrantNext`].
#[deprecated(note = "use `GrantNext`")]
pub type Succeed = crate::GrantNext;

/// The former name of [`crate::EventKind`].
#[deprecated(note = "use `EventKind`")]
pub type What = crate::EventKind;

/// The former name of [`crate::EndReason`].
#[deprecated(note = "use `EndReason`")]
pub type Why = crate::EndReason;

// A type alias would not include the constructor of this tuple struct.
#[doc(hidden)]
pub use crate::EscapedText as Shown;

impl crate::Table {
    /// The former name of [`Self::grant_owner`].
    #[deprecated(note = "use `grant_owner`")]
    pub fn whose(&self, token: crate::Token) -> Option<crate::GrantOwner<'_>> {
        self.grant_owner(token)
    }

    /// The keys with a namespace or name that satisfies `is_wanted`, unordered. Scans the whole
    /// table.
    #[deprecated(note = "use `list`, which returns a page at a time")]
    pub fn keys(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<crate::Key> {
        let keys = self.slab.iter().map(|(slot, _)| self.key(slot));
        keys.filter(|key| is_wanted(key.name.as_str()) || is_wanted(key.namespace.as_str())).collect()
    }
}
