//! The state of a member's database, for `/readyz` and `tenure doctor`.

use database::{ErrorKind, Postgres, Url};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::first_start;
use crate::config::Config;

/// The state of the PostgreSQL database that is a member's store or mirror.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct DatabaseState {
    /// Why the member cannot use the database.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What to do about `error`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

/// Examines a member's store or mirror.
pub struct DatabaseProbe {
    url: Url,
    cluster: Option<u128>,
    is_mirror: bool,
    /// Whether the member would create a missing schema.
    may_create: bool,
    /// The store, once a server has opened it.
    store: Option<Postgres>,
}

impl DatabaseProbe {
    /// `None` if the member uses no database.
    pub fn of(config: &Config) -> Option<DatabaseProbe> {
        let (url, is_mirror) = (config.store.as_ref().or(config.mirror.as_ref())?, config.store.is_none());
        let may_create = is_mirror || first_start::check(config, url).is_ok();
        Some(DatabaseProbe { url: url.clone(), cluster: config.cluster, is_mirror, may_create, store: None })
    }

    /// The probe of a member that has started as `cluster`. Only a mirror is ever created again.
    pub(super) fn running(self, cluster: u128, store: Option<Postgres>) -> DatabaseProbe {
        DatabaseProbe { cluster: Some(cluster), may_create: self.is_mirror, store, ..self }
    }

    /// Why the server's last check of its store failed. This does not contact the database.
    pub fn last_error(&self) -> Option<database::Error> {
        self.store.as_ref()?.last_error()
    }

    /// Connects and checks the schema, without writing.
    pub async fn examine(&self) -> DatabaseState {
        let result = if self.is_mirror {
            database::inspect_mirror(&self.url, self.cluster).await
        } else {
            database::inspect_store(&self.url, self.cluster).await
        };
        let error = result.err().filter(|error| !(self.may_create && error.kind() == ErrorKind::NoSchema));
        DatabaseState {
            error: error.as_ref().map(|error| error.description().to_owned()),
            remedy: error.as_ref().map(|error| error.remedy().to_owned()),
        }
    }
}
