//! The flags that select the servers of a benchmark.

use clap::Args;
use loadtest::bench::{Protocol, ServerOptions};
use loadtest::credential::Credential;

use crate::credentials::CredentialArgs;
use crate::exit::Failure;
use crate::load::{TargetArg, tls_files};
use crate::parse::{self, Endpoints};

/// A set of such flags.
pub(super) trait ServerFlags: Args {
    fn resolve(&self) -> Result<ServerOptions, Failure>;
}

/// The servers to measure.
#[derive(Debug, Args)]
pub(super) struct ServerArgs {
    /// Comma-separated server addresses: HOST:PORT, or https://HOST:PORT for TLS [default: start a
    /// temporary cluster].
    #[arg(long, value_parser = parse::endpoints(), conflicts_with = "members")]
    endpoints: Option<Endpoints>,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Use TLS for the temporary cluster.
    #[arg(long, conflicts_with = "endpoints")]
    tls: bool,
}

impl ServerFlags for ServerArgs {
    fn resolve(&self) -> Result<ServerOptions, Failure> {
        let Some(Endpoints(endpoints)) = &self.endpoints else {
            // Credentials in the environment are meant for other servers.
            return Ok(ServerOptions { tls: self.tls, ..ServerOptions::default() });
        };
        let trust = tls_files(&self.credentials, endpoints)?;
        let token = self.credentials.secret(endpoints)?.map(Credential);
        Ok(ServerOptions { endpoints: endpoints.clone(), trust, token, ..ServerOptions::default() })
    }
}

/// A temporary Raft cluster.
#[derive(Debug, Args)]
pub(super) struct TlsArg {
    /// Use TLS for the temporary cluster.
    #[arg(long)]
    tls: bool,
}

impl ServerFlags for TlsArg {
    fn resolve(&self) -> Result<ServerOptions, Failure> {
        Ok(ServerOptions { tls: self.tls, ..ServerOptions::default() })
    }
}

/// Adds `--target` to the flags `S`.
#[derive(Debug, Args)]
pub(super) struct WithTarget<S: Args> {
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
