//! Messages that list, create and revoke bearer tokens.

use serde::{Deserialize, Serialize};

/// List or change the bearer tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeTokens {
    /// The change. If omitted, the tokens are only listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<TokenChange>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// A change to the tokens. All changes are idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum TokenChange {
    /// Register a token. The caller generates the secret and sends only its hash.
    Create(CreateToken),
    /// Invalidate a token. This takes effect within a second, and the token stays in the list.
    Revoke {
        /// The token's id: 16 hexadecimal digits.
        id: String,
    },
    /// Invalidate a token and remove it from the list.
    Forget {
        /// The token's id: 16 hexadecimal digits.
        id: String,
    },
}

/// A new token and its permissions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CreateToken {
    /// The token's id, drawn at random: 16 hexadecimal digits.
    pub id: String,
    /// The SHA-256 of the token's secret of 32 random bytes: 64 hexadecimal digits.
    pub hash: String,
    /// The principal that the token authenticates. For a unit, this is the holder name that it may
    /// use. For an app or an app-admin, it is the application.
    pub principal: String,
    /// `app`, `unit`, `app-admin`, `reader`, `operator`, `auditor` or `backup`.
    pub role: String,
    /// Restricts the token to one namespace. Required for an app, a unit and an app-admin. Default:
    /// all namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The leases that a unit may use: `db` covers `db` and `db/…`. Default: the unit's
    /// application, such as `mysql` for `mysql/0`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<String>,
    /// The leases that an app may use: up to 16, each with the names under it. Default: the lease
    /// that is named like the principal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leases: Option<Vec<String>>,
    /// How long the token is valid, in milliseconds, rounded up to seconds. Default: until it is
    /// revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_for_ms: Option<u64>,
    /// Rate limit for claims on each member, with a burst of five seconds' worth. Default: no
    /// limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claims_per_second: Option<u32>,
}

/// The tokens, ordered by id, without their secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Tokens {
    /// All tokens, including revoked and expired ones.
    pub tokens: Vec<TokenView>,
    /// The ids of the members that did not report their use of tokens. Only in a list without a change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent_members: Vec<String>,
}

/// One token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TokenView {
    /// Its id: 16 hexadecimal digits.
    pub id: String,
    /// The principal that it authenticates.
    pub principal: String,
    /// The principal's role.
    pub role: String,
    /// The namespace that it is restricted to, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// A unit's lease, if it differs from the unit's application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<String>,
    /// An app's leases, if the token names any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leases: Option<Vec<String>>,
    /// When it was created, in Unix milliseconds. Absent if that was before cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_at_ms: Option<u64>,
    /// Its whole lifetime. Absent if it never expires, or has no `created_at_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_for_ms: Option<u64>,
    /// Milliseconds since its last use: 0 while it is in use. Absent if no member has seen it since
    /// that member started. Only in a list without a change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_ms: Option<u64>,
    /// The number of open sessions, streams and requests that use it. Present with `idle_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open: Option<u64>,
    /// Milliseconds until it expires: 0 if it has expired, absent if it never expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in_ms: Option<u64>,
    /// Whether it was revoked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub revoked: bool,
    /// Its rate limit for claims on each member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claims_per_second: Option<u32>,
}
