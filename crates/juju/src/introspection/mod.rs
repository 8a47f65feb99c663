//! The formats of Juju's introspection endpoints.
//!
//! | endpoint | type |
//! |---|---|
//! | `GET /depengine` | [`Engine`] |
//! | `GET /leases` | [`LeasesPage`] |
//! | `POST /leases/revoke` | [`RevokeForm`] |
//!
//! The reports use Juju's YAML style, with sorted keys and unindented lists. Workers without an
//! equivalent in Tenure are omitted. Reports use only local state, so they work without a leader.

mod engine;
mod leases;
mod revoke;

pub use engine::{Engine, History};
pub use leases::{LeaseFilter, LeasesPage};
pub use revoke::RevokeForm;
