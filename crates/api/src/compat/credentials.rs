//! The messages about credentials, as they were before the role `app` added `leases`.

use super::{NewerMessage, current, each, optional};

frozen_request! {
    #[derive(Debug, Default)]
    CreateToken {
        id: String, hash: String, principal: String, role: String, namespace: Option<String>,
        lease: Option<String>, valid_for_ms: Option<u64>, claims_per_second: Option<u32>
    } lacks leases
}

/// [`crate::wire::TokenChange`] with the variants of version 0.1.0.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the current enum documents the variants")]
pub enum TokenChange {
    Create(CreateToken),
    Revoke { id: String },
    Forget { id: String },
}

impl From<TokenChange> for current::TokenChange {
    fn from(change: TokenChange) -> Self {
        match change {
            TokenChange::Create(create) => Self::Create(create.into()),
            TokenChange::Revoke { id } => Self::Revoke { id },
            TokenChange::Forget { id } => Self::Forget { id },
        }
    }
}

impl TryFrom<current::TokenChange> for TokenChange {
    type Error = NewerMessage;

    fn try_from(change: current::TokenChange) -> Result<Self, NewerMessage> {
        Ok(match change {
            current::TokenChange::Create(create) => Self::Create(create.try_into()?),
            current::TokenChange::Revoke { id } => Self::Revoke { id },
            current::TokenChange::Forget { id } => Self::Forget { id },
        })
    }
}

same_json!(TokenChange);

frozen_struct! {
    #[derive(Debug, Default)]
    ChangeTokens { change: Option<TokenChange> => optional, deadline_ms: Option<u64> }
}

impl TryFrom<current::ChangeTokens> for ChangeTokens {
    type Error = NewerMessage;

    fn try_from(call: current::ChangeTokens) -> Result<Self, NewerMessage> {
        Ok(Self {
            change: call.change.map(TokenChange::try_from).transpose()?,
            deadline_ms: call.deadline_ms,
        })
    }
}

frozen_response! {
    TokenView {
        id: String, principal: String, role: String, namespace: Option<String>, lease: Option<String>,
        expires_in_ms: Option<u64>, revoked: bool, claims_per_second: Option<u32>
    } lacks leases, created_at_ms, valid_for_ms, idle_ms, open
}

frozen_response! {
    Tokens { tokens: Vec<TokenView> => each } lacks silent_members
}

frozen_response! {
    #[derive(Default)]
    CallerIdentity {
        principal: String, role: String, namespace: Option<String>, lease: Option<String>,
        authentication: String
    } lacks leases
}
