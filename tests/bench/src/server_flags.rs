//! The flags that select the servers of a benchmark.

use clap::{Arg, Args, ValueEnum, value_parser};
use command::credentials::CredentialArgs;
use command::exit::Failure;
use command::parse::{self, Endpoints};
use command::scope::Limit;
use command::usage::is_given;
use loadtest::credential::Credential;
use loadtest::embedded::Protocol;
use loadtest::flags::{parse_store, tls_files};
use loadtest::servers::cluster::ServerOptions;

/// A set of such flags.
pub(crate) trait ServerFlags: Args {
    fn resolve(&self) -> Result<ServerOptions, Failure>;
}

/// The servers to measure.
#[derive(Debug, Args)]
pub(crate) struct ServerArgs {
    /// Comma-separated server addresses: HOST:PORT, or https://HOST:PORT for TLS [default: start a
    /// temporary cluster].
    #[arg(long, value_parser = parse::endpoints(), conflicts_with_all = ["members", "tls", "store"])]
    endpoints: Option<Endpoints>,
    #[command(flatten)]
    credentials: CredentialArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl ServerFlags for ServerArgs {
    fn resolve(&self) -> Result<ServerOptions, Failure> {
        let Some(Endpoints(endpoints)) = &self.endpoints else {
            // Credentials in the environment are meant for other servers.
            return self.cluster.resolve();
        };
        if let Some(limit) = Limit::of_environment() {
            let remedy = "unset that variable, or use `tenure claimer`";
            limit.check("a benchmark's load", Some(api::NAMESPACE_DEFAULT), remedy)?;
        }
        let trust = tls_files(&self.credentials, endpoints)?;
        let token = self.credentials.secret(endpoints)?.map(Credential);
        Ok(ServerOptions { endpoints: endpoints.clone(), trust, token, ..ServerOptions::default() })
    }
}

/// A temporary Raft cluster.
#[derive(Debug, Args)]
pub(crate) struct TlsArg {
    /// Use TLS for the temporary cluster.
    #[arg(long)]
    tls: bool,
}

impl ServerFlags for TlsArg {
    fn resolve(&self) -> Result<ServerOptions, Failure> {
        Ok(ServerOptions { tls: self.tls, ..ServerOptions::default() })
    }
}

/// A temporary cluster with either store.
#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    #[command(flatten)]
    tls: TlsArg,
    /// Run the temporary servers on PostgreSQL: "postgres" starts a temporary database, and a URL
    /// names a running one, which gets a temporary schema. --members then defaults to 2.
    #[arg(long, value_name = "postgres|URL", conflicts_with = "tls")]
    store: Option<String>,
}

impl ServerFlags for ClusterArgs {
    fn resolve(&self) -> Result<ServerOptions, Failure> {
        Ok(ServerOptions { store: parse_store(self.store.as_deref())?, ..self.tls.resolve()? })
    }
}

/// Completes the flag `--members`. Raft needs an odd number. Servers on PostgreSQL form no quorum,
/// so two are enough to survive a failure.
pub(crate) fn members(flag: Arg) -> Arg {
    if is_given("--store") {
        flag.value_parser(value_parser!(u64).range(1..=7)).default_value("2")
    } else {
        flag.value_parser(parse::members())
    }
}

/// The protocol of a benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TargetArg {
    /// Tenure's session protocol.
    Tenure,
    /// The protocol of Juju's agents.
    Juju,
}

/// Adds `--target` to the flags `S`.
#[derive(Debug, Args)]
pub(crate) struct WithTarget<S: Args> {
    #[command(flatten)]
    servers: S,
    /// The protocol to use with the temporary cluster.
    #[arg(long, value_name = "PROTOCOL", default_value = "tenure")]
    target: TargetArg,
}

impl<S: ServerFlags> ServerFlags for WithTarget<S> {
    fn resolve(&self) -> Result<ServerOptions, Failure> {
        let options = self.servers.resolve()?;
        match self.target {
            TargetArg::Tenure => Ok(options),
            TargetArg::Juju if options.endpoints.is_empty() => {
                Ok(ServerOptions { protocol: Protocol::Juju, ..options })
            }
            // External servers may have the Juju protocol disabled or rate-limited.
            TargetArg::Juju => Err(Failure::usage(
                "--target juju needs a temporary cluster: omit --endpoints, or use `tenure claimer \
                 --target juju`",
            )),
        }
    }
}
