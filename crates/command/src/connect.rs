//! The flags that locate a cluster, and the session that a command opens to it.

use std::ops::Deref;
use std::path::Path;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Once};
use std::time::Duration;

use api::calls::{Call, Reply};
use clap::Args;
use input::access::{AccessFile, read_ca};
use member::setup::init::operator_endpoints;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use tenure_client::{
    Bearer, ClusterBinding, ConnectionEvent, Endpoint, OnForeign, OnLink, Options, Session, Unavailable,
    Unknown,
};
use tokio::runtime::Runtime;
use tokio::time::{Instant, timeout_at};

use crate::access_file;
use crate::credentials::CredentialArgs;
use crate::exit::{Failure, escaped};
use crate::output::{JsonFlag, say};
use crate::parse::{self, Endpoints};
use crate::usage::is_given;

/// The address of `tenure serve --dev`.
pub const ENDPOINTS_DEFAULT: &str = api::ADDRESS_DEFAULT;

/// The default advice after an unknown outcome.
const UNKNOWN_REMEDY: &str = ". Retry it, or check with `tenure get`";
/// The default timeout of the connect, and of each request.
const PATIENCE_DEFAULT: &str = "5s";
/// The download of a report fails if the member sends nothing for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between attempts to reach a server that is starting.
const START_POLL: Duration = Duration::from_millis(100);
/// The size limit of a report, far above that of a cluster with 64 members.
const REPORT_BYTES_MAX: usize = 1024 * 1024;

/// The connection flags and `--namespace`, for commands on leases.
#[derive(Clone, Debug, Args)]
pub struct NamespaceArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// The lease's namespace.
    #[arg(short, long, env = "TENURE_NAMESPACE", default_value = access_file::namespace(), value_parser = parse::namespace())]
    pub namespace: String,
}

/// The connection flags.
#[derive(Clone, Debug, Args)]
pub struct ClusterArgs {
    /// Comma-separated member addresses, tried in order: HOST:PORT, or https://HOST:PORT for TLS.
    /// Behind a proxy, a path prefix may follow. A file in TENURE_ACCESS_FILE supplies the
    /// endpoints, CA, namespace and token. Flags override that file, but variables must agree with it.
    #[arg(long, env = "TENURE_ENDPOINTS", default_value = access_file::endpoints(), value_parser = parse::endpoints())]
    endpoints: Endpoints,
    /// How long to retry if the cluster does not respond, or the access file is missing. This does
    /// not limit the wait for a held lease: `run`, `acquire` and `wait` have --timeout for that. By
    /// default, a job of `run` waits for the cluster as long as for its lease; --repeat never gives up.
    #[arg(long, value_name = "TIME", default_value = PATIENCE_DEFAULT, value_parser = parse::patience())]
    pub patience: Duration,
    /// The certificates and the bearer token.
    #[command(flatten)]
    pub credentials: CredentialArgs,
}

/// The connection flags and `--json`, for administrative commands.
#[derive(Clone, Debug, Args)]
pub struct AdminArgs {
    /// The connection flags.
    #[command(flatten)]
    pub cluster: ClusterArgs,
    /// The output format.
    #[command(flatten)]
    pub json: JsonFlag,
}

/// The last reported state of a session's connection.
const NEW: u8 = 0;
const CONNECTED: u8 = 1;
const LOST: u8 = 2;

impl Deref for NamespaceArgs {
    type Target = ClusterArgs;

    fn deref(&self) -> &ClusterArgs {
        &self.cluster
    }
}

impl NamespaceArgs {
    /// For a command that takes leases. Other commands accept any `--namespace`, so that an operator
    /// can inspect and revoke the leases in a mistaken one.
    pub fn check_namespace(&self) -> Result<(), Failure> {
        if !is_given("--namespace") {
            return Ok(());
        }
        input::variables::check_namespace(&self.namespace)
            .map_err(|fault| Failure::usage(format!("--namespace: {fault}")))
    }
}

