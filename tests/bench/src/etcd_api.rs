//! The flag `--api etcd`: the benchmarks' etcd client drives Tenure's etcd port, with the same
//! calls that it makes to etcd.

use clap::{Args, ValueEnum};
use loadtest::RunError;
use loadtest::embedded::Protocol;
use loadtest::servers::cluster::ServerOptions;
use serde::Serialize;

/// The most keys in a keyspace of Tenure. Each lease of a benchmark has one.
pub(super) const KEYS_MAX: usize = 100_000;

/// An API of Tenure other than its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
enum Api {
    /// etcd's gRPC API.
    Etcd,
}

/// The flag `--api`.
#[derive(Clone, Copy, Debug, Default, Args, Serialize)]
pub(crate) struct ApiFlag {
    /// Use the temporary servers through this API, with the same client as --vs etcd [default:
    /// Tenure's own API and client].
    #[arg(long, value_name = "API", conflicts_with = "tls")]
    #[serde(skip_serializing_if = "Option::is_none")]
    api: Option<Api>,
}

impl ApiFlag {
    pub(super) fn is_etcd(self) -> bool {
        self.api == Some(Api::Etcd)
    }

    /// Adds the API to the options of the servers.
    pub(super) fn apply(self, options: &ServerOptions) -> Result<ServerOptions, RunError> {
        if !self.is_etcd() {
            return Ok(options.clone());
        }
        if !options.endpoints.is_empty() {
            return Err(RunError::Invalid("--api etcd needs temporary servers: omit --endpoints".into()));
        }
        Ok(ServerOptions { protocol: Protocol::Etcd, no_restart: true, ..options.clone() })
    }
}
