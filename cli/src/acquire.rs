//! `tenure acquire`: claims a lease, and waits in its queue if it is held.

use std::time::Duration;

use api::{Call, Reply};
use clap::Args;
use nix::sys::signal::Signal;
use tenure_client::Session;

use crate::claim_args::ClaimArgs;
use crate::connect::NamespaceArgs;
use crate::exit::{Exit, Failure, quoted};
use crate::lease_commands::{millis, print_grant};
use crate::output::JsonFlag;
use crate::parse;
use crate::signals::run_interruptible;
use crate::still_held::explain_timeout;
use crate::unknown_outcome::{self, ClaimIdentity};
use crate::wait_notice;

/// The deadline of a call without `--timeout`.
const NO_TIMEOUT: Duration = Duration::from_secs(100 * 365 * 24 * 60 * 60);

/// The server enforces the timeout. The client waits this much longer for its response.
const SLACK: Duration = Duration::from_secs(2);

/// Claim a lease, waiting in its queue if it is held.
///
/// Waiters are served in order of arrival. This command does not keep the lease alive: use
/// `tenure extend` afterwards, or `tenure run` instead.
#[derive(Debug, Args)]
pub(crate) struct Acquire {
    #[command(flatten)]
    request: ClaimArgs,
    /// How long to wait in the queue, outages included [default: no limit]. On timeout the exit
    /// code is 1 if the lease is still held, or 3 if the cluster could not determine its state.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse::timeout())]
    timeout: Option<Duration>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn acquire(args: &Acquire) -> Result<Exit, Failure> {
    let reply =
        run_interruptible(acquire_and_confirm(args), |signal| Err(interrupted(&args.request.name, signal)))?;
    print_grant(reply, args.json, "acquired")
}

async fn acquire_and_confirm(args: &Acquire) -> Result<Reply, Failure> {
    let request = &args.request;
    let holder = request.holder();
    let session = args.cluster.connect_reporting_outages().await?;
    let identity = request.identity(&session, holder);
    // Without `--instance`, the session fills in its own.
    let acquire = api::Acquire {
        namespace: args.cluster.namespace.clone(),
        name: request.name.clone(),
        holder: identity.holder.clone(),
        instance: request.instance,
        seq: request.seq,
        ttl_ms: Some(millis(request.ttl)),
        value: request.value.clone(),
        timeout_ms: args.timeout.map(millis),
    };
    let call =
        session.call(Call::Acquire(acquire), args.timeout.map_or(NO_TIMEOUT, |timeout| timeout + SLACK));
    let queued = |lease: &api::Lease| {
        format!("waiting in the queue for {}\n{}", quoted(&request.name), wait_notice::describe_holder(lease))
    };
    let lease = (&session, args.cluster.namespace.as_str(), request.name.as_str());
    let (reply, _) = wait_notice::with_notice(call, lease, Some(&identity.holder), queued).await;
    let reply = match reply {
        // The session confirms only grants for its own instance. A grant for `--instance` must be
        // confirmed here, before the confirmation timeout.
        Ok(Reply::Granted(grant)) if !grant.confirmed => confirm(args, &session, &identity, &grant).await,
        reply => reply,
    };
    match reply.map_err(|error| unknown_outcome::with_remedy(error, &args.cluster, &request.name, &identity))
    {
        Ok(reply) => Ok(reply),
        Err(failure) => Err(explain_timeout(failure, lease, "acquired").await),
    }
}

/// Confirms a grant from the queue: with a claim if there is a value to set, otherwise with an
/// extend.
async fn confirm(
    args: &Acquire,
    session: &Session,
    identity: &ClaimIdentity,
    grant: &api::Grant,
) -> Result<Reply, tenure_client::Error> {
    let request = &args.request;
    let (namespace, name) = (grant.namespace.clone(), grant.name.clone());
    let call = match &request.value {
        Some(value) => Call::Claim(api::Claim {
            namespace,
            name,
            holder: identity.holder.clone(),
            instance: Some(identity.instance),
            seq: Some(identity.seq),
            ttl_ms: Some(millis(request.ttl)),
            value: Some(value.clone()),
            deadline_ms: None,
        }),
        None => Call::Extend(api::Extend {
            namespace,
            name,
            token: grant.token,
            instance: Some(identity.instance),
            ttl_ms: Some(millis(request.ttl)),
            deadline_ms: None,
        }),
    };
    session.call(call, args.cluster.patience).await
}

fn interrupted(name: &str, signal: Signal) -> Failure {
    let name = quoted(name);
    let message = format!(
        "a signal interrupted the wait for {name}. This command has left the queue; a grant made at \
         the last moment expires by itself"
    );
    Failure::interrupted(signal, message)
}