impl ClusterArgs {
    /// Takes the missing endpoints and credentials from a folder from `tenure init`.
    pub fn or_of_folder(mut self, folder: &Path) -> ClusterArgs {
        if self.endpoints() == ENDPOINTS_DEFAULT
            && let Some(listed) = operator_endpoints(folder)
            && let Ok(endpoints) = listed.trim_matches(['\'', '"']).split(',').map(str::parse).collect()
        {
            self.endpoints = Endpoints(endpoints);
        }
        self.credentials.complete_from(folder);
        self
    }

    /// The endpoints in the syntax of `--endpoints`.
    pub fn endpoints(&self) -> String {
        let endpoints = Endpoint::latest(self.members());
        endpoints.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }

    /// The endpoints to connect to. If they came from the access file, they follow its changes.
    fn members(&self) -> &[Endpoint] {
        let listed = access_file::get().map(|access| &access.endpoints);
        listed.filter(|listed| **listed == self.endpoints.0).unwrap_or(&self.endpoints.0)
    }

    /// For a command that may run long: warns once of a JWT that cannot be replaced.
    pub fn warn_of_expiry(&self) {
        warn_if_expiring(self.credentials.credential().and_then(|text| Bearer::parse(&text).ok()).as_ref());
    }

    /// An access file with these endpoints and their CA.
    pub fn access_file(&self, namespace: Option<String>, token: String) -> Result<AccessFile, Failure> {
        // Only certificates are copied, because a CA's file may have its key too.
        let read = |path| input::pem::certificate_texts(&read_ca(path)?).map_err(|fault| fault.to_string());
        let files = self.credentials.files(&self.endpoints.0)?;
        let ca = files.as_ref().map(|files| read(&files.ca)).transpose();
        let ca = ca.map_err(|fault| Failure::usage(format!("the CA is unusable: {fault}; check --ca")))?;
        let endpoints = self.endpoints.0.iter().map(ToString::to_string).collect();
        Ok(AccessFile { endpoints, ca: ca.map(|texts| texts.concat()), namespace, token })
    }

    /// Opens a session and makes one call.
    pub fn call(&self, call: Call) -> Result<Reply, Failure> {
        self.call_with_remedy(call, UNKNOWN_REMEDY)
    }

    /// Like [`Self::call`], but appends `remedy` to the message if the outcome is unknown.
    pub fn call_with_remedy(&self, call: Call, remedy: &str) -> Result<Reply, Failure> {
        runtime()?.block_on(async {
            let session = self.connect().await?;
            session.execute(call, self.patience).await.map_err(|error| Failure::of_call(error, remedy))
        })
    }

    /// Starts an HTTP download from the first member that responds.
    pub async fn fetch(&self, path: &str) -> Result<tenure_client::Download, Failure> {
        let endpoints = self.members();
        let (tls, token) = (self.credentials.load(endpoints)?, self.credentials.token(endpoints)?);
        let fetch = || tenure_client::fetch(endpoints, (tls.as_ref(), token.as_ref()), path, self.patience);
        Ok(once_listening(fetch).await?)
    }

    /// Downloads a whole report from the first member that responds.
    pub async fn download(&self, path: &str) -> Result<Vec<u8>, Failure> {
        ClusterArgs::read_all(self.fetch(path).await?).await
    }

