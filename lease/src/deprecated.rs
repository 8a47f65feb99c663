//! The names of version 0.1.0. Clients reach this crate as `api::rules`.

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
}
