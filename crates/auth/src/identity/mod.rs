//! Authentication, authorization and auditing, shared by all protocols.
//!
//! ```text
//!  bearer token ───────┐ authenticate
//!                      ├──────────────▶ Principal ─▶ authorize ─▶ service
//!  client certificate ─┘      │                          │           │
//!                             └───── failures ─────▶ audit log ◀─ changes
//! ```
//!
//! A *principal* is an authenticated identity with a role. A *credential* is the stored record of a
//! token, and `secret` defines the token's text. `local` has the tokens without such a record.
//! `access_control` is the entry point.
//!
//! Three modules limit the load from one source. `quotas` limits the rate of a token's claims, and
//! a principal's other requests in flight. `unknown_token_limiter` limits attempts with unknown
//! tokens. `audit_sampler` limits how many refusals are written to the audit log.
//!
//! Guarantees:
//! * An operation is denied unless a rule allows it.
//! * Authorization precedes every read, so a denial does not reveal whether a lease exists.
//! * Failed authentications get one uniform error. The cause is in the audit log.

mod access_control;
mod audit;
mod audit_sampler;
mod authorize;
mod caller;
mod credential_cache;
mod denial;
mod local;
mod operation;
mod principal;
mod quotas;
mod secret;
mod token_usage;
mod unknown_token_limiter;

pub use access_control::{AccessControl, AccessDenied, AuditOutcome, CallPermit, PendingAuditEntry};
pub use audit::Audit;
pub use authorize::authorize;
pub use caller::Caller;
pub use credential_cache::AuthFailure;
pub(crate) use credential_cache::CredentialCache;
pub(crate) use denial::Denial;
pub use local::{LOGIN_LIFETIME, log_in};
pub use local::{LocalIdentities, SIDECAR_TOKEN};
pub use operation::{Operation, Scope};
pub use principal::{Principal, Source};
pub use quotas::InflightQuotaExceeded;
pub use secret::hash_of_hex;
pub use secret::{InvalidBearer, Secret};
pub use token_usage::UsageReport;
pub use unknown_token_limiter::{LookupRateExceeded, source_of};