    /// Gets a JSON response. The query has those `fields` that have a value.
    pub fn get<T: DeserializeOwned>(
        &self,
        path: &str,
        fields: &[(&str, Option<&String>)],
    ) -> Result<T, Failure> {
        let mut query = Vec::new();
        for (field, value) in fields {
            if let Some(value) = value {
                query.push(format!("{field}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
            }
        }
        let body = runtime()?.block_on(self.download(&format!("{path}?{}", query.join("&"))))?;
        serde_json::from_slice(&body).map_err(|error| {
            Failure::unavailable(format!(
                "the response to {path} is not Tenure's ({error}); check --endpoints"
            ))
        })
    }

    /// Sends a POST request that is safe to repeat, and returns the response.
    pub async fn post(&self, path: &str, json: &str) -> Result<Vec<u8>, Failure> {
        let endpoints = self.members();
        let tls = self.credentials.load(endpoints)?;
        let token = self.credentials.token(endpoints)?;
        let post =
            || tenure_client::post(endpoints, (tls.as_ref(), token.as_ref()), path, json, self.patience);
        ClusterArgs::read_all(once_listening(post).await?).await
    }

    async fn read_all(mut fetched: tenure_client::Download) -> Result<Vec<u8>, Failure> {
        let mut text = Vec::new();
        let broken = |error: tenure_client::DownloadError| Failure::unavailable(error.to_string());
        while let Some(piece) = fetched.piece(IDLE_TIMEOUT).await.map_err(broken)? {
            text.extend_from_slice(&piece);
            if text.len() > REPORT_BYTES_MAX {
                return Err(Failure::unavailable(format!(
                    "the report from {} exceeds {REPORT_BYTES_MAX} bytes; check that this is the client \
                     port of a Tenure member",
                    fetched.endpoint()
                )));
            }
        }
        Ok(text)
    }

    /// Opens a session.
    pub async fn connect(&self) -> Result<Session, Failure> {
        Ok(self.connect_with(None, self.patience).await?.0)
    }

    /// Opens a session that reports the start and the end of each outage on stderr. The command's
    /// `timeout` limits the retries of a silent member, unless it is zero, which only means not to
    /// wait for a held lease. Also returns the time that those failed attempts took.
    pub async fn connect_reporting_outages(
        &self,
        timeout: Option<Duration>,
    ) -> Result<(Session, Duration), Failure> {
        let limit = timeout.filter(|timeout| !timeout.is_zero()).unwrap_or(Duration::MAX);
        self.connect_with(Some(outage_reporter()), self.patience.min(limit)).await
    }

    /// Like [`Self::connect_reporting_outages`], but tries each endpoint only once.
    pub async fn connect_once(&self) -> Result<Session, Failure> {
        Ok(self.connect_with(Some(outage_reporter()), Duration::ZERO).await?.0)
    }

    async fn connect_with(
        &self,
        on_link: Option<OnLink>,
        limit: Duration,
    ) -> Result<(Session, Duration), Failure> {
        let options = Options {
            agent: Some(concat!("tenure/", env!("CARGO_PKG_VERSION")).to_owned()),
            deadline: self.patience,
            connect_timeout: self.patience.min(Duration::from_secs(2)),
            on_link,
            tls: self.credentials.load(&self.endpoints.0)?,
            token: self.credentials.token(&self.endpoints.0)?,
            ..Options::new(self.members().to_vec())
        };
        // Only a command that may run long reports outages.
        if options.on_link.is_some() {
            warn_if_expiring(options.token.as_ref());
        }
        let on_foreign: OnForeign = Arc::new(|foreign| say(escaped(&foreign.to_string())));
        let binding = ClusterBinding { on_foreign: Some(on_foreign), ..ClusterBinding::default() };
        let (session, spent) = once_listening(|| connect_with_retries(&options, &binding, limit)).await?;
        // A command may exit before it can release a late grant.
        Ok((session.without_direct_acquires(), spent))
    }
}

fn outage_reporter() -> OnLink {
    let state = AtomicU8::new(NEW);
    Arc::new(move |event| match event {
        ConnectionEvent::Reached { endpoint } => {
            if state.swap(CONNECTED, Ordering::Relaxed) == LOST {
                say(format!("reconnected to {endpoint}"));
            }
        }
        ConnectionEvent::Lost { endpoint, cause } => {
            // A failed first connection is reported by the returned error.
            if state.compare_exchange(CONNECTED, LOST, Ordering::Relaxed, Ordering::Relaxed).is_ok() {
                say(format!("lost connection to {endpoint} ({}); retrying", escaped(cause)));
            }
        }
    })
}

/// Repeats an attempt that reaches no endpoint, while the writer of a new access file may be starting.
async fn once_listening<T, F>(attempt: impl Fn() -> F) -> Result<T, tenure_client::Error>
where
    F: Future<Output = Result<T, tenure_client::Error>>,
{
    loop {
        match attempt().await {
            Err(tenure_client::Error::Unavailable(Unavailable::Unreachable(_))) if access_file::is_new() => {}
            result => return result,
        }
        tokio::time::sleep(START_POLL).await;
    }
}

/// Connects, and tries again for up to `limit` while a member is silent: it may only be paused or
/// busy. Fails at once if no endpoint has timed out, for example if all ports are closed. Also
/// returns the time that the failed attempts took.
async fn connect_with_retries(
    options: &Options,
    binding: &ClusterBinding,
    limit: Duration,
) -> Result<(Session, Duration), tenure_client::Error> {
    let connect = || Session::connect_in(options.clone(), binding.clone());
    let began = Instant::now();
    let mut tried_at = began;
    let mut result = connect().await;
    while matches!(result, Err(tenure_client::Error::Unavailable(Unavailable::Unreachable(_))))
        && tried_at.elapsed() >= options.connect_timeout
        && began.elapsed() < limit
    {
        tried_at = Instant::now();
        // At the limit, keep the previous error, which has a cause for each endpoint.
        let Ok(next) = timeout_at(began + limit, connect()).await else { break };
        result = next;
    }
    Ok((result?, tried_at - began))
}

fn warn_if_expiring(token: Option<&Bearer>) {
    static WARNING: Once = Once::new();
    if let Some(warning) = token.and_then(Bearer::expiry_warning) {
        WARNING.call_once(|| say(format!("warning: {warning}")));
    }
}

impl From<tenure_client::Error> for Failure {
    fn from(failure: tenure_client::Error) -> Failure {
        Failure::of_call(failure, UNKNOWN_REMEDY)
    }
}

impl Failure {
    /// Converts a client error, and appends `remedy` to the message if the outcome is unknown.
    pub fn of_call(failure: tenure_client::Error, remedy: &str) -> Failure {
        let is_other_cluster = failure.is_other_cluster();
        match failure {
            // Exit code 1 would tell a script that another holder has the lease.
            tenure_client::Error::Refused(problem) if is_other_cluster => {
                Failure::unavailable(problem.message)
            }
            tenure_client::Error::Refused(problem) => problem.into(),
            tenure_client::Error::Unavailable(Unavailable::Answered(problem)) => problem.into(),
            tenure_client::Error::Unavailable(cause) => Failure::unavailable(cause.to_string()),
            tenure_client::Error::Unknown(Unknown { last: Some(problem), .. }) if is_other_cluster => {
                Failure::unknown(format!("the request got no response, and {}", problem.message))
            }
            tenure_client::Error::Unknown(outcome) => Failure::unknown(unknown(&outcome) + remedy),
        }
    }
}

/// Describes a call with an unknown outcome.
fn unknown(outcome: &Unknown) -> String {
    let sent = match outcome.unanswered {
        1 => "the request was sent but got no response".to_owned(),
        times => format!("the request was sent {times} times but got no response"),
    };
    // The message of a retry's response may say that nothing was done, so only its code is shown.
    // A refused change of members describes the cluster's state instead.
    let last = outcome.last.as_ref().map(|problem| match problem.code {
        api::wire::Code::Members => format!(" (a later response was: {})", problem.message),
        code => format!(" (a later response was {})", code.as_str()),
    });
    format!("{sent}{}; it may have taken effect, or may do so later", last.unwrap_or_default())
}

/// The name of a unit's credential, or else a unique `host:pid:random`. With a fixed default, two
/// runs would be the same holder.
pub async fn holder_default(cluster: &ClusterArgs, session: &Session) -> Result<String, Failure> {
    if cluster.credentials.has_identity()
        && let Some(unit) = session.credential_holder().await?
    {
        return Ok(unit);
    }
    Ok(format!("{}:{}:{:08x}", host(), std::process::id(), rand::random::<u32>()))
}

/// The host name, reduced to the characters and length that are valid in a name.
pub fn host() -> String {
    let host = nix::unistd::gethostname().unwrap_or_default();
    let host: String = host.to_string_lossy().chars().filter(|c| c.is_ascii_graphic()).take(64).collect();
    if host.is_empty() { "localhost".to_owned() } else { host }
}

/// A single-threaded runtime, which is enough for one session.
pub fn runtime() -> Result<Runtime, Failure> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::unavailable(format!("cannot start the async runtime: {error}")))
}

/// The failure for a reply of the wrong type, which suggests a different API version.
pub fn unexpected_reply() -> Failure {
    Failure::unknown(format!(
        "unexpected response from the server (this client uses API version {}). The request may \
             have taken effect; check with `tenure get`",
        api::VERSION
    ))
}
