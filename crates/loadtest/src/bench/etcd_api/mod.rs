//! The flag `--api etcd`: the benchmarks' etcd client drives Tenure's etcd port, with the same
//! calls that it makes to etcd.
//!
//! `claim`, `extend` and `hold` only change their adapter. `expiry` and `failover` have their own
//! rounds here, because their usual ones need Tenure's client.

pub(super) mod expiry;
pub(super) mod failover;
mod members;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use serde::Serialize;

use self::members::Members;
use super::comparison::{self, Schedule};
use super::rounds::Round;
use super::{Contender, Figure, Protocol, Report, ServerOptions};
use crate::{RunError, on_one_thread};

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
pub struct ApiFlag {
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

/// Parses a `--vs` that can only be etcd.
pub(super) fn only_etcd() -> impl TypedValueParser<Value = Contender> {
    PossibleValuesParser::new(["etcd"]).map(|_| Contender::Etcd)
}

/// The rounds of `expiry` or `failover`.
pub(super) struct Comparison {
    pub(super) bench: &'static str,
    pub(super) schedule: Schedule,
    pub(super) vs: Option<Contender>,
    /// The figure of the ratio, where lower is better.
    pub(super) main_figure: &'static str,
    /// The name of the list that has the main figure of each round.
    pub(super) each_round: &'static str,
    /// The checks that each round makes.
    pub(super) checked: Vec<String>,
}

impl Comparison {
    /// Runs all rounds, each on fresh servers. `run` has the benchmark's parameters.
    pub(super) fn measure<P>(
        self,
        run: P,
        options: &ServerOptions,
        round: impl AsyncFn(&Members) -> Result<Round, RunError>,
    ) -> Result<Report<P>, RunError> {
        let Comparison { bench, schedule, vs, main_figure, each_round, checked } = self;
        let (rounds, setting) = comparison::compare(schedule, vs, options, |servers| {
            on_one_thread(round(&Members::of(servers)?))
        })?;
        let mut results = rounds.results.clone();
        for (service, figures) in &mut results {
            // These rounds count no losses or errors: the first one ends the benchmark.
            figures.retain(|name, _| !["lost", "errors"].contains(name));
            let values = rounds.series(service).remove(main_figure).unwrap_or_default();
            figures.insert(each_round, Figure::Numbers(values));
        }
        let ratio = rounds.inverse_ratio(vs, main_figure);
        Ok(Report { bench, run, setting, results, ratio, standings: Vec::new(), checked })
    }
}
